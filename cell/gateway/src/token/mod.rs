//! Client authentication: JWTs issued by the identity provider, and resume tokens issued by the cluster.
//!
//! Pure: the time is an argument. A token is verified at `hello`, and its session is closed when the key behind it is
//! withdrawn.

mod cause;
mod claims;
mod jwks;
mod jwt;
mod keyring;
mod log_limit;
mod resume;

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use cell_types::{DeviceId, HistoryEpoch, Timestamp, UserId};

pub use cause::{Cause, KeyName, Quoted};
pub use claims::ClaimRules;
pub use jwks::{JwksError, JwtKey, JwtKeys, KeyTag, read_jwks};
pub use jwt::JwtRules;
pub use keyring::{Keyring, SigningKey, VerifyingKey};
use log_limit::LogLimit;

/// How far the clock of a token's issuer may be off.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(5);

/// A resume token outlives its JWT by this much unless configured otherwise.
pub const GRACE_DEFAULT: Duration = Duration::from_secs(24 * 3600);

/// The size limit of a token. Identity providers stay far below it, and it bounds the hashing that an attacker can
/// cause.
const TOKEN_LEN_MAX: usize = 16 * 1024;

/// The result of verifying a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Valid(Bearer),
    /// Properly signed, but expired, or its key was withdrawn: `err 401`, close 4201.
    Expired(Cause),
    /// The token may be valid, but its key is not known here yet: `err 503`. The client retries here or elsewhere.
    Unverifiable(Cause),
    /// Anything else: `err 401`, close 4403.
    Refused(Cause),
}

/// The holder of a valid token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bearer {
    pub user: UserId,
    /// The time at which this bearer's sessions and resume tokens expire.
    pub ends_at: Timestamp,
    /// When the identity provider issued the first token of this chain: its `iat`, corrected for backdating, or zero
    /// without one. A revocation after this time rejects the token.
    pub issued_at: Timestamp,
    /// The key that signed that token.
    pub key: KeyTag,
}

/// Verifies tokens and issues resume tokens.
#[derive(Debug)]
pub struct Verifier {
    jwt: JwtRules,
    keyring: Keyring,
    grace: Duration,
    log_limit: Mutex<LogLimit>,
}

impl Verifier {
    /// `grace` is how long a session may keep resuming after its JWT's `exp`.
    pub fn new(jwt: JwtRules, keyring: Keyring, grace: Duration) -> Self {
        Self { jwt, keyring, grace, log_limit: Mutex::default() }
    }

    /// Verifies the token of a `hello` from this device.
    pub fn verify(&self, token: &str, device: &DeviceId, now: Timestamp) -> Verdict {
        if token.len() > TOKEN_LEN_MAX {
            return Verdict::Refused(Cause::TooLong);
        }
        match token.strip_prefix(resume::PREFIX) {
            Some(_) => resume::verify(token, device, now, &self.keyring, self.jwt.keys()),
            None => self.jwt.verify(token, now, self.grace),
        }
    }

    /// Whether the key that admitted this bearer is still valid.
    pub fn honours(&self, bearer: &Bearer) -> bool {
        self.jwt.keys().known().honours(bearer.key)
    }

    pub(crate) fn keys(&self) -> &JwtKeys {
        self.jwt.keys()
    }

    /// Logs why a token was rejected, unless this kind of cause has been logged too often.
    pub fn log_rejection(&self, cause: &Cause, now: Timestamp) {
        let admitted = self.log_limit.lock().unwrap_or_else(PoisonError::into_inner).admit(cause, now);
        if let Some(suppressed) = admitted {
            tracing::info!(%cause, suppressed, "rejected a token");
        }
    }

    /// Issues a resume token for a bearer who presented this token. The presented token is returned if a new one would
    /// be identical. `None` while there is no signing key.
    pub fn renew(&self, presented: &str, bearer: &Bearer, device: &DeviceId, ep: HistoryEpoch) -> Option<String> {
        let grant = resume::Grant { bearer, device, ep, generation: self.generation_of(presented) };
        if resume::is_current(presented, grant, &self.keyring) {
            return Some(presented.to_owned());
        }
        resume::issue(grant, &self.keyring)
    }

    /// A key may have been revoked since `presented` was verified. Its bearer then gets a resume token that is revoked
    /// too.
    fn generation_of(&self, presented: &str) -> u64 {
        let known = self.jwt.keys().known();
        if known.generation == 0 {
            return 0;
        }
        resume::generation(presented)
            .unwrap_or_else(|| if jwt::is_signed(presented, &known.keys) { known.generation } else { 0 })
    }

    /// Whether sessions can be opened: a `welcome` needs a signing key.
    pub fn is_ready(&self) -> bool {
        self.keyring.signs_with().is_some()
    }
}

#[cfg(test)]
mod tests {
    use jsonwebtoken::{EncodingKey, Header};

    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_000_000);

    struct Fixture {
        keys: JwtKeys,
        verifier: Verifier,
        device: DeviceId,
    }

    impl Fixture {
        fn with_key(secret: &str) -> Self {
            let public = ed25519_dalek::SigningKey::from_bytes(&[1; 32]).verifying_key().to_bytes();
            let (keyring, until) = (Keyring::new(), Timestamp::from_millis(u64::MAX));
            keyring.replace([VerifyingKey { id: 1, public, until }], Some(SigningKey { id: 1, secret: [1; 32] }));
            let keys = JwtKeys::fixed(JwtKey::shared_secret(secret.as_bytes()).unwrap());
            let verifier = Verifier::new(JwtRules::new(keys.clone(), None, None), keyring, GRACE_DEFAULT);
            Self { keys, verifier, device: "phone".parse().unwrap() }
        }

        fn verify(&self, token: &str) -> Verdict {
            self.verifier.verify(token, &self.device, NOW)
        }

        fn bearer(&self, token: &str) -> Bearer {
            let Verdict::Valid(bearer) = self.verify(token) else { panic!("{:?}", self.verify(token)) };
            bearer
        }

        fn renew(&self, token: &str, bearer: &Bearer) -> String {
            self.verifier.renew(token, bearer, &self.device, HistoryEpoch::new(1)).unwrap()
        }

        fn resume_token(&self, token: &str) -> String {
            self.renew(token, &self.bearer(token))
        }
    }

    fn jwt(secret: &str) -> String {
        let claims = serde_json::json!({"sub": "alice", "exp": 5_000});
        jsonwebtoken::encode(&Header::default(), &claims, &EncodingKey::from_secret(secret.as_bytes()).unwrap())
            .unwrap()
    }

    #[test]
    fn both_keys_are_valid_during_a_rotation_and_resume_tokens_end_with_theirs() {
        let fixture = Fixture::with_key("old");
        fixture.keys.replace_shared(["new", "old"], 0);
        let resume = fixture.resume_token(&jwt("old"));
        let bearers = ["new", "old"].map(|secret| fixture.bearer(&jwt(secret)));
        assert_eq!(fixture.resume_token(&resume), resume);

        fixture.keys.replace_shared(["new"], 0);
        assert_eq!(fixture.verify(&jwt("old")), Verdict::Refused(Cause::Signature(KeyName::Shared)));
        assert_eq!(fixture.verify(&resume), Verdict::Expired(Cause::ResumeKeyWithdrawn));
        assert_eq!(bearers.map(|bearer| fixture.verifier.honours(&bearer)), [true, false]);
    }

    #[test]
    fn a_revocation_ends_earlier_resume_tokens_also_those_of_sessions_that_are_just_opening() {
        let fixture = Fixture::with_key("leaked");
        let (bearer, earlier) = (fixture.bearer(&jwt("leaked")), fixture.resume_token(&jwt("leaked")));
        fixture.keys.replace_shared(["new"], 7);
        for token in [fixture.renew(&jwt("leaked"), &bearer), fixture.renew(&earlier, &bearer), earlier] {
            assert_eq!(fixture.verify(&token), Verdict::Expired(Cause::ResumeKeyRevoked));
        }
        let later = fixture.resume_token(&jwt("new"));
        assert_eq!(fixture.resume_token(&later), later);
    }
}
