//! The one error of a request, from the leader that refuses it to the port that answers it. A gateway makes an `err` frame of it, and the
//! server API a problem document.

use cell_types::Cseq;
use serde::{Deserialize, Serialize};

use crate::{ErrorCode, NoSuchConversation};

/// Why a client's command or a backend's request failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    #[serde(with = "between_replicas")]
    pub code: ErrorCode,
    pub message: String,
    pub retry_ms: Option<u64>,
    /// The position that a conflicting request must continue from: the conversation's head for an import, and the bytes of the text for a delta.
    pub head: Option<Cseq>,
    /// The replica refused without any effect, because it is not the leader or the owner. Another one may serve a retry.
    pub is_misrouted: bool,
}

impl Failure {
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), retry_ms: None, head: None, is_misrouted: false }
    }

    /// This replica cannot serve the request, but another one can.
    pub fn misrouted(message: impl Into<String>) -> Self {
        Self { is_misrouted: true, ..Self::new(ErrorCode::Unavailable, message) }
    }

    #[must_use]
    pub fn retry_after(self, millis: u64) -> Self {
        Self { retry_ms: Some(millis), ..self }
    }
}

impl From<NoSuchConversation> for Failure {
    fn from(_: NoSuchConversation) -> Self {
        Self::new(ErrorCode::NotFound, "no such conversation")
    }
}

/// The encoding of a code in responses between replicas, where three codes of the server API have tags of their own.
mod between_replicas {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use crate::ErrorCode;

    #[derive(Serialize, Deserialize)]
    enum Tagged {
        Other(ErrorCode),
        Scope,
        Method,
        Conflict,
    }

    pub(super) fn serialize<S: Serializer>(code: &ErrorCode, serializer: S) -> Result<S::Ok, S::Error> {
        let tagged = match *code {
            ErrorCode::Scope => Tagged::Scope,
            ErrorCode::Method => Tagged::Method,
            ErrorCode::Conflict => Tagged::Conflict,
            other => Tagged::Other(other),
        };
        tagged.serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ErrorCode, D::Error> {
        Ok(match Tagged::deserialize(deserializer)? {
            Tagged::Scope => ErrorCode::Scope,
            Tagged::Method => ErrorCode::Method,
            Tagged::Conflict => ErrorCode::Conflict,
            Tagged::Other(code) => code,
        })
    }
}
