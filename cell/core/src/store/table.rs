//! A table for one kind of row. It has three layers: the changes since the last checkpoint began, the generation that
//! it froze, and the disk.

use std::collections::{BTreeMap, HashMap};
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;

use super::codec::{self, Row};
use super::generation::Generation;
use super::growing::{Growing, Item};
use super::key::RowKey;
use super::long_rows::LongRows;
use super::merge::{Merged, RowRef};
use super::slot::{Origin, Peek, Slot, Value};
use super::{Disk, Entity};
use crate::Error;

/// Rows by key. A generation that was frozen stays as a clean cache until the next one takes its place.
pub(crate) struct Table<K, V> {
    active: Generation<K, V>,
    base: Arc<Generation<K, V>>,
    stored: Stored<K, V>,
    long: LongRows<K, V>,
    /// The rows that may have changed since the list was last taken. `None` while changes are not tracked.
    touched: Option<Vec<(K, Touch)>>,
    /// A key range that [`Self::remove_all`] has emptied. Scanning it again would take as long as the removal did.
    cleared: Option<RangeInclusive<K>>,
    carried: Carried,
    /// For the bytes of one appended item.
    scratch: Vec<u8>,
}

/// The bytes of the rows that were loaded for a change.
#[derive(Default)]
struct Carried {
    /// See [`Table::take_carried`].
    unusual: u64,
    /// See [`Table::loaded_bytes`].
    all: u64,
}

/// The size of a block of short messages, for which the limits on the number of commands already allow.
const CONTENT_LEN_USUAL: usize = 4 << 10;

/// What has happened to a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Touch {
    /// The row may have changed in any way.
    Changed,
    /// The row was added by [`Table::insert_first`] and removed before any checkpoint had it. That differs between
    /// replicas, so `apply` must not depend on it.
    Transient,
}

/// What a table hands to a checkpoint.
pub(crate) struct Freeze<K, V> {
    pub(crate) frozen: Arc<Generation<K, V>>,
    /// The generation that was a cache until now.
    pub(crate) old: Arc<Generation<K, V>>,
}

impl<K: RowKey, V: Row + Clone> Table<K, V> {
    pub(crate) fn new(disk: Arc<Disk>) -> Self {
        let touched = K::IS_INDEXED.then(Vec::new);
        Self {
            active: Generation::default(),
            base: Arc::default(),
            stored: Stored { disk, fetched: HashMap::default() },
            long: LongRows::new(),
            touched,
            cleared: None,
            carried: Carried::default(),
            scratch: Vec::new(),
        }
    }

    /// Starts or stops tracking changed rows. Tracked changes are kept, because this may be called in the middle of a
    /// log entry.
    pub(crate) fn track(&mut self, is_tracked: bool) {
        self.touched = (is_tracked || K::IS_INDEXED).then(|| self.take_touched());
    }

    /// The rows that may have changed since the last call, in order, some of them several times.
    pub(crate) fn take_touched(&mut self) -> Vec<(K, Touch)> {
        self.touched.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The same, without clearing the list.
    pub(crate) fn touched(&self) -> impl Iterator<Item = &K> {
        self.touched.iter().flatten().map(|(key, _)| key)
    }

    /// The bytes beyond the usual size in rows that were loaded for a change since the last call. Such a row stays in
    /// memory and is rewritten whole. The result depends on when checkpoints began, so it differs between replicas.
    pub(crate) fn take_carried(&mut self) -> u64 {
        std::mem::take(&mut self.carried.unusual)
    }

    /// All bytes of such rows, since the last [`Self::freeze`].
    pub(crate) fn loaded_bytes(&self) -> u64 {
        self.carried.all
    }

    /// Whether an index tracks which of these rows exist.
    pub(crate) const fn is_indexed(&self) -> bool {
        K::IS_INDEXED
    }

    /// Marks a row as changed, either because it is about to change or because related state has.
    pub(crate) fn touch(&mut self, key: K) {
        self.note(key, Touch::Changed);
    }

    fn note(&mut self, key: K, touch: Touch) {
        self.long.forget(&key);
        self.cleared.take_if(|cleared| cleared.contains(&key));
        if let Some(touched) = self.touched.as_mut().filter(|touched| touched.last() != Some(&(key, touch))) {
            touched.push((key, touch));
        }
    }

    pub(crate) fn get(&self, key: &K) -> Result<Option<Arc<V>>, Error> {
        self.long.get_or(key, || match self.slot(key) {
            Some(slot) => slot.read(key),
            None => self.stored.get(key),
        })
    }

    fn slot(&self, key: &K) -> Option<&Slot<V>> {
        self.active.get(key).or_else(|| self.base.get(key))
    }

    /// Whether the row has changed since the checkpoint before the last one began.
    pub(crate) fn is_recent(&self, key: &K) -> bool {
        self.slot(key).is_some()
    }

    /// Whether [`Self::get`] needs no disk.
    pub(crate) fn is_resident(&self, key: &K) -> bool {
        self.is_recent(key) || self.stored.fetched.contains_key(key) || self.long.has(key)
    }

    /// Caches what the current checkpoint has under this key.
    pub(crate) fn keep_fetched(&mut self, key: K, row: Option<Arc<V>>) {
        self.stored.fetched.insert(key, row);
    }

    pub(crate) fn drop_fetched(&mut self) {
        self.stored.fetched.clear();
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

    /// As [`Self::get`], but a block that was only appended to is not decoded.
    pub(crate) fn peek(&self, key: &K) -> Result<Option<Peek<'_, V>>, Error> {
        peek(self.slot(key), &self.stored, key)
    }

    /// Looks up rows of this range as they are now, without a borrow of the table. It reads nothing yet, and keeps the present
    /// checkpoint open until it is dropped.
    pub(crate) fn detach(&self, keys: RangeInclusive<K>) -> Detached<K, V> {
        let changed = self.active.range(keys).map(|(key, slot)| (key, slot.value.clone())).collect();
        Detached { changed, base: Arc::clone(&self.base), disk: Arc::clone(&self.stored.disk) }
    }

    /// The row, to be changed; `None` if there is none.
    pub(crate) fn get_mut(&mut self, key: &K) -> Result<Option<&mut V>, Error> {
        self.touch(*key);
        let slot = self.active.get_or_load(*key, || carry(&self.base, &mut self.stored, key, &mut self.carried))?;
        slot.and_then(|slot| slot.value.as_mut()).map(|value| value.change(key)).transpose()
    }

    /// The row, to be changed, made if there is none.
    pub(crate) fn get_mut_or(&mut self, key: &K, make: impl FnOnce() -> V) -> Result<&mut V, Error> {
        self.touch(*key);
        let Self { active, base, stored, carried, .. } = self;
        let free = Slot { value: None, origin: Origin::Free };
        let slot = active.get_or_load(*key, || Ok(Some(carry(base, stored, key, carried)?.unwrap_or(free))))?;
        let slot = slot.expect("a slot was provided");
        slot.value.get_or_insert_with(|| Value::Decoded(Arc::new(make()))).change(key)
    }

    /// Appends an item to a block. `is_first`: the key is known to be free, and the item begins the block. `None` if there is no block.
    pub(crate) fn append<I: Item<V>>(&mut self, key: K, is_first: bool, item: I) -> Result<Option<()>, Error> {
        if is_first {
            self.insert(key, Value::Growing(Box::new(Growing::new::<V, I>())), Origin::Free);
        }
        self.touch(key);
        let Self { active, base, stored, carried, scratch, .. } = self;
        let value =
            active.get_or_load(key, || carry(base, stored, &key, carried))?.and_then(|slot| slot.value.as_mut());
        value.map(|value| value.append(&key, item, scratch)).transpose()
    }

    /// Adds a row whose key is known to be free, which saves a lookup.
    pub(crate) fn insert_new(&mut self, key: K, value: V) {
        self.insert(key, Value::Decoded(Arc::new(value)), Origin::Free);
    }

    /// The same if the key has never had a row, and this one stays as it is until it is removed. See [`Touch::Transient`].
    pub(crate) fn insert_first(&mut self, key: K, value: V) {
        self.insert(key, Value::Decoded(Arc::new(value)), Origin::Unused);
    }

    fn insert(&mut self, key: K, value: Value<V>, origin: Origin) {
        self.touch(key);
        let slot = self.active.get_or_insert(key, Slot { value: None, origin });
        debug_assert!(slot.value.is_none(), "{} row {:?} is not new", V::NAME, key.to_bytes());
        slot.value = Some(value);
    }

    /// Deletes a row, if it exists.
    pub(crate) fn remove(&mut self, key: &K) {
        self.remove_as(key, Origin::Stored);
    }

    fn remove_as(&mut self, key: &K, origin: Origin) {
        let slot = self.active.get_or_insert(*key, Slot { value: None, origin });
        let touch = if slot.origin == Origin::Unused { Touch::Transient } else { Touch::Changed };
        if matches!(slot.origin, Origin::Stored | Origin::Moved) {
            slot.value = None;
        } else {
            self.active.remove(key);
        }
        self.note(*key, touch);
    }

    /// Rows from `first` to `last`, both included, in key order.
    pub(crate) fn range(&self, first: K, last: K) -> Result<impl Iterator<Item = Result<(K, Arc<V>), Error>>, Error> {
        Ok(self.merged(first, last)?.map(|row| row.and_then(|(key, row_ref)| Ok((key, row_ref.read(&key)?)))))
    }

    fn merged(&self, first: K, last: K) -> Result<impl Iterator<Item = Result<(K, RowRef<'_, V>), Error>>, Error> {
        let disk = self.stored.disk.range(&first, &last)?;
        Ok(Merged::new(self.active.range(first..=last), self.base.range(first..=last), disk))
    }

    /// Whether there is a row. `None`: this table has no such keys.
    pub(crate) fn has(&self, key: &[u8]) -> Result<Option<bool>, Error> {
        K::from_bytes(key).map(|typed| Ok(self.get(&typed)?.is_some())).transpose()
    }

    /// A row's bytes as they are stored. The outer `None`: this table has no such keys.
    pub(crate) fn bytes(&self, key: &[u8]) -> Result<Option<Option<Vec<u8>>>, Error> {
        let Some(typed) = K::from_bytes(key) else { return Ok(None) };
        let Some(slot) = self.slot(&typed) else {
            let stored = self.stored.disk.raw(key)?;
            stored.iter().try_for_each(|bytes| codec::check::<V>(key, bytes).map(drop))?;
            return Ok(Some(stored));
        };
        let bytes = |value: &Value<V>| {
            let mut bytes = Vec::new();
            value.encode(key, &mut bytes);
            bytes
        };
        Ok(Some(slot.value.as_ref().map(bytes)))
    }

    /// Stores or deletes a row from another cell. Returns `None` if the key is of another table, and an error, with no
    /// change, if the bytes are not a valid row.
    pub(crate) fn put_bytes(&mut self, key: &[u8], value: Option<&[u8]>) -> Option<Result<(), Error>> {
        let typed = K::from_bytes(key)?;
        let Some(value) = value else {
            self.remove_as(&typed, Origin::Moved);
            return Some(Ok(()));
        };
        if let Err(error) = codec::decode::<V>(key, value) {
            return Some(Err(error));
        }
        self.touch(typed);
        // The caller knows that a new row has nothing in the lower layers, and has already read a row that it replaces.
        let slot = self.active.get_or_insert(typed, Slot { value: None, origin: Origin::Moved });
        slot.value = Some(Value::Encoded(value.into()));
        Some(Ok(()))
    }

    /// Removes rows of an entity, as many as `rows_left` allows. False if some are left.
    pub(crate) fn remove_all(&mut self, entity: Entity, rows_left: &mut u32) -> Result<bool, Error> {
        let Some((first, last)) = K::bounds(entity) else { return Ok(true) };
        let from =
            self.cleared.take().filter(|cleared| *cleared.start() == first).map_or(first, |cleared| *cleared.end());
        let rows = self.merged(from, last)?.take(*rows_left as usize + 1).map(|row| row.map(|(key, _)| key));
        let keys = rows.collect::<Result<Vec<_>, _>>()?;
        for key in keys.iter().take(*rows_left as usize) {
            self.remove_as(key, Origin::Moved);
        }
        let is_done = keys.len() <= *rows_left as usize;
        let upto = if is_done { Some(&last) } else { keys[..*rows_left as usize].last() };
        self.cleared = upto.map(|upto| first..=*upto).or((from != first).then_some(first..=from));
        *rows_left = rows_left.saturating_sub(u32::try_from(keys.len()).unwrap_or(u32::MAX));
        Ok(is_done)
    }

    /// The first entity after `last` that has a row in memory.
    pub(crate) fn next_in_memory(&self, last: Entity) -> Option<Entity> {
        let at_most = [Entity::user(last.user_at_most()), Entity::conversation(last.conversation_at_most())];
        // Skips the rows of `last`, which may be many.
        let behind = K::bounds(last).map(|(_, end)| end);
        let from = behind.or_else(|| at_most.into_iter().find_map(K::bounds).map(|(first, _)| first));
        // A key such as a segment's exists for only some entities, and then there may be no bound.
        let keys = (from.map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded);
        let first = |generation: &Generation<K, V>| {
            generation.range(keys).map(|(key, _)| key.entity()).find(|entity| *entity > last)
        };
        [first(&self.active), first(&self.base)].into_iter().flatten().min()
    }

    /// Moves what changed into a new base. Returns it, and the old one, whose freeing takes long.
    pub(crate) fn freeze(&mut self) -> Freeze<K, V> {
        let frozen = Arc::new(std::mem::take(&mut self.active));
        let old = std::mem::replace(&mut self.base, Arc::clone(&frozen));
        self.carried.all = 0;
        Freeze { frozen, old }
    }

    /// Reads from another checkpoint from now on: the one that wrote the base.
    pub(crate) fn set_disk(&mut self, disk: Arc<Disk>) {
        self.stored.disk = disk;
        self.drop_fetched();
    }

    /// Rows that are kept in memory: (changed, clean).
    pub(crate) fn rows_in_memory(&self) -> (usize, usize) {
        (self.active.len(), self.base.len())
    }
}

/// See [`Table::detach`].
pub(crate) struct Detached<K, V> {
    changed: BTreeMap<K, Option<Value<V>>>,
    base: Arc<Generation<K, V>>,
    disk: Arc<Disk>,
}

impl<K: RowKey, V: Row> Detached<K, V> {
    /// The bytes of a row that is only on disk, for a reader that may not need to decode it.
    pub(crate) fn undecoded(&self, key: &K) -> Result<Option<Vec<u8>>, Error> {
        let is_in_memory = self.changed.contains_key(key) || self.base.get(key).is_some();
        if is_in_memory { Ok(None) } else { self.disk.raw(key.to_bytes().as_slice()) }
    }

    pub(crate) fn get(&self, key: &K) -> Result<Option<Arc<V>>, Error> {
        match self.changed.get(key).or_else(|| Some(&self.base.get(key)?.value)) {
            Some(value) => value.as_ref().map(|value| value.read(key)).transpose(),
            None => Ok(self.disk.get(key)?.map(Arc::new)),
        }
    }
}

/// Brings a row from the base or the disk into a slot of its own. `None` if there is no such row.
fn carry<K: RowKey, V: Row>(
    base: &Generation<K, V>,
    stored: &mut Stored<K, V>,
    key: &K,
    carried: &mut Carried,
) -> Result<Option<Slot<V>>, Error> {
    let found = peek(base.get(key), stored, key)?;
    // A second reference would make the change copy the row.
    stored.fetched.remove(key);
    let (len, value) = match found {
        None => return Ok(None),
        Some(Peek::Decoded(row)) => (row.decoded_len(), Value::Decoded(row)),
        Some(Peek::Growing(block)) => (block.content_len(), Value::Growing(Box::new(block.clone()))),
    };
    carried.unusual += len.saturating_sub(CONTENT_LEN_USUAL) as u64;
    carried.all += len as u64;
    Ok(Some(Slot { value: Some(value), origin: Origin::Stored }))
}

fn peek<'a, K: RowKey, V: Row>(
    slot: Option<&'a Slot<V>>,
    stored: &Stored<K, V>,
    key: &K,
) -> Result<Option<Peek<'a, V>>, Error> {
    match slot {
        Some(Slot { value: Some(Value::Growing(block)), .. }) => Ok(Some(Peek::Growing(block))),
        Some(slot) => Ok(slot.read(key)?.map(Peek::Decoded)),
        None => Ok(stored.get(key)?.map(Peek::Decoded)),
    }
}

/// The lowest layer of a table.
struct Stored<K, V> {
    disk: Arc<Disk>,
    /// What was read from that checkpoint ahead of the next log entry.
    fetched: HashMap<K, Option<Arc<V>>, foldhash::fast::RandomState>,
}

impl<K: RowKey, V: Row> Stored<K, V> {
    fn get(&self, key: &K) -> Result<Option<Arc<V>>, Error> {
        self.fetched.get(key).map_or_else(|| Ok(self.disk.get(key)?.map(Arc::new)), |row| Ok(row.clone()))
    }
}

#[cfg(test)]
mod tests;
