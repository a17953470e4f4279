//! Reads a block of messages, hot or sealed, or names what must be fetched for that.

use std::ops::Range;
use std::sync::Arc;

use cell_store::{Error, Row};
use cell_types::{ConversationId, Cseq};

use super::cache::{Cache, Content};
use super::cipher::{self, Damaged};
use super::frame::Frame;
use super::postings::Postings;
use crate::cold::row::extent::{Extent, ExtentKey, Part, Secret};
use crate::cold::row::segment::{Live, SegmentId};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::state::tables::{Tables, expect_row};

/// The most that a read fetches beyond the frame that it lacks.
const AHEAD_LEN_MAX: u32 = 1 << 20;

/// Consecutive blocks of a conversation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    pub(crate) conversation: ConversationId,
    pub(crate) blocks: Range<u64>,
}

/// What a read lacks.
#[derive(Debug, Clone)]
pub struct Need {
    pub(crate) span: Span,
    pub fetches: Vec<Fetch>,
    /// A fetch of the block that the read lacks has just failed.
    pub is_unreadable: bool,
}

/// One request to the store: adjacent parts of an extent.
#[derive(Debug, Clone)]
pub struct Fetch {
    secret: Secret,
    parts: Vec<Part>,
    cache: Option<Arc<Cache>>,
}

/// Keeps fetched parts in the cache until it is dropped.
#[derive(Debug)]
pub struct Loaded(pub(super) Vec<Arc<Content>>);

/// Separates a lack of sealed data, after which a read is repeated, from the errors that stop a replica.
pub fn faulted<T>(result: Result<T, Error>) -> Result<Result<T, Need>, Error> {
    result.map(Ok).or_else(|error| Need::of(&error).cloned().map(Err).ok_or(error))
}

impl Need {
    /// What a read lacked, if that is why it failed.
    pub(crate) fn of(error: &Error) -> Option<&Self> {
        if let Error::Elsewhere(need) = error { need.downcast_ref() } else { None }
    }

    pub(crate) fn error(span: Span, fetches: Vec<Fetch>) -> Error {
        Error::Elsewhere(Arc::new(Self { span, fetches, is_unreadable: false }))
    }
}

impl Span {
    pub const fn is_empty(&self) -> bool {
        self.blocks.start >= self.blocks.end
    }
}

impl Fetch {
    /// Groups the parts, which ascend, into requests.
    pub(crate) fn of(extent: &Extent, parts: impl IntoIterator<Item = Part>, cache: Option<&Arc<Cache>>) -> Vec<Self> {
        let parts: Vec<_> = parts.into_iter().collect();
        let fetch = |parts: &[Part]| Self { secret: extent.secret, parts: parts.to_vec(), cache: cache.cloned() };
        parts.chunk_by(|one, next| one.index + 1 == next.index).map(fetch).collect()
    }

    pub fn segment(&self) -> SegmentId {
        self.parts[0].place.segment
    }

    pub fn bytes(&self) -> Range<usize> {
        let start = self.parts[0].place.offset as usize;
        start..start + self.parts.iter().map(|part| part.len as usize).sum::<usize>()
    }

    /// Lets reads continue without these parts, until the result is dropped.
    pub fn mark_unreadable(&self) -> Loaded {
        let mark = |part: &Part| Some(self.cache.as_ref()?.mark_unreadable(part.place));
        Loaded(self.parts.iter().filter_map(mark).collect())
    }

    /// One request for each part.
    pub fn split(&self) -> impl Iterator<Item = Self> {
        self.parts.iter().map(|part| Self { secret: self.secret, parts: vec![part.clone()], cache: self.cache.clone() })
    }

    pub(super) fn blocks(&self) -> Range<u64> {
        self.parts[0].blocks.start..self.parts[self.parts.len() - 1].blocks.end
    }

    /// Decrypts and decodes [`Self::bytes`] of the segment.
    pub fn load(&self, mut bytes: &[u8]) -> Result<Loaded, Damaged> {
        let load = |part: &Part| {
            let plain =
                cipher::open(&self.secret, part.index, bytes.split_off(..part.len as usize).ok_or(Damaged::Short)?)?;
            let content = if part.blocks.is_empty() {
                Postings::decode(&plain).map(Content::Postings)
            } else {
                let has_all = |frame: &Frame| frame.blocks.len() as u64 == part.blocks.end - part.blocks.start;
                Frame::decode(part.blocks.start, &plain).filter(has_all).map(Content::Frame)
            };
            let content = Arc::new(content.ok_or(Damaged::Format)?);
            self.cache.iter().for_each(|cache| cache.insert(part.place, &content));
            Ok(content)
        };
        self.parts.iter().map(load).collect::<Result<_, _>>().map(Loaded)
    }
}

impl Conversation {
    /// The first block that retention has not removed.
    pub(crate) const fn floor_block(&self) -> u64 {
        self.floor.cseq.get() / MessageBlock::LEN
    }

    /// The first block after the extents.
    pub(crate) fn hot_block(&self) -> u64 {
        self.floor_block().max(self.sealed.get() / MessageBlock::LEN)
    }

    /// A sealed block as readers may see it.
    pub(crate) fn redact(&self, mut block: Arc<MessageBlock>) -> Arc<MessageBlock> {
        if self.is_deleted {
            Arc::make_mut(&mut block).remove_bodies();
        }
        self.erasing.iter().for_each(|erasing| Arc::make_mut(&mut block).hide_data_of(erasing));
        block
    }

    /// Whether an extent has this block. It may have a row too.
    pub(crate) fn is_sealed(&self, block: u64) -> bool {
        (self.floor_block()..self.hot_block()).contains(&block)
    }
}

impl Extent {
    pub(crate) fn live(&self, floor_block: u64) -> Live {
        Live {
            bytes: self.len().into(),
            messages: self.end().saturating_sub(self.first.max(floor_block)) * MessageBlock::LEN,
        }
    }
}

impl Tables {
    /// `None` if retention has removed the block, or if it does not exist yet.
    pub(crate) fn block(&self, key: MessageBlockKey) -> Result<Option<Arc<MessageBlock>>, Error> {
        MessageBlocks::of(self, key.conversation).get(key.block, 0..0)
    }

    /// For a command that will change or compare these messages. It must not have changed anything yet.
    pub(crate) fn require_hot(&self, id: ConversationId, first: Cseq, last: Cseq) -> Result<(), Error> {
        let Some(conversation) = self.conversations.get(&id)? else { return Ok(()) };
        let [first, last] = [first, last].map(|cseq| MessageBlockKey::of(id, cseq).block);
        let blocks = first.max(conversation.floor_block())..conversation.hot_block().min(last + 1);
        if self.extents_in(id, blocks.clone())?.iter().any(|extent| extent.has_cold(blocks.clone())) {
            return Err(Need::error(Span { conversation: id, blocks }, Vec::new()));
        }
        Ok(())
    }

    /// The extents that have any of these blocks, in order.
    pub(crate) fn extents_in(
        &self,
        conversation: ConversationId,
        blocks: Range<u64>,
    ) -> Result<Vec<Arc<Extent>>, Error> {
        let (mut extents, key) = (Vec::new(), |end| ExtentKey { conversation, end });
        if blocks.is_empty() {
            return Ok(extents);
        }
        for row in self.extents.range(key(blocks.start + 1), key(u64::MAX))? {
            let (ExtentKey { end, .. }, extent) = row?;
            extents.extend((extent.first < blocks.end).then_some(extent));
            if end >= blocks.end {
                break;
            }
        }
        Ok(extents)
    }

    /// The extent of a block for which [`Conversation::is_sealed`] holds.
    pub(crate) fn extent_of(&self, id: ConversationId, block: u64) -> Result<Arc<Extent>, Error> {
        expect_row(self.extents_in(id, block..block + 1)?.pop(), "extent")
    }
}

/// Reads the blocks of one conversation. It remembers the last frame, which usually has the next block too.
pub(crate) struct MessageBlocks<'a> {
    tables: &'a Tables,
    id: ConversationId,
    frame: Option<Arc<Content>>,
    /// The bytes of the blocks that were decoded for this reader. That differs between replicas, so `apply` must not depend on it.
    pub(crate) decoded_bytes: usize,
}

impl<'a> MessageBlocks<'a> {
    pub(crate) const fn of(tables: &'a Tables, id: ConversationId) -> Self {
        Self { tables, id, frame: None, decoded_bytes: 0 }
    }

    /// As [`Tables::block`]. If the block must be fetched, so are those in `ahead`.
    pub(crate) fn get(&mut self, block: u64, ahead: Range<u64>) -> Result<Option<Arc<MessageBlock>>, Error> {
        let key = MessageBlockKey { conversation: self.id, block };
        if let Some(hot) = self.tables.messages.get_noting(&key, |hot| self.decoded_bytes += hot.decoded_len())? {
            return Ok(Some(hot));
        }
        let Some(conversation) = self.tables.conversations.get(&self.id)?.filter(|it| it.is_sealed(block)) else {
            return Ok(None);
        };
        let sealed = Arc::clone(expect_row(self.frame(&conversation, block, ahead)?.get(block), "message")?);
        // The frame stays in memory until the read ends.
        self.decoded_bytes += sealed.decoded_len();
        Ok(Some(conversation.redact(sealed)))
    }

    pub(super) fn frame(
        &mut self,
        conversation: &Conversation,
        block: u64,
        ahead: Range<u64>,
    ) -> Result<&Frame, Error> {
        if self.frame.as_ref().and_then(|last| last.frame()?.get(block)).is_none() {
            let extent = self.tables.extent_of(self.id, block)?;
            let part = expect_row(extent.frame_parts().find(|part| part.blocks.contains(&block)), "extent")?;
            self.frame = self.tables.cache.as_ref().and_then(|cache| cache.get(part.place));
        }
        match self.frame.as_deref().and_then(Content::frame) {
            Some(frame) => Ok(frame),
            None => Err(Error::Elsewhere(Arc::new(self.need(conversation, block, ahead)?))),
        }
    }

    fn need(&self, conversation: &Conversation, block: u64, ahead: Range<u64>) -> Result<Need, Error> {
        let span = Span { conversation: self.id, blocks: block..block + 1 };
        let is_unreadable = matches!(self.frame.as_deref(), Some(Content::Unreadable));
        let Some(cache) = &self.tables.cache else { return Ok(Need { span, fetches: Vec::new(), is_unreadable }) };
        let ahead = if ahead.is_empty() { block..block } else { ahead };
        let blocks = ahead.start.min(block).max(conversation.floor_block())..ahead.end.max(block + 1);
        let (mut fetches, mut room) = (Vec::new(), AHEAD_LEN_MAX);
        for extent in self.tables.extents_in(self.id, blocks.clone())? {
            let is_wanted = |part: &Part| {
                let shared = part.blocks.start.max(blocks.start)..part.blocks.end.min(blocks.end);
                let is_ahead = extent.has_cold(shared) && part.len <= room && cache.get(part.place).is_none();
                room -= if is_ahead { part.len } else { 0 };
                is_ahead || part.blocks.contains(&block)
            };
            fetches.extend(Fetch::of(&extent, extent.frame_parts().filter(is_wanted), Some(cache)));
        }
        Ok(Need { span, fetches, is_unreadable })
    }
}
