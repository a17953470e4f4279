//! Why a token was not accepted. The text goes to the client and to the log, so it never contains the token itself.

use std::fmt;

use super::TOKEN_LEN_MAX;

/// Enough for an issuer URL or a key ID, and short enough for a log line.
const QUOTED_CHARS_MAX: usize = 120;

/// The claim, header field or key that a token failed on.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Cause {
    #[error("it is longer than {TOKEN_LEN_MAX} bytes")]
    TooLong,
    #[error("it is not a signed JWT: {0}")]
    Malformed(&'static str),
    #[error("the `crit` header is not supported")]
    Critical,
    #[error("the `alg` header {0} is not a supported algorithm")]
    UnknownAlgorithm(Quoted),
    #[error("the `alg` header {algorithm} is not allowed for {key}")]
    WrongAlgorithm { algorithm: Quoted, key: KeyName },
    #[error("the key set has no usable key for the `kid` header {0}")]
    UnknownKey(Quoted),
    #[error("this replica has not loaded the identity provider's key set")]
    NoKeys,
    #[error("the signature does not match {0}")]
    Signature(KeyName),
    #[error("the `{0}` claim is missing")]
    Missing(String),
    #[error("the `{claim}` claim must be {expected}")]
    Invalid { claim: String, expected: &'static str },
    #[error("the `iss` claim {0} is not the configured issuer")]
    Issuer(Quoted),
    #[error("the `aud` claim {0} is not a configured audience")]
    Audience(Quoted),
    #[error("the `{claim}` claim {value} is not a configured audience, and the `aud` claim names none")]
    Client { claim: &'static str, value: Quoted },
    #[error("the `nbf` claim is {seconds} s in the future")]
    NotYetValid { seconds: u64 },
    #[error("the `exp` claim is {seconds} s in the past")]
    Expired { seconds: u64 },
    #[error("it was issued (`iat` claim) before the revocation")]
    Revoked,
    #[error("without an `iat` claim in Unix seconds, it counts as older than any revocation")]
    RevokedUndated,
    #[error("the resume token is malformed")]
    ResumeMalformed,
    #[error("the resume token's signing key {0} is unknown to this replica")]
    ResumeUnknownKey(u32),
    #[error("the resume token's signing key {0} has expired or does not match the signature")]
    ResumeSignature(u32),
    #[error("the resume token was issued to another device (`dev`)")]
    ResumeDevice,
    #[error("the resume token has outlived the `exp` claim of its JWT and the grace period")]
    ResumeExpired,
    #[error("the resume token was issued before the cluster's shared key was revoked")]
    ResumeKeyRevoked,
    #[error("the key that signed the original token is no longer valid")]
    ResumeKeyWithdrawn,
}

impl Cause {
    /// Whether the two differ only in values that a client chooses. The number of kinds is therefore bounded.
    pub(super) fn is_same_kind(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Missing(_), Self::Missing(_)) | (Self::Invalid { .. }, Self::Invalid { .. }) => self == other,
            _ => std::mem::discriminant(self) == std::mem::discriminant(other),
        }
    }
}

/// The key that a token was checked against.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyName {
    #[error("the cluster's shared key (HS256)")]
    Shared,
    #[error("the key with `kid` {0}")]
    Published(Quoted),
    #[error("the keys in the key set")]
    Unnamed,
}

/// Text from a token. It is displayed in quotes, escaped and truncated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quoted(String);

impl Quoted {
    pub(super) fn new(text: &str) -> Self {
        let mut characters = text.chars();
        let mut start: String = characters.by_ref().take(QUOTED_CHARS_MAX).collect();
        if characters.next().is_some() {
            start.push_str("...");
        }
        Self(start)
    }
}

impl fmt::Display for Quoted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\"{}\"", self.0.escape_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_from_a_token_is_escaped_and_truncated() {
        assert_eq!(Quoted::new("a\"\n\u{1b}\u{202e}").to_string(), r#""a\"\n\u{1b}\u{202e}""#);
        assert_eq!(Quoted::new(&"x".repeat(5000)).to_string(), format!("\"{}...\"", "x".repeat(120)));
    }
}
