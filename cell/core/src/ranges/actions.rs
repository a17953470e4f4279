//! Commands that split and merge a cell's ranges, and move them between cells (`docs/concepts/sharding.md`).

use cell_types::{Attempt, CellName, Epoch, KeyRange, PlacementKey, Timestamp};
use serde::{Deserialize, Serialize};

use crate::ranges::digest::RangeDigest;
use crate::ranges::reader::StagedRow;
use crate::ranges::transfer::CopyProgress;

/// Splits the range that holds this key, so that the second half starts at the key. Succeeds if a range already starts
/// there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SplitRange {
    pub at: PlacementKey,
}

/// Merges the two ranges that meet at this key. Succeeds if no range ends there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MergeRanges {
    pub at: PlacementKey,
}

/// At the source: starts to move a whole range, which is still served during the copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartMove {
    pub range: KeyRange,
    pub to: CellName,
}

/// At the source: the target has the range as it was at this entry, or later.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteCopied {
    pub attempt: Attempt,
    pub as_of: u64,
}

/// At the source: stops serving the range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreezeRange {
    pub attempt: Attempt,
}

/// At the source: aborts the move, and keeps the range at the next epoch. A frozen range requires that the target has
/// refused it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortMove {
    pub attempt: Attempt,
    /// Whether the target has refused the range.
    pub is_refused: bool,
}

/// At the source: the target has installed the range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReleaseRange {
    pub attempt: Attempt,
}

/// Removes a batch of the leftover rows of a range that this cell had at that epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForgetRows {
    pub range: KeyRange,
    pub epoch: Epoch,
    pub rows_max: u32,
}

/// At the target: offers a range. A repeat queries the progress of the copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferRange {
    pub source: CellName,
    pub attempt: Attempt,
    pub range: KeyRange,
    /// The epoch at which the source owns the range.
    pub epoch: Epoch,
    /// The term of the source's leader. A higher term invalidates the messages of a deposed leader.
    pub term: u64,
}

/// At the target: the next chunk of a range's rows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StageRows {
    pub source: CellName,
    pub attempt: Attempt,
    pub term: u64,
    pub rows: Vec<StagedRow>,
    /// The progress of the copy after this chunk. The chunk's own number is `progress.next - 1`.
    pub progress: CopyProgress,
}

/// At the target: the copy is complete, and the target takes ownership of the range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstallRange {
    pub source: CellName,
    pub attempt: Attempt,
    pub range: KeyRange,
    pub epoch: Epoch,
    pub term: u64,
    /// The digest of the frozen range at the source.
    pub digest: RangeDigest,
    /// The source's log time, so that time does not go backwards for the moved users.
    pub log_time: Timestamp,
    /// The range's load, in thousandths of a mailbox entry per second. It is not part of the state, but the planner
    /// compares cells by it.
    pub load: u64,
}

/// At the target: aborts the move, unless the range is already installed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefuseRange {
    pub source: CellName,
    pub attempt: Attempt,
    pub range: KeyRange,
    pub epoch: Epoch,
}
