//! Web Push for browsers: encrypted messages (RFC 8291) to push services (RFC 8030), authenticated with VAPID (RFC
//! 8292).

mod encryption;
mod hosts;
mod subscription;
mod vapid;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE};
use http::{Request, StatusCode};
use p256::SecretKey;
use secrecy::ExposeSecret;
use serde_json::json;

use crate::endpoint::Endpoint;
use crate::fit::fit;
use crate::http_client::HttpClient;
use crate::jwt::elliptic_key;
use crate::notification::Notification;
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, valid};
use encryption::{Ephemeral, encrypt};
use hosts::Hosts;
pub(crate) use subscription::{Error as SubscriptionError, Subscription};
use vapid::Vapid;

pub(crate) struct WebPush {
    vapid: Vapid,
    hosts: Hosts,
}

impl WebPush {
    pub(crate) fn new(settings: &settings::WebPush) -> Result<Self, settings::Error> {
        let key = private_key(settings.private_key.expose_secret());
        let key = valid("webPush.privateKey", "a P-256 key: 32 bytes in base64url, or PEM (PKCS#8)", key)?;
        let is_contact = settings.subject.starts_with("mailto:") || Endpoint::parse(&settings.subject).is_some();
        let subject = is_contact.then(|| settings.subject.clone());
        let hosts = Hosts::new(&settings.allowed_hosts);
        Ok(Self {
            vapid: Vapid::new(&key, valid("webPush.subject", "a mailto: or https:// contact URL", subject)?),
            hosts: valid("webPush.allowedHosts", "a list of host names, each with an optional *. prefix", hosts)?,
        })
    }

    /// In base64url, as `PushManager.subscribe()` takes it.
    pub(crate) fn public_key(&self) -> &str {
        self.vapid.public_key()
    }

    pub(crate) fn allows(&self, subscription: &Subscription) -> bool {
        self.hosts.contains(subscription.host())
    }

    /// Sends no `Topic`, which would make the message collapsible: Chrome's push service throttles those.
    pub(crate) async fn send(
        &self,
        http: &HttpClient,
        to: &Subscription,
        notification: &Notification,
        now: u64,
    ) -> Result<ProviderResponse, Outcome> {
        let request = Request::post(to.endpoint.uri())
            .header(AUTHORIZATION, self.vapid.authorization(to.endpoint.origin(), now))
            .header(CONTENT_TYPE, "application/octet-stream")
            .header(CONTENT_ENCODING, "aes128gcm")
            .header("ttl", notification.ttl_seconds())
            .header("urgency", "high")
            .body(encrypt(payload(notification), to, &Ephemeral::generate()).into())
            .expect("numbers and base64url are header values");
        http.send(request, now).await
    }
}

pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    match response.status {
        StatusCode::NOT_FOUND | StatusCode::GONE => Outcome::Gone,
        // Edge's push service throttles with this status.
        StatusCode::NOT_ACCEPTABLE => Outcome::Later { after: response.retry_after, why: response.summary() },
        _ => Outcome::by_status(response),
    }
}

fn private_key(text: &str) -> Option<SecretKey> {
    let text = text.trim();
    if text.starts_with("-----") {
        return elliptic_key(text);
    }
    SecretKey::from_slice(&URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()?).ok()
}

fn payload(notification: &Notification) -> Vec<u8> {
    fit(notification.text.as_ref(), encryption::PLAIN_LEN_MAX, |text| {
        let mut payload = json!({
            "id": notification.id,
            "user": notification.user,
            "conversation": notification.conversation,
            "unread": notification.unread,
            "text": text,
        });
        notification.add_details(text, &mut payload);
        payload.to_string().into_bytes()
    })
}
