//! Lists things that are scattered over a cell's users and conversations, and that the backend or the leader enumerates.

use cell_store::{Entity, KeyBytes, postcard_row};
use serde::{Deserialize, Serialize};

use crate::state::index::IndexKey;
use crate::state::key::RowKey;

/// The numbers are part of the storage format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Catalog {
    /// Users who have a ban, which may have expired.
    Bans = 0,
    /// By the number of the report's event.
    OpenReports = 1,
    ResolvedReports = 2,
    /// By the number of the message.
    Streams = 3,
}

impl Catalog {
    const ALL: [Self; 4] = [Self::Bans, Self::OpenReports, Self::ResolvedReports, Self::Streams];
}

/// An empty row. The key holds all the data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cataloged;

postcard_row!(Cataloged, "cataloged");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct CatalogKey(pub(crate) Entity, pub(crate) Catalog, pub(crate) u64);

impl RowKey for CatalogKey {
    const KIND: u8 = 48;
    const IS_INDEXED: bool = true;

    fn entity(&self) -> Entity {
        self.0
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&[self.1 as u8]).with(&self.2.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let (catalog, number) = numbers.split_first()?;
        Some(Self(entity, *Catalog::ALL.get(usize::from(*catalog))?, u64::from_be_bytes(number.try_into().ok()?)))
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        (!entity.is_cluster()).then_some((Self(entity, Catalog::Bans, 0), Self(entity, Catalog::Streams, u64::MAX)))
    }
}

/// The same rows, by catalog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ByCatalog(pub(crate) Catalog, pub(crate) Entity, pub(crate) u64);

impl IndexKey for ByCatalog {
    const PREFIX: &'static [u8] = b"catalog/";

    fn write(&self) -> Vec<u8> {
        [&[self.0 as u8][..], self.1.as_bytes(), &self.2.to_be_bytes()].concat()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (catalog, rest) = bytes.split_first()?;
        let (entity, number) = rest.split_last_chunk()?;
        Some(Self(*Catalog::ALL.get(usize::from(*catalog))?, Entity::of_key(entity)?, u64::from_be_bytes(*number)))
    }
}
