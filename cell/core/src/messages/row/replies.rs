//! The replies to a message, at its conversation's home.

use cell_store::key::take;
use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Cseq, Timestamp};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

/// The replies among this many consecutive messages share a row, so that no row exceeds about 10 KB.
const SPAN: u64 = 1_024;

/// The replies that are not deleted, ascending, each with the time at which it expires.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Replies(pub(crate) Vec<(Cseq, Option<Timestamp>)>);
postcard_row!(Replies, "replies");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RepliesKey {
    conversation: ConversationId,
    pub(crate) parent: Cseq,
    span: u64,
}

impl RepliesKey {
    pub(crate) fn of(conversation: ConversationId, parent: Cseq, reply: Cseq) -> Self {
        Self { conversation, parent, span: reply.get() / SPAN }
    }

    /// The first and the last key of the replies to these messages.
    pub(crate) fn between(conversation: ConversationId, first: Cseq, last: Cseq) -> (Self, Self) {
        (Self { conversation, parent: first, span: 0 }, Self { conversation, parent: last, span: u64::MAX })
    }
}

impl RowKey for RepliesKey {
    const KIND: u8 = 41;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.parent.get().to_be_bytes()).with(&self.span.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let numbers: &[u8; 16] = numbers.try_into().ok()?;
        let (parent, span) = (u64::from_be_bytes(take(&numbers[..8])), u64::from_be_bytes(take(&numbers[8..])));
        Some(Self { conversation: entity.as_conversation()?, parent: Cseq::new(parent), span })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_conversation().map(|id| Self::between(id, Cseq::ZERO, Cseq::new(u64::MAX)))
    }
}
