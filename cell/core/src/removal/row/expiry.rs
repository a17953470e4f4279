//! Locates expiring bodies: one row for each block that has any, keyed by the block's earliest expiry.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::Timestamp;
use cell_types::{ConversationId, Eseq, PlacementKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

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

/// Something other than a body that ends at a time. It takes the place of a block's number, whose two highest bits are free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Deadline {
    /// The silences of the users with this placement key, apart from its two lowest bits.
    Silence(PlacementKey),
    Report(Eseq),
}

impl Deadline {
    const SHIFT: u32 = 62;

    pub(crate) fn key(self, conversation: ConversationId, at: Timestamp) -> ExpiryKey {
        let block = match self {
            Self::Silence(user) => 1 << Self::SHIFT | user.get() >> 2,
            Self::Report(eseq) => 2 << Self::SHIFT | eseq.get(),
        };
        ExpiryKey { entity: Entity::conversation(conversation), at, block }
    }

    pub(crate) fn of(key: ExpiryKey) -> Option<Self> {
        match key.block >> Self::SHIFT {
            1 => Some(Self::Silence(PlacementKey::new(key.block << 2))),
            2 => Some(Self::Report(Eseq::new(key.block << 2 >> 2))),
            _ => None,
        }
    }
}
