//! The errors of a state file, and of the state machine above it.

use std::any::Any;
use std::sync::Arc;

use cell_types::Level;

/// This replica is broken: it must stop. The exception is [`Self::Elsewhere`].
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    #[error("failed to read or write the state file")]
    Storage(#[source] Arc<redb::Error>),
    #[error("the state file is corrupt: {0}")]
    Corrupt(String),
    #[error("the state file has format {found}, but this binary supports only up to {known}: run the newer version")]
    NewerFormat { found: u32, known: u32 },
    #[error(
        "the cell is at feature level {level}, but this binary supports only up to {supported}: run the newer version"
    )]
    NewerLevel { level: Level, supported: Level },
    #[error("this replica diverged: its digest after entry {index} is {own:016x}, the cell's is {cells:016x}")]
    Diverged { index: u64, own: u64, cells: u64 },
    /// The checksum is correct, so the data is not corrupt.
    #[error("found {0} that this binary cannot read: run the newer version")]
    Unknown(String),
    #[error("entry {got} was applied after entry {last}")]
    OutOfTurn { last: u64, got: u64 },
    #[error("the state file contains an incomplete snapshot")]
    UnfinishedSnapshot,
    #[error("invalid snapshot chunk: {0}")]
    BadChunk(&'static str),
    /// The original file is unaffected.
    #[error("failed to rewrite the state file: {0}")]
    Rewrite(&'static str),
    /// Only reads fail with it. The layer that raised it knows the payload, which says what to fetch.
    #[error("the read needs data that is stored outside the state file")]
    Elsewhere(Arc<dyn Any + Send + Sync>),
}
