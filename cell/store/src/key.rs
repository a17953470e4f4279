//! Keys of rows as bytes: fixed width per kind, big-endian, so that they sort by value.
//!
//! placement key (8) | entity kind (1) | entity tag (16) | row kind (1) | numbers

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use cell_types::{KeyRange, PlacementKey};

/// Placement key, entity kind and tag.
pub const ENTITY_LEN: usize = 25;

/// The longest key is an entity, the row kind, and another entity.
const KEY_LEN_MAX: usize = ENTITY_LEN + 1 + 25;

pub const ENTITY_KIND_AT: usize = 8;
const ENTITY_CLUSTER: u8 = 0;

/// What rows belong to. The rows of one entity are adjacent, and so are the entities of one
/// placement key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Entity(pub [u8; ENTITY_LEN]);

impl Entity {
    /// Owner of the cluster-wide rows.
    pub const CLUSTER: Self = Self([0; ENTITY_LEN]);

    #[inline]
    pub fn placement(self) -> PlacementKey {
        PlacementKey::new(u64::from_be_bytes(take(&self.0[..8])))
    }

    pub fn is_cluster(self) -> bool {
        self.0[ENTITY_KIND_AT] == ENTITY_CLUSTER
    }

    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Sorts before every entity whose placement key is this one or a later one.
    pub fn before(placement: PlacementKey) -> Self {
        let mut bytes = [0; ENTITY_LEN];
        bytes[..8].copy_from_slice(&placement.get().to_be_bytes());
        Self(bytes)
    }

    /// The entity that a row's key begins with.
    #[inline]
    pub fn of_key(key: &[u8]) -> Option<Self> {
        Some(Self(key.get(..ENTITY_LEN)?.try_into().ok()?))
    }

    /// Sorts after every row of this entity and before every row of the next.
    #[inline]
    pub fn end(self) -> KeyBytes {
        KeyBytes::new(self, u8::MAX)
    }
}

/// An encoded key, without an allocation.
#[derive(Clone, Copy, Eq)]
pub struct KeyBytes {
    bytes: [u8; KEY_LEN_MAX],
    len: u8,
}

impl KeyBytes {
    #[inline]
    pub fn new(entity: Entity, row_kind: u8) -> Self {
        let mut bytes = [0; KEY_LEN_MAX];
        bytes[..ENTITY_LEN].copy_from_slice(&entity.0);
        bytes[ENTITY_LEN] = row_kind;
        Self { bytes, len: ENTITY_LEN as u8 + 1 }
    }

    #[must_use]
    #[inline]
    pub fn with(mut self, number: &[u8]) -> Self {
        self.bytes[self.len.into()..][..number.len()].copy_from_slice(number);
        self.len += number.len() as u8;
        self
    }

    /// Keeps the first `shared` bytes and appends `rest`. `None` if there are fewer, or the key would be too long.
    pub fn replace_from(&mut self, shared: usize, rest: &[u8]) -> Option<()> {
        let len = shared + rest.len();
        self.bytes.get_mut(shared..len).filter(|_| shared <= self.len.into())?.copy_from_slice(rest);
        // Equality relies on zeros after the key.
        self.bytes[len..len.max(self.len.into())].fill(0);
        self.len = len as u8;
        Some(())
    }

    #[inline]
    pub fn as_slice(&self) -> &[u8] {
        &self.bytes[..self.len.into()]
    }

    #[inline]
    pub fn entity(&self) -> Entity {
        Entity(take(&self.bytes[..ENTITY_LEN]))
    }

    /// The whole key as numbers, which are compared and hashed without a call.
    #[inline]
    fn words(&self) -> (u128, u128, u128, u32) {
        let (word, [.., a, b, c]) = (|at: usize| u128::from_ne_bytes(take(&self.bytes[at..at + 16])), self.bytes);
        const { assert!(KEY_LEN_MAX == 3 * 16 + 3) };
        (word(0), word(16), word(32), u32::from_ne_bytes([a, b, c, self.len]))
    }
}

impl PartialEq for KeyBytes {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.words() == other.words()
    }
}

impl Ord for KeyBytes {
    /// The placement key usually decides, and comparing it as a number saves a call.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        let placement = |key: &Self| key.entity().placement();
        placement(self).cmp(&placement(other)).then_with(|| self.as_slice().cmp(other.as_slice()))
    }
}

impl PartialOrd for KeyBytes {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for KeyBytes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.words().hash(state);
    }
}

impl Default for KeyBytes {
    fn default() -> Self {
        Self { bytes: [0; _], len: 0 }
    }
}

impl fmt::Debug for KeyBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(self.as_slice()))
    }
}

/// Distinguishes the rows of one entity.
#[inline]
pub fn kind_of(key: &[u8]) -> Option<u8> {
    key.get(ENTITY_LEN).copied()
}

/// The entity and the row kind with which a key begins.
pub(crate) fn head_of(key: &[u8]) -> &[u8] {
    &key[..key.len().min(ENTITY_LEN + 1)]
}

/// Whether the row moves with this range. The cell's own rows never do.
pub fn moves_with(range: KeyRange, key: &[u8]) -> bool {
    Entity::of_key(key).is_some_and(|entity| !entity.is_cluster() && range.contains(entity.placement()))
}

/// Exactly as many bytes as the array has.
pub fn take<const N: usize>(bytes: &[u8]) -> [u8; N] {
    bytes.try_into().expect("the caller sliced that many")
}

/// For messages about rows.
pub fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}
