//! The errors that a session receives when a home does not execute a command.

use cell_core::Rejection;
use cell_protocol::{ErrorCode, Failure};
use cell_raft::Unavailable;
use cell_types::Timestamp;

use crate::durability::cold;

/// A store seldom recovers sooner.
const COLD_RETRY_MS: u64 = 2_000;

/// A client whose message was out of order sends its predecessor first, which is already in flight.
const OUT_OF_ORDER_RETRY_MS: u64 = 100;

/// The queue before the log drains within a few commits.
pub(crate) const OVERLOADED_RETRY_MS: u64 = 250;

/// Cells that were down accept their backlog within seconds.
const BACKLOG_RETRY_MS: u64 = 2_000;

/// A membership change has at most 16 parts of one commit each.
const GROUP_BUSY_RETRY_MS: u64 = 500;

/// A revocation extends five seconds into the future, to allow for clock skew.
const JUST_REVOKED_RETRY_MS: u64 = 2_000;

/// Ranges take minutes to move away from a full cell, and a volume to grow.
const DISK_FULL_RETRY_MS: u64 = 5_000;

/// Every command is idempotent (sends and membership changes by their `mid`, read receipts by their maximum), so an
/// unknown outcome is retried.
pub(crate) fn unavailable(error: &Unavailable) -> Failure {
    match error {
        Unavailable::Overloaded => too_fast(OVERLOADED_RETRY_MS, "the cell is overloaded; retry later"),
        Unavailable::NotLeader { .. } | Unavailable::Unknown => electing(),
    }
}

pub(crate) fn electing() -> Failure {
    Failure::misrouted("the cell is electing a leader")
}

/// The gateway asks another replica.
pub(crate) fn stopped() -> Failure {
    Failure::misrouted("this replica has stopped")
}

pub(crate) fn disk_full() -> Failure {
    let message = "the cell's disk is nearly full, so it accepts no new messages; retry later";
    Failure::new(ErrorCode::Unavailable, message).retry_after(DISK_FULL_RETRY_MS)
}

pub(crate) fn blocks_unknown() -> Failure {
    let message = "a cell that must check these users is not responding, so they cannot be added yet; retry later";
    Failure::new(ErrorCode::Unavailable, message).retry_after(BACKLOG_RETRY_MS)
}

pub(crate) fn too_fast(retry_ms: u64, why: &str) -> Failure {
    Failure::new(ErrorCode::SlowDown, why).retry_after(retry_ms)
}

/// The presented token has been revoked.
pub(crate) fn revoked() -> Failure {
    Failure::new(ErrorCode::Token, "the token was revoked")
}

pub(crate) fn banned() -> Failure {
    Failure::new(ErrorCode::Banned, "this user is banned")
}

/// Checks the end of a ban or a silence. A time in seconds would restrict nobody, and lift an earlier restriction.
pub(crate) fn in_future(until: Timestamp, now: Timestamp) -> Result<Timestamp, Failure> {
    let past = || Failure::new(ErrorCode::BadRequest, "`until` must be in the future, in milliseconds since 1970");
    if now < until { Ok(until) } else { Err(past()) }
}

/// The replicated state rejected the command.
pub(crate) fn rejected(rejection: Rejection) -> Failure {
    let (code, retry_ms, is_misrouted) = match rejection {
        // `Vetoed`: the leader treated the command as a repeat, which it has ceased to be. Its next attempt is screened
        // again.
        Rejection::NotOwner | Rejection::Vetoed => (ErrorCode::Unavailable, None, true),
        Rejection::NotBootstrapped | Rejection::NeedsLevel(_) => (ErrorCode::Unavailable, None, false),
        Rejection::NoSuchConversation
        | Rejection::NoSuchMessage
        | Rejection::NoSuchMember
        | Rejection::NoSuchFile
        | Rejection::NoSuchReport => (ErrorCode::NotFound, None, false),
        Rejection::MidReuse => (ErrorCode::MidReuse, None, false),
        Rejection::OutOfOrder => (ErrorCode::OutOfOrder, Some(OUT_OF_ORDER_RETRY_MS), false),
        Rejection::LimitReached(_) => (ErrorCode::TooLarge, None, false),
        Rejection::TooSoon(wait_ms) => (ErrorCode::SlowDown, Some(wait_ms), false),
        Rejection::Blocked => (ErrorCode::Blocked, None, false),
        Rejection::Oneself | Rejection::Invalid(_) => (ErrorCode::BadRequest, None, false),
        Rejection::Backlog => (ErrorCode::Unavailable, Some(BACKLOG_RETRY_MS), false),
        Rejection::GroupBusy => (ErrorCode::Unavailable, Some(GROUP_BUSY_RETRY_MS), false),
        Rejection::JustRevoked => (ErrorCode::Unavailable, Some(JUST_REVOKED_RETRY_MS), false),
        // The remaining rejections concern commands of planners and other cells, which clients may not issue.
        _ => (ErrorCode::Denied, None, false),
    };
    Failure { retry_ms, is_misrouted, ..Failure::new(code, rejection.to_string()) }
}

/// The same for the backend, whose errors include conflicts.
pub(crate) fn refusal(rejection: Rejection) -> Failure {
    match rejection {
        Rejection::Conflict(_) => Failure::new(ErrorCode::Conflict, rejection.to_string()),
        other => rejected(other),
    }
}

/// Only a person can end this failure.
const DAMAGED_RETRY_MS: u64 = 60_000;

/// Clients learn neither the store's address nor its response.
impl From<cold::Error> for Failure {
    fn from(error: cold::Error) -> Self {
        let why = match (&error, error.problem()) {
            (cold::Error::Unavailable(error), _) => return unavailable(error),
            (cold::Error::Rejected(Rejection::NotOwner), _) => return Self::misrouted(error.to_string()),
            (cold::Error::Refused(failure), _) => return failure.clone(),
            (cold::Error::NoRoom, _) => return disk_full(),
            (cold::Error::Off, _) => "is not configured",
            (_, Some((cell_types::cold::ColdProblem::Damaged, _))) => {
                let why =
                    "this needs old history, and cold storage has lost a part of it; an administrator must repair that";
                return Self::new(ErrorCode::Unavailable, why).retry_after(DAMAGED_RETRY_MS);
            }
            _ => "is unavailable",
        };
        Self::new(ErrorCode::Unavailable, format!("this needs old history, and cold storage {why}; retry later"))
            .retry_after(COLD_RETRY_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn temporary_rejections_have_a_retry_delay() {
        for rejection in [Rejection::Backlog, Rejection::GroupBusy, Rejection::JustRevoked] {
            let error = rejected(rejection);
            assert!(
                error.code == ErrorCode::Unavailable && error.retry_ms.is_some() && !error.is_misrouted,
                "{error:?}"
            );
        }
    }
}
