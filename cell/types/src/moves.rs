//! The status of range moves and the load of ranges, which cells report to the planner and to administrators.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{CellName, Epoch, KeyRange, PlacementKey};

/// The limit of ranges per cell. A cell normally owns a handful, and announcements and lookups grow with their number.
pub const RANGES_MAX: usize = 1_024;

/// Identifies one attempt to move a range, by the index of the source's log entry that started it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt(u64);

impl Attempt {
    pub const fn new(index: u64) -> Self {
        Self(index)
    }

    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The phase of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MovePhase {
    /// Rows are copied while the source serves the range.
    Copying,
    /// The cutover: the range is frozen, the last rows are copied, and the target takes ownership.
    HandingOver,
    /// The target owns the range, and the source deletes its copy.
    CleaningUp,
    /// The move is being aborted: the source keeps the range, and asks the target to discard its copy.
    TakingBack,
}

impl fmt::Display for MovePhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// An unfinished move, as its source sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveStatus {
    pub range: KeyRange,
    pub to: CellName,
    pub phase: MovePhase,
    /// The copied share, in thousandths.
    pub permille: u32,
}

impl MoveStatus {
    /// Whether every row was copied once, and only the changes since remain. Under load, this takes many seconds.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        self.phase == MovePhase::Copying && self.permille >= 1_000
    }
}

/// A completed move, as measured by the source's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompletedMove {
    pub range: KeyRange,
    /// The epoch at which the target owns the range.
    pub epoch: Epoch,
    /// The bytes that were copied while the range was served, including rows that changed during the copy.
    pub bytes: u64,
    /// The milliseconds for which the range was not served.
    pub pause_ms: u32,
}

/// The load of a range, measured by the leader of the cell that owns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeLoad {
    pub range: KeyRange,
    pub epoch: Epoch,
    /// Messages that were stored or delivered here, per second over the last minute or so, times a thousand.
    pub millimessages_per_s: u64,
    /// The same at the cell's busiest time in the last 30 to 60 minutes under this leader.
    pub peak_millimessages_per_s: u64,
    /// The approximate size on disk.
    pub bytes: u64,
    /// Devices that are connected, wherever their gateways are.
    pub sessions: u32,
    /// The split point: half of the messages are for keys before it. `None` until there are enough samples.
    pub middle: Option<PlacementKey>,
}
