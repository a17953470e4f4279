//! The rows of one table that changed between two checkpoints.
//!
//! A message looks up some 25 rows by key and scans none, so rows are hashed. Their order is computed for the first scan, and is
//! kept up to date from then on.

use std::collections::BTreeSet;
use std::collections::hash_map::{Entry, HashMap};
use std::ops::RangeBounds;
use std::sync::OnceLock;

use foldhash::fast::RandomState;

use super::key::RowKey;
use super::slot::Slot;
use crate::Error;

pub(crate) struct Generation<K, V> {
    slots: HashMap<K, Slot<V>, RandomState>,
    order: OnceLock<BTreeSet<K>>,
}

impl<K, V> Default for Generation<K, V> {
    fn default() -> Self {
        Self { slots: HashMap::default(), order: OnceLock::new() }
    }
}

impl<K: RowKey, V> Generation<K, V> {
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn get(&self, key: &K) -> Option<&Slot<V>> {
        self.slots.get(key)
    }

    /// The slot of this key. If there is none, `make` may provide it.
    pub(super) fn get_or_load(
        &mut self,
        key: K,
        make: impl FnOnce() -> Result<Option<Slot<V>>, Error>,
    ) -> Result<Option<&mut Slot<V>>, Error> {
        match self.slots.entry(key) {
            Entry::Occupied(slot) => Ok(Some(slot.into_mut())),
            Entry::Vacant(index) => Ok(make()?.map(|slot| {
                note_new(&mut self.order, key);
                index.insert(slot)
            })),
        }
    }

    pub(super) fn get_or_insert(&mut self, key: K, slot: Slot<V>) -> &mut Slot<V> {
        self.slots.entry(key).or_insert_with(|| {
            note_new(&mut self.order, key);
            slot
        })
    }

    pub(super) fn remove(&mut self, key: &K) {
        self.slots.remove(key);
        if let Some(order) = self.order.get_mut() {
            order.remove(key);
        }
    }

    /// In key order.
    pub(super) fn range(&self, keys: impl RangeBounds<K>) -> impl Iterator<Item = (K, &Slot<V>)> {
        let order = self.order.get_or_init(|| self.slots.keys().copied().collect());
        order.range(keys).map(|key| (*key, &self.slots[key]))
    }

    /// All slots in key order, for a single pass: the order is not kept.
    pub(super) fn sorted(&self) -> Vec<(K, &Slot<V>)> {
        let mut slots: Vec<_> = self.slots.iter().map(|(key, slot)| (*key, slot)).collect();
        slots.sort_unstable_by_key(|(key, _)| *key);
        slots
    }

    /// In no particular order.
    pub(super) fn into_slots(self) -> impl Iterator<Item = Slot<V>> {
        self.slots.into_values()
    }
}

fn note_new<K: Ord>(order: &mut OnceLock<BTreeSet<K>>, key: K) {
    if let Some(order) = order.get_mut() {
        order.insert(key);
    }
}
