//! Marks a user or a conversation that must be swept soon. Others wait until the leader's slow scan finds them.

use cell_store::{Entity, KeyBytes, postcard_row};
use serde::{Deserialize, Serialize};

use crate::state::index::IndexedRow;
use crate::state::key::RowKey;

/// The next complete sweep of the entity removes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SweepMark;
postcard_row!(SweepMark, "sweep mark");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SweepMarkKey(pub(crate) Entity);

impl RowKey for SweepMarkKey {
    const KIND: u8 = 45;
    const IS_INDEXED: bool = true;

    fn entity(&self) -> Entity {
        self.0
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head()
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        numbers.is_empty().then_some(Self(entity))
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        (!entity.is_cluster()).then_some((Self(entity), Self(entity)))
    }
}

impl IndexedRow for SweepMarkKey {
    const PREFIX: &'static [u8] = b"sweep/";
}
