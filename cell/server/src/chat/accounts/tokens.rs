//! Issues user tokens that are unaffected by earlier revocations and covered by later ones.

use std::time::Duration;

use cell_admin::user_token::{self, TTL_MAX, TTL_MIN};
use cell_api::{Json, Outcome, model};
use cell_gateway::token::CLOCK_SKEW_MAX;
use cell_protocol::{ErrorCode, Failure};
use cell_types::{Timestamp, UserId};
use tokio::time::sleep;

use super::Accounts;

/// Rounding up to a whole second never needs a longer wait, unless the clock has gone back.
const WAIT_MAX: Duration = Duration::from_secs(1);

impl Accounts {
    pub(super) async fn issue_token(&self, user: &UserId, ttl_ms: u64) -> Outcome {
        let ttl = Duration::from_millis(ttl_ms);
        if !(TTL_MIN..=TTL_MAX).contains(&ttl) {
            return Err(Failure::new(ErrorCode::BadRequest, format!("`ttl_ms`: {}", user_token::Error::Ttl)));
        }
        let Some(signer) = &self.token_signer else {
            let detail = "this cluster uses an external identity provider, so only that can issue tokens";
            return Err(Failure::new(ErrorCode::Conflict, detail));
        };
        let valid_from = self.home.leader.read_confirmed(|state| state.tokens_valid_from(user)).await?;
        let Dates { wait, issued_at_s, expires_at_s } = dates(self.replica.time(), valid_from, ttl);
        if !wait.is_zero() {
            sleep(wait).await;
        }
        let tok = signer
            .sign(user, issued_at_s, Duration::from_secs(expires_at_s - issued_at_s))
            .map_err(|error| Failure::new(ErrorCode::Unavailable, error.to_string()))?;
        Ok(Json::of(&model::Token { tok, exp: Timestamp::from_millis(expires_at_s * 1_000) }))
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Dates {
    /// The delay before the token is returned.
    wait: Duration,
    issued_at_s: u64,
    expires_at_s: u64,
}

/// A revocation extends [`CLOCK_SKEW_MAX`] into the future, so a token that follows one is dated after that. The token
/// is delayed until its date is less than that far ahead. Otherwise the next revocation could miss it.
fn dates(now: Timestamp, valid_from: Timestamp, ttl: Duration) -> Dates {
    let now_s = now.as_millis() / 1_000;
    let issued_at_s = now_s.max(valid_from.as_millis().div_ceil(1_000));
    let revocable_from = Timestamp::from_millis(issued_at_s * 1_000 + 1).minus(CLOCK_SKEW_MAX);
    let expires_at_s = (now_s + ttl.as_secs()).max(issued_at_s + TTL_MIN.as_secs());
    Dates { wait: revocable_from.since(now).min(WAIT_MAX), issued_at_s, expires_at_s }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    #[test]
    fn without_a_recent_revocation_a_token_is_dated_now() {
        let dates = dates(Timestamp::from_millis(100_900), Timestamp::from_millis(100_000), HOUR);
        assert_eq!(dates, Dates { wait: Duration::ZERO, issued_at_s: 100, expires_at_s: 3_700 });
    }

    #[test]
    fn a_token_escapes_the_last_revocation_but_not_the_next() {
        for revoked_at in (100_000..101_000).map(Timestamp::from_millis) {
            let valid_from = revoked_at.plus(CLOCK_SKEW_MAX);
            let Dates { wait, issued_at_s, expires_at_s } = dates(revoked_at, valid_from, HOUR);
            let next_valid_from = revoked_at.plus(wait).plus(CLOCK_SKEW_MAX);
            assert!((valid_from..next_valid_from).contains(&Timestamp::from_millis(issued_at_s * 1_000)));
            assert_eq!(expires_at_s, 3_700);
        }
    }

    #[test]
    fn a_token_never_expires_before_its_date() {
        let dates = dates(Timestamp::from_millis(100_500), Timestamp::from_millis(105_500), TTL_MIN);
        assert_eq!((dates.issued_at_s, dates.expires_at_s), (106, 107));
    }
}
