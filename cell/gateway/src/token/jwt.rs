//! Verifies a JSON Web Token: first its header and signature, then its claims.
//!
//! The key decides which algorithms are allowed, and the header can only choose among them. This rules out `none`, and
//! an HMAC made with a public key.

use std::time::Duration;

use cell_types::Timestamp;
use jsonwebtoken::Algorithm;
use serde::de::IgnoredAny;

use super::KeyTag;
use super::Verdict;
use super::cause::{Cause, Quoted};
use super::claims::{ClaimRules, Fields};
use super::jwks::{JwtKey, JwtKeys};

/// The rules for a valid JWT.
#[derive(Debug)]
pub struct JwtRules {
    keys: JwtKeys,
    claims: ClaimRules,
}

impl JwtRules {
    /// The keys that signatures are checked with.
    pub fn keys(&self) -> &JwtKeys {
        &self.keys
    }

    /// `issuer` and `audience` are checked, and required, when given.
    pub fn new(keys: JwtKeys, issuer: Option<&str>, audience: Option<&str>) -> Self {
        let (issuer, audiences) = (issuer.map(str::to_owned), audience.into_iter().map(str::to_owned).collect());
        Self::with_claims(keys, ClaimRules { issuer, audiences, ..ClaimRules::default() })
    }

    pub fn with_claims(keys: JwtKeys, claims: ClaimRules) -> Self {
        Self { keys, claims }
    }

    pub(super) fn verify(&self, token: &str, now: Timestamp, grace: Duration) -> Verdict {
        let known = self.keys.known();
        // The signature comes first, so that a forged token is never called expired.
        let claims = Jwt::parse(token).and_then(|jwt| jwt.verified_claims(&known.keys));
        let admit = |(claims, key)| self.claims.check(&claims, key, now, grace);
        match claims.and_then(admit) {
            Ok(bearer) => Verdict::Valid(bearer),
            Err(cause @ Cause::Expired { .. }) => Verdict::Expired(cause),
            Err(cause @ (Cause::UnknownKey(_) | Cause::NoKeys)) if self.keys.refresh_if_stale(&known, now) => {
                Verdict::Unverifiable(cause)
            }
            Err(cause) => Verdict::Refused(cause),
        }
    }
}

/// Whether one of these keys made the token's signature.
pub(super) fn is_signed(token: &str, keys: &[JwtKey]) -> bool {
    Jwt::parse(token).is_ok_and(|jwt| jwt.verified_claims(keys).is_ok())
}

/// A token whose header has been read. Nothing in it is trusted yet.
struct Jwt<'a> {
    algorithm: Algorithm,
    key_id: Option<String>,
    /// The encoded header and payload, which the signature covers.
    message: &'a str,
    payload: &'a str,
    signature: &'a str,
}

impl<'a> Jwt<'a> {
    fn parse(token: &'a str) -> Result<Self, Cause> {
        let [header, payload, signature] = token.splitn(4, '.').collect::<Vec<_>>()[..] else {
            return Err(Cause::Malformed("expected three parts separated by dots"));
        };
        let message = &token[..header.len() + 1 + payload.len()];
        let header = Fields::decode(header).ok_or(Cause::Malformed("the header is not a JSON object in base64url"))?;
        let text = |name| header.get::<String>(name, "a string");
        let name = text("alg").ok().flatten().ok_or(Cause::Malformed("the `alg` header must be a string"))?;
        let algorithm = name.parse().map_err(|_| Cause::UnknownAlgorithm(Quoted::new(&name)))?;
        let key_id = text("kid").map_err(|_| Cause::Malformed("the `kid` header must be a string"))?;
        // A critical extension must be understood, and none is (RFC 7515, 4.1.11).
        if header.get::<IgnoredAny>("crit", "JSON")?.is_some() {
            return Err(Cause::Critical);
        }
        Ok(Self { algorithm, key_id, message, payload, signature })
    }

    fn verified_claims(&self, keys: &[JwtKey]) -> Result<(Fields, KeyTag), Cause> {
        let key_id = self.key_id.as_deref();
        let candidates = || keys.iter().filter(|key| key.may_have_signed(key_id));
        let Some(first) = candidates().next() else {
            let unknown = key_id.filter(|_| !keys.is_empty());
            return Err(unknown.map_or(Cause::NoKeys, |id| Cause::UnknownKey(Quoted::new(id))));
        };
        let allowed = || candidates().filter(|key| key.algorithms.contains(&self.algorithm));
        if allowed().next().is_none() {
            let algorithm = Quoted::new(&format!("{:?}", self.algorithm));
            return Err(Cause::WrongAlgorithm { algorithm, key: first.name(key_id) });
        }
        let signer =
            allowed().find(|key| self.is_signed_by(key)).ok_or_else(|| Cause::Signature(first.name(key_id)))?;
        let claims =
            Fields::decode(self.payload).ok_or(Cause::Malformed("the payload is not a JSON object in base64url"))?;
        Ok((claims, signer.tag))
    }

    /// A signature that is not base64url, or a key that is not on its curve, matches nothing.
    fn is_signed_by(&self, key: &JwtKey) -> bool {
        jsonwebtoken::crypto::verify(self.signature, self.message.as_bytes(), &key.key, self.algorithm).unwrap_or(false)
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use jsonwebtoken::{EncodingKey, Header};
    use serde_json::{Value, json};

    use super::*;
    use crate::token::{Bearer, KeyName};

    const SECRET: &[u8] = b"a shared secret of the test";
    const EXP: u64 = 1_800_000_000;
    const GRACE: Duration = Duration::from_secs(60);

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from_millis(seconds * 1000)
    }

    fn signed(algorithm: Algorithm, secret: &[u8], claims: &Value) -> String {
        jsonwebtoken::encode(&Header::new(algorithm), claims, &EncodingKey::from_secret(secret).unwrap()).unwrap()
    }

    fn shared() -> JwtKeys {
        JwtKeys::fixed(JwtKey::shared_secret(SECRET).unwrap())
    }

    fn rules() -> JwtRules {
        JwtRules::new(shared(), None, None)
    }

    fn verify(claims: &Value, now: u64) -> Verdict {
        rules().verify(&signed(Algorithm::HS256, SECRET, claims), at(now), GRACE)
    }

    fn alice() -> Value {
        json!({"sub": "alice", "exp": EXP})
    }

    fn is_refused(verdict: &Verdict) -> bool {
        matches!(verdict, Verdict::Refused(_))
    }

    #[test]
    fn a_header_that_nests_without_end_is_refused_unread() {
        let mut inner = "[".repeat(127);
        for _ in 0..27 {
            let quoted = inner.replace('\\', r"\u005c").replace('"', r"\u0022");
            inner = format!(r#"{}{{"$serde_json::private::RawValue":"{quoted}""#, "[".repeat(126));
        }
        let header = format!(r#"{{"alg":"HS256","x":{{"$serde_json::private::RawValue":{}}}}}"#, json!(inner));
        let token = format!("{}.e30.e30", URL_SAFE_NO_PAD.encode(header));
        assert_eq!(rules().verify(&token, at(EXP), GRACE), Verdict::Refused(Cause::Signature(KeyName::Shared)));
    }

    #[test]
    fn the_bearer_is_sub_and_its_sessions_end_a_grace_after_exp() {
        let key = shared().known().keys[0].tag;
        let bearer = |issued_at| Bearer { user: "alice".parse().unwrap(), ends_at: at(EXP + 60), issued_at, key };
        assert_eq!(
            verify(&alice(), EXP - 1),
            Verdict::Valid(bearer(Timestamp::default())),
            "nobody says when it was issued"
        );
        let dated = json!({"sub": "alice", "exp": EXP, "iat": 1_000_000});
        assert_eq!(verify(&dated, EXP - 1), Verdict::Valid(bearer(at(1_000_000))));
        let in_milliseconds = json!({"sub": "alice", "exp": EXP, "iat": EXP * 1_000});
        assert_eq!(verify(&in_milliseconds, EXP - 1), Verdict::Valid(bearer(Timestamp::default())));
    }

    #[test]
    fn clocks_may_differ_by_five_seconds() {
        assert!(matches!(verify(&alice(), EXP + 5), Verdict::Valid(_)));
        assert_eq!(verify(&alice(), EXP + 6), Verdict::Expired(Cause::Expired { seconds: 6 }));
        let not_before = json!({"sub": "alice", "exp": EXP, "nbf": 1_000_010});
        assert!(matches!(verify(&not_before, 1_000_005), Verdict::Valid(_)));
        assert!(is_refused(&verify(&not_before, 1_000_004)));
    }

    #[test]
    fn exp_and_a_valid_sub_are_required() {
        for claims in [
            json!({"sub": "alice"}),
            json!({"exp": EXP}),
            json!({"sub": "", "exp": EXP}),
            json!({"sub": "a\nb", "exp": EXP}),
            json!({"sub": "x".repeat(129), "exp": EXP}),
            json!({"sub": 7, "exp": EXP}),
            json!({"sub": "alice", "exp": "soon"}),
            json!({"sub": "alice", "exp": EXP, "nbf": "now"}),
            json!({"sub": "alice", "exp": EXP, "iat": "now"}),
        ] {
            assert!(is_refused(&verify(&claims, 1)), "{claims}");
        }
    }

    #[test]
    fn odd_but_legal_times_are_understood() {
        assert!(matches!(verify(&json!({"sub": "alice", "exp": 1_800_000_000.5}), EXP), Verdict::Valid(_)));
        assert!(matches!(verify(&json!({"sub": "alice", "exp": 1e300}), EXP), Verdict::Valid(_)));
        assert_eq!(verify(&json!({"sub": "alice", "exp": -1}), EXP), Verdict::Expired(Cause::Expired { seconds: EXP }));
    }

    #[test]
    fn a_forged_token_is_refused_whether_or_not_it_has_expired() {
        let forged = signed(Algorithm::HS256, b"another secret", &alice());
        assert!(is_refused(&rules().verify(&forged, at(EXP - 1), GRACE)));
        assert!(is_refused(&rules().verify(&forged, at(EXP + 1000), GRACE)));
    }

    #[test]
    fn the_algorithm_is_the_keys_and_never_the_tokens_choice() {
        for algorithm in [Algorithm::HS384, Algorithm::HS512] {
            assert!(is_refused(&rules().verify(&signed(algorithm, SECRET, &alice()), at(1), GRACE)), "{algorithm:?}");
        }
        let good = signed(Algorithm::HS256, SECRET, &alice());
        let rest = good.split_once('.').unwrap().1;
        let (claims, _) = rest.split_once('.').unwrap();
        for alg in ["none", "None", "RS256", "ES256", "EdDSA", "HS256 ", ""] {
            let header = URL_SAFE_NO_PAD.encode(json!({"alg": alg, "typ": "JWT"}).to_string());
            for token in [format!("{header}.{rest}"), format!("{header}.{claims}."), format!("{header}.{claims}")] {
                assert!(is_refused(&rules().verify(&token, at(1), GRACE)), "{token}");
            }
        }
    }

    #[test]
    fn a_rejected_header_or_signature_is_named() {
        let cause = |header: Value| {
            let token = format!("{}.e30.e30", URL_SAFE_NO_PAD.encode(header.to_string()));
            let Verdict::Refused(cause) = rules().verify(&token, at(1), GRACE) else { panic!("{header}") };
            cause.to_string()
        };
        assert_eq!(cause(json!({"alg": "none"})), r#"the `alg` header "none" is not a supported algorithm"#);
        assert_eq!(
            cause(json!({"alg": "RS256", "kid": "k"})),
            r#"the `alg` header "RS256" is not allowed for the cluster's shared key (HS256)"#
        );
        assert_eq!(cause(json!({"alg": "HS256"})), "the signature does not match the cluster's shared key (HS256)");
        assert!(cause(json!({"alg": "HS256", "kid": 1})).contains("`kid`"));
        assert!(cause(json!({})).contains("`alg`"));
    }

    #[test]
    fn a_header_that_calls_something_critical_is_refused() {
        let header = Header { crit: Some(vec!["b64".into()]), ..Header::new(Algorithm::HS256) };
        let token = jsonwebtoken::encode(&header, &alice(), &EncodingKey::from_secret(SECRET).unwrap()).unwrap();
        assert!(is_refused(&rules().verify(&token, at(1), GRACE)));
    }

    #[test]
    fn issuer_and_audience_are_required_when_configured_and_ignored_otherwise() {
        let rules = JwtRules::new(shared(), Some("idp"), Some("chat"));
        let verdict = |claims: &Value| rules.verify(&signed(Algorithm::HS256, SECRET, claims), at(1), GRACE);
        assert!(matches!(verdict(&json!({"sub": "a", "exp": EXP, "iss": "idp", "aud": "chat"})), Verdict::Valid(_)));
        assert!(matches!(
            verdict(&json!({"sub": "a", "exp": EXP, "iss": "idp", "aud": ["x", "chat"]})),
            Verdict::Valid(_)
        ));
        for claims in [
            alice(),
            json!({"sub": "a", "exp": EXP, "iss": "idp"}),
            json!({"sub": "a", "exp": EXP, "aud": "chat"}),
            json!({"sub": "a", "exp": EXP, "iss": "other", "aud": "chat"}),
            json!({"sub": "a", "exp": EXP, "iss": "idp", "aud": ["x"]}),
        ] {
            assert!(is_refused(&verdict(&claims)), "{claims}");
        }
        assert!(matches!(verify(&json!({"sub": "a", "exp": EXP, "iss": "any", "aud": "any"}), 1), Verdict::Valid(_)));
    }

    #[test]
    fn text_that_is_no_token_is_refused() {
        for text in ["", ".", "..", "a.b.c", "eyJhbGciOiJIUzI1NiJ9..", &"a".repeat(10_000)] {
            assert!(is_refused(&rules().verify(text, at(1), GRACE)), "{text}");
        }
    }
}
