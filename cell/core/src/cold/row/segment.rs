//! A segment: an immutable object with extents. The cell that owns its first key checks, repairs and deletes it.

use std::fmt;

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{PlacementKey, ReplicaName, Timestamp, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::index::IndexedRow;
use crate::state::key::{ChatEntity, RowKey};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SegmentId {
    /// The key of its first conversation.
    pub home: PlacementKey,
    pub random: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Segment {
    /// The key of its last conversation.
    pub last: PlacementKey,
    pub len: u32,
    /// XXH3-64 of the object.
    pub checksum: u64,
    /// The store to which it was written.
    pub store: String,
    /// The uid of a cluster of release 0.3.0 that wrote it without owning the store.
    pub guest: Option<u128>,
    /// The log time of this row's creation.
    pub opened: Timestamp,
    /// It takes references for this long.
    pub open_for: std::time::Duration,
    /// An extent has referred to it, so the object was complete.
    pub is_stored: bool,
    pub usage: Usage,
    /// In the store `cells`: every piece that may exist.
    pub pieces: Vec<Piece>,
}
postcard_row!(Segment, "segment");

/// The references to a segment, as its owner last counted them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub live: Live,
    pub unreferenced: Option<Unreferenced>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Live {
    pub bytes: u64,
    pub messages: u64,
}

/// The first count without a reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unreferenced {
    pub since: Timestamp,
    /// A hash of the ownership epochs of its keys at that time.
    pub epochs: u64,
}

/// One of the Reed-Solomon pieces of a segment.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Piece {
    /// The number of pieces in its code.
    pub of: u8,
    pub index: u8,
    pub holder: ReplicaName,
}

impl std::ops::AddAssign for Live {
    fn add_assign(&mut self, other: Self) {
        (self.bytes, self.messages) = (self.bytes + other.bytes, self.messages + other.messages);
    }
}

/// The name of its object.
impl fmt::Display for SegmentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "segments/{:02x}/{:016x}-{:016x}", self.home.get() >> 56, self.home.get(), self.random)
    }
}

/// Accepts only what `Display` writes.
impl std::str::FromStr for SegmentId {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        let (home, random) = name.rsplit('/').next().and_then(|file| file.split_once('-')).ok_or(())?;
        let [home, random] = [home, random].map(|number| u64::from_str_radix(number, 16).map_err(drop));
        Some(Self { home: PlacementKey::new(home?), random: random? }).filter(|id| id.to_string() == name).ok_or(())
    }
}

/// The row lies among the users of its key, as an entity without a user row. So it moves with that key.
impl RowKey for SegmentId {
    const KIND: u8 = 47;
    const IS_INDEXED: bool = true;

    fn entity(&self) -> Entity {
        Entity::user(UserKey { placement: self.home, tag: self.random.into() })
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head()
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let UserKey { placement, tag } = entity.as_user().filter(|_| numbers.is_empty())?;
        Some(Self { home: placement, random: tag.try_into().ok()? })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        Self::from_parts(entity, &[]).map(|id| (id, id))
    }
}

impl IndexedRow for SegmentId {
    const PREFIX: &'static [u8] = b"segment/";
}
