//! Splitting, merging and moving ranges.

pub(super) mod finish_move;
pub(super) mod forget_rows;
pub(super) mod merge_ranges;
pub(super) mod offer_range;
pub(super) mod split_range;
pub(super) mod start_move;
