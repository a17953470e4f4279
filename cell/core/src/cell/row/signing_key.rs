//! A key that signs resume tokens. It belongs to the cell, and has no placement key.

use cell_store::{Entity, KeyBytes, postcard_row};

use crate::cell::stored::SigningKey;
use crate::state::key::RowKey;

postcard_row!(SigningKey, "signing key");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct SigningKeyId(pub(crate) u32);

impl RowKey for SigningKeyId {
    const KIND: u8 = 32;

    fn entity(&self) -> Entity {
        Entity::CLUSTER
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.0.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        entity.is_cluster().then(|| numbers.try_into().ok().map(|id| Self(u32::from_be_bytes(id))))?
    }

    /// These rows never move, because each cell signs with its own keys.
    fn bounds(_: Entity) -> Option<(Self, Self)> {
        None
    }
}
