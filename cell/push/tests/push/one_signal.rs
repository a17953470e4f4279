//! OneSignal, against a server that answers as its API reference describes.

use cell_push::{Address, AddressError, Notification, Origin, Provider, Sender, Text};
use serde_json::{Value, json};

use crate::fixture::{Fixture, Kind, hello, kind, without_text};
use crate::server::{Reply, Server};

pub(crate) const APP: &str = "202d4f61-1ca9-42df-9d36-bb17d8123abc";
const PHONE: &str = "1dd608f2-c6a1-11e3-851d-000c2940e62c";

async fn start() -> (Server, Fixture) {
    let server = Server::start().await;
    let fixture = Fixture::new(json!({"oneSignal": {"appId": APP, "apiKey": "os_v2_app_key", "baseUrl": server.url}}));
    (server, fixture)
}

async fn request(notification: &Notification) -> Value {
    let (server, fixture) = start().await;
    fixture.push_notification(Provider::OneSignal, PHONE, notification).await;
    server.take_request().json()
}

fn with_text(title: &str, body: &str) -> Notification {
    Notification { text: Some(Text { title: title.into(), body: body.into() }), ..hello() }
}

#[tokio::test]
async fn a_push_targets_one_subscription_and_nothing_else() {
    let (server, fixture) = start().await;
    fixture.push(Provider::OneSignal, PHONE).await;

    let request = server.take_request();
    assert_eq!((request.path.as_str(), request.header("authorization")), ("/notifications", "Key os_v2_app_key"));
    let expected = json!({
        "app_id": APP, "target_channel": "push", "include_subscription_ids": [PHONE],
        "idempotency_key": request.json()["idempotency_key"],
        "headings": {"en": "Bob"}, "contents": {"en": "hello"},
        "data": {"id": hello().id, "user": "alice", "conversation": "c1", "unread": 3},
        "ttl": 3600, "priority": 10, "collapse_id": "c1", "web_push_topic": "c1", "thread_id": "c1",
        "ios_badgeType": "SetTo", "ios_badgeCount": 3,
    });
    assert_eq!(request.json(), expected);
    assert_eq!(fixture.badge(Provider::OneSignal, PHONE).await, None);
    for token in ["All", "Subscribed Users", &format!("{PHONE},{APP}"), &format!(r#"{PHONE}"],"x":[""#)] {
        assert_eq!(Address::parse(Provider::OneSignal, token), Err(AddressError::OneSignal), "{token}");
    }
}

#[tokio::test]
async fn only_a_retry_has_the_same_idempotency_key() {
    let key = async |notification| request(&notification).await["idempotency_key"].as_str().unwrap().to_owned();
    let first = key(hello()).await;
    assert_eq!(first.parse::<uuid::Uuid>().unwrap().get_version_num(), 4);
    assert_eq!(first, key(Notification { unread: 4, ..hello() }).await);
    assert_ne!(first, key(Notification { id: "next".into(), ..hello() }).await);
}

#[tokio::test]
async fn a_users_text_is_not_a_liquid_template() {
    let template = "{{{ user.tags }}} {% if x %}";
    let sender = Sender { user: "bob".into(), name: Some(template.into()), avatar: None };
    let sent = request(&Notification { origin: Some(Origin::User(sender)), ..with_text(template, template) }).await;
    for text in [&sent["headings"]["en"], &sent["contents"]["en"], &sent["data"]["senderName"]] {
        let text = text.as_str().unwrap();
        assert!(!text.contains("{{") && !text.contains("{%"), "{text}");
        assert_eq!(text.replace('\u{200b}', ""), template);
    }
}

#[tokio::test]
async fn contents_are_never_empty_and_stay_within_the_limits() {
    for notification in [without_text(), with_text("", " ")] {
        let sent = request(&notification).await;
        assert_eq!((&sent["contents"], sent.get("headings")), (&json!({"en": "New message"}), None));
    }
    let sender = Sender { user: "bob".into(), name: Some("Bob".into()), avatar: Some("\"".repeat(1024)) };
    let sent =
        request(&Notification { origin: Some(Origin::User(sender)), ..with_text("Bob", &"{".repeat(9000)) }).await;
    assert!((3060..=3072).contains(&sent.to_string().len()));
    assert_eq!((&sent["data"]["senderName"], sent["data"].get("senderAvatar")), (&json!("Bob"), None));
}

#[tokio::test]
async fn status_200_is_a_delivery_only_with_an_id() {
    let (server, fixture) = start().await;
    let errors = |status, errors: Value| Reply::new(status, json!({"id": "", "errors": errors}));
    for (reply, expected) in [
        (Reply::new(200, json!({"id": APP, "external_id": null})), Kind::Delivered),
        (errors(200, json!(["All included players are not subscribed"])), Kind::Gone),
        (errors(200, json!({"invalid_player_ids": [PHONE]})), Kind::Gone),
        (errors(200, json!(["Something else"])), Kind::Refused),
        (Reply::new(200, r#"{"id":"#), Kind::Later(None)),
        (errors(400, json!(["Notification contents must not be null"])), Kind::Refused),
        (errors(403, json!(["Access denied."])), Kind::Refused),
        (errors(429, json!(["API rate limit exceeded"])).with("retry-after", 30), Kind::Later(Some(30))),
        (errors(503, json!(["Service temporarily unavailable"])), Kind::Later(None)),
    ] {
        server.enqueue(reply);
        assert_eq!(kind(&fixture.push(Provider::OneSignal, PHONE).await), expected);
    }
}
