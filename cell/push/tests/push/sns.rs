//! Amazon SNS: what a `Publish` contains, which tokens are accepted, and what its errors mean. `moto.rs` checks the signature.

use std::collections::BTreeMap;

use cell_push::{Address, AddressError, Notification, Outcome, Provider, Text};
use serde_json::{Value, json};

use crate::fixture::{Fixture, Kind, hello, kind, without_text};
use crate::server::{RecordedRequest, Reply, Server};

pub(crate) const ANDROID: &str = "arn:aws:sns:eu-west-1:123456789012:app/GCM/chat";
const IOS: &str = "arn:aws:sns:us-east-2:123456789012:app/APNS_SANDBOX/org.example.chat";
const ID: &str = "5e3e9847-3183-3f18-a7e8-671c3a57d4b3";

fn endpoint_of(application: &str) -> String {
    format!("{}/{ID}", application.replace(":app/", ":endpoint/"))
}

async fn start() -> (Server, Fixture) {
    let server = Server::start().await;
    let fixture = Fixture::new(json!({"sns": {
        "accessKeyId": "AKID", "secretAccessKey": "secret", "applications": [ANDROID, IOS], "baseUrl": server.url,
    }}));
    (server, fixture)
}

struct Publish(BTreeMap<String, String>);

impl Publish {
    fn of(request: &RecordedRequest) -> Self {
        Self(form_urlencoded::parse(&request.body).into_owned().collect())
    }

    fn payload_text(&self, platform: &str) -> String {
        serde_json::from_str::<Value>(&self.0["Message"]).unwrap()[platform].as_str().unwrap().to_owned()
    }

    fn payload(&self, platform: &str) -> Value {
        serde_json::from_str(&self.payload_text(platform)).unwrap()
    }

    fn attributes(&self) -> Value {
        let field = |number: u32, name: &str| self.0.get(&format!("MessageAttributes.entry.{number}.{name}")).cloned();
        (1..).map_while(|number| field(number, "Name").zip(field(number, "Value.StringValue"))).collect()
    }
}

#[tokio::test]
async fn an_android_endpoint_gets_an_fcm_v1_message() {
    let (server, fixture) = start().await;
    assert_eq!(fixture.push(Provider::Sns, &endpoint_of(ANDROID)).await, Outcome::Delivered);

    let request = server.take_request();
    assert!(request.header("authorization").contains("/eu-west-1/sns/aws4_request"));
    let publish = Publish::of(&request);
    assert_eq!(Vec::from_iter(publish.0.keys()), ["Action", "Message", "MessageStructure", "TargetArn", "Version"]);
    assert_eq!(publish.0["TargetArn"], endpoint_of(ANDROID));
    let message = &publish.payload("GCM")["fcmV1Message"]["message"];
    assert_eq!(message["notification"], json!({"title": "Bob", "body": "hello"}));
    assert_eq!([&message["data"]["unread"], &message["android"]["ttl"]], ["3", "3600s"]);
    assert_eq!(message.get("token"), None);
}

#[tokio::test]
async fn an_apple_endpoint_gets_its_headers_as_attributes_in_its_own_region() {
    let (server, fixture) = start().await;
    fixture.push(Provider::Sns, &endpoint_of(IOS)).await;

    let request = server.take_request();
    assert!(request.header("authorization").contains("/us-east-2/sns/aws4_request"));
    let publish = Publish::of(&request);
    assert_eq!(publish.payload("APNS_SANDBOX")["aps"]["alert"], json!({"title": "Bob", "body": "hello"}));
    let expected = json!({
        "AWS.SNS.MOBILE.APNS.PUSH_TYPE": "alert", "AWS.SNS.MOBILE.APNS.PRIORITY": "10",
        "AWS.SNS.MOBILE.APNS_SANDBOX.TTL": "3600", "AWS.SNS.MOBILE.APNS.COLLAPSE_ID": "c1",
    });
    assert_eq!(publish.attributes(), expected);

    assert_eq!(fixture.badge(Provider::Sns, &endpoint_of(IOS)).await, Some(Outcome::Delivered));
    let publish = Publish::of(&server.take_request());
    assert_eq!(publish.payload("APNS_SANDBOX")["aps"], json!({"badge": 2}));
    assert_eq!(publish.attributes()["AWS.SNS.MOBILE.APNS.PRIORITY"], "5");
}

#[tokio::test]
async fn a_text_is_cut_to_the_platforms_limit_and_is_absent_unless_requested() {
    let (server, fixture) = start().await;
    let long =
        Notification { text: Some(Text { title: "Bob".into(), body: "&TopicArn=é\"".repeat(2000) }), ..hello() };
    for (application, platform) in [(ANDROID, "GCM"), (IOS, "APNS_SANDBOX")] {
        fixture.push_notification(Provider::Sns, &endpoint_of(application), &long).await;
        let publish = Publish::of(&server.take_request());
        assert!((4090..=4096).contains(&publish.payload_text(platform).len()));
        assert!(!publish.0.contains_key("TopicArn"));

        fixture.push_notification(Provider::Sns, &endpoint_of(application), &without_text()).await;
        assert!(!Publish::of(&server.take_request()).0["Message"].contains("Bob"));
    }
}

#[tokio::test]
async fn a_token_names_one_endpoint_of_a_configured_application() {
    let (server, fixture) = start().await;
    let endpoint = endpoint_of(ANDROID);
    for token in [
        "arn:aws:sns:eu-west-1:123456789012:everyone",
        &format!("arn:aws:sns:eu-west-1:123456789012:everyone:endpoint/GCM/chat/{ID}"),
        "+15555550100",
        ANDROID,
        &format!("{endpoint}&TopicArn=x"),
        &format!("{endpoint}/../x"),
        &endpoint.replace("eu-west-1", "a.example/"),
        &endpoint.replace("GCM", "WNS"),
    ] {
        assert_eq!(Address::parse(Provider::Sns, token), Err(AddressError::Sns), "{token}");
    }
    for (ours, other) in [("/chat/", "/chat2/"), ("eu-west-1", "eu-west-2"), ("123456789012", "210987654321")] {
        let token = endpoint.replace(ours, other);
        let accepted = fixture.pusher.accepts(&Address::parse(Provider::Sns, &token).unwrap());
        assert!(matches!(accepted, Err(AddressError::ForeignApplication(_))), "{token}");
        assert_eq!(kind(&fixture.push(Provider::Sns, &token).await), Kind::Refused);
    }
    assert!(server.take_requests().is_empty());
}

#[tokio::test]
async fn an_error_is_classified_by_its_code() {
    let (server, fixture) = start().await;
    let missing = "Invalid parameter: TargetArn Reason: No endpoint found for the target arn specified";
    for (status, code, message, expected) in [
        (400, "EndpointDisabled", "Endpoint is disabled", Kind::Gone),
        (400, "InvalidParameter", missing, Kind::Gone),
        (404, "NotFound", "Endpoint does not exist", Kind::Gone),
        (400, "InvalidParameter", "Invalid parameter: Message too long", Kind::Refused),
        (400, "PlatformApplicationDisabled", "Platform application is disabled", Kind::Refused),
        (403, "AuthorizationError", "not authorized", Kind::Refused),
        (400, "Throttling", "Rate exceeded", Kind::Later(None)),
        (429, "Throttled", "Rate exceeded", Kind::Later(None)),
        (500, "InternalError", "", Kind::Later(None)),
    ] {
        let error = format!("<Error><Type>Sender</Type><Code>{code}</Code><Message>{message}</Message></Error>");
        server.enqueue(Reply::new(status, format!("<ErrorResponse>{error}</ErrorResponse>")));
        let outcome = fixture.push(Provider::Sns, &endpoint_of(ANDROID)).await;
        assert_eq!(kind(&outcome), expected, "{code}");
        assert!(expected == Kind::Gone || format!("{outcome:?}").contains(&format!(": {code}:")), "{outcome:?}");
    }
    server.enqueue(Reply::new(404, "a proxy's page"));
    assert_eq!(kind(&fixture.push(Provider::Sns, &endpoint_of(ANDROID)).await), Kind::Refused);
}
