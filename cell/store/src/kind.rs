//! What the untyped layers of a table know about its rows. Those layers are compiled once, not once for each of the tables.

use std::any::Any;
use std::sync::Arc;

use super::codec::{self, Layout, Row};
use super::key::{Entity, KeyBytes, kind_of};
use crate::Error;

/// The keys of one kind of row.
pub struct Keys {
    /// See [`kind_of`]. It is unique across all kinds of entities.
    pub number: u8,
    /// Whether the index under [`crate::disk::DUE_PREFIX`] lists every such row.
    pub is_due: bool,
    /// Whether an index tracks which of these rows exist.
    pub is_indexed: bool,
    /// `None` if the bytes are no such key.
    pub parse: fn(&[u8]) -> Option<KeyBytes>,
    /// The first and the last key that an entity can have. `None` if it has none, or if its rows never leave their cell.
    pub bounds: fn(Entity) -> Option<(KeyBytes, KeyBytes)>,
    /// A lower bound for the keys of later entities, which skips most keys of this one.
    pub after: fn(Entity) -> Option<KeyBytes>,
}

/// One kind of row, with its key.
pub struct Kind {
    pub(crate) layout: Layout,
    /// See [`Row::HAS_ITEMS`].
    pub(crate) has_items: bool,
    pub(crate) keys: Keys,
    /// See [`Row::read`].
    pub(crate) read: fn(u8, &[u8]) -> Option<Decoded>,
}

impl Kind {
    pub const fn of<V: Row + Clone>(keys: Keys) -> Self {
        Self {
            layout: Layout::of::<V>(),
            has_items: V::HAS_ITEMS,
            keys,
            read: |format, payload| Some(Arc::new(V::read(format, payload)?)),
        }
    }

    /// `None` if the bytes are no key of this kind.
    pub(crate) fn key(&self, bytes: &[u8]) -> Option<KeyBytes> {
        (kind_of(bytes)? == self.keys.number).then(|| (self.keys.parse)(bytes))?
    }

    /// See [`codec::decode`].
    pub(crate) fn decode(&self, key: &[u8], bytes: &[u8]) -> Result<Decoded, Error> {
        let payload = self.layout.check(key, bytes)?;
        (self.read)(bytes[0], payload).ok_or_else(|| self.layout.unknown(key))
    }
}

/// A decoded row of any kind.
pub type Decoded = Arc<dyn AnyRow>;

/// The methods of [`Row`] that need no type.
pub trait AnyRow: Any + Send + Sync {
    /// See [`codec::encode`].
    fn encode(&self, key: &[u8], out: &mut Vec<u8>);

    /// See [`Row::items`].
    fn item_count(&self) -> usize;

    /// See [`Row::decoded_len`].
    fn heap_len(&self) -> usize;

    fn duplicate(&self) -> Decoded;
}

impl<V: Row + Clone> AnyRow for V {
    fn encode(&self, key: &[u8], out: &mut Vec<u8>) {
        codec::encode(key, self, out);
    }

    fn item_count(&self) -> usize {
        self.items()
    }

    fn heap_len(&self) -> usize {
        self.decoded_len()
    }

    fn duplicate(&self) -> Decoded {
        Arc::new(self.clone())
    }
}

const ONE_KIND: &str = "a table holds rows of one kind";

pub fn typed<V: Row>(row: Decoded) -> Arc<V> {
    (row as Arc<dyn Any + Send + Sync>).downcast().expect(ONE_KIND)
}

pub fn typed_mut<V: Row>(row: &mut dyn AnyRow) -> &mut V {
    (row as &mut dyn Any).downcast_mut().expect(ONE_KIND)
}
