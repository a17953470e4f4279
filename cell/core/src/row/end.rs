//! Where bodies are that end by themselves: for each block that holds some, when the first of them ends.

use cell_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::store::codec::postcard_row;
use crate::store::{Entity, KeyBytes, RowKey};

/// A block whose bodies can expire.
pub(crate) trait Expiring {
    /// When the first of them does.
    fn next_end(&self) -> Option<Timestamp>;
}

/// Its key says everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct End;
postcard_row!(End, "end");

/// Sorts the blocks of a conversation's messages, or of a user's mailbox, by their first end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EndKey {
    pub(crate) entity: Entity,
    pub(crate) at: Timestamp,
    pub(crate) block: u64,
}

impl EndKey {
    /// Everything of an entity that ends between two moments, both included, as bounds of a range. Rows that were removed are passed
    /// one by one until the next checkpoint: so a search begins as late as it can.
    pub(crate) fn between(entity: Entity, from: Timestamp, upto: Timestamp) -> (Self, Self) {
        (Self { entity, at: from, block: 0 }, Self { entity, at: upto, block: u64::MAX })
    }
}

impl RowKey for EndKey {
    const KIND: u8 = 33;
    const IS_DUE: bool = true;

    fn entity(&self) -> Entity {
        self.entity
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.at.as_millis().to_be_bytes()).with(&self.block.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let (at, block) = numbers.split_first_chunk()?;
        let (at, block) = (Timestamp::from_millis(u64::from_be_bytes(*at)), u64::from_be_bytes(block.try_into().ok()?));
        Some(Self { entity, at, block })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        (!entity.is_cluster()).then(|| Self::between(entity, Timestamp::default(), Timestamp::MAX))
    }
}
