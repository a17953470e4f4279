//! How far a cell has applied its log.

use bytes::Bytes;
use cell_store::postcard_row;
use cell_types::{NodeId, Timestamp};
use serde::{Deserialize, Serialize};

/// A position in the replicated log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LogPosition {
    pub term: u64,
    pub node: NodeId,
    pub index: u64,
}

/// The state that changes with every log entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Position {
    /// The last entry that was applied.
    pub(crate) applied: Option<LogPosition>,
    /// The last Raft membership, which is opaque here, and the entry that carried it.
    pub(crate) membership: Option<(LogPosition, Bytes)>,
    pub(crate) log_time: Timestamp,
    /// The running digest of all outcomes so far.
    pub(crate) digest: u64,
}
postcard_row!(Position, "position");

impl Position {
    pub(crate) const KEY: &'static [u8] = cell_store::disk::POSITION_KEY;
}
