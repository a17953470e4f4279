//! Server errors by name, including names that [`ErrorCode`] does not list.
//!
//! [`ErrorCode`] and [`ErrorFrame`] cannot grow without breaking programs. An error with a newer name therefore has the
//! nearest known code, and its name travels at the start of the message, as `[name] message`.

use std::time::Duration;

use cell_protocol::{ErrorCode, ErrorFrame};
use serde::Deserialize;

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
            Self::Refused(frame) => Some(Refusal::new(frame.code, &frame.message, frame.retry_ms)),
            Self::Send(failure) => failure.refusal(),
            _ => None,
        }
    }
}

impl SendFailure {
    /// The server's reason, if the server rejected the message.
    pub fn refusal(&self) -> Option<Refusal> {
        match self {
            Self::Refused { code, message } => Some(Refusal::new(*code, message, None)),
            Self::Unknown | Self::TooLarge => None,
        }
    }
}

impl Refusal {
    fn new(code: ErrorCode, message: &str, retry_ms: Option<u64>) -> Self {
        let (name, message) = split_name(message).unwrap_or((code.name(), message));
        Self { name: name.to_owned(), message: message.to_owned(), retry_after: retry_ms.map(Duration::from_millis) }
    }
}

/// Adds the name from `line`, which `frame` was parsed from, unless [`Refusal`] can derive it from the code.
pub(crate) fn keep_name(mut frame: ErrorFrame, line: &str) -> ErrorFrame {
    #[derive(Deserialize)]
    struct Named {
        name: String,
    }
    // A frame without a name keeps that of its code.
    let name = serde_json::from_str(line).map_or_else(|_| frame.code.name().to_owned(), |named: Named| named.name);
    if name != frame.code.name() || split_name(&frame.message).is_some() {
        frame.message = format!("[{name}] {}", frame.message);
    }
    frame
}

fn split_name(message: &str) -> Option<(&str, &str)> {
    message.strip_prefix('[')?.split_once("] ")
}
