//! Selects the token for `hello`: the resume token while the server accepts it, and otherwise a JWT from the provider.

use std::time::Duration;

use cell_types::Timestamp;

/// A JWT that has waited longer for a connection may be signed with a key that has since been withdrawn.
const FRESH_FOR: Duration = Duration::from_mins(5);

/// The tokens that the client holds.
#[derive(Debug, Default)]
pub(super) struct Tokens {
    resume: Option<String>,
    jwt: Option<String>,
    /// Set until the JWT is presented to a server.
    fresh_until: Option<Timestamp>,
}

impl Tokens {
    pub(super) fn is_empty(&self) -> bool {
        self.resume.is_none() && self.jwt.is_none()
    }

    /// Stores a JWT from the provider.
    pub(super) fn set_jwt(&mut self, jwt: String, now: Timestamp) {
        self.jwt = Some(jwt);
        self.fresh_until = Some(now.plus(FRESH_FOR));
    }

    /// The token for a `hello`, and whether it is fresh from the provider. If the server permanently refuses a fresh
    /// token, asking the provider again would not help.
    pub(super) fn present(&mut self, now: Timestamp) -> Option<(String, Freshness)> {
        if let Some(token) = &self.resume {
            return Some((token.clone(), Freshness::Cached));
        }
        let token = self.jwt.clone()?;
        let is_fresh = self.fresh_until.take().is_some_and(|until| now <= until);
        let freshness = if is_fresh { Freshness::Fresh } else { Freshness::Cached };
        Some((token, freshness))
    }

    /// Stores the resume token from a welcome, and discards the JWT.
    pub(super) fn set_resume(&mut self, token: String) {
        *self = Self { resume: Some(token), jwt: None, fresh_until: None };
    }

    /// Discards all tokens, because the server rejects them.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

/// Whether a token is fresh from the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Freshness {
    Fresh,
    Cached,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_resume_token_is_preferred_and_a_jwt_is_fresh_once() {
        let (mut tokens, now) = (Tokens::default(), Timestamp::default());
        tokens.set_jwt("jwt".into(), now);
        assert_eq!(tokens.present(now), Some(("jwt".into(), Freshness::Fresh)));
        assert_eq!(tokens.present(now), Some(("jwt".into(), Freshness::Cached)));
        tokens.set_resume("rt".into());
        assert_eq!(tokens.present(now), Some(("rt".into(), Freshness::Cached)));
        tokens.clear();
        assert!(tokens.is_empty() && tokens.present(now).is_none());
    }
}
