//! The errors of the client's operations.

use cell_protocol::{ErrorCode, ErrorFrame};
use cell_types::UserId;

use crate::store;

/// Why an operation failed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Send(#[from] SendFailure),
    /// The server rejected a query. [`Error::refusal`] also names errors that [`ErrorCode`] does not list.
    #[error("the server rejected the request with {}: {}", .0.name, .0.message)]
    Refused(ErrorFrame),
    /// The body is not JSON, or exceeds the protocol's limits on size or depth.
    #[error("invalid message body: {why}")]
    Body { why: String },
    /// A query or change exceeds this server's frame size limit. It was not sent.
    #[error("the request is too large for this server; split it into smaller requests")]
    TooLarge,
    /// See [`crate::session::OUTBOX_LEN_MAX`] and [`crate::session::WRITES_MAX`].
    #[error("the outbox is full")]
    OutboxFull,
    /// See [`crate::session::QUERIES_MAX`].
    #[error("too many queries are pending")]
    Busy,
    /// See [`crate::session::QUERY_TIME_MAX`]. A [write](crate#other-writes) stays in the outbox.
    #[error("the request timed out")]
    TimedOut,
    /// From a [`SendHandle`](crate::SendHandle): the message stays in the outbox, and whether it arrived is unknown. From
    /// [`Client::send`](crate::Client::send): it has not entered the outbox.
    #[error("the client has stopped: {0}")]
    Stopped(StopReason),
    /// The server's response has the wrong type for the request.
    #[error("the server's response does not match the request")]
    UnexpectedAnswer,
    /// A client needs at least one URL.
    #[error("no server URL was given")]
    NoUrl,
    /// The CA bundle passed to [`Builder::trust`](crate::Builder::trust) is invalid.
    #[error("the CA bundle is not valid PEM: {why}")]
    Authorities { why: String },
    #[error("failed to open the outbox")]
    Store(#[from] store::Error),
}

impl Error {
    /// Whether the same request may succeed later. Its outcome is unknown, so retry a change with the same `mid`. Limit
    /// the retries: a [feature](crate::Client::features) can stay unavailable until an administrator finalizes an
    /// upgrade.
    pub fn is_temporary(&self) -> bool {
        match self {
            Self::Refused(refusal) => refusal.code.is_temporary(),
            Self::Busy | Self::TimedOut => true,
            _ => false,
        }
    }
}

/// Why a send has failed permanently.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SendFailure {
    #[error("the server rejected the message with {name}: {message}")]
    Refused { code: ErrorCode, name: String, message: String },
    /// The first attempt was so long ago that the server may have forgotten the `mid`. A retry could create a
    /// duplicate.
    #[error("the message may or may not have been stored, and it is too old to retry safely")]
    Unknown,
    /// The message exceeds this server's frame size limit.
    #[error("the message is too large for this server")]
    TooLarge,
}

/// Why a client has stopped permanently.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StopReason {
    #[error("this connection was replaced by another connection from the same device")]
    Replaced,

    #[error("the server rejected the token: {message}")]
    TokenRefused { message: String },
    #[error("the user is banned")]
    Banned,
    /// A close code of the class 44xx.
    #[error("the server closed the connection permanently with code {code}")]
    Refused { code: u16 },
    /// The token or the stored outbox belongs to another user.
    #[error("the session is for user {got}, not for {expected}")]
    WrongUser { expected: UserId, got: UserId },
    /// Without a durable outbox nothing may be sent.
    #[error("the outbox failed: {message}")]
    Store { message: String },
    #[error("the application closed the client")]
    Closed,
}
