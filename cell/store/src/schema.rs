//! What the state machine tells the store about its rows. It guides compression only, so a mistake costs space, never data.

use std::ops::Range;

use crate::heap::Heap;

pub struct Schema {
    /// Classifies a row by its kind and its payload after the block header. `None`: it is stored as it is.
    pub shape: fn(u8, &[u8]) -> Option<Shape>,
    /// Appends the header of a block of this kind, and then as many of its entries as can be read.
    pub entries: fn(u8, &[u8], &mut Vec<Entry>),
    pub limits: Limits,
}

pub enum Shape {
    /// Entries of [`Shape::SERIES_ENTRY_LEN`] bytes: a tag, and a big-endian number that grows from entry to entry.
    Series,
    /// Entries with text.
    Block {
        heap: Heap,
        /// Whether it is unlikely to change again soon.
        is_settled: bool,
        /// Bytes of hashes at its end, which do not compress.
        hashes_len: usize,
    },
}

impl Shape {
    pub const SERIES_TAG_LEN: usize = 4;
    pub const SERIES_ENTRY_LEN: usize = Self::SERIES_TAG_LEN + 8;
}

/// Positions in a row. An entry begins where the one before it ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Empty if it has no text.
    pub text: Range<usize>,
    pub end: usize,
}

/// The sizes at which the store changes its strategy.
pub struct Limits {
    /// The fold passes all keys in this many checkpoints, so about as many runs exist, and never twice as many.
    pub fold_steps: usize,
    /// Fewer rows are cheaper to write to the tree than a step of the fold is.
    pub run_rows_min: usize,
    /// A smaller file has few pages to rewrite, and gets no runs.
    pub run_file_bytes_min: usize,
    /// About a tenth of a second of work.
    pub conversion_bytes_min: u64,
}

impl Limits {
    pub const PRODUCTION: Self =
        Self { fold_steps: 32, run_rows_min: 1_024, run_file_bytes_min: 32 << 20, conversion_bytes_min: 8 << 20 };
    /// Lets a few rows take every path.
    pub const TINY: Self =
        Self { fold_steps: 4, run_rows_min: 1, run_file_bytes_min: 0, conversion_bytes_min: 16 << 10 };
}
