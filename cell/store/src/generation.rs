//! The rows of one table that changed between two checkpoints.
//!
//! A message looks up some 25 rows by key and scans none, so rows are hashed. Their order is computed for the first scan, and is
//! kept up to date from then on.

use std::collections::BTreeSet;
use std::collections::hash_map::{Entry, HashMap};
use std::ops::RangeBounds;
use std::sync::OnceLock;

use foldhash::fast::RandomState;

use super::key::KeyBytes;
use super::slot::Slot;
use crate::Error;

#[derive(Default)]
pub struct Generation {
    slots: HashMap<KeyBytes, Slot, RandomState>,
    order: OnceLock<BTreeSet<KeyBytes>>,
}

impl Generation {
    /// With room for as many rows as this one has, because growing would hash and move each of them again.
    pub(crate) fn successor(&self) -> Self {
        Self { slots: HashMap::with_capacity_and_hasher(self.len(), RandomState::default()), order: OnceLock::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(crate) fn get(&self, key: &KeyBytes) -> Option<&Slot> {
        self.slots.get(key)
    }

    /// The slot of this key. If there is none, `make` may provide it.
    pub(crate) fn get_or_load(
        &mut self,
        key: KeyBytes,
        make: impl FnOnce() -> Result<Option<Slot>, Error>,
    ) -> Result<Option<&mut Slot>, Error> {
        match self.slots.entry(key) {
            Entry::Occupied(slot) => Ok(Some(slot.into_mut())),
            Entry::Vacant(index) => Ok(make()?.map(|slot| {
                note_new(&mut self.order, key);
                index.insert(slot)
            })),
        }
    }

    pub(crate) fn get_or_insert(&mut self, key: KeyBytes, slot: Slot) -> &mut Slot {
        self.slots.entry(key).or_insert_with(|| {
            note_new(&mut self.order, key);
            slot
        })
    }

    pub(crate) fn remove(&mut self, key: &KeyBytes) {
        self.slots.remove(key);
        if let Some(order) = self.order.get_mut() {
            order.remove(key);
        }
    }

    /// In key order.
    pub(crate) fn range(&self, keys: impl RangeBounds<KeyBytes>) -> impl Iterator<Item = (KeyBytes, &Slot)> {
        let order = self.order.get_or_init(|| self.slots.keys().copied().collect());
        order.range(keys).map(|key| (*key, &self.slots[key]))
    }

    /// All slots in key order, for a single pass: the order is not kept.
    pub(crate) fn sorted(&self) -> impl Iterator<Item = (&KeyBytes, &Slot)> {
        // The placement key decides most comparisons without a cache miss in the map.
        let mut slots: Vec<_> = self.slots.iter().map(|(key, slot)| (key.entity().placement(), key, slot)).collect();
        slots.sort_unstable_by_key(|&(placement, key, _)| (placement, key));
        slots.into_iter().map(|(_, key, slot)| (key, slot))
    }

    /// In no particular order.
    pub(crate) fn into_slots(self) -> impl Iterator<Item = Slot> {
        self.slots.into_values()
    }
}

fn note_new(order: &mut OnceLock<BTreeSet<KeyBytes>>, key: KeyBytes) {
    if let Some(order) = order.get_mut() {
        order.insert(key);
    }
}
