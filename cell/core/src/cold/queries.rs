//! What the leader's cold storage tasks read from the applied state.

use std::sync::Arc;

use cell_store::{Error, Row};
use cell_types::{ConversationId, Cseq, Eseq, UserId};

use super::frame;
use super::read::{MessageBlocks, Span};
use crate::cold::actions::ColdCommand;
use crate::cold::row::extent::BlockMark;
use crate::cold::row::segment::{Segment, SegmentId};
use crate::mailboxes::stored::Message;
use crate::messages::extras::MessageFlags;
use crate::messages::row::conversation::Erasing;
use crate::messages::row::message::{ERASED, MessageBlock, MessageBlockKey};
use crate::record::Command;
use crate::state::State;
use crate::state::tables::expect_row;

/// A thaw ends with the block that brings it to this size.
const THAW_LEN: usize = 256 << 10;

/// The blocks that one read of an erasure passes over.
const SKIPPED_MAX: u64 = 256;

/// The placeholders of one command.
const LOST_BLOCKS_MAX: usize = 128;

/// The sender of a placeholder.
const NOBODY: &str = "(lost)";

/// An erasure that has passed over a conversation's sealed blocks.
pub struct PendingErasure {
    pub(super) conversation: ConversationId,
    pub(super) erasing: Erasing,
    /// The earlier blocks have nothing of the user.
    pub(super) next: u64,
}

pub enum ErasureStep {
    /// Thawing erases these blocks. There may be none.
    Thaw(Span),
    End(Command),
}

impl State {
    /// The command that thaws the next blocks of a span. `None` if all are hot.
    pub fn thaw(&self, Span { conversation: id, blocks }: &Span) -> Result<Option<Command>, Error> {
        let Some(conversation) = self.tables.conversations.get(id)?.filter(|_| self.owns(id.home())) else {
            return Ok(None);
        };
        let blocks = blocks.start.max(conversation.floor_block())..blocks.end;
        let extents = self.tables.extents_in(*id, blocks.clone())?;
        let Some(extent) = extents.iter().find(|extent| extent.has_cold(blocks.clone())) else { return Ok(None) };
        let (mut reader, mut thawed, mut len) = (MessageBlocks::of(&self.tables, *id), Vec::new(), 0);
        for block in blocks.clone().filter(|block| extent.has_cold(*block..*block + 1)) {
            let (frame, mut bytes) = (reader.frame(&conversation, block, block..blocks.end)?, Vec::new());
            let mut whole = expect_row(frame.whole(block), "message")?;
            if conversation.is_deleted {
                whole.remove_bodies();
            }
            whole.write(&mut bytes);
            len += bytes.len();
            thawed.push((block, bytes.into()));
            // Each block may cause the events of an erasure.
            if len >= THAW_LEN || !conversation.erasing.is_empty() {
                break;
            }
        }
        Ok(Some(ColdCommand::Thaw(*id, extent.place, thawed).into()))
    }

    /// Like [`Self::thaw`], with placeholders for blocks that are lost.
    pub fn thaw_lost(&self, Span { conversation: id, blocks }: &Span) -> Result<Option<Command>, Error> {
        let Some(conversation) = self.tables.conversations.get(id)?.filter(|_| self.owns(id.home())) else {
            return Ok(None);
        };
        let blocks = blocks.start.max(conversation.floor_block())..blocks.end;
        let extents = self.tables.extents_in(*id, blocks.clone())?;
        let Some(extent) = extents.iter().find(|extent| extent.has_cold(blocks.clone())) else { return Ok(None) };
        let cold = blocks.filter_map(|block| Some((block, *extent.mark(block).filter(|mark| !mark.is_hot)?)));
        let rows = cold.take(LOST_BLOCKS_MAX).map(|(block, mark)| (block, placeholders(block, mark))).collect();
        Ok(Some(ColdCommand::Thaw(*id, extent.place, rows).into()))
    }

    /// Whether the user's erasure has passed over sealed blocks of the conversation, and they have not been read since.
    pub fn is_erasing_sealed(&self, user: &UserId, id: ConversationId) -> Result<bool, Error> {
        Ok(self.tables.conversations.get(&id)?.is_some_and(|row| row.erasing.iter().any(|it| it.user == *user)))
    }

    /// The next step of an erasure that has passed over sealed blocks. It changes `pending` only if it succeeds.
    pub fn continue_erasure(&self, pending: &mut PendingErasure) -> Result<ErasureStep, Error> {
        let (id, Erasing { user, upto }) = (pending.conversation, &pending.erasing);
        let end = ErasureStep::End(ColdCommand::Erased(id, pending.erasing.clone()).into());
        let Some(conversation) = self.tables.conversations.get(&id)?.filter(|_| self.owns(id.home())) else {
            return Ok(end);
        };
        let first = pending.next.max(conversation.floor_block());
        let last = conversation.hot_block().min(upto.get().div_ceil(MessageBlock::LEN));
        if first >= last || conversation.is_deleted {
            return Ok(end);
        }
        let (extent, mut reader) = (self.tables.extent_of(id, first)?, MessageBlocks::of(&self.tables, id));
        let blocks = first..last.min(extent.end()).min(first + frame::BLOCKS_MAX as u64);
        let mut thawed = blocks.end..blocks.end;
        for block in blocks.filter(|block| extent.has_cold(*block..*block + 1)) {
            let frame = reader.frame(&conversation, block, block..extent.end())?;
            if expect_row(frame.whole(block), "message")?.has_data_of(user) {
                thawed = block..block + 1;
                break;
            }
        }
        pending.next = thawed.end;
        Ok(ErasureStep::Thaw(Span { conversation: id, blocks: thawed }))
    }

    /// Lets an erasure pass over sealed blocks that have nothing of the user, which it would otherwise thaw. Returns the message after
    /// which it continues, and whether further blocks can be skipped from there.
    pub fn skip_sealed(&self, user: &UserId, id: ConversationId, after: Cseq) -> Result<(Cseq, bool), Error> {
        let Some(conversation) =
            self.tables.conversations.get(&id)?.filter(|it| !it.is_deleted && self.owns(id.home()))
        else {
            return Ok((after, false));
        };
        let since = conversation.index_of(user).map_or(Cseq::ZERO, |index| conversation.participants[index].since);
        let first = MessageBlockKey::of(id, after.max(since).max(conversation.floor.cseq).next()).block;
        let (mut reader, mut after) = (MessageBlocks::of(&self.tables, id), after);
        for block in first..first + SKIPPED_MAX {
            let sealed =
                if conversation.is_sealed(block) { reader.get(block, block..first + SKIPPED_MAX)? } else { None };
            if sealed.is_none_or(|sealed| sealed.has_data_of(user)) {
                return Ok((after, false));
            }
            after = Cseq::new((block + 1) * MessageBlock::LEN);
            if reader.decoded_bytes > frame::BLOCKS_MAX * frame::CONTENT_LEN {
                break;
            }
        }
        Ok((after, true))
    }

    /// The next segments that this cell owns, in order.
    pub fn segments(
        &self,
        after: Option<SegmentId>,
        count_max: usize,
    ) -> Result<Vec<(SegmentId, Arc<Segment>)>, Error> {
        let first = after.unwrap_or(SegmentId { home: cell_types::PlacementKey::new(0), random: 0 });
        let is_owned = |id: &&SegmentId| Some(**id) != after && self.tables.cell.owns(id.home);
        let ids = self.tables.segment_index.iter_from(first).filter(is_owned).take(count_max);
        ids.map(|id| Ok((*id, expect_row(self.tables.segments.get(id)?, "segment")?))).collect()
    }

    /// `None` unless it exists and this cell serves its key.
    pub fn segment(&self, id: SegmentId) -> Result<Option<Arc<Segment>>, Error> {
        Ok(self.tables.segments.get(&id)?.filter(|_| self.owns(id.home)))
    }
}

/// The row of a lost block. Each message has the time of the block's last one.
fn placeholders(block: u64, mark: BlockMark) -> bytes::Bytes {
    let (mut row, mut bytes) = (MessageBlock::default(), Vec::new());
    for number in 1..=MessageBlock::LEN {
        let message = Message {
            cseq: Cseq::new(block * MessageBlock::LEN + number),
            eseq: Eseq::new((mark.eseq.get() + number).saturating_sub(MessageBlock::LEN)),
            sender: NOBODY.parse().expect("it is short and printable"),
            mid: None,
            ts: mark.ts,
            body: None,
            flags: MessageFlags { system: true, lost: true, ..MessageFlags::default() },
            revision: 0,
            re: None,
            reactions: Vec::new(),
            exp: None,
        };
        row.push(Arc::new(message), ERASED);
    }
    row.write(&mut bytes);
    bytes.into()
}
