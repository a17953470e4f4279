//! Splitting, merging and moving ranges.

pub(crate) mod actions;
pub(crate) mod changes;
pub(crate) mod digest;
pub(crate) mod patch;
pub(crate) mod reader;
pub(crate) mod transfer;

pub(crate) mod command {
    pub(crate) mod finish_move;
    pub(crate) mod forget_rows;
    pub(crate) mod merge_ranges;
    pub(crate) mod offer_range;
    pub(crate) mod split_range;
    pub(crate) mod start_move;
}

pub use changes::ChangedRows;
pub use digest::{RangeDigest, RunningDigest};
pub use reader::{RangeReader, StagedRow, weigh};
pub use transfer::{CopyProgress, Incoming, Leftover, Outgoing, Transfers};
