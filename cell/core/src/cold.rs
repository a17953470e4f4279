//! Cold storage: old blocks of messages are sealed into encrypted segments outside the cell (ADR 0066).
//!
//! ```text
//! walk      finds what is due in a checkpoint, and counts the references to segments
//! build     turns that into a segment and the commands that seal it
//! read      the one way to a block, hot or sealed
//! frame     up to 256 messages in columns
//! postings  the words of a long extent, for search
//! cipher    compresses and encrypts both
//! cache     the frames and postings that were fetched recently
//! ```
//!
//! A read that lacks a frame fails with [`crate::Error::Elsewhere`]. The server fetches what that names and repeats the read. A command
//! that needs a sealed block changes nothing and gets [`crate::Reply::Sealed`]. The leader thaws the block and repeats the command.
//!
//! A part that cannot be fetched is marked for the request: a page ends before it, and a search skips it. An erasure passes over it,
//! and leaves an [`crate::messages::row::conversation::Erasing`] that hides the user's data until the walk can finish the work.
//!
//! **Invariant:** `apply` never uses the cache. A block's row replaces its sealed copy, and is removed only if both are equal.

pub(crate) mod actions;
pub(crate) mod build;
pub(crate) mod cache;
pub(crate) mod cipher;
pub(crate) mod command;
pub(crate) mod frame;
pub(crate) mod postings;
pub(crate) mod queries;
pub(crate) mod read;
pub(crate) mod thawing;
pub(crate) mod walk;

pub(crate) mod row {
    pub(crate) mod extent;
    pub(crate) mod segment;
}

pub use self::build::{Built, Job, SegmentBuilder};
pub use self::cipher::Damaged;
pub use self::queries::{ErasureStep, PendingErasure};
pub use self::read::{Fetch, Loaded, Need, Span, faulted};
pub use self::walk::{Cursor, Rules, Step, Walk};
pub use row::extent::Secret;
pub use row::segment::{Live, Piece, Segment, SegmentId, Unreferenced, Usage};
pub use thawing::Thawing;
