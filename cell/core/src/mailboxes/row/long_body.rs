//! A body that is too long to be stored in its mailbox block.

use cell_store::codec::{Row, read_postcard, write_postcard};
use cell_store::{Entity, KeyBytes};
use cell_types::{Body, Useq, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LongBody(pub(crate) Body);

impl Row for LongBody {
    const NAME: &'static str = "long body";
    const IS_BLOCK: bool = true;

    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(self, out);
    }

    fn read(_: u8, payload: &[u8]) -> Option<Self> {
        read_postcard(payload)
    }
}

/// Identifies the mailbox entry that the body belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct LongBodyKey {
    pub(crate) user: UserKey,
    pub(crate) useq: Useq,
}

impl RowKey for LongBodyKey {
    const KIND: u8 = 9;

    fn entity(&self) -> Entity {
        Entity::user(self.user)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.useq.get().to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { user: entity.as_user()?, useq: Useq::new(u64::from_be_bytes(numbers.try_into().ok()?)) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_user().map(|user| (Self { user, useq: Useq::ZERO }, Self { user, useq: Useq::new(u64::MAX) }))
    }
}
