//! Errors as clients see them.

use serde::{Deserialize, Serialize};

/// The closed list of error names, each with its code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ErrorCode {
    BadRequest,
    UnknownCommand,
    /// A bad token.
    Token,
    Denied,
    Blocked,
    NotFound,
    MidReuse,
    Trimmed,
    TooLarge,
    SlowDown,
    Unavailable,
    OutOfOrder,
}

impl ErrorCode {
    /// Every code, for tests and metrics.
    pub const ALL: [Self; 12] = [
        Self::BadRequest,
        Self::UnknownCommand,
        Self::Token,
        Self::Denied,
        Self::Blocked,
        Self::NotFound,
        Self::MidReuse,
        Self::Trimmed,
        Self::TooLarge,
        Self::SlowDown,
        Self::Unavailable,
        Self::OutOfOrder,
    ];

    /// The HTTP-like number.
    pub const fn code(self) -> u16 {
        match self {
            Self::BadRequest | Self::UnknownCommand => 400,
            Self::Token => 401,
            Self::Denied | Self::Blocked => 403,
            Self::NotFound => 404,
            Self::MidReuse => 409,
            Self::Trimmed => 410,
            Self::TooLarge => 413,
            Self::SlowDown => 429,
            Self::Unavailable | Self::OutOfOrder => 503,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::BadRequest => "bad_request",
            Self::UnknownCommand => "unknown_command",
            Self::Token => "token",
            Self::Denied => "denied",
            Self::Blocked => "blocked",
            Self::NotFound => "not_found",
            Self::MidReuse => "mid_reuse",
            Self::Trimmed => "trimmed",
            Self::TooLarge => "too_large",
            Self::SlowDown => "slow_down",
            Self::Unavailable => "unavailable",
            Self::OutOfOrder => "out_of_order",
        }
    }

    /// The code with this name, if this version has one.
    pub fn by_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|code| code.name() == name)
    }

    /// The code that a client substitutes for an unknown name: one with the same number, or else one that matches
    /// `is_temporary`.
    pub fn nearest(code: u16, is_temporary: bool) -> Self {
        let same = |known: &Self| known.code() == code && known.is_temporary() == is_temporary;
        Self::ALL.into_iter().find(same).unwrap_or(if is_temporary { Self::Unavailable } else { Self::BadRequest })
    }

    /// Whether the same request may succeed later.
    pub const fn is_temporary(self) -> bool {
        matches!(self, Self::SlowDown | Self::Unavailable | Self::OutOfOrder)
    }
}

/// An `err` frame.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorFrame {
    /// The ID of the command that failed, if there is one.
    pub id: Option<u32>,
    pub code: ErrorCode,
    pub retry_ms: Option<u64>,
    /// A human-readable description.
    pub message: String,
}

impl ErrorFrame {
    /// The `name` and `msg` of the frame's JSON.
    pub fn name_and_text(&self) -> (&'static str, &str) {
        let later = LaterError::ALL.into_iter().filter(|later| later.nearest() == self.code).find_map(|later| {
            let text = self.message.strip_prefix('[')?.strip_prefix(later.name())?.strip_prefix("] ")?;
            Some((later.name(), text))
        });
        later.unwrap_or((self.code.name(), &self.message))
    }
}

/// An error that was added after release 0.1.0, which froze [`ErrorCode`]. In frames and between replicas, it has the
/// nearest code, and its name at the start of the message: `[name] text`. Only the JSON has the name in its proper
/// place.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum LaterError {
    Banned,
    /// The before-send hook rejected the message.
    Rejected,
}

impl LaterError {
    pub const ALL: [Self; 2] = [Self::Banned, Self::Rejected];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Banned => "banned",
            Self::Rejected => "rejected",
        }
    }

    /// The code with the same number and `temp`.
    pub const fn nearest(self) -> ErrorCode {
        match self {
            Self::Banned | Self::Rejected => ErrorCode::Denied,
        }
    }

    /// The message of a frame that reports this error.
    pub fn message(self, text: &str) -> String {
        format!("[{}] {text}", self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_name_counts_and_only_with_its_own_code() {
        let frame = |code, message| ErrorFrame { id: None, code, retry_ms: None, message };
        let rejected = frame(ErrorCode::Denied, LaterError::Rejected.message("[banned] no"));
        assert_eq!(rejected.name_and_text(), ("rejected", "[banned] no"));
        let other = frame(ErrorCode::BadRequest, LaterError::Banned.message("no"));
        assert_eq!(other.name_and_text(), ("bad_request", "[banned] no"));
    }
}
