//! Why a request failed. It becomes an RFC 9457 problem document.

use cell_protocol::ErrorCode;
use cell_types::Cseq;
use serde::{Deserialize, Serialize};

/// The `name` of a problem document. It travels between replicas, so variants are only appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Problem {
    /// An error of the client protocol.
    Protocol(ErrorCode),
    Scope,
    Method,
    Conflict,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{detail}")]
pub struct Failure {
    pub problem: Problem,
    pub detail: String,
    pub retry_ms: Option<u64>,
    /// The conversation's head, in a conflict of an import.
    pub head: Option<Cseq>,
    /// The replica is not the responsible leader. The request may be retried on another replica.
    pub elsewhere: bool,
}

impl Failure {
    pub fn new(problem: Problem, detail: impl Into<String>) -> Self {
        Self { problem, detail: detail.into(), retry_ms: None, head: None, elsewhere: false }
    }

    pub fn of(code: ErrorCode, detail: impl Into<String>) -> Self {
        Self::new(Problem::Protocol(code), detail)
    }

    pub fn elsewhere(detail: impl Into<String>) -> Self {
        Self { elsewhere: true, ..Self::of(ErrorCode::Unavailable, detail) }
    }
}
