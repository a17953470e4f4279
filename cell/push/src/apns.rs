//! Apple's push service, over HTTP/2 and with signed tokens.

use std::sync::{Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request, StatusCode, Version};
use ring::digest::{SHA256, digest};
use secrecy::ExposeSecret;
use serde::Deserialize;
use serde_json::json;
use uuid::Uuid;

use crate::endpoint::{self, Endpoint};
use crate::fit::fit;
use crate::http_client::HttpClient;
use crate::jwt::{JwtKey, elliptic_key};
use crate::notification::{Badge, Notification, PLACEHOLDER_TEXT, Push};
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, name, valid};

/// Apple's limit for the JSON payload, in bytes.
const PAYLOAD_LEN_MAX: usize = 4096;

/// Apple's limit for `apns-collapse-id`, in bytes.
const COLLAPSE_ID_LEN_MAX: usize = 64;

/// In seconds. Apple refuses tokens that are older than an hour, and senders that create them more often than every 20
/// minutes.
const TOKEN_AGE_MAX: u64 = 40 * 60;
const TOKEN_AGE_MIN: u64 = 20 * 60;

pub(crate) struct Apns {
    key: JwtKey,
    key_id: String,
    team_id: String,
    topic: String,
    base: Endpoint,
    token: Mutex<Option<Token>>,
}

struct Token {
    signed_at: u64,
    authorization: HeaderValue,
}

impl Apns {
    pub(crate) fn new(settings: &settings::Apns) -> Result<Self, settings::Error> {
        let key = elliptic_key(settings.key.expose_secret());
        Ok(Self {
            key: JwtKey::elliptic(&valid("apns.key", "the contents of a .p8 file", key)?),
            key_id: name("apns.keyId", &settings.key_id)?,
            team_id: name("apns.teamId", &settings.team_id)?,
            topic: name("apns.topic", &settings.topic)?,
            base: valid("apns.baseUrl", endpoint::EXPECTED, Endpoint::parse(&settings.base_url))?,
            token: Mutex::default(),
        })
    }

    pub(crate) async fn send(
        &self,
        http: &HttpClient,
        device: &str,
        push: Push<'_>,
        now: u64,
    ) -> Result<ProviderResponse, Outcome> {
        let token = self.authorization(now, TOKEN_AGE_MAX);
        let mut response = http.send(self.request(device, push, now, &token), now).await;
        if response.as_ref().is_ok_and(|response| reason(response) == "ExpiredProviderToken") {
            // One of the two clocks is wrong. Only a new token can help, if the current one is old enough to be
            // replaced.
            let renewed = self.authorization(now, TOKEN_AGE_MIN);
            if renewed != token {
                response = http.send(self.request(device, push, now, &renewed), now).await;
            }
        }
        response
    }

    fn request(&self, device: &str, push: Push<'_>, now: u64, authorization: &HeaderValue) -> Request<Bytes> {
        let mut request = Request::post(self.base.join(&format!("/3/device/{device}")))
            .version(Version::HTTP_2)
            .header(AUTHORIZATION, authorization)
            .header("apns-topic", &self.topic);
        for (name, value) in headers(push, now) {
            request = request.header(name, value);
        }
        if let Push::Notification(notification) = push
            && let Ok(id) = Uuid::parse_str(&notification.id)
        {
            request = request.header("apns-id", id.hyphenated().to_string());
        }
        request.body(body(push).into()).expect("names, numbers and collapse ids are header values")
    }

    /// Returns the cached token, or signs a new one if that is `age_max` seconds old. A token that is as far in the
    /// future is replaced too, because a wrong clock has been corrected.
    fn authorization(&self, now: u64, age_max: u64) -> HeaderValue {
        let mut token = self.token.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(token) = token.as_ref().filter(|token| now.abs_diff(token.signed_at) < age_max) {
            return token.authorization.clone();
        }
        let signed = self.key.sign(Some(&self.key_id), &json!({"iss": self.team_id, "iat": now}));
        let mut authorization = HeaderValue::try_from(format!("bearer {signed}")).expect("base64url and dots");
        authorization.set_sensitive(true);
        *token = Some(Token { signed_at: now, authorization: authorization.clone() });
        authorization
    }
}

/// The APNs delivery headers, for both direct requests and those through FCM.
pub(crate) fn headers(push: Push<'_>, now: u64) -> Vec<(&'static str, String)> {
    // For APNs, a badge update is an alert too.
    let mut headers = vec![("apns-push-type", "alert".to_owned())];
    if let Push::Notification(notification) = push {
        headers.push(("apns-collapse-id", collapse_id(&notification.conversation)));
    }
    let expiration = now.saturating_add(push.ttl_seconds());
    headers.extend([("apns-priority", priority(push).to_owned()), ("apns-expiration", expiration.to_string())]);
    headers
}

pub(crate) fn priority(push: Push<'_>) -> &'static str {
    match push {
        Push::Notification(_) => "10",
        Push::Badge(_) => "5",
    }
}

/// The APNs payload, for both direct requests and those through a hub.
pub(crate) fn body(push: Push<'_>) -> Vec<u8> {
    match push {
        Push::Notification(notification) => payload(notification),
        Push::Badge(Badge { user, unread }) => {
            json!({"aps": {"badge": unread}, "type": "badge", "user": user}).to_string().into_bytes()
        }
    }
}

/// The ID by which a notification replaces an older one of the same conversation. A long name is hashed, because a
/// truncated one could collide with another.
pub(crate) fn collapse_id(conversation: &str) -> String {
    let is_plain = conversation.bytes().all(|byte| byte.is_ascii_graphic());
    if is_plain && (1..=COLLAPSE_ID_LEN_MAX).contains(&conversation.len()) {
        return conversation.to_owned();
    }
    URL_SAFE_NO_PAD.encode(digest(&SHA256, conversation.as_bytes()))
}

fn payload(notification: &Notification) -> Vec<u8> {
    fit(notification.text.as_ref(), PAYLOAD_LEN_MAX, |text| {
        let alert = text.map_or_else(|| json!({"body": PLACEHOLDER_TEXT}), |text| json!(text));
        let mut payload = json!({
            "aps": {
                "alert": alert,
                "badge": notification.unread,
                "sound": "default",
                "thread-id": notification.conversation,
                // The app may replace the text before it is shown.
                "mutable-content": 1,
            },
            "id": notification.id,
            "user": notification.user,
            "conversation": notification.conversation,
        });
        notification.add_details(text, &mut payload);
        payload.to_string().into_bytes()
    })
}

pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    match (response.status, reason(response).as_str()) {
        (StatusCode::GONE, _) | (_, "Unregistered" | "ExpiredToken") => Outcome::Gone,
        // With the wrong environment, every valid token gets this response.
        (_, "BadDeviceToken") => Outcome::refused(
            "BadDeviceToken: check that apns.baseUrl is the app's environment (sandbox or production); the registration is kept",
        ),
        // The status is 400, but the fault lies only with this connection.
        (_, why @ "IdleTimeout") => Outcome::later(why),
        _ => Outcome::by_status(response),
    }
}

fn reason(response: &ProviderResponse) -> String {
    #[derive(Default, Deserialize)]
    struct Failure {
        reason: String,
    }
    serde_json::from_slice::<Failure>(&response.body).unwrap_or_default().reason
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::Value;

    use super::*;
    use crate::notification::Text;

    #[test]
    fn a_long_text_is_truncated_to_apples_limit() {
        let notification = Notification {
            id: "m1".into(),
            user: "alice".into(),
            conversation: "c1".into(),
            text: Some(Text { title: "Bob".into(), body: "x".repeat(10_000) }),
            origin: None,
            unread: 1,
            ttl: Duration::ZERO,
            data: None,
            key: None,
        };
        assert_eq!(payload(&notification).len(), PAYLOAD_LEN_MAX);
        let payload: Value = serde_json::from_slice(&payload(&notification)).unwrap();
        assert!(payload["aps"]["alert"]["body"].as_str().unwrap().ends_with("x…"));
    }

    #[test]
    fn conversations_have_different_collapse_ids_of_allowed_length() {
        assert_eq!(collapse_id("c1"), "c1");
        let (one, other) = (collapse_id(&format!("{}1", "c".repeat(64))), collapse_id(&format!("{}2", "c".repeat(64))));
        assert_ne!(one, other);
        for id in [one, collapse_id(""), collapse_id("zoë's")] {
            assert_eq!(id.len(), 43);
        }
    }
}
