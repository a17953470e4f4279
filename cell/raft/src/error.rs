//! The errors that a replica returns.

use cell_types::{Level, ReplicaName};

/// Why a replica failed to start or refused a request.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("failed to open the volume: {0}")]
    Volume(String),
    #[error("the bootstrap record does not list this volume")]
    NotListed,
    #[error("the bootstrap record must list each initial member once, in slot order")]
    NotInOrder,
    #[error("the bootstrap record names another cell, or this volume was already bootstrapped differently")]
    BootstrapConflict,
    #[error("invalid timing options: {0}")]
    Options(String),
    #[error("the replica has stopped: {0}")]
    Stopped(String),
}

/// Why a command or a read has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// The request had no effect. Send it to the leader.
    #[error("not the leader")]
    NotLeader { leader: Option<ReplicaName> },
    /// The request had no effect: the queue is full, or the command waited in it for too long.
    #[error("too many commands are queued")]
    Overloaded,
    /// The command may or may not be applied: leadership was lost or the request timed out.
    #[error("the outcome is unknown")]
    Unknown,
}

/// Why a cell's feature level was not raised.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RaiseLevelError {
    #[error("replica {replica} has not reported that it supports feature level {level}")]
    Unsupported { replica: ReplicaName, level: Level },
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}
