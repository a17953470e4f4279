//! An extent: consecutive full blocks of one conversation that are sealed in a segment.

use std::fmt;
use std::ops::Range;

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Eseq, Timestamp};
use serde::{Deserialize, Serialize};

use super::segment::SegmentId;
use crate::state::key::{ChatEntity, RowKey};

/// A conversation's extents have no gaps, from its floor to [`crate::messages::row::conversation::Conversation::sealed`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    pub(crate) first: u64,
    pub(crate) blocks: Vec<BlockMark>,
    pub(crate) place: Place,
    pub(crate) secret: Secret,
    /// They follow each other from the place on.
    pub(crate) frames: Vec<FrameMark>,
    /// The postings follow the frames. Zero without any.
    pub(crate) postings_len: u32,
    pub(crate) has_bodies: bool,
}
postcard_row!(Extent, "extent");

/// What retention and the sweep need of a block, so that they read no segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BlockMark {
    /// Of its last message.
    pub(crate) ts: Timestamp,
    pub(crate) eseq: Eseq,
    /// The block also has a row, which replaces the sealed copy.
    pub(crate) is_hot: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FrameMark {
    pub(crate) blocks: u8,
    pub(crate) len: u32,
}

/// Where an extent or one of its parts begins. It identifies that, because segments never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Place {
    pub(crate) segment: SegmentId,
    pub(crate) offset: u32,
}

/// The random AES-256 key of one extent.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret(pub [u8; 32]);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// A frame or the postings, each of which is encrypted by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Part {
    /// Its nonce.
    pub(crate) index: usize,
    pub(crate) place: Place,
    pub(crate) len: u32,
    /// Empty for the postings.
    pub(crate) blocks: Range<u64>,
}

impl Extent {
    /// The first block after it.
    pub(crate) fn end(&self) -> u64 {
        self.first + self.blocks.len() as u64
    }

    pub(crate) fn key(&self, conversation: ConversationId) -> ExtentKey {
        ExtentKey { conversation, end: self.end() }
    }

    pub(crate) fn mark(&self, block: u64) -> Option<&BlockMark> {
        self.blocks.get(usize::try_from(block.checked_sub(self.first)?).ok()?)
    }

    pub(crate) fn mark_mut(&mut self, block: u64) -> Option<&mut BlockMark> {
        self.blocks.get_mut(usize::try_from(block.checked_sub(self.first)?).ok()?)
    }

    /// Whether one of these blocks is in this extent and has no row.
    pub(crate) fn has_cold(&self, mut blocks: Range<u64>) -> bool {
        blocks.any(|block| self.mark(block).is_some_and(|mark| !mark.is_hot))
    }

    /// Its bytes in the segment.
    pub(crate) fn len(&self) -> u32 {
        self.frames.iter().map(|frame| frame.len).sum::<u32>() + self.postings_len
    }

    pub(crate) fn frame_parts(&self) -> impl Iterator<Item = Part> {
        self.frames.iter().enumerate().scan((self.place, self.first), |(place, first), (index, frame)| {
            let part = Part { index, place: *place, len: frame.len, blocks: *first..*first + u64::from(frame.blocks) };
            (place.offset, *first) = (place.offset + frame.len, part.blocks.end);
            Some(part)
        })
    }

    pub(crate) fn postings_part(&self) -> Option<Part> {
        let place = Place { offset: self.place.offset + self.len() - self.postings_len, ..self.place };
        (self.postings_len > 0).then_some(Part {
            index: self.frames.len(),
            place,
            len: self.postings_len,
            blocks: 0..0,
        })
    }
}

/// Keyed by its end, so that the first row after a block's number has that block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ExtentKey {
    pub(crate) conversation: ConversationId,
    pub(crate) end: u64,
}

impl RowKey for ExtentKey {
    const KIND: u8 = 46;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.end.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { conversation: entity.as_conversation()?, end: u64::from_be_bytes(numbers.try_into().ok()?) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, end| Self { conversation, end };
        entity.as_conversation().map(|conversation| (key(conversation, 0), key(conversation, u64::MAX)))
    }
}
