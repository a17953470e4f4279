//! Signs users' tokens with a cluster's own HS256 key, for the development sign-in and the `token` commands.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_types::UserId;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use serde::Serialize;

/// A token with a shorter lifetime would expire before it can be used.
pub const TTL_MIN: Duration = Duration::from_secs(1);

/// A year: the key of a local cluster protects no more than its machine does.
pub const TTL_MAX: Duration = Duration::from_secs(366 * 24 * 60 * 60);

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the token lifetime must be between 1s and 366d")]
    Ttl,
    #[error("failed to sign the token: {0}")]
    Sign(#[from] jsonwebtoken::errors::Error),
}

/// The key and the claims that all of a cluster's user tokens share.
#[derive(Clone)]
pub struct Signer {
    /// Used as text, not decoded from hexadecimal.
    pub key: String,
    pub issuer: Option<String>,
    pub audience: Option<String>,
}

#[derive(Serialize)]
struct Claims<'a> {
    /// `sub`, and the cluster's user claim if that is another one.
    #[serde(flatten)]
    user: BTreeMap<&'a str, &'a str>,
    iat: u64,
    exp: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    iss: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    aud: Option<&'a str>,
}

impl Signer {
    /// Signs a JWT for this user that is valid from `now` (Unix seconds).
    ///
    /// # Errors
    /// If the lifetime is less than a second or more than a year.
    pub fn sign(&self, user: &UserId, now: u64, ttl: Duration) -> Result<String, Error> {
        self.sign_as("sub", user, now, ttl)
    }

    /// Like [`Self::sign`], for a cluster that reads the user ID from `user_claim`.
    ///
    /// # Errors
    /// If the lifetime is less than a second or more than a year.
    pub fn sign_as(&self, user_claim: &str, user: &UserId, now: u64, ttl: Duration) -> Result<String, Error> {
        if !(TTL_MIN..=TTL_MAX).contains(&ttl) {
            return Err(Error::Ttl);
        }
        let (iss, aud) = (self.issuer.as_deref(), self.audience.as_deref());
        let user = BTreeMap::from([("sub", user.as_str()), (user_claim, user.as_str())]);
        let claims = Claims { user, iat: now, exp: now + ttl.as_secs(), iss, aud };
        let key = EncodingKey::from_secret(self.key.as_bytes())?;
        Ok(jsonwebtoken::encode(&Header::new(Algorithm::HS256), &claims, &key)?)
    }
}

#[cfg(test)]
mod tests {
    use jsonwebtoken::{DecodingKey, Validation};

    use super::*;

    fn signer() -> Signer {
        Signer { key: "6b6579".into(), issuer: None, audience: Some("chat".into()) }
    }

    #[test]
    fn a_token_has_its_user_and_expiry_and_is_signed_with_the_key_text() {
        let token = signer().sign(&"alice".parse().unwrap(), 1_000_000, Duration::from_secs(60)).unwrap();
        let mut rules = Validation::new(Algorithm::HS256);
        rules.validate_exp = false;
        rules.set_audience(&["chat"]);
        let claims: serde_json::Value =
            jsonwebtoken::decode(&token, &DecodingKey::from_secret(b"6b6579").unwrap(), &rules).unwrap().claims;
        assert_eq!(claims, serde_json::json!({"sub": "alice", "iat": 1_000_000, "exp": 1_000_060, "aud": "chat"}));
    }

    #[test]
    fn the_user_is_also_in_the_configured_claim() {
        let token = signer().sign_as("oid", &"alice".parse().unwrap(), 0, TTL_MIN).unwrap();
        let claims: serde_json::Value = jsonwebtoken::dangerous::insecure_decode(&token).unwrap().claims;
        assert_eq!((&claims["sub"], &claims["oid"]), (&"alice".into(), &"alice".into()));
    }

    #[test]
    fn a_lifetime_out_of_range_is_refused() {
        for ttl in [Duration::ZERO, Duration::from_secs(367 * 86_400)] {
            assert!(matches!(signer().sign(&"a".parse().unwrap(), 0, ttl), Err(Error::Ttl)));
        }
    }
}
