//! Tests of webhooks: the signed request, verified as the documentation describes, and the outcome of each status.

use cell_push::Provider::Webhook;
use cell_push::{Outcome, WEBHOOK_ID_HEADER, WEBHOOK_SIGNATURE_HEADER};
use ring::hmac;
use serde_json::{Value, json};

use crate::server::{Answer, Seen, Server};
use crate::world::{Kind, START, World, kind, without_text};

const SECRET: &str = "a long and random text";

async fn start() -> (Server, World) {
    let server = Server::start().await;
    let world = World::new(json!({"webhook": {"url": format!("{}/hooks/push?to=us", server.url), "secret": SECRET}}));
    (server, world)
}

/// Whether a request has a valid signature with this secret and the start time.
fn is_signed(seen: &Seen, secret: &str) -> bool {
    let (time, tag) = seen.header(WEBHOOK_SIGNATURE_HEADER).split_once(",v1=").unwrap();
    let time = time.strip_prefix("t=").unwrap();
    assert_eq!(time, START.to_string());
    let digits = |at| u8::from_str_radix(&tag[at..at + 2], 16).unwrap();
    let tag: Vec<_> = (0..tag.len()).step_by(2).map(digits).collect();
    let signed = [time.as_bytes(), b".", &seen.body].concat();
    hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), &signed, &tag).is_ok()
}

#[tokio::test]
async fn a_webhook_gets_signed_json() {
    let (server, world) = start().await;
    assert_eq!(world.push(Webhook, "alice's phone").await, Outcome::Delivered);

    let request = server.seen_one();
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
    let (server, world) = start().await;
    assert_eq!(world.tell(Webhook, "", &without_text()).await, Outcome::Delivered);
    let body = server.seen_one().json();
    assert_eq!((&body["token"], &body["text"]), (&json!(""), &Value::Null));
}

#[tokio::test]
async fn a_webhook_gets_badge_updates_only_if_it_asks_for_them() {
    let (server, world) = start().await;
    assert_eq!(world.badge(Webhook, "phone").await, None);

    let world = World::new(json!({"webhook": {"url": server.url, "secret": SECRET, "badges": true}}));
    assert_eq!(world.badge(Webhook, "phone").await, Some(Outcome::Delivered));
    let request = server.seen_one();
    assert_eq!(request.json(), json!({"type": "badge", "token": "phone", "user": "alice", "unread": 2}));
    assert!(is_signed(&request, SECRET));
}

#[tokio::test]
async fn each_status_of_a_webhook_has_its_outcome() {
    let (server, world) = start().await;
    for (answer, expected) in [
        (Answer::new(204, ""), Kind::Delivered),
        (Answer::new(200, "x".repeat(100_000)), Kind::Delivered),
        (Answer::new(410, ""), Kind::Gone),
        // A wrong URL must not cause registrations to be removed.
        (Answer::new(404, "no such page"), Kind::Refused),
        (Answer::new(401, "bad signature"), Kind::Refused),
        (Answer::new(429, "").with("retry-after", 7), Kind::Later(Some(7))),
        (Answer::new(502, "bad gateway"), Kind::Later(None)),
    ] {
        server.next(answer);
        let outcome = world.push(Webhook, "").await;
        assert_eq!(kind(&outcome), expected, "{outcome:?}");
    }
}
