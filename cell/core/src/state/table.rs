//! A table for one kind of row: the types of its keys and rows, over [`Layers`].

use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::sync::Arc;

use cell_store::codec::Row;
use cell_store::growing::Item;
use cell_store::kind::{Keys, Kind, typed, typed_mut};
use cell_store::layers::{self, Layers};
use cell_store::slot::{Origin, Peek, Value};
use cell_store::{Disk, Entity, Error, KeyBytes};

use super::key::RowKey;
use crate::state::key::ChatEntity;

/// Rows by key.
pub(crate) struct Table<K, V> {
    /// For what needs no types.
    pub(crate) layers: Layers,
    /// For the bytes of one appended item.
    scratch: Vec<u8>,
    types: PhantomData<fn(K) -> V>,
}

impl<K: RowKey, V: Row + Clone> Table<K, V> {
    pub(crate) const KIND: &'static Kind = &Kind::of::<V>(Keys {
        number: K::KIND,
        is_due: K::IS_DUE,
        is_indexed: K::IS_INDEXED,
        parse: |bytes| K::from_bytes(bytes).map(|key| key.to_bytes()),
        bounds: |entity| K::bounds(entity).map(|(first, last)| (first.to_bytes(), last.to_bytes())),
        after: |last| {
            let at_most = [Entity::user(last.user_at_most()), Entity::conversation(last.conversation_at_most())];
            let behind = K::bounds(last).map(|(_, end)| end);
            behind.or_else(|| Some(at_most.into_iter().find_map(K::bounds)?.0)).map(|key| key.to_bytes())
        },
    });

    pub(crate) fn new(disk: Arc<Disk>) -> Self {
        Self { layers: Layers::new(Self::KIND, disk), scratch: Vec::new(), types: PhantomData }
    }

    /// See [`Layers::touched`].
    pub(crate) fn touched(&self) -> impl Iterator<Item = K> {
        self.layers.touched().map(typed_key)
    }

    /// See [`Layers::touch`].
    pub(crate) fn touch(&mut self, key: K) {
        self.layers.touch(key.to_bytes());
    }

    pub(crate) fn get(&self, key: &K) -> Result<Option<Arc<V>>, Error> {
        Ok(self.layers.get(&key.to_bytes())?.map(typed))
    }

    /// See [`Layers::is_recent`].
    pub(crate) fn is_recent(&self, key: &K) -> bool {
        self.layers.is_recent(&key.to_bytes())
    }

    /// As [`Self::get`], and reports a row that had to be `decoded` for this call. That differs between replicas, so `apply` must not
    /// depend on it.
    pub(crate) fn get_noting(&self, key: &K, decoded: impl FnOnce(&V)) -> Result<Option<Arc<V>>, Error> {
        let row = self.get(key)?;
        // The table holds a second reference to a row that it keeps decoded.
        if let Some(row) = row.as_ref().filter(|row| Arc::strong_count(row) == 1) {
            decoded(row);
        }
        Ok(row)
    }

    /// See [`Layers::peek`].
    pub(crate) fn peek(&self, key: &K) -> Result<Option<Peek<'_, V>>, Error> {
        Ok(self.layers.peek(&key.to_bytes())?.map(|found| match found {
            Peek::Decoded(row) => Peek::Decoded(typed(row)),
            Peek::Growing(block) => Peek::Growing(block),
        }))
    }

    /// See [`Layers::detach`].
    pub(crate) fn detach(&self, keys: RangeInclusive<K>) -> Detached<K, V> {
        Detached(self.layers.detach(keys.start().to_bytes()..=keys.end().to_bytes()), PhantomData)
    }

    /// The row, to be changed; `None` if there is none.
    pub(crate) fn get_mut(&mut self, key: &K) -> Result<Option<&mut V>, Error> {
        Ok(self.layers.get_mut(&key.to_bytes())?.map(typed_mut))
    }

    /// The row, to be changed, made if there is none.
    pub(crate) fn get_mut_or(&mut self, key: &K, make: impl FnOnce() -> V) -> Result<&mut V, Error> {
        let key = key.to_bytes();
        let value = self.layers.place_mut(&key)?.get_or_insert_with(|| Value::Decoded(Arc::new(make())));
        value.change(Self::KIND, &key).map(typed_mut)
    }

    /// Appends an item to a block. `is_first`: the key is known to be free, and the item begins the block. `None` if there is no block.
    pub(crate) fn append<I: Item<V>>(&mut self, key: K, is_first: bool, item: I) -> Result<Option<()>, Error> {
        let key = key.to_bytes();
        if is_first {
            self.layers.insert_block(key, I::TRAILER);
        }
        self.layers.value_mut(&key)?.map(|value| value.append(Self::KIND, &key, item, &mut self.scratch)).transpose()
    }

    /// Adds a row whose key is known to be free, which saves a lookup.
    pub(crate) fn insert_new(&mut self, key: K, value: V) {
        self.layers.insert(key.to_bytes(), Value::Decoded(Arc::new(value)), Origin::Free);
    }

    /// The same if the key has never had a row, and this one stays as it is until it is removed. See
    /// [`Touch::Transient`](cell_store::Touch::Transient).
    pub(crate) fn insert_first(&mut self, key: K, value: V) {
        self.layers.insert(key.to_bytes(), Value::Decoded(Arc::new(value)), Origin::Unused);
    }

    /// Deletes a row, if it exists.
    pub(crate) fn remove(&mut self, key: &K) {
        self.layers.remove(&key.to_bytes());
    }

    /// Rows from `first` to `last`, both included, in key order.
    pub(crate) fn range(&self, first: K, last: K) -> Result<impl Iterator<Item = Result<(K, Arc<V>), Error>>, Error> {
        let rows = self.layers.range(first.to_bytes(), last.to_bytes())?;
        Ok(rows.map(|row| row.map(|(key, row)| (typed_key(&key), typed(row)))))
    }
}

fn typed_key<K: RowKey>(key: &KeyBytes) -> K {
    K::from_bytes(key.as_slice()).expect("a table holds keys of one kind")
}

/// See [`Layers::detach`].
pub(crate) struct Detached<K, V>(layers::Detached, PhantomData<fn(K) -> V>);

impl<K: RowKey, V: Row> Detached<K, V> {
    /// See [`layers::Detached::undecoded`].
    pub(crate) fn undecoded(&self, key: &K) -> Result<Option<Vec<u8>>, Error> {
        self.0.undecoded(&key.to_bytes())
    }

    pub(crate) fn get(&self, key: &K) -> Result<Option<Arc<V>>, Error> {
        Ok(self.0.get(&key.to_bytes())?.map(typed))
    }
}

#[cfg(test)]
mod tests;
