//! The protocol between the coordinator and its workers: JSON lines over the workers' stdin and stdout.

use serde::{Deserialize, Serialize};

use crate::chat::{self, Progress};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum ToWorker {
    /// The first line: the worker's share of the run.
    Task(Box<chat::Config>),
    /// All workers are ready, and start sending.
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
    Done(Box<chat::Report>),
    /// The last line after a failure.
    Failed(String),
}
