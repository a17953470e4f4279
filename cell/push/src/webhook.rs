//! Webhooks: the application's own server receives each notification as signed JSON ([`crate::settings::Webhook`]).

use http::header::CONTENT_TYPE;
use http::{HeaderValue, Request, StatusCode};
use ring::hmac;
use secrecy::ExposeSecret;
use serde_json::json;

use crate::endpoint::{self, Endpoint};
use crate::fit::fit;
use crate::http_client::HttpClient;
use crate::notification::{Badge, Notification, Push};
use crate::outcome::{Outcome, ProviderResponse};
use crate::settings::{self, valid};

/// The size limit of the JSON without the token, so that a webhook can forward all of it to any push service.
const PAYLOAD_LEN_MAX: usize = 4096;

/// A shorter secret could be guessed from one signature.
const SECRET_LEN_MIN: usize = 16;

/// The header with the time and the signature of a webhook's body: `t=1700000000,v1=5257a8…`.
pub const SIGNATURE_HEADER: &str = "push-signature";

/// The header with the notification's ID, which is the same in every attempt. It is absent if the ID is not a valid
/// header value.
pub const ID_HEADER: &str = "idempotency-key";

pub(crate) struct Webhook {
    url: Endpoint,
    key: hmac::Key,
    pub(crate) badges: bool,
}

impl Webhook {
    pub(crate) fn new(settings: &settings::Webhook) -> Result<Self, settings::Error> {
        let secret = Some(settings.secret.expose_secret()).filter(|secret| secret.len() >= SECRET_LEN_MIN);
        let secret = valid("webhook.secret", "a string of at least 16 bytes", secret)?;
        Ok(Self {
            url: valid("webhook.url", endpoint::EXPECTED, Endpoint::parse(settings.url.expose_secret()))?,
            key: hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()),
            badges: settings.badges,
        })
    }

    pub(crate) async fn send(
        &self,
        http: &HttpClient,
        token: &str,
        push: Push<'_>,
        now: u64,
    ) -> Result<ProviderResponse, Outcome> {
        let body = match push {
            Push::Notification(notification) => payload(token, notification),
            Push::Badge(Badge { user, unread }) => {
                json!({"type": "badge", "token": token, "user": user, "unread": unread}).to_string().into_bytes()
            }
        };
        let mut request = Request::post(self.url.uri())
            .header(CONTENT_TYPE, "application/json")
            .header(SIGNATURE_HEADER, self.signature(now, &body));
        // The body always contains the ID, even if it is not a valid header value.
        if let Push::Notification(notification) = push
            && let Ok(id) = HeaderValue::from_str(&notification.id)
        {
            request = request.header(ID_HEADER, id);
        }
        http.send(request.body(body.into()).expect("a signature is a header value"), now).await
    }

    fn signature(&self, now: u64, body: &[u8]) -> String {
        let tag = hmac::sign(&self.key, &[format!("{now}.").as_bytes(), body].concat());
        format!("t={now},v1={}", data_encoding::HEXLOWER.encode(tag.as_ref()))
    }
}

pub(crate) fn classify(response: &ProviderResponse) -> Outcome {
    if response.status == StatusCode::GONE { Outcome::Gone } else { Outcome::by_status(response) }
}

fn payload(token: &str, notification: &Notification) -> Vec<u8> {
    let token_len = json!(token).to_string().len();
    fit(notification.text.as_ref(), PAYLOAD_LEN_MAX + token_len, |text| {
        let mut payload = json!({
            "id": notification.id,
            "token": token,
            "user": notification.user,
            "conversation": notification.conversation,
            "unread": notification.unread,
            "ttl": notification.ttl_seconds(),
            "text": text,
        });
        notification.add_details(text, &mut payload);
        payload.to_string().into_bytes()
    })
}
