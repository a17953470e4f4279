//! The signed tokens that identify the sender to push services (RFC 8292). Each service's token is reused.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::HeaderValue;
use p256::SecretKey;
use p256::elliptic_curve::sec1::ToSec1Point;
use serde_json::json;

use crate::jwt::JwtKey;

/// Seconds. A push service accepts no token that is valid for longer than a day.
const TOKEN_TTL: u64 = 12 * 3600;

/// Seconds. Apple asks for at most one new token an hour.
const TOKEN_AGE_MAX: u64 = TOKEN_TTL / 2;

/// Real push services have some dozens of origins, but users can invent more below an allowed wildcard.
const ORIGINS_MAX: usize = 1_024;

pub(super) struct Vapid {
    key: JwtKey,
    public_key: String,
    subject: String,
    by_origin: Mutex<HashMap<String, Token>>,
}

struct Token {
    signed_at: u64,
    authorization: HeaderValue,
}

impl Vapid {
    pub(super) fn new(key: &SecretKey, subject: String) -> Self {
        let public_key = URL_SAFE_NO_PAD.encode(key.public_key().to_sec1_point(false));
        Self { key: JwtKey::elliptic(key), public_key, subject, by_origin: Mutex::default() }
    }

    pub(super) fn public_key(&self) -> &str {
        &self.public_key
    }

    pub(super) fn authorization(&self, origin: String, now: u64) -> HeaderValue {
        let mut tokens = self.by_origin.lock().unwrap_or_else(PoisonError::into_inner);
        // The difference is absolute because a wrong clock may have been set back.
        if let Some(token) = tokens.get(&origin).filter(|token| now.abs_diff(token.signed_at) < TOKEN_AGE_MAX) {
            return token.authorization.clone();
        }
        let claims = json!({"aud": origin, "exp": now + TOKEN_TTL, "sub": self.subject});
        let text = format!("vapid t={}, k={}", self.key.sign(None, &claims), self.public_key);
        let mut authorization = HeaderValue::try_from(text).expect("base64url and punctuation");
        authorization.set_sensitive(true);
        if tokens.len() >= ORIGINS_MAX {
            tokens.clear();
        }
        tokens.insert(origin, Token { signed_at: now, authorization: authorization.clone() });
        authorization
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_origin_has_its_own_token_for_six_hours() {
        let vapid = Vapid::new(&SecretKey::from_slice(&[7; 32]).unwrap(), "mailto:push@example.org".into());
        let token = |host: &str, now| vapid.authorization(format!("https://{host}"), now);
        let first = token("a.test", 0);
        assert_ne!(token("b.test", 0), first);
        assert_eq!(token("a.test", 6 * 3600 - 1), first);
        let second = token("a.test", 6 * 3600);
        assert_ne!(second, first);
        assert_ne!(token("a.test", 0), second, "the clock was set back");
    }
}
