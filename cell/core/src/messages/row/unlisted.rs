//! One user's reactions to a message that only counts them, because its list is full.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Cseq, Reaction, UserId};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unlisted(pub(crate) Vec<Reaction>);

postcard_row!(Unlisted, "unlisted reactions");

/// A message, and the tag of a user's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct UnlistedKey(ConversationId, Cseq, u128);

impl UnlistedKey {
    pub(crate) fn of(conversation: ConversationId, cseq: Cseq, user: &UserId) -> Self {
        Self(conversation, cseq, user.key().tag)
    }

    /// The first and the last key of these messages.
    pub(crate) const fn between(conversation: ConversationId, first: Cseq, last: Cseq) -> (Self, Self) {
        (Self(conversation, first, 0), Self(conversation, last, u128::MAX))
    }
}

impl RowKey for UnlistedKey {
    const KIND: u8 = 50;

    fn entity(&self) -> Entity {
        Entity::conversation(self.0)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.1.get().to_be_bytes()).with(&self.2.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let (cseq, user) = numbers.split_first_chunk()?;
        Some(Self(
            entity.as_conversation()?,
            Cseq::new(u64::from_be_bytes(*cseq)),
            u128::from_be_bytes(user.try_into().ok()?),
        ))
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_conversation().map(|id| Self::between(id, Cseq::ZERO, Cseq::new(u64::MAX)))
    }
}
