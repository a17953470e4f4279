//! The commands of cold storage. Only the leader's own tasks propose them.

use bytes::Bytes;
use cell_store::Row;
use cell_types::ConversationId;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::cold::row::extent::{Extent, Place};
use crate::cold::row::segment::{Piece, Segment, SegmentId, Usage};
use crate::messages::row::conversation::Erasing;
use crate::messages::row::message::MessageBlock;
use crate::messages::row::message::MessageBlockKey;

/// The first 16 bytes of the SHA-256 of a block.
pub(crate) type BlockDigest = [u8; 16];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ColdCommand {
    /// Records a segment before it is written.
    Open(SegmentId, Segment),
    /// Creates references to a segment that is durable, and removes the rows that it replaces.
    Seal(SegmentId, Vec<SealStep>),
    /// Gives sealed blocks their rows again, if the extent at this place still has them.
    Thaw(ConversationId, Place, Vec<(u64, Bytes)>),
    SetUsage(Vec<(SegmentId, Usage)>),
    SetPieces(SegmentId, Vec<Piece>),
    /// Removes the row of a segment whose object is deleted.
    Forget(SegmentId),
    /// No sealed block has data that this erasure must remove.
    Erased(ConversationId, Erasing),
}

/// A step whose conversation has changed too much since the leader read it does nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SealStep {
    /// Puts consecutive extents in the place of those that they overlap.
    Attach { conversation: ConversationId, extents: Vec<Extent>, replaces: Vec<Place> },
    /// Removes the rows of blocks that still equal their copies in the extent at this place.
    Release { conversation: ConversationId, place: Place, blocks: Vec<(u64, BlockDigest)> },
}

impl SealStep {
    /// The rows that it reads or writes.
    pub(crate) fn rows(&self) -> usize {
        match self {
            Self::Attach { extents, replaces, .. } => 1 + extents.len() + replaces.len(),
            Self::Release { blocks, .. } => blocks.len(),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Attach { extents, .. } => extents.iter().map(|extent| 128 + 12 * extent.blocks.len()).sum(),
            Self::Release { blocks, .. } => 64 + 20 * blocks.len(),
        }
    }
}

impl ColdCommand {
    /// The blocks whose rows it compares.
    pub(crate) fn released(&self) -> impl Iterator<Item = MessageBlockKey> {
        let steps = if let Self::Seal(_, steps) = self { steps.as_slice() } else { &[] };
        let blocks = steps.iter().filter_map(|step| match step {
            SealStep::Release { conversation, blocks, .. } => Some((*conversation, blocks)),
            SealStep::Attach { .. } => None,
        });
        blocks.flat_map(|(conversation, blocks)| {
            blocks.iter().map(move |&(block, _)| MessageBlockKey { conversation, block })
        })
    }

    /// Its approximate size in the log, and the rows that it changes.
    pub(crate) fn cost(&self) -> (usize, usize) {
        match self {
            Self::Open(..) | Self::SetPieces(..) | Self::Forget(_) | Self::Erased(..) => (512, 1),
            Self::Seal(_, steps) => (steps.iter().map(SealStep::bytes).sum(), steps.iter().map(SealStep::rows).sum()),
            Self::Thaw(_, _, blocks) => (blocks.iter().map(|(_, bytes)| 16 + bytes.len()).sum(), blocks.len()),
            Self::SetUsage(segments) => (64 * segments.len(), segments.len()),
        }
    }
}

pub(crate) fn digest(block: &MessageBlock) -> BlockDigest {
    let mut bytes = Vec::new();
    block.write(&mut bytes);
    cell_store::key::take(&Sha256::digest(bytes)[..16])
}
