//! Tests of Firebase Cloud Messaging: access tokens, the message, and the outcome of each error.

use std::collections::HashMap;

use cell_push::Provider::Fcm;
use cell_push::{Notification, Outcome};
use http::Method;
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};

use crate::fixture::{Fixture, Kind, START, hello, kind, without_text};
use crate::keys;
use crate::server::{Reply, Server};

const PHONE: &str = "fGx3:APA91bH_x-y";

struct Google {
    tokens: Server,
    fcm: Server,
    fixture: Fixture,
    account: Value,
}

impl Google {
    async fn start() -> Self {
        Self::with_settings(json!({})).await
    }

    async fn with_settings(mut settings: Value) -> Self {
        let (tokens, fcm) = (Server::start().await, Server::start().await);
        let mut account: Value = serde_json::from_str(include_str!("service-account.json")).unwrap();
        account["token_uri"] = json!(format!("{}/token", tokens.url));
        (settings["serviceAccount"], settings["baseUrl"]) = (account.clone(), json!(fcm.url));
        let fixture = Fixture::new(json!({"fcm": settings}));
        Self { tokens, fcm, fixture, account }
    }

    async fn with_token() -> Self {
        let google = Self::start().await;
        google.tokens.enqueue(grant("ya29.first"));
        google
    }

    async fn push(&self) -> Outcome {
        self.fixture.push(Fcm, PHONE).await
    }

    async fn deliver(&self, notification: &Notification) -> Value {
        assert_eq!(self.fixture.push_notification(Fcm, PHONE, notification).await, Outcome::Delivered);
        self.fcm.take_request().json()["message"].take()
    }
}

fn grant(token: &str) -> Reply {
    Reply::new(200, json!({"access_token": token, "expires_in": 3599, "token_type": "Bearer"}))
}

/// An error in FCM's format.
fn error(status: u16, code: &str, message: &str) -> Reply {
    let detail = json!({"@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", "errorCode": code});
    Reply::new(status, json!({"error": {"code": status, "message": message, "status": "…", "details": [detail]}}))
}

#[tokio::test]
async fn an_access_token_is_granted_for_a_signed_one() {
    let google = Google::with_token().await;
    assert_eq!(google.push().await, Outcome::Delivered);

    let token_request = google.tokens.take_request();
    assert_eq!((token_request.method.clone(), token_request.path.as_str()), (Method::POST, "/token"));
    assert_eq!(token_request.header("content-type"), "application/x-www-form-urlencoded");
    let form = String::from_utf8(token_request.body).unwrap();
    let form: HashMap<_, _> = form.split('&').map(|field| field.split_once('=').unwrap()).collect();
    assert_eq!(form["grant_type"], "urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer");

    let key = keys::rsa_public(google.account["private_key"].as_str().unwrap());
    let (header, claims) = keys::verified(form["assertion"], Algorithm::RS256, &key);
    assert_eq!(header.kid.as_deref(), google.account["private_key_id"].as_str());
    assert_eq!(
        claims,
        json!({
            "iss": google.account["client_email"],
            "scope": "https://www.googleapis.com/auth/firebase.messaging",
            "aud": google.account["token_uri"],
            "iat": START,
            "exp": START + 3600,
        })
    );
    assert_eq!(google.fcm.take_request().header("authorization"), "Bearer ya29.first");
}

#[tokio::test]
async fn a_message_replaces_the_conversations_last_one_on_each_system() {
    let google = Google::with_token().await;
    assert_eq!(google.push().await, Outcome::Delivered);

    let request = google.fcm.take_request();
    assert_eq!(request.path, "/v1/projects/example-project/messages:send");
    assert_eq!(request.header("content-type"), "application/json");
    assert_eq!(
        request.json(),
        json!({"message": {
            "token": PHONE,
            "notification": {"title": "Bob", "body": "hello"},
            "data": {
                "id": "0191d3a0-1111-7000-8000-000000000001", "user": "alice", "conversation": "c1", "unread": "3",
            },
            "android": {
                "priority": "HIGH", "ttl": "3600s",
                "notification": {"tag": "c1", "notification_count": 3},
            },
            "webpush": {
                "headers": {"TTL": "3600", "Urgency": "high"}, "notification": {"tag": "c1", "renotify": true},
            },
            "apns": {
                "headers": {
                    "apns-push-type": "alert",
                    "apns-collapse-id": "c1", "apns-expiration": (START + 3600).to_string(), "apns-priority": "10",
                },
                "payload": {"aps": {"badge": 3, "sound": "default", "mutable-content": 1}},
            },
        }})
    );
}

#[tokio::test]
async fn without_a_text_an_android_app_gets_data_only() {
    let google = Google::with_token().await;
    let message = google.deliver(&without_text()).await;
    assert_eq!(message["notification"], Value::Null);
    assert_eq!(message["android"], json!({"priority": "HIGH", "ttl": "3600s"}));
    assert_eq!(message["webpush"], json!({"headers": {"TTL": "3600", "Urgency": "high"}}));
    assert_eq!(message["data"]["conversation"], "c1");
    assert_eq!(message["apns"]["payload"]["aps"]["alert"], json!({"body": "New message"}));
}

#[tokio::test]
async fn with_data_only_a_text_does_not_make_a_notification_message() {
    let google = Google::with_settings(json!({"dataOnly": true})).await;
    google.tokens.enqueue(grant("ya29.first"));
    let message = google.deliver(&hello()).await;
    assert!(!message.to_string().contains("notification"), "{message}");
    let shown = ["title", "body", "message", "channelId"].map(|name| &message["data"][name]);
    assert_eq!(shown, ["Bob", "hello", "hello", "default"]);
    assert_eq!(message["apns"]["payload"]["aps"]["alert"], json!({"title": "Bob", "body": "hello"}));
}

#[tokio::test]
async fn a_badge_update_is_a_data_message_at_normal_priority() {
    let google = Google::with_settings(json!({"badges": true})).await;
    google.tokens.enqueue(grant("ya29.first"));
    assert_eq!(google.fixture.badge(Fcm, PHONE).await, Some(Outcome::Delivered));
    assert_eq!(
        google.fcm.take_request().json()["message"],
        json!({
            "token": PHONE,
            "data": {"type": "badge", "user": "alice", "unread": "2"},
            "android": {"priority": "NORMAL", "ttl": "86400s"},
            "webpush": {"headers": {"TTL": "0"}},
            "apns": {
                "headers": {
                    "apns-push-type": "alert", "apns-priority": "5", "apns-expiration": (START + 86_400).to_string(),
                },
                "payload": {"aps": {"badge": 2}},
            },
        })
    );
    assert_eq!(Google::start().await.fixture.badge(Fcm, PHONE).await, None);
}

#[tokio::test]
async fn an_access_token_is_used_until_a_minute_before_it_expires() {
    let google = Google::with_token().await;
    for after_s in [0, 1800, 3538] {
        google.fixture.set_clock(after_s);
        google.deliver(&hello()).await;
    }
    assert_eq!(google.tokens.take_requests().len(), 1);

    google.tokens.enqueue(grant("ya29.second"));
    google.fixture.set_clock(3539);
    google.push().await;
    assert_eq!(google.tokens.take_requests().len(), 1);
    assert_eq!(google.fcm.take_request().header("authorization"), "Bearer ya29.second");
}

#[tokio::test]
async fn concurrent_pushes_fetch_one_access_token() {
    let google = Google::with_token().await;
    let pushed = tokio::join!(google.push(), google.push(), google.push());
    assert_eq!(pushed, (Outcome::Delivered, Outcome::Delivered, Outcome::Delivered));
    assert_eq!(google.tokens.take_requests().len(), 1);
}

#[tokio::test]
async fn a_revoked_access_token_is_replaced_once() {
    let unauthenticated = || Reply::new(401, json!({"error": {"code": 401, "status": "UNAUTHENTICATED"}}));
    let google = Google::with_token().await;
    google.fcm.enqueue(unauthenticated());
    google.tokens.enqueue(grant("ya29.second"));
    assert_eq!(google.push().await, Outcome::Delivered);
    let used: Vec<_> =
        google.fcm.take_requests().iter().map(|request| request.header("authorization").to_owned()).collect();
    assert_eq!(used, ["Bearer ya29.first", "Bearer ya29.second"]);

    google.tokens.enqueue(grant("ya29.third"));
    google.fcm.enqueue(unauthenticated());
    google.fcm.enqueue(unauthenticated());
    assert_eq!(kind(&google.push().await), Kind::Refused);
    assert_eq!(google.fcm.take_requests().len(), 2);
}

#[tokio::test]
async fn each_error_of_fcm_has_its_outcome() {
    let not_a_token = "The registration token is not a valid FCM registration token";
    let violation = json!({"@type": "type.googleapis.com/google.rpc.BadRequest",
        "fieldViolations": [{"field": "message.token", "description": "Invalid registration token"}]});
    let bad_field = json!({"error": {"code": 400, "message": "Request contains an invalid argument.", "details": [
        {"@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", "errorCode": "INVALID_ARGUMENT"}, violation]}});

    let google = Google::with_token().await;
    for (reply, expected) in [
        (error(404, "UNREGISTERED", "Requested entity was not found."), Kind::Gone),
        (error(400, "INVALID_ARGUMENT", not_a_token), Kind::Gone),
        (Reply::new(400, bad_field), Kind::Gone),
        (error(400, "INVALID_ARGUMENT", "Android message is too big"), Kind::Refused),
        // With another project's service account, every token gets this response, so none may be removed because of it.
        (error(403, "SENDER_ID_MISMATCH", "SenderId mismatch"), Kind::Refused),
        (error(401, "THIRD_PARTY_AUTH_ERROR", "Auth error from APNS"), Kind::Refused),
        (error(429, "QUOTA_EXCEEDED", "Quota exceeded"), Kind::Later(Some(60))),
        (error(429, "QUOTA_EXCEEDED", "Quota exceeded").with("retry-after", 90), Kind::Later(Some(90))),
        (error(503, "UNAVAILABLE", "The service is currently unavailable."), Kind::Later(None)),
        (error(503, "UNAVAILABLE", "…").with("retry-after", 30), Kind::Later(Some(30))),
        (error(500, "INTERNAL", "Internal error encountered."), Kind::Later(None)),
        // This is not FCM's response: the URL is wrong, or a proxy responded.
        (Reply::new(404, "<html>Not Found</html>"), Kind::Refused),
    ] {
        google.fcm.enqueue(reply);
        let outcome = google.push().await;
        assert_eq!(kind(&outcome), expected, "{outcome:?}");
        assert_eq!(google.fcm.take_requests().len(), 1, "{outcome:?}");
    }
}

#[tokio::test]
async fn nothing_is_sent_without_an_access_token() {
    let google = Google::start().await;
    let invalid = json!({"error": "invalid_grant", "error_description": "Invalid JWT Signature."});
    google.tokens.enqueue(Reply::new(400, invalid));
    let Outcome::Refused { why } = google.push().await else { panic!("it is the operator's to repair") };
    assert!(why.contains("token_uri") && why.contains("Invalid JWT Signature"), "{why}");

    for reply in [Reply::new(503, ""), Reply::new(200, "a captive portal")] {
        google.tokens.enqueue(reply);
        assert_eq!(kind(&google.push().await), Kind::Later(None));
    }
    assert!(google.fcm.take_requests().is_empty());
}
