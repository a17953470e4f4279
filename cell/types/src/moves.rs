//! Ranges on their way between cells, and how heavy they are: what cells say of it, and planners and people read.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{CellName, Epoch, KeyRange, PlacementKey};

/// Ranges of one cell. It owns a handful; what is announced and looked through grows with them.
pub const RANGES_MAX: usize = 1_024;

/// Tells the attempts to move a range apart: where in the source's log this one started.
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

/// How far a move has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MovePhase {
    /// Rows go over while the source serves.
    Copying,
    /// Nobody writes: the last rows go over, and the target takes the range.
    HandingOver,
    /// The target owns the range; the source removes what it had of it.
    CleaningUp,
    /// Given up: the source goes on with the range, and tells the target to forget it.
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
    /// Parts of a thousand that are copied.
    pub permille: u32,
}

impl MoveStatus {
    /// Every row was copied once, and what changes meanwhile follows: under load for many seconds.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        self.phase == MovePhase::Copying && self.permille >= 1_000
    }
}

/// A move that arrived, as the leader that handed the range over measured it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrivedMove {
    pub range: KeyRange,
    /// At which the other cell owns it since.
    pub epoch: Epoch,
    /// Rows that went over while people chatted, with those that changed meanwhile.
    pub bytes: u64,
    /// Milliseconds in which nobody served the range.
    pub pause_ms: u32,
}

/// How heavy a range is, measured by the leader of the cell that owns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RangeLoad {
    pub range: KeyRange,
    pub epoch: Epoch,
    /// Messages that were stored or delivered here, per second over the last minute or so, times a thousand.
    pub millimessages_per_s: u64,
    /// The same when its cell was busiest, in the last 30 to 60 minutes under this leader. 0 from an older program.
    pub peak_millimessages_per_s: u64,
    /// On disk, roughly.
    pub bytes: u64,
    /// Devices that are connected, wherever their gateways are.
    pub sessions: u32,
    /// Half of the messages are for keys before this one: where to split. None while too few were seen.
    pub middle: Option<PlacementKey>,
}
