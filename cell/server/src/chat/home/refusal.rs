//! The errors that a session receives when a home does not execute a command.

use cell_core::Rejection;
use cell_gateway::home::HomeError;
use cell_protocol::ErrorCode;
use cell_raft::Unavailable;

/// A client whose message was out of order sends its predecessor first, which is already in flight.
const OUT_OF_ORDER_RETRY_MS: u64 = 100;

/// The queue before the log drains within a few commits.
pub(super) const OVERLOADED_RETRY_MS: u64 = 250;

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
pub(super) fn unavailable(error: &Unavailable) -> HomeError {
    match error {
        Unavailable::Overloaded => HomeError {
            code: ErrorCode::SlowDown,
            retry_ms: Some(OVERLOADED_RETRY_MS),
            message: "the cell is overloaded; retry later".into(),
            is_misrouted: false,
        },
        Unavailable::NotLeader { .. } | Unavailable::Unknown => elsewhere("the cell is electing a leader"),
    }
}

/// This replica cannot serve the request, but another one can.
pub(super) fn elsewhere(message: &str) -> HomeError {
    HomeError { code: ErrorCode::Unavailable, retry_ms: None, message: message.into(), is_misrouted: true }
}

pub(super) fn disk_full() -> HomeError {
    let message = "the cell's disk is nearly full, so it accepts no new messages; retry later".into();
    HomeError { code: ErrorCode::Unavailable, retry_ms: Some(DISK_FULL_RETRY_MS), message, is_misrouted: false }
}

pub(super) fn blocks_unknown() -> HomeError {
    let message =
        "a cell that must check these users is not responding, so they cannot be added yet; retry later".into();
    HomeError { code: ErrorCode::Unavailable, retry_ms: Some(BACKLOG_RETRY_MS), message, is_misrouted: false }
}

pub(super) fn too_fast(retry_ms: u64, why: &str) -> HomeError {
    HomeError { code: ErrorCode::SlowDown, retry_ms: Some(retry_ms), message: why.to_owned(), is_misrouted: false }
}

/// The presented token has been revoked.
pub(super) fn revoked() -> HomeError {
    HomeError { code: ErrorCode::Token, retry_ms: None, message: "the token was revoked".into(), is_misrouted: false }
}

pub(super) fn banned() -> HomeError {
    HomeError::new(ErrorCode::Banned, "this user is banned")
}

/// The replicated state rejected the command.
pub(super) fn rejected(rejection: Rejection) -> HomeError {
    let (code, retry_ms, elsewhere) = match rejection {
        // `Vetoed`: the leader treated the command as a repeat, which it has ceased to be. Its next attempt is screened
        // again.
        Rejection::NotOwner | Rejection::Vetoed => (ErrorCode::Unavailable, None, true),
        Rejection::NotBootstrapped | Rejection::NeedsLevel(_) => (ErrorCode::Unavailable, None, false),
        Rejection::NoSuchConversation | Rejection::NoSuchMessage | Rejection::NoSuchMember | Rejection::NoSuchFile => {
            (ErrorCode::NotFound, None, false)
        }
        Rejection::MidReuse => (ErrorCode::MidReuse, None, false),
        Rejection::OutOfOrder => (ErrorCode::OutOfOrder, Some(OUT_OF_ORDER_RETRY_MS), false),
        Rejection::LimitReached(_) => (ErrorCode::TooLarge, None, false),
        Rejection::Blocked => (ErrorCode::Blocked, None, false),
        Rejection::Oneself | Rejection::Invalid(_) => (ErrorCode::BadRequest, None, false),
        Rejection::Backlog => (ErrorCode::Unavailable, Some(BACKLOG_RETRY_MS), false),
        Rejection::GroupBusy => (ErrorCode::Unavailable, Some(GROUP_BUSY_RETRY_MS), false),
        Rejection::JustRevoked => (ErrorCode::Unavailable, Some(JUST_REVOKED_RETRY_MS), false),
        // The remaining rejections concern commands of planners and other cells, which clients may not issue.
        _ => (ErrorCode::Denied, None, false),
    };
    HomeError { code, retry_ms, message: rejection.to_string(), is_misrouted: elsewhere }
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
