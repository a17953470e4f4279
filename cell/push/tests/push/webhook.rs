//! Tests of webhooks: the signed request, verified as the documentation describes, and the outcome of each status.

use cell_push::Provider::Webhook;
use cell_push::{Outcome, WEBHOOK_ID_HEADER, WEBHOOK_SIGNATURE_HEADER};
use ring::hmac;
use serde_json::{Value, json};

use crate::fixture::{Fixture, Kind, START, kind, without_text};
use crate::server::{RecordedRequest, Reply, Server};

const SECRET: &str = "a long and random text";

async fn start() -> (Server, Fixture) {
    let server = Server::start().await;
    let fixture =
        Fixture::new(json!({"webhook": {"url": format!("{}/hooks/push?to=us", server.url), "secret": SECRET}}));
    (server, fixture)
}

/// Whether a request has a valid signature with this secret and the start time.
fn is_signed(request: &RecordedRequest, secret: &str) -> bool {
    let (time, tag) = request.header(WEBHOOK_SIGNATURE_HEADER).split_once(",v1=").unwrap();
    let time = time.strip_prefix("t=").unwrap();
    assert_eq!(time, START.to_string());
    let digits = |at| u8::from_str_radix(&tag[at..at + 2], 16).unwrap();
    let tag: Vec<_> = (0..tag.len()).step_by(2).map(digits).collect();
    let signed = [time.as_bytes(), b".", &request.body].concat();
    hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), &signed, &tag).is_ok()
}

#[tokio::test]
async fn a_webhook_gets_signed_json() {
    let (server, fixture) = start().await;
    assert_eq!(fixture.push(Webhook, "alice's phone").await, Outcome::Delivered);

    let request = server.take_request();
    assert_eq!((request.method.as_str(), request.path.as_str()), ("POST", "/hooks/push"));
    assert_eq!(request.header("content-type"), "application/json");
    assert_eq!(request.header(WEBHOOK_ID_HEADER), "0191d3a0-1111-7000-8000-000000000001");
    assert!(request.header("user-agent").starts_with("chatcells/"));
    assert!(is_signed(&request, SECRET));
    assert!(!is_signed(&request, "another secret"));
    assert_eq!(
        request.json(),
        json!({
            "id": "0191d3a0-1111-7000-8000-000000000001",
            "token": "alice's phone",
            "user": "alice",
            "conversation": "c1",
            "unread": 3,
            "ttl": 3600,
            "text": {"title": "Bob", "body": "hello"},
        })
    );
}

#[tokio::test]
async fn a_webhook_needs_neither_a_token_nor_a_text() {
    let (server, fixture) = start().await;
    assert_eq!(fixture.push_notification(Webhook, "", &without_text()).await, Outcome::Delivered);
    let body = server.take_request().json();
    assert_eq!((&body["token"], &body["text"]), (&json!(""), &Value::Null));
}

#[tokio::test]
async fn a_webhook_gets_badge_updates_only_if_it_asks_for_them() {
    let (server, fixture) = start().await;
    assert_eq!(fixture.badge(Webhook, "phone").await, None);

    let fixture = Fixture::new(json!({"webhook": {"url": server.url, "secret": SECRET, "badges": true}}));
    assert_eq!(fixture.badge(Webhook, "phone").await, Some(Outcome::Delivered));
    let request = server.take_request();
    assert_eq!(request.json(), json!({"type": "badge", "token": "phone", "user": "alice", "unread": 2}));
    assert!(is_signed(&request, SECRET));
}

#[tokio::test]
async fn each_status_of_a_webhook_has_its_outcome() {
    let (server, fixture) = start().await;
    for (reply, expected) in [
        (Reply::new(204, ""), Kind::Delivered),
        (Reply::new(200, "x".repeat(100_000)), Kind::Delivered),
        (Reply::new(410, ""), Kind::Gone),
        // A wrong URL must not cause registrations to be removed.
        (Reply::new(404, "no such page"), Kind::Refused),
        (Reply::new(401, "bad signature"), Kind::Refused),
        (Reply::new(429, "").with("retry-after", 7), Kind::Later(Some(7))),
        (Reply::new(502, "bad gateway"), Kind::Later(None)),
    ] {
        server.enqueue(reply);
        let outcome = fixture.push(Webhook, "").await;
        assert_eq!(kind(&outcome), expected, "{outcome:?}");
    }
}
