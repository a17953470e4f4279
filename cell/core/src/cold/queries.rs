//! What the leader's cold storage tasks read from the applied state.

use std::sync::Arc;

use cell_types::{ConversationId, Cseq, UserId};

use super::{MessageBlocks, Span, frame};
use crate::record::{ColdCommand, Command};
use crate::row::{MessageBlock, MessageBlockKey, Segment, SegmentId};
use crate::store::Row;
use crate::tables::expect_row;
use crate::{Error, State};

/// A thaw ends with the block that brings it to this size.
const THAW_LEN: usize = 256 << 10;

/// The blocks that one read of an erasure passes over.
const SKIPPED_MAX: u64 = 256;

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
            if len >= THAW_LEN {
                break;
            }
        }
        Ok(Some(ColdCommand::Thaw(*id, extent.place, thawed).into()))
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
