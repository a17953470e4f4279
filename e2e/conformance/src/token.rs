//! Valid and invalid tokens, as an identity provider issues them.

use std::time::{Duration, SystemTime};

use anyhow::Context;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rcgen::KeyPair;
use serde_json::{Value, json};

/// The issuer of tokens that are signed with a [`SigningKey`].
pub const ISSUER: &str = "https://id.example";

/// Longer than any test.
const TTL_S: i64 = 3_600;

/// Seconds since 1970.
#[expect(clippy::disallowed_methods, reason = "tokens are made by somebody with a real clock")]
pub fn now_s() -> i64 {
    let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or(Duration::ZERO);
    i64::try_from(since_1970.as_secs()).unwrap_or(i64::MAX)
}

/// The claims of a valid token for this user.
pub fn claims(user: &str) -> Value {
    json!({"sub": user, "exp": now_s() + TTL_S})
}

/// An HMAC token with these claims.
pub fn sign(algorithm: Algorithm, key: &str, claims: &Value) -> anyhow::Result<String> {
    let key = EncodingKey::from_secret(key.as_bytes()).expect("the key is not empty");
    jsonwebtoken::encode(&Header::new(algorithm), claims, &key).context("failed to sign")
}

/// The same token with another header, which its signature does not cover.
pub fn with_header(token: &str, header: &Value) -> anyhow::Result<String> {
    let (_, rest) = token.split_once('.').context("a token has three parts")?;
    Ok(format!("{}.{rest}", URL_SAFE_NO_PAD.encode(header.to_string())))
}

/// The token without its signature.
pub fn unsigned(token: &str) -> anyhow::Result<String> {
    let (signed, _) = token.rsplit_once('.').context("a token has three parts")?;
    Ok(format!("{signed}."))
}

/// An identity provider's ES256 key.
pub struct SigningKey {
    id: String,
    secret: EncodingKey,
    /// The public key, as it appears in a JWKS.
    pub public: Value,
}

impl SigningKey {
    /// Generates a new key, even if the ID was used before.
    pub fn new(id: &str) -> anyhow::Result<Self> {
        let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let secret = EncodingKey::from_ec_der(&pair.serialize_der());
        let mut public = serde_json::to_value(Jwk::from_encoding_key(&secret, Algorithm::ES256)?)?;
        public["kid"] = json!(id);
        Ok(Self { id: id.to_owned(), secret, public })
    }

    /// A valid token from [`ISSUER`].
    pub fn token(&self, user: &str) -> String {
        let header = Header { kid: Some(self.id.clone()), ..Header::new(Algorithm::ES256) };
        let mut claims = claims(user);
        claims["iss"] = json!(ISSUER);
        jsonwebtoken::encode(&header, &claims, &self.secret).expect("the key is for this algorithm")
    }
}
