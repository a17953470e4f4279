//! Azure Notification Hubs: a direct send to one native device token, with the payload that APNs or FCM would get directly.
//!
//! A request without `direct` and a handle is a broadcast, so every request has both, and none has tags.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request, StatusCode, Uri};
use ring::hmac;
use secrecy::ExposeSecret;
use serde_json::json;

use crate::address::is_device_token;
use crate::apns;
use crate::endpoint::Endpoint;
use crate::fcm::message::{self, Display};
use crate::notification::Push;
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, name, valid};

const API_VERSION: &str = "2020-06";

/// Seconds for which a signature is valid, as in Microsoft's SDK. It leaves room for clocks that differ.
const SIGNATURE_LIFETIME: u64 = 3600;

const CONNECTION_STRING: &str = "a connection string with Endpoint=sb://…, SharedAccessKeyName and SharedAccessKey";

/// One device's native token, which is never empty.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Handle {
    Apns(String),
    Fcm(String),
}

impl Handle {
    /// Stricter than for FCM itself: the hub interprets the handle, so it cannot be a topic (`/topics/…`), a URL or a list.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_:".contains(&byte);
        match text.split_once(':').filter(|(_, token)| !token.is_empty())? {
            ("apns", token) if is_device_token(token) => Some(Self::Apns(token.to_ascii_lowercase())),
            ("fcm", token) if token.bytes().all(is_plain) => Some(Self::Fcm(token.to_owned())),
            _ => None,
        }
    }
}

pub(crate) struct Azure {
    send: Uri,
    policy: Policy,
    display: Display,
    pub(crate) badges: bool,
}

/// The contents of a connection string.
struct Policy {
    namespace: Endpoint,
    name: String,
    key: hmac::Key,
}

impl Azure {
    pub(crate) fn new(settings: &settings::Azure) -> Result<Self, settings::Error> {
        let policy = Policy::parse(settings.connection_string.expose_secret());
        let policy = valid("azure.connectionString", CONNECTION_STRING, policy)?;
        let hub = name("azure.hub", &settings.hub)?;
        Ok(Self {
            send: policy.namespace.join(&format!("/{hub}/messages/?api-version={API_VERSION}&direct=true")),
            policy,
            display: Display::of(settings.data_only),
            badges: settings.badges,
        })
    }

    pub(crate) fn request(&self, to: &Handle, push: Push<'_>, now: u64) -> Request<Bytes> {
        let (format, token, headers, body) = match to {
            Handle::Apns(token) => ("apple", token, apns::headers(push, now), apns::body(push)),
            Handle::Fcm(token) => {
                let envelope = |message| json!({ "message": message });
                ("fcmv1", token, Vec::new(), message::body(push, self.display, now, envelope))
            }
        };
        let mut request = Request::post(&self.send)
            .header(AUTHORIZATION, self.policy.authorization(now))
            .header(CONTENT_TYPE, "application/json;charset=utf-8")
            .header("x-ms-version", API_VERSION)
            .header("servicebusnotification-format", format)
            .header("servicebusnotification-devicehandle", token);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        request.body(body.into()).expect("handles, numbers and collapse ids are header values")
    }
}

impl Policy {
    fn parse(text: &str) -> Option<Self> {
        let field = |wanted: &str| {
            let mut fields = text.split(';').filter_map(|field| field.split_once('='));
            let (_, value) = fields.find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))?;
            Some(value.trim()).filter(|value| !value.is_empty())
        };
        Some(Self {
            namespace: Endpoint::parse(&field("Endpoint")?.replacen("sb://", "https://", 1))?,
            name: field("SharedAccessKeyName")?.to_owned(),
            // The key resembles base64, but its text is used for signing, without decoding.
            key: hmac::Key::new(hmac::HMAC_SHA256, field("SharedAccessKey")?.as_bytes()),
        })
    }

    /// A shared access signature for the namespace.
    fn authorization(&self, now: u64) -> HeaderValue {
        let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        let resource = encode(&format!("{}/", self.namespace.origin())).to_ascii_lowercase();
        let expiry = now.saturating_add(SIGNATURE_LIFETIME);
        let signature = STANDARD.encode(hmac::sign(&self.key, format!("{resource}\n{expiry}").as_bytes()));
        let (signature, name) = (encode(&signature), encode(&self.name));
        let text = format!("SharedAccessSignature sr={resource}&sig={signature}&se={expiry}&skn={name}");
        let mut value = HeaderValue::try_from(text).expect("every part is percent-encoded");
        value.set_sensitive(true);
        value
    }
}

/// Never [`Outcome::Gone`]: the hub responds before it asks APNs or FCM, and its 404 is about the hub.
pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    match response.retry_after {
        // Throttling can have status 403. Without this header, the policy lacks the permission or the quota is used up.
        after @ Some(_) if response.status == StatusCode::FORBIDDEN => {
            Outcome::Later { after, why: response.summary() }
        }
        _ => Outcome::by_status(response),
    }
}
