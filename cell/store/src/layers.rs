//! The three layers of a table, on encoded keys: the changes since the last checkpoint began, the generation that it froze, and the
//! disk. [`Table`](super::Table) adds the types.

use std::collections::{BTreeMap, HashMap};
use std::ops::{Bound, RangeInclusive};
use std::sync::Arc;

use super::generation::Generation;
use super::growing::Growing;
use super::key::KeyBytes;
use super::kind::{AnyRow, Decoded, Kind};
use super::long_rows::LongRows;
use super::merge::{Merged, RowRef};
use super::slot::{Origin, Peek, Slot, Value};
use super::{Disk, Entity};
use crate::Error;

/// Rows by key. A generation that was frozen stays as a clean cache until the next one takes its place.
pub struct Layers {
    kind: &'static Kind,
    active: Generation,
    base: Arc<Generation>,
    stored: Stored,
    long: LongRows,
    /// The rows that may have changed since the list was last taken. `None` while changes are not tracked.
    touched: Option<Vec<(KeyBytes, Touch)>>,
    /// A key range that [`Self::remove_all`] has emptied. Scanning it again would take as long as the removal did.
    cleared: Option<RangeInclusive<KeyBytes>>,
    carried: Carried,
}

/// The bytes of the rows that were loaded for a change.
#[derive(Default)]
struct Carried {
    /// See [`Layers::take_carried`].
    unusual: u64,
    /// See [`Layers::loaded_bytes`].
    all: u64,
}

/// The size of a block of short messages, for which the limits on the number of commands already allow.
const CONTENT_LEN_USUAL: usize = 4 << 10;

/// What has happened to a row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Touch {
    /// The row may have changed in any way.
    Changed,
    /// The row was added by [`Table::insert_first`](super::Table::insert_first) and removed before any checkpoint had it. That differs between
    /// replicas, so `apply` must not depend on it.
    Transient,
}

/// Rows in key order.
pub type Rows<'a> = Box<dyn Iterator<Item = Result<(KeyBytes, Decoded), Error>> + 'a>;

/// What a table hands to a checkpoint.
pub struct Freeze {
    pub kind: &'static Kind,
    pub frozen: Arc<Generation>,
    /// The generation that was a cache until now.
    pub old: Arc<Generation>,
}

impl Layers {
    pub fn new(kind: &'static Kind, disk: Arc<Disk>) -> Self {
        let touched = kind.keys.is_indexed.then(Vec::new);
        Self {
            kind,
            active: Generation::default(),
            base: Arc::default(),
            stored: Stored { kind, disk, fetched: HashMap::default() },
            long: LongRows::default(),
            touched,
            cleared: None,
            carried: Carried::default(),
        }
    }

    /// Starts or stops tracking changed rows. Tracked changes are kept, because this may be called in the middle of a
    /// log entry.
    pub fn track(&mut self, is_tracked: bool) {
        self.touched = (is_tracked || self.kind.keys.is_indexed).then(|| self.take_touched());
    }

    /// The rows that may have changed since the last call, in order, some of them several times.
    pub fn take_touched(&mut self) -> Vec<(KeyBytes, Touch)> {
        self.touched.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The same, without clearing the list.
    pub fn touched(&self) -> impl Iterator<Item = &KeyBytes> {
        self.touched.iter().flatten().map(|(key, _)| key)
    }

    /// The bytes beyond the usual size in rows that were loaded for a change since the last call. Such a row stays in
    /// memory and is rewritten whole. The result depends on when checkpoints began, so it differs between replicas.
    pub fn take_carried(&mut self) -> u64 {
        std::mem::take(&mut self.carried.unusual)
    }

    /// All bytes of such rows, since the last [`Self::freeze`].
    pub fn loaded_bytes(&self) -> u64 {
        self.carried.all
    }

    /// Whether an index tracks which of these rows exist.
    pub const fn is_indexed(&self) -> bool {
        self.kind.keys.is_indexed
    }

    /// Marks a row as changed, either because it is about to change or because related state has.
    pub fn touch(&mut self, key: KeyBytes) {
        self.note(key, Touch::Changed);
    }

    fn note(&mut self, key: KeyBytes, touch: Touch) {
        if self.kind.has_items {
            self.long.forget(&key);
        }
        self.cleared.take_if(|cleared| cleared.contains(&key));
        if let Some(touched) = self.touched.as_mut().filter(|touched| touched.last() != Some(&(key, touch))) {
            touched.push((key, touch));
        }
    }

    pub fn get(&self, key: &KeyBytes) -> Result<Option<Decoded>, Error> {
        let read = || match self.slot(key) {
            Some(slot) => slot.read(self.kind, key),
            None => self.stored.get(key),
        };
        if self.kind.has_items { self.long.get_or(key, read) } else { read() }
    }

    fn slot(&self, key: &KeyBytes) -> Option<&Slot> {
        self.active.get(key).or_else(|| self.base.get(key))
    }

    /// Whether the row has changed since the checkpoint before the last one began.
    pub fn is_recent(&self, key: &KeyBytes) -> bool {
        self.slot(key).is_some()
    }

    /// Whether [`Self::get`] needs no disk.
    pub fn is_resident(&self, key: &KeyBytes) -> bool {
        self.is_recent(key) || self.stored.fetched.contains_key(key) || (self.kind.has_items && self.long.has(key))
    }

    /// A read of this row that needs no borrow of the table, for [`Self::keep_fetched`].
    pub fn fetcher(&self, key: KeyBytes) -> impl FnOnce(&Disk) -> Result<Option<Decoded>, Error> + use<> {
        let kind = self.kind;
        move |disk| disk.get(kind, &key)
    }

    /// Caches what the current checkpoint has under this key.
    pub fn keep_fetched(&mut self, key: KeyBytes, row: Option<Decoded>) {
        self.stored.fetched.insert(key, row);
    }

    pub fn drop_fetched(&mut self) {
        self.stored.fetched.clear();
    }

    /// As [`Self::get`], but a block that was only appended to is not decoded.
    pub fn peek(&self, key: &KeyBytes) -> Result<Option<Peek<'_, dyn AnyRow>>, Error> {
        peek(self.slot(key), &self.stored, key)
    }

    /// Looks up rows of this range as they are now, without a borrow of the table. It reads nothing yet, and keeps the present
    /// checkpoint open until it is dropped.
    pub fn detach(&self, keys: RangeInclusive<KeyBytes>) -> Detached {
        let changed = self.active.range(keys).map(|(key, slot)| (key, slot.value.clone())).collect();
        Detached { kind: self.kind, changed, base: Arc::clone(&self.base), disk: Arc::clone(&self.stored.disk) }
    }

    /// The row, to be changed; `None` if there is none.
    pub fn get_mut(&mut self, key: &KeyBytes) -> Result<Option<&mut dyn AnyRow>, Error> {
        let kind = self.kind;
        self.value_mut(key)?.map(|value| value.change(kind, key)).transpose()
    }

    /// The same in the form in which it is kept.
    pub fn value_mut(&mut self, key: &KeyBytes) -> Result<Option<&mut Value>, Error> {
        self.touch(*key);
        let slot = self.active.get_or_load(*key, || carry(&self.base, &mut self.stored, key, &mut self.carried))?;
        Ok(slot.and_then(|slot| slot.value.as_mut()))
    }

    /// The same, with room for the row if there is none.
    pub fn place_mut(&mut self, key: &KeyBytes) -> Result<&mut Option<Value>, Error> {
        self.touch(*key);
        let Self { active, base, stored, carried, .. } = self;
        let free = Slot { value: None, origin: Origin::Free };
        let slot = active.get_or_load(*key, || Ok(Some(carry(base, stored, key, carried)?.unwrap_or(free))))?;
        Ok(&mut slot.expect("a slot was provided").value)
    }

    /// Begins a block under a key that is known to be free.
    pub fn insert_block(&mut self, key: KeyBytes, trailer: &[u8]) {
        self.insert(key, Value::Growing(Box::new(Growing::new(trailer))), Origin::Free);
    }

    pub fn insert(&mut self, key: KeyBytes, value: Value, origin: Origin) {
        self.touch(key);
        let slot = self.active.get_or_insert(key, Slot { value: None, origin });
        debug_assert!(slot.value.is_none(), "{} row {key:?} is not new", self.kind.layout.name);
        slot.value = Some(value);
    }

    /// Deletes a row, if it exists.
    pub fn remove(&mut self, key: &KeyBytes) {
        self.remove_as(key, Origin::Stored);
    }

    fn remove_as(&mut self, key: &KeyBytes, origin: Origin) {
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
    pub fn range(&self, first: KeyBytes, last: KeyBytes) -> Result<Rows<'_>, Error> {
        let read = |(key, row): (KeyBytes, RowRef<'_>)| Ok((key, row.read(self.kind, &key)?));
        Ok(Box::new(self.merged(first, last)?.map(move |row| row.and_then(read))))
    }

    fn merged(
        &self,
        first: KeyBytes,
        last: KeyBytes,
    ) -> Result<impl Iterator<Item = Result<(KeyBytes, RowRef<'_>), Error>>, Error> {
        let disk = self.stored.disk.range(self.kind, first, last)?;
        Ok(Merged::new(self.active.range(first..=last), self.base.range(first..=last), disk))
    }

    /// Whether there is a row. `None`: this table has no such keys.
    pub fn has(&self, key: &[u8]) -> Result<Option<bool>, Error> {
        self.kind.key(key).map(|parsed| Ok(self.get(&parsed)?.is_some())).transpose()
    }

    /// A row's bytes as they are stored. The outer `None`: this table has no such keys.
    pub fn bytes(&self, key: &[u8]) -> Result<Option<Option<Vec<u8>>>, Error> {
        let Some(parsed) = self.kind.key(key) else { return Ok(None) };
        let Some(slot) = self.slot(&parsed) else {
            let stored = self.stored.disk.raw(key)?;
            stored.iter().try_for_each(|bytes| self.kind.layout.check(key, bytes).map(drop))?;
            return Ok(Some(stored));
        };
        let bytes = |value: &Value| {
            let mut bytes = Vec::new();
            value.encode(self.kind, &parsed, &mut bytes);
            bytes
        };
        Ok(Some(slot.value.as_ref().map(bytes)))
    }

    /// Stores or deletes a row from another cell. Returns `None` if the key is of another table, and an error, with no
    /// change, if the bytes are not a valid row.
    pub fn put_bytes(&mut self, key: &[u8], value: Option<&[u8]>) -> Option<Result<(), Error>> {
        let parsed = self.kind.key(key)?;
        let Some(value) = value else {
            self.remove_as(&parsed, Origin::Moved);
            return Some(Ok(()));
        };
        if let Err(error) = self.kind.decode(key, value) {
            return Some(Err(error));
        }
        self.touch(parsed);
        // The caller knows that a new row has nothing in the lower layers, and has already read a row that it replaces.
        let slot = self.active.get_or_insert(parsed, Slot { value: None, origin: Origin::Moved });
        slot.value = Some(Value::Encoded(value.into()));
        Some(Ok(()))
    }

    /// Removes rows of an entity, as many as `rows_left` allows. False if some are left.
    pub fn remove_all(&mut self, entity: Entity, rows_left: &mut u32) -> Result<bool, Error> {
        let Some((first, last)) = (self.kind.keys.bounds)(entity) else { return Ok(true) };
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
    pub fn next_in_memory(&self, last: Entity) -> Option<Entity> {
        let from = (self.kind.keys.after)(last);
        // A key such as a segment's exists for only some entities, and then there may be no bound.
        let keys = (from.map_or(Bound::Unbounded, Bound::Included), Bound::Unbounded);
        let first =
            |generation: &Generation| generation.range(keys).map(|(key, _)| key.entity()).find(|entity| *entity > last);
        [first(&self.active), first(&self.base)].into_iter().flatten().min()
    }

    /// Moves what changed into a new base. Returns it, and the old one, whose freeing takes long.
    pub fn freeze(&mut self) -> Freeze {
        let next = self.active.successor();
        let frozen = Arc::new(std::mem::replace(&mut self.active, next));
        let old = std::mem::replace(&mut self.base, Arc::clone(&frozen));
        self.carried.all = 0;
        Freeze { kind: self.kind, frozen, old }
    }

    /// Reads from another checkpoint from now on: the one that wrote the base.
    pub fn set_disk(&mut self, disk: Arc<Disk>) {
        self.stored.disk = disk;
        self.drop_fetched();
    }

    /// Rows that are kept in memory: (changed, clean).
    pub fn rows_in_memory(&self) -> (usize, usize) {
        (self.active.len(), self.base.len())
    }
}

/// See [`Layers::detach`].
pub struct Detached {
    kind: &'static Kind,
    changed: BTreeMap<KeyBytes, Option<Value>>,
    base: Arc<Generation>,
    disk: Arc<Disk>,
}

impl Detached {
    /// The bytes of a row that is only on disk, for a reader that may not need to decode it.
    pub fn undecoded(&self, key: &KeyBytes) -> Result<Option<Vec<u8>>, Error> {
        let is_in_memory = self.changed.contains_key(key) || self.base.get(key).is_some();
        if is_in_memory { Ok(None) } else { self.disk.raw(key.as_slice()) }
    }

    pub fn get(&self, key: &KeyBytes) -> Result<Option<Decoded>, Error> {
        match self.changed.get(key).or_else(|| Some(&self.base.get(key)?.value)) {
            Some(value) => value.as_ref().map(|value| value.read(self.kind, key)).transpose(),
            None => self.disk.get(self.kind, key),
        }
    }
}

/// Brings a row from the base or the disk into a slot of its own. `None` if there is no such row.
fn carry(base: &Generation, stored: &mut Stored, key: &KeyBytes, carried: &mut Carried) -> Result<Option<Slot>, Error> {
    let found = peek(base.get(key), stored, key)?;
    // A second reference would make the change copy the row.
    stored.fetched.remove(key);
    let (len, value) = match found {
        None => return Ok(None),
        Some(Peek::Decoded(row)) => (row.heap_len(), Value::Decoded(row)),
        Some(Peek::Growing(block)) => (block.content_len(), Value::Growing(Box::new(block.clone()))),
    };
    carried.unusual += len.saturating_sub(CONTENT_LEN_USUAL) as u64;
    carried.all += len as u64;
    Ok(Some(Slot { value: Some(value), origin: Origin::Stored }))
}

fn peek<'a>(slot: Option<&'a Slot>, stored: &Stored, key: &KeyBytes) -> Result<Option<Peek<'a, dyn AnyRow>>, Error> {
    match slot {
        Some(Slot { value: Some(Value::Growing(block)), .. }) => Ok(Some(Peek::Growing(block))),
        Some(slot) => Ok(slot.read(stored.kind, key)?.map(Peek::Decoded)),
        None => Ok(stored.get(key)?.map(Peek::Decoded)),
    }
}

/// The lowest layer of a table.
struct Stored {
    kind: &'static Kind,
    disk: Arc<Disk>,
    /// What was read from that checkpoint ahead of the next log entry.
    fetched: HashMap<KeyBytes, Option<Decoded>, foldhash::fast::RandomState>,
}

impl Stored {
    fn get(&self, key: &KeyBytes) -> Result<Option<Decoded>, Error> {
        self.fetched.get(key).map_or_else(|| self.disk.get(self.kind, key), |row| Ok(row.clone()))
    }
}
