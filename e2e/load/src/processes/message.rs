//! The protocol between the coordinator and its workers: JSON lines over the workers' stdin and stdout.

use serde::{Deserialize, Serialize};

use crate::chat::{self, Progress};
use crate::modes::idle;

/// A worker's share of the work.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Task {
    Chat(Box<chat::Config>),
    Idle(Box<idle::Config>),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ToWorker {
    /// The first line.
    Task(Task),
    /// All workers are ready. A chat starts sending, and idle sessions are closed.
    Go,
    /// Stops the sending early.
    Stop,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum FromWorker {
    /// All sessions are live.
    Ready,
    Progress(Progress),
    /// The last line.
    Done(Outcome),
    /// The last line after a failure.
    Failed(String),
}

/// A worker's result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Outcome {
    Chat(Box<chat::Report>),
    Idle(idle::Outcome),
}
