//! A browser's `PushSubscription`: its endpoint and its encryption keys.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use p256::PublicKey;
use serde::Deserialize;

use crate::endpoint::Endpoint;

pub(super) const AUTH_LEN: usize = 16;

/// It has no `Debug`, because its contents allow pushing to the browser.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Subscription {
    pub(super) endpoint: Endpoint,
    pub(super) key: PublicKey,
    pub(super) auth: [u8; AUTH_LEN],
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{0}")]
    Json(#[from] serde_json::Error),
    #[error("the endpoint is not an allowed URL")]
    Endpoint,
    #[error("p256dh is not a P-256 public key")]
    Key,
    #[error("auth is not {AUTH_LEN} bytes in base64url")]
    Auth,
}

/// `PushSubscription.toJSON()`; browsers may add fields.
#[derive(Deserialize)]
struct Json {
    endpoint: String,
    keys: Keys,
}

#[derive(Deserialize)]
struct Keys {
    p256dh: String,
    auth: String,
}

impl Subscription {
    pub(crate) fn parse(json: &str) -> Result<Self, Error> {
        let Json { endpoint, keys } = serde_json::from_str(json)?;
        let key = bytes(&keys.p256dh).and_then(|key| PublicKey::from_sec1_bytes(&key).ok());
        let auth = bytes(&keys.auth).and_then(|auth| auth.try_into().ok());
        Ok(Self {
            endpoint: Endpoint::parse(&endpoint).ok_or(Error::Endpoint)?,
            key: key.ok_or(Error::Key)?,
            auth: auth.ok_or(Error::Auth)?,
        })
    }

    pub(crate) fn host(&self) -> &str {
        self.endpoint.host()
    }
}

/// Decodes base64url. Some libraries pad it with `=`.
fn bytes(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}
