//! OneSignal: a push message to one subscription, through its REST API.

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request, Uri};
use ring::digest::{SHA256, digest};
use secrecy::ExposeSecret;
use serde_json::{Value, json};
use uuid::Uuid;

use crate::apns::collapse_id;
use crate::endpoint::{self, Endpoint};
use crate::fit::fit;
use crate::notification::{Notification, PLACEHOLDER_TEXT, Text};
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, valid};

/// The size limit of a request. OneSignal adds its own fields, and the result must fit into the 4 KiB of APNs and FCM.
const REQUEST_LEN_MAX: usize = 3072;

/// OneSignal's limit for `data`, in bytes.
const DATA_LEN_MAX: usize = 2048;

/// The error of a 200 response when no subscription can receive the message.
const NOT_SUBSCRIBED: &str = "All included players are not subscribed";

/// For the log, in place of a response that may contain the subscription's ID.
pub(crate) const GONE: &str = "the subscription is unknown or has unsubscribed";

pub(crate) struct OneSignal {
    send: Uri,
    app: Uuid,
    authorization: HeaderValue,
}

impl OneSignal {
    pub(crate) fn new(settings: &settings::OneSignal) -> Result<Self, settings::Error> {
        let key = Some(settings.api_key.expose_secret().trim()).filter(|key| !key.is_empty());
        let authorization = key.and_then(|key| HeaderValue::try_from(format!("Key {key}")).ok());
        let mut authorization = valid("oneSignal.apiKey", "an API key on one line", authorization)?;
        authorization.set_sensitive(true);
        let base = valid("oneSignal.baseUrl", endpoint::EXPECTED, Endpoint::parse(&settings.base_url))?;
        let app = valid("oneSignal.appId", "a UUID", settings.app_id.parse().ok())?;
        Ok(Self { send: base.join("/notifications"), app, authorization })
    }

    pub(crate) fn request(&self, to: Uuid, notification: &Notification) -> Request<Bytes> {
        let encode = |text: Option<&Text>| self.message(to, notification, text).to_string().into_bytes();
        Request::post(&self.send)
            .header(AUTHORIZATION, &self.authorization)
            .header(CONTENT_TYPE, "application/json; charset=utf-8")
            .body(fit(notification.text.as_ref(), REQUEST_LEN_MAX, encode).into())
            .expect("all parts were checked")
    }

    fn message(&self, to: Uuid, notification: &Notification, text: Option<&Text>) -> Value {
        let conversation = collapse_id(&notification.conversation);
        // OneSignal refuses empty contents.
        let body = text.map(|text| text.body.as_str()).filter(|body| !body.trim().is_empty());
        let mut message = json!({
            "app_id": self.app,
            "target_channel": "push",
            "include_subscription_ids": [to],
            "idempotency_key": idempotency_key(to, notification),
            "contents": {"en": literal(body.unwrap_or(PLACEHOLDER_TEXT))},
            "data": data(notification, text),
            "ttl": notification.ttl_seconds(),
            "priority": 10,
            "collapse_id": conversation,
            "web_push_topic": conversation,
            "thread_id": conversation,
            "ios_badgeType": "SetTo",
            "ios_badgeCount": i32::try_from(notification.unread).unwrap_or(i32::MAX),
        });
        if let Some(text) = text.filter(|text| !text.title.trim().is_empty()) {
            message["headings"] = json!({"en": literal(&text.title)});
        }
        message
    }
}

/// The sender's avatar, and then the name, are left out if they do not fit.
fn data(notification: &Notification, text: Option<&Text>) -> Value {
    let Notification { id, user, conversation, unread, .. } = notification;
    let mut data = json!({"id": id, "user": user, "conversation": conversation, "unread": unread});
    notification.add_details(text, &mut data);
    let mut fields = std::mem::take(data.as_object_mut().expect("it was built as an object"));
    for value in fields.values_mut() {
        if let Value::String(text) = value {
            *text = literal(text);
        }
    }
    for optional in ["senderAvatar", "senderName"] {
        if json!(fields).to_string().len() > DATA_LEN_MAX {
            fields.remove(optional);
        }
    }
    fields.into()
}

/// OneSignal renders text as a Liquid template. A zero-width space splits each `{{` and `{%`, so that a user's text stays text.
fn literal(text: &str) -> String {
    let mut literal = String::with_capacity(text.len());
    for character in text.chars() {
        if matches!(character, '{' | '%') && literal.ends_with('{') {
            literal.push('\u{200b}');
        }
        literal.push(character);
    }
    literal
}

/// The same for every attempt, so OneSignal sends a retried notification once. It has the form of a version 4 UUID.
fn idempotency_key(to: Uuid, notification: &Notification) -> Uuid {
    let hash = digest(&SHA256, &[to.as_bytes(), notification.id.as_bytes()].concat());
    let bytes = *hash.as_ref().first_chunk().expect("a SHA-256 has 32 bytes");
    uuid::Builder::from_random_bytes(bytes).into_uuid()
}

/// Status 200 means that the request was valid. Only an `id` means that a message was created.
pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    if !response.status.is_success() {
        return Outcome::by_status(response);
    }
    let Ok(json) = serde_json::from_slice::<Value>(&response.body) else {
        return Outcome::later(format!("unreadable response: {}", response.summary()));
    };
    let errors = &json["errors"];
    let is_invalid = errors["invalid_player_ids"].as_array().is_some_and(|ids| !ids.is_empty());
    if is_invalid || errors.as_array().is_some_and(|errors| errors.iter().any(|error| error == NOT_SUBSCRIBED)) {
        Outcome::Gone
    } else if json["id"].as_str().is_some_and(|id| !id.is_empty()) {
        Outcome::Delivered
    } else {
        Outcome::refused(response.summary())
    }
}
