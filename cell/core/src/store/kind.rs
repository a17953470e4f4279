//! What the untyped layers of a table know about its rows. Those layers are compiled once, not once for each of the tables.

use std::any::Any;
use std::sync::Arc;

use super::codec::{self, Layout, Row};
use super::key::{Entity, KeyBytes, RowKey, kind_of};
use crate::Error;

/// One kind of row, with its key.
pub(crate) struct Kind {
    pub(super) layout: Layout,
    /// See [`Row::HAS_ITEMS`].
    pub(super) has_items: bool,
    /// See [`RowKey::IS_DUE`].
    pub(super) is_due: bool,
    /// See [`RowKey::IS_INDEXED`].
    pub(super) is_indexed: bool,
    /// See [`RowKey::KIND`].
    number: u8,
    parse_key: fn(&[u8]) -> Option<KeyBytes>,
    /// See [`RowKey::bounds`].
    pub(super) bounds: fn(Entity) -> Option<(KeyBytes, KeyBytes)>,
    /// See [`Row::read`].
    pub(super) read: fn(u8, &[u8]) -> Option<Decoded>,
}

impl Kind {
    pub(super) const fn of<K: RowKey, V: Row + Clone>() -> Self {
        Self {
            layout: Layout::of::<V>(),
            has_items: V::HAS_ITEMS,
            is_due: K::IS_DUE,
            is_indexed: K::IS_INDEXED,
            number: K::KIND,
            parse_key: |bytes| K::from_bytes(bytes).map(|key| key.to_bytes()),
            bounds: |entity| K::bounds(entity).map(|(first, last)| (first.to_bytes(), last.to_bytes())),
            read: |format, payload| Some(Arc::new(V::read(format, payload)?)),
        }
    }

    /// `None` if the bytes are no key of this kind.
    pub(super) fn key(&self, bytes: &[u8]) -> Option<KeyBytes> {
        (kind_of(bytes)? == self.number).then(|| (self.parse_key)(bytes))?
    }

    /// See [`codec::decode`].
    pub(super) fn decode(&self, key: &[u8], bytes: &[u8]) -> Result<Decoded, Error> {
        let payload = self.layout.check(key, bytes)?;
        (self.read)(bytes[0], payload).ok_or_else(|| self.layout.unknown(key))
    }
}

/// A decoded row of any kind.
pub(crate) type Decoded = Arc<dyn AnyRow>;

/// The methods of [`Row`] that need no type.
pub(crate) trait AnyRow: Any + Send + Sync {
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

pub(super) fn typed<V: Row>(row: Decoded) -> Arc<V> {
    (row as Arc<dyn Any + Send + Sync>).downcast().expect(ONE_KIND)
}

pub(super) fn typed_mut<V: Row>(row: &mut dyn AnyRow) -> &mut V {
    (row as &mut dyn Any).downcast_mut().expect(ONE_KIND)
}
