//! Records a conversation's tag at its home, so that the backend can find the conversation by it.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::ConversationId;
use serde::{Deserialize, Serialize};

use crate::state::index::IndexKey;
use crate::state::key::{ChatEntity, RowKey};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Tagged;
postcard_row!(Tagged, "tagged");

/// A conversation, and the key of one of its tags.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct TaggedKey(pub(crate) ConversationId, pub(crate) u64);

impl RowKey for TaggedKey {
    const KIND: u8 = 44;
    const IS_INDEXED: bool = true;

    fn entity(&self) -> Entity {
        Entity::conversation(self.0)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.1.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self(entity.as_conversation()?, u64::from_be_bytes(numbers.try_into().ok()?)))
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_conversation().map(|id| (Self(id, 0), Self(id, u64::MAX)))
    }
}

/// The same rows, by tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ByTag(pub(crate) u64, pub(crate) ConversationId);

impl IndexKey for ByTag {
    const PREFIX: &'static [u8] = b"tag/";

    fn write(&self) -> Vec<u8> {
        [&self.0.to_be_bytes()[..], &self.1.to_bytes()].concat()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (tag, conversation) = bytes.split_first_chunk()?;
        Some(Self(u64::from_be_bytes(*tag), ConversationId::from_bytes(conversation).ok()?))
    }
}
