//! Azure Notification Hubs, against a server that answers as the documentation of direct sends describes.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cell_push::{Address, AddressError, Notification, Outcome, Provider, Text};
use ring::hmac;
use serde_json::json;

use crate::fixture::{Fixture, Kind, START, hello, kind};
use crate::server::{Reply, Server};

const KEY: &str = "c2VjcmV0+/8=";

async fn start() -> (Server, Fixture) {
    let server = Server::start().await;
    let connection = format!("Endpoint={}/;SharedAccessKeyName=Send Only;SharedAccessKey={KEY}", server.url);
    let fixture = Fixture::new(json!({"azure": {"connectionString": connection, "hub": "chat"}}));
    (server, fixture)
}

#[tokio::test]
async fn a_request_has_a_shared_access_signature_for_its_namespace() {
    let (server, fixture) = start().await;
    fixture.push(Provider::Azure, "apns:00fc").await;

    let request = server.take_request();
    let token = request.header("authorization").strip_prefix("SharedAccessSignature ").unwrap();
    let fields: BTreeMap<_, _> = form_urlencoded::parse(token.as_bytes()).into_owned().collect();
    assert_eq!(fields["sr"], format!("{}/", server.url));
    assert_eq!((fields["skn"].as_str(), fields["se"].parse()), ("Send Only", Ok(START + 3600)));
    // The signature covers the resource as it is written in the token.
    let resource = token.split('&').find_map(|field| field.strip_prefix("sr=")).unwrap();
    let (key, signed) = (hmac::Key::new(hmac::HMAC_SHA256, KEY.as_bytes()), format!("{resource}\n{}", fields["se"]));
    hmac::verify(&key, signed.as_bytes(), &STANDARD.decode(&fields["sig"]).unwrap()).unwrap();
}

#[tokio::test]
async fn every_push_is_a_direct_send_to_one_handle() {
    let (server, fixture) = start().await;
    for (token, format, handle) in [("apns:00FC", "apple", "00fc"), ("fcm:fGx3:APA91b_x-y", "fcmv1", "fGx3:APA91b_x-y")]
    {
        server.enqueue(Reply::new(201, ""));
        assert_eq!(fixture.push(Provider::Azure, token).await, Outcome::Delivered);
        assert_eq!(fixture.badge(Provider::Azure, token).await, Some(Outcome::Delivered));
        let requests = server.take_requests();
        assert_eq!(requests.len(), 2);
        for request in requests {
            assert_eq!(request.path, "/chat/messages/");
            assert_eq!(request.query.as_deref(), Some("api-version=2020-06&direct=true"));
            assert_eq!(request.header("ServiceBusNotification-Format"), format);
            assert_eq!(request.header("ServiceBusNotification-DeviceHandle"), handle);
            assert!(!request.headers.contains_key("ServiceBusNotification-Tags"));
        }
    }
}

#[tokio::test]
async fn the_payload_is_the_platforms_own_within_its_limit() {
    let (server, fixture) = start().await;
    fixture.push(Provider::Azure, "apns:00fc").await;
    let request = server.take_request();
    assert_eq!(request.json()["aps"]["alert"], json!({"title": "Bob", "body": "hello"}));
    assert_eq!(
        ["apns-push-type", "apns-priority", "apns-collapse-id"].map(|it| request.header(it)),
        ["alert", "10", "c1"]
    );

    fixture.push(Provider::Azure, "fcm:phone").await;
    let message = server.take_request().json()["message"].take();
    assert_eq!((&message["notification"]["body"], message.get("token")), (&json!("hello"), None));

    let long = Notification { text: Some(Text { title: "Bob".into(), body: "x".repeat(9000) }), ..hello() };
    for token in ["apns:00fc", "fcm:phone"] {
        fixture.push_notification(Provider::Azure, token, &long).await;
        assert_eq!(server.take_request().body.len(), 4096);
    }
}

#[test]
fn a_token_cannot_be_a_broadcast_a_topic_a_tag_expression_or_a_url() {
    for token in [
        "fcm:",
        "apns:",
        "00fc",
        "apns:xyz",
        "fcm:/topics/news",
        "fcm:one,two",
        "fcm:a || b",
        "fcm:$InstallationId:{x}",
        "fcm:a\r\nServiceBusNotification-Tags: all",
        "fcm:https://a.example/",
        "browser:https://a.example/",
    ] {
        assert_eq!(Address::parse(Provider::Azure, token), Err(AddressError::Azure), "{token}");
    }
}

#[tokio::test]
async fn throttling_is_retried_and_no_error_removes_a_registration() {
    let (server, fixture) = start().await;
    let error = |status: u16| Reply::new(status, format!("<Error><Code>{status}</Code><Detail>why</Detail></Error>"));
    for (reply, expected) in [
        (error(429).with("retry-after", 10), Kind::Later(Some(10))),
        (error(403).with("retry-after", 20), Kind::Later(Some(20))),
        (error(503), Kind::Later(None)),
        (error(400), Kind::Refused),
        (error(401), Kind::Refused),
        (error(403), Kind::Refused),
        (error(404), Kind::Refused),
        (error(413), Kind::Refused),
    ] {
        server.enqueue(reply);
        assert_eq!(kind(&fixture.push(Provider::Azure, "fcm:phone").await), expected);
    }
}
