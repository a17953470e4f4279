//! Locates expiring bodies: one row for each block that has any, keyed by the block's earliest expiry.

use cell_types::Timestamp;
use serde::{Deserialize, Serialize};

use crate::store::codec::postcard_row;
use crate::store::{Entity, KeyBytes, RowKey};

/// A block whose bodies can expire.
pub(crate) trait Expiring {
    /// The earliest expiry of its bodies.
    fn next_expiry(&self) -> Option<Timestamp>;
}

/// An empty row. The key holds all the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expiry;
postcard_row!(Expiry, "end");

/// Sorts the blocks of a conversation's messages, or of a user's mailbox, by their earliest expiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ExpiryKey {
    pub(crate) entity: Entity,
    pub(crate) at: Timestamp,
    pub(crate) block: u64,
}

impl ExpiryKey {
    /// The key bounds for an entity's expiries between two times, both included. A scan steps over removed rows until
    /// the next checkpoint, so it should start as late as possible.
    pub(crate) fn between(entity: Entity, from: Timestamp, upto: Timestamp) -> (Self, Self) {
        (Self { entity, at: from, block: 0 }, Self { entity, at: upto, block: u64::MAX })
    }
}

impl RowKey for ExpiryKey {
    const KIND: u8 = 33;
    const IS_INDEXED: bool = true;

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
