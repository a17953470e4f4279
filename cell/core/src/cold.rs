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
//! and leaves an [`crate::row::Erasing`] that hides the user's data until the walk can finish the work.
//!
//! **Invariant:** `apply` never uses the cache. A block's row replaces its sealed copy, and is removed only if both are equal.

mod build;
mod cache;
mod cipher;
pub(crate) mod frame;
pub(crate) mod postings;
mod queries;
mod read;
mod walk;

use sha2::{Digest, Sha256};

pub use self::build::{Built, Job, SegmentBuilder};
pub(crate) use self::cache::{Cache, Content};
pub use self::cipher::Damaged;
pub use self::queries::{ErasureStep, PendingErasure};
pub(crate) use self::read::MessageBlocks;
pub use self::read::{Fetch, Loaded, Need, Span, faulted};
pub use self::walk::{Cursor, Rules, Step, Walk};
pub use crate::command::Thawing;
pub use crate::row::{Live, Piece, Secret, Segment, SegmentId, Unreferenced, Usage};
use cell_store::Row;

use crate::record::BlockDigest;
use crate::row::MessageBlock;

pub(crate) fn digest(block: &MessageBlock) -> BlockDigest {
    let mut bytes = Vec::new();
    block.write(&mut bytes);
    cell_store::key::take(&Sha256::digest(bytes)[..16])
}
