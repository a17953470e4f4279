//! Tests of APNs over HTTP/2: the signed token and its age, the request, and the outcome of each error.

use std::time::Duration;

use cell_push::Provider::Apns;
use cell_push::{Notification, Outcome};
use http::{Method, Version};
use jsonwebtoken::{Algorithm, DecodingKey};
use serde_json::{Value, json};

use crate::fixture::{Fixture, Kind, START, hello, kind, without_text};
use crate::keys;
use crate::server::{RecordedRequest, Reply, Server};

const PHONE: &str = "00fc13adff785122b4ad28809a3420982341241421348097878e577c991de8f0";

struct Apple {
    server: Server,
    fixture: Fixture,
    key: DecodingKey,
}

impl Apple {
    async fn start() -> Self {
        let server = Server::start().await;
        let (pem, key) = keys::elliptic();
        let fixture = Fixture::new(json!({"apns": {
            "key": pem, "keyId": "ABC123DEFG", "teamId": "DEF123GHIJ", "topic": "com.example.chat", "baseUrl": server.url,
        }}));
        Self { server, fixture, key }
    }

    async fn push(&self) -> Outcome {
        self.fixture.push(Apns, PHONE).await
    }

    async fn deliver(&self, notification: &Notification) -> RecordedRequest {
        assert_eq!(self.fixture.push_notification(Apns, PHONE, notification).await, Outcome::Delivered);
        self.server.take_request()
    }

    /// When the token of a request was signed, in seconds after the start.
    fn signed_at(&self, request: &RecordedRequest) -> u64 {
        let token = request.header("authorization").strip_prefix("bearer ").unwrap();
        let (header, claims) = keys::verified(token, Algorithm::ES256, &self.key);
        assert_eq!((header.kid.as_deref(), &claims["iss"]), (Some("ABC123DEFG"), &json!("DEF123GHIJ")));
        claims["iat"].as_u64().unwrap() - START
    }
}

fn error(status: u16, reason: &str) -> Reply {
    Reply::new(status, json!({"reason": reason}))
}

#[tokio::test]
async fn a_notification_is_posted_over_http2_with_a_signed_token() {
    let apple = Apple::start().await;
    let request = apple.deliver(&hello()).await;

    assert_eq!((&request.method, request.version), (&Method::POST, Version::HTTP_2));
    assert_eq!(request.path, format!("/3/device/{PHONE}"));
    assert_eq!(apple.signed_at(&request), 0);
    for (name, value) in [
        ("apns-topic", "com.example.chat"),
        ("apns-push-type", "alert"),
        ("apns-priority", "10"),
        ("apns-expiration", &(START + 3600).to_string()),
        ("apns-collapse-id", "c1"),
        ("apns-id", "0191d3a0-1111-7000-8000-000000000001"),
    ] {
        assert_eq!(request.header(name), value, "{name}");
    }
    assert_eq!(
        request.json(),
        json!({
            "aps": {
                "alert": {"title": "Bob", "body": "hello"},
                "badge": 3, "sound": "default", "thread-id": "c1", "mutable-content": 1,
            },
            "id": "0191d3a0-1111-7000-8000-000000000001",
            "user": "alice",
            "conversation": "c1",
        })
    );
}

#[tokio::test]
async fn without_a_text_apple_learns_only_that_there_is_a_message() {
    let apple = Apple::start().await;
    let payload: Value = apple.deliver(&without_text()).await.json();
    assert_eq!(payload["aps"]["alert"], json!({"body": "New message"}));
    assert_eq!(payload["aps"]["badge"], 3);
}

#[tokio::test]
async fn an_expiry_is_28_days_ahead_at_most() {
    let apple = Apple::start().await;
    let request = apple.deliver(&Notification { ttl: Duration::MAX, ..hello() }).await;
    assert_eq!(request.header("apns-expiration"), (START + 28 * 24 * 3600).to_string());
}

#[tokio::test]
async fn a_token_is_reused_for_40_minutes() {
    let apple = Apple::start().await;
    for (after_s, signed_at) in [(0, 0), (39 * 60, 0), (40 * 60, 40 * 60), (79 * 60, 40 * 60)] {
        apple.fixture.set_clock(after_s);
        let request = apple.deliver(&hello()).await;
        assert_eq!(apple.signed_at(&request), signed_at, "{after_s} s after the start");
    }
}

#[tokio::test]
async fn a_token_from_the_future_is_replaced_after_the_clock_is_corrected() {
    let apple = Apple::start().await;
    apple.fixture.set_clock(24 * 3600);
    apple.deliver(&hello()).await;
    apple.fixture.set_clock(0);
    let request = apple.deliver(&hello()).await;
    assert_eq!(apple.signed_at(&request), 0);
}

#[tokio::test]
async fn an_expired_token_is_replaced_once_and_never_within_20_minutes() {
    let apple = Apple::start().await;
    apple.deliver(&hello()).await;

    apple.fixture.set_clock(19 * 60);
    apple.server.enqueue(error(403, "ExpiredProviderToken"));
    assert_eq!(kind(&apple.push().await), Kind::Refused);
    assert_eq!(apple.server.take_requests().len(), 1);

    apple.fixture.set_clock(20 * 60);
    apple.server.enqueue(error(403, "ExpiredProviderToken"));
    assert_eq!(apple.push().await, Outcome::Delivered);
    let signed_at: Vec<_> = apple.server.take_requests().iter().map(|request| apple.signed_at(request)).collect();
    assert_eq!(signed_at, [0, 20 * 60]);
}

#[tokio::test]
async fn a_wrong_environment_is_named_and_removes_no_registration() {
    let apple = Apple::start().await;
    apple.server.enqueue(error(400, "BadDeviceToken"));
    let outcome = apple.push().await;
    assert!(matches!(&outcome, Outcome::Refused { why } if why.contains("apns.baseUrl")), "{outcome:?}");
}

#[tokio::test]
async fn a_badge_update_has_no_alert_and_no_sound() {
    let apple = Apple::start().await;
    assert_eq!(apple.fixture.badge(Apns, PHONE).await, Some(Outcome::Delivered));
    let request = apple.server.take_request();
    assert_eq!(request.json(), json!({"aps": {"badge": 2}, "type": "badge", "user": "alice"}));
    assert_eq!([request.header("apns-push-type"), request.header("apns-priority")], ["alert", "5"]);
    assert!(!request.headers.contains_key("apns-collapse-id"));
}

#[tokio::test]
async fn each_error_of_apns_has_its_outcome() {
    let apple = Apple::start().await;
    for (reply, expected) in [
        (Reply::new(410, json!({"reason": "Unregistered", "timestamp": START * 1000})), Kind::Gone),
        (error(410, "ExpiredToken"), Kind::Gone),
        // With another app's topic, every token gets this response, so none may be removed because of it.
        (error(400, "DeviceTokenNotForTopic"), Kind::Refused),
        (error(400, "IdleTimeout"), Kind::Later(None)),
        (error(403, "InvalidProviderToken"), Kind::Refused),
        (error(413, "PayloadTooLarge"), Kind::Refused),
        (error(429, "TooManyRequests"), Kind::Later(None)),
        (error(429, "TooManyProviderTokenUpdates").with("retry-after", 600), Kind::Later(Some(600))),
        (error(500, "InternalServerError"), Kind::Later(None)),
        (error(503, "Shutdown"), Kind::Later(None)),
    ] {
        apple.server.enqueue(reply);
        let outcome = apple.push().await;
        assert_eq!(kind(&outcome), expected, "{outcome:?}");
        assert_eq!(apple.server.take_requests().len(), 1, "{outcome:?}");
    }
}
