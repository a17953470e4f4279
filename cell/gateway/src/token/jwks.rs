//! The keys of the identity provider: a shared secret, or public keys that it publishes as a JSON Web Key Set (RFC
//! 7517) and rotates.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use cell_types::Timestamp;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve, Jwk, KeyAlgorithm, PublicKeyUse};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey};
use serde::Deserialize;
use sha2::{Digest, Sha256};
use tokio::sync::Notify;

use super::cause::{KeyName, Quoted};

/// A token with an unknown key triggers a fetch only if the set is older than this. Such tokens are free to create, and
/// fetching is not.
const FRESH_FOR: Duration = Duration::from_secs(10);

/// The most keys in a set, because a token that names no key is tried with each of them.
const KEYS_MAX: usize = 64;

/// The base64url length of a 2,048-bit modulus. Shorter keys can be broken (RFC 7518, 3.3).
const RSA_MODULUS_LEN_MIN: usize = 342;

/// The base64url length of 32 bytes. The library accepts a shorter key, and panics when it is used.
const ED25519_KEY_LEN: usize = 43;

/// The most withdrawn keys that are remembered. A token of an earlier one is refused only after the key set has been
/// fetched again.
const WITHDRAWN_MAX: usize = 256;

/// Identifies a key by its material, so that a provider may rename it. Resume tokens carry it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, Deserialize)]
pub struct KeyTag(std::num::NonZeroU64);

impl KeyTag {
    fn of(material: &[u8]) -> Self {
        let hash = Sha256::new_with_prefix("chatcells key tag").chain_update(material).finalize();
        Self(std::num::NonZeroU64::MIN | u64::from_be_bytes(*hash.first_chunk().expect("a SHA-256 has 32 bytes")))
    }
}

/// A key and the algorithms that it may be used with.
pub struct JwtKey {
    /// `kid`. A key without one may have signed any token.
    id: Option<String>,
    /// All of one family. Only an RSA key without `alg` has more than one.
    pub(super) algorithms: Vec<Algorithm>,
    pub(super) key: DecodingKey,
    pub(super) tag: KeyTag,
}

impl fmt::Debug for JwtKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, algorithms, .. } = self;
        f.debug_struct("JwtKey").field("id", id).field("algorithms", algorithms).finish_non_exhaustive()
    }
}

impl JwtKey {
    /// HS256 with a secret that the identity provider shares. An empty secret is no key.
    pub fn shared_secret(secret: &[u8]) -> Option<Self> {
        let key = DecodingKey::from_secret(secret).ok()?;
        Some(Self { id: None, algorithms: vec![Algorithm::HS256], key, tag: KeyTag::of(secret) })
    }

    pub(super) fn may_have_signed(&self, key_id: Option<&str>) -> bool {
        self.id.is_none() || key_id.is_none() || self.id.as_deref() == key_id
    }

    /// What to call this key when rejecting a token with this `kid` header.
    pub(super) fn name(&self, key_id: Option<&str>) -> KeyName {
        match key_id {
            _ if self.algorithms == [Algorithm::HS256] => KeyName::Shared,
            Some(id) if self.id.is_some() => KeyName::Published(Quoted::new(id)),
            _ => KeyName::Unnamed,
        }
    }

    /// `None` for a key that is weak, symmetric, of an unsupported type, or not for signatures.
    fn published(key: &Jwk) -> Option<Self> {
        let (mut algorithms, material) = match &key.algorithm {
            AlgorithmParameters::RSA(rsa) if rsa.n.len() >= RSA_MODULUS_LEN_MIN => {
                (AlgorithmFamily::Rsa.algorithms().to_vec(), &rsa.n)
            }
            AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P256 => {
                (vec![Algorithm::ES256], &key.x)
            }
            AlgorithmParameters::EllipticCurve(key) if key.curve == EllipticCurve::P384 => {
                (vec![Algorithm::ES384], &key.x)
            }
            AlgorithmParameters::OctetKeyPair(key)
                if key.curve == EllipticCurve::Ed25519 && key.x.len() == ED25519_KEY_LEN =>
            {
                (vec![Algorithm::EdDSA], &key.x)
            }
            _ => return None,
        };
        algorithms
            .retain(|algorithm| key.common.key_algorithm.is_none_or(|named| named == KeyAlgorithm::from(*algorithm)));
        let signs = key.common.public_key_use.as_ref().is_none_or(|use_| *use_ == PublicKeyUse::Signature);
        let id = key.common.key_id.clone();
        (signs && !algorithms.is_empty()).then_some(())?;
        Some(Self { id, algorithms, key: DecodingKey::from_jwk(key).ok()?, tag: KeyTag::of(material.as_bytes()) })
    }
}

/// Why a text is not a usable key set.
#[derive(Debug, thiserror::Error)]
pub enum JwksError {
    #[error("invalid JSON Web Key Set: {0}")]
    Malformed(#[from] serde_json::Error),
    #[error(
        "none of the {0} keys in the key set supports RS256, RS384, RS512, PS256, PS384, PS512 (2,048 bits or more), \
         ES256, ES384 or EdDSA (Ed25519)"
    )]
    NoUsableKey(usize),
    #[error("the key set has {0} keys; the limit is {KEYS_MAX}")]
    TooMany(usize),
    #[error("the key set has a field that would be parsed as embedded JSON")]
    EmbeddedJson,
}

/// Parses a JSON Web Key Set. Keys for other purposes are skipped.
///
/// # Errors
///
/// Fails if the text is not a key set, or no usable key remains.
pub fn read_jwks(text: &[u8]) -> Result<Vec<JwtKey>, JwksError> {
    #[derive(Deserialize)]
    struct Set {
        keys: Vec<serde_json::Value>,
    }
    if cell_protocol::smuggles_json(text) {
        return Err(JwksError::EmbeddedJson);
    }
    let Set { keys } = serde_json::from_slice(text)?;
    if keys.len() > KEYS_MAX {
        return Err(JwksError::TooMany(keys.len()));
    }
    let count = keys.len();
    // A key of an unknown type is skipped, so that the others can still be used.
    let keys = keys.into_iter().filter_map(|key| JwtKey::published(&serde_json::from_value(key).ok()?));
    let keys: Vec<JwtKey> = keys.collect();
    if keys.is_empty() { Err(JwksError::NoUsableKey(count)) } else { Ok(keys) }
}

/// The keys that this process knows; clones share them.
#[derive(Debug, Clone)]
pub struct JwtKeys {
    known: Arc<RwLock<Arc<KnownKeys>>>,
    missed: Arc<Notify>,
    key_withdrawn: Arc<Notify>,
}

#[derive(Debug)]
pub(super) struct KnownKeys {
    pub(super) keys: Vec<JwtKey>,
    /// From this time on, an unknown key may have been published since the fetch.
    stale_from: Timestamp,
    /// Increases whenever a shared key is revoked. Resume tokens of an earlier generation are not accepted.
    pub(super) generation: u64,
    /// The keys whose withdrawal this process has observed, oldest first. `None` until it has loaded any keys.
    withdrawn: Option<VecDeque<KeyTag>>,
}

impl KnownKeys {
    /// Whether sessions that this key admitted may continue. They may as long as no keys have been fetched.
    pub(super) fn honours(&self, key: KeyTag) -> bool {
        self.withdrawn.is_none() || self.keys.iter().any(|known| known.tag == key)
    }

    pub(super) fn was_withdrawn(&self, key: KeyTag) -> bool {
        self.withdrawn.as_ref().is_some_and(|withdrawn| withdrawn.contains(&key))
    }
}

impl JwtKeys {
    /// One key, until [`Self::replace_shared`].
    pub fn fixed(key: JwtKey) -> Self {
        Self::with(vec![key], Timestamp::from_millis(u64::MAX))
    }

    /// Starts without keys. No token can be verified until [`Self::replace`].
    pub fn published() -> Self {
        Self::with(Vec::new(), Timestamp::from_millis(0))
    }

    fn with(keys: Vec<JwtKey>, stale_from: Timestamp) -> Self {
        let withdrawn = (!keys.is_empty()).then(VecDeque::new);
        let known = Arc::new(KnownKeys { keys, stale_from, generation: 0, withdrawn });
        Self { known: Arc::new(RwLock::new(known)), missed: Arc::default(), key_withdrawn: Arc::default() }
    }

    fn set(&self, keys: Vec<JwtKey>, stale_from: Timestamp, generation: u64) {
        let mut known = self.known.write().unwrap_or_else(PoisonError::into_inner);
        let removed: Vec<_> =
            known.keys.iter().map(|old| old.tag).filter(|old| keys.iter().all(|key| key.tag != *old)).collect();
        let has_withdrawal = known.withdrawn.is_none() || !removed.is_empty();
        let mut withdrawn = known.withdrawn.clone().unwrap_or_default();
        withdrawn.extend(removed);
        withdrawn.drain(..withdrawn.len().saturating_sub(WITHDRAWN_MAX));
        *known = Arc::new(KnownKeys { keys, stale_from, generation, withdrawn: Some(withdrawn) });
        if has_withdrawal {
            self.key_withdrawn.notify_one();
        }
    }

    /// Returns when a key that may have admitted sessions is withdrawn. Supports only one caller.
    pub(crate) async fn key_withdrawn(&self) {
        self.key_withdrawn.notified().await;
    }

    /// Installs the keys that the identity provider has published, as of `now`.
    pub fn replace(&self, keys: Vec<JwtKey>, now: Timestamp) {
        self.set(keys, now.plus(FRESH_FOR), 0);
    }

    /// Accepts exactly these shared secrets. A higher `generation` invalidates the resume tokens issued so far, because
    /// the holder of a leaked key could obtain one for any user.
    pub fn replace_shared<'a>(&self, secrets: impl IntoIterator<Item = &'a str>, generation: u64) {
        let keys = secrets.into_iter().filter_map(|secret| JwtKey::shared_secret(secret.as_bytes())).collect();
        self.set(keys, Timestamp::MAX, generation);
    }

    /// Removes all keys, because the identity provider has published no usable one. As at startup, tokens are
    /// unverifiable instead of refused, because this may be a mistake that should not make clients stop retrying.
    pub fn withdraw(&self) {
        self.set(Vec::new(), Timestamp::default(), 0);
    }

    /// Returns when a token has arrived whose key may have been published since the last [`Self::replace`].
    pub async fn missed(&self) {
        self.missed.notified().await;
    }

    /// Whether there are no keys, so that no token can be verified.
    pub fn is_empty(&self) -> bool {
        self.known().keys.is_empty()
    }

    pub(super) fn known(&self) -> Arc<KnownKeys> {
        Arc::clone(&self.known.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Whether an unknown key may have been published since the last fetch. If so, this triggers a fetch.
    pub(super) fn refresh_if_stale(&self, known: &KnownKeys, now: Timestamp) -> bool {
        let is_stale = now >= known.stale_from;
        if is_stale {
            self.missed.notify_one();
        }
        is_stale
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::super::{Bearer, JwtRules, Verdict};
    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_700_000_000_000);
    const GRACE: Duration = Duration::from_secs(60);

    /// A key set and tokens signed with its keys, created with another library (Node's `crypto`). The private keys were
    /// discarded.
    fn published() -> (Vec<u8>, Value) {
        let fixture: Value = serde_json::from_str(include_str!("published.json")).unwrap();
        (fixture["jwks"].to_string().into_bytes(), fixture["tokens"].clone())
    }

    fn keys() -> JwtKeys {
        let keys = JwtKeys::published();
        keys.replace(read_jwks(&published().0).unwrap(), NOW);
        keys
    }

    fn verify(keys: &JwtKeys, token: &str, now: Timestamp) -> Verdict {
        let rules = JwtRules::new(keys.clone(), Some("https://id.example"), Some("chat"));
        rules.verify(published().1[token].as_str().unwrap(), now, GRACE)
    }

    #[test]
    fn tokens_of_each_algorithm_are_accepted() {
        let bearer = |key| Bearer {
            user: "alice".parse().unwrap(),
            ends_at: Timestamp::from_millis(1_800_000_060_000),
            issued_at: Timestamp::default(),
            key,
        };
        for algorithm in ["RS256", "ES256", "ES384", "EdDSA"] {
            let Verdict::Valid(found) = verify(&keys(), algorithm, NOW) else { panic!("{algorithm} is refused") };
            assert!(keys().known().honours(found.key));
            assert_eq!(found, bearer(found.key), "{algorithm}");
        }
    }

    /// Verifies a token from `rsa.json`, whose one key signed with every RSA algorithm, after giving that key this `alg`.
    fn verify_rsa(key_algorithm: Option<&str>, token: &str) -> Verdict {
        let mut fixture: Value = serde_json::from_str(include_str!("rsa.json")).unwrap();
        fixture["jwks"]["keys"][0]["alg"] = key_algorithm.into();
        let keys = JwtKeys::published();
        keys.replace(read_jwks(fixture["jwks"].to_string().as_bytes()).unwrap(), NOW);
        JwtRules::new(keys, None, None).verify(fixture["tokens"][token].as_str().unwrap(), NOW, GRACE)
    }

    #[test]
    fn an_rsa_key_allows_the_algorithm_that_it_names_or_else_every_rsa_algorithm() {
        let all = ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"];
        for token in all {
            assert!(matches!(verify_rsa(None, token), Verdict::Valid(_)), "{token}");
            for key in all {
                assert_eq!(matches!(verify_rsa(Some(key), token), Verdict::Valid(_)), key == token, "{key} {token}");
            }
        }
    }

    #[test]
    fn a_rejection_names_the_key() {
        let cause = |verdict| match verdict {
            Verdict::Refused(cause) => cause.to_string(),
            other => panic!("{other:?}"),
        };
        assert_eq!(
            cause(verify_rsa(None, "HS256 with the public key")),
            r#"the `alg` header "HS256" is not allowed for the key with `kid` "rsa""#
        );
        assert_eq!(cause(verify_rsa(None, "forged")), r#"the signature does not match the key with `kid` "rsa""#);
        assert_eq!(
            cause(verify(&keys(), "short", NOW)),
            r#"the key set has no usable key for the `kid` header "short""#
        );
    }

    #[test]
    fn weak_symmetric_and_encryption_keys_verify_nothing() {
        for token in ["short", "confused", "secret", "encryption"] {
            assert!(matches!(verify(&keys(), token, NOW), Verdict::Refused(_)), "{token}");
        }
    }

    #[test]
    fn a_token_whose_key_may_be_new_is_unverifiable_and_triggers_a_fetch() {
        let (keys, (set, _)) = (JwtKeys::published(), published());
        assert!(matches!(verify(&keys, "RS256", NOW), Verdict::Unverifiable(_)), "nothing is known yet");

        let mut others: Value = serde_json::from_slice(&set).unwrap();
        others["keys"].as_array_mut().unwrap().retain(|key| key["kid"] != "key-RS256");
        keys.replace(read_jwks(others.to_string().as_bytes()).unwrap(), NOW);
        assert!(matches!(verify(&keys, "RS256", NOW), Verdict::Refused(_)), "it was not there a moment ago");
        assert!(matches!(verify(&keys, "RS256", NOW.plus(FRESH_FOR)), Verdict::Unverifiable(_)));
        let mut missed = std::pin::pin!(keys.missed());
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        assert!(missed.as_mut().poll(&mut context).is_ready());

        keys.replace(read_jwks(&set).unwrap(), NOW.plus(FRESH_FOR));
        assert!(matches!(verify(&keys, "RS256", NOW.plus(FRESH_FOR)), Verdict::Valid(_)));
    }

    #[test]
    fn an_unusable_key_set_is_rejected_with_a_reason() {
        let why = |text: &str| read_jwks(text.as_bytes()).unwrap_err().to_string();
        assert!(why(r#"{"keys":[{"kty":"OKP","crv":"Ed25519","x":"AAAA"}]}"#).contains("none of the 1 keys"));
        assert!(why(r#"{"keys":[{"$serde_json::private::RawValue":"1"}]}"#).contains("embedded JSON"));
        assert!(why("<html>").starts_with("invalid JSON Web Key Set"));
        assert!(why("{}").contains("missing field `keys`"));
        assert!(
            why(r#"{"keys":[{"kty":"oct","k":"AAAA"}]}"#)
                .starts_with("none of the 1 keys in the key set supports RS256")
        );
        let many = format!(r#"{{"keys":[{}]}}"#, vec!["{}"; 65].join(","));
        assert!(why(&many).starts_with("the key set has 65 keys"));
    }
}
