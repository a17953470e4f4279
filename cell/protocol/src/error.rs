//! Errors as clients see them.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

/// The error names that this version knows, each with its code. Later releases add names.
#[non_exhaustive]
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
    Banned,
    /// The before-send hook rejected the message.
    Rejected,
    /// Only in the server API: the key lacks a scope.
    Scope,
    /// Only in the server API: the path does not allow the method.
    Method,
    /// Only in the server API: the request contradicts what is stored.
    Conflict,
}

impl ErrorCode {
    /// Every code of the client protocol.
    pub const ALL: [Self; 14] = [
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
        Self::Banned,
        Self::Rejected,
    ];

    /// The HTTP-like number.
    pub const fn code(self) -> u16 {
        match self {
            Self::BadRequest | Self::UnknownCommand => 400,
            Self::Token => 401,
            Self::Denied | Self::Blocked | Self::Banned | Self::Rejected | Self::Scope => 403,
            Self::NotFound => 404,
            Self::Method => 405,
            Self::MidReuse | Self::Conflict => 409,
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
            Self::Banned => "banned",
            Self::Rejected => "rejected",
            Self::Scope => "scope",
            Self::Method => "method",
            Self::Conflict => "conflict",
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

    /// The nearest code of the client protocol.
    #[must_use]
    pub const fn for_clients(self) -> Self {
        if matches!(self, Self::Scope | Self::Method | Self::Conflict) { Self::Denied } else { self }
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
    /// The nearest known code, if the server sent a name that this version does not know.
    pub code: ErrorCode,
    /// The name as the server sent it.
    pub name: Cow<'static, str>,
    pub retry_ms: Option<u64>,
    /// A human-readable description.
    pub message: String,
}

impl ErrorFrame {
    pub fn new(id: Option<u32>, code: ErrorCode, retry_ms: Option<u64>, message: String) -> Self {
        Self { id, code, name: code.name().into(), retry_ms, message }
    }
}
