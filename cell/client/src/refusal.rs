//! Server errors by name, including names that [`ErrorCode`](crate::ErrorCode) does not list.

use std::time::Duration;

use crate::error::{Error, SendFailure};

/// Why the server rejected a request.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Refusal {
    /// The error's name in the protocol, such as `not_found`. Later servers add names.
    pub name: String,
    /// A human-readable explanation.
    pub message: String,
    /// How long to wait before a retry, if the server specified it.
    pub retry_after: Option<Duration>,
}

impl Error {
    /// The server's reason, if the server rejected the request or the message.
    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::Refused(frame) => Some(Refusal::new(&frame.name, &frame.message, frame.retry_ms)),
            Self::Send(failure) => failure.refusal(),
            _ => None,
        }
    }
}

impl SendFailure {
    /// The server's reason, if the server rejected the message.
    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::Refused { name, message, .. } => Some(Refusal::new(name, message, None)),
            Self::Unknown | Self::TooLarge => None,
        }
    }
}

impl Refusal {
    fn new(name: &str, message: &str, retry_ms: Option<u64>) -> Self {
        Self { name: name.to_owned(), message: message.to_owned(), retry_after: retry_ms.map(Duration::from_millis) }
    }
}
