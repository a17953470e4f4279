//! Indexes of rows that are scattered over the whole state, but must be enumerated.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use cell_store::Error;
use cell_store::disk::{Disk, Part};

use super::key::RowKey;

/// A key as the index has it.
pub(crate) trait IndexKey: Ord + Clone {
    /// The prefix of the index's keys in the cell's own table.
    const PREFIX: &'static [u8];

    fn write(&self) -> Vec<u8>;

    /// Reads what [`Self::write`] wrote.
    fn read(bytes: &[u8]) -> Option<Self>;
}

/// A row's key that an index holds unchanged.
pub(crate) trait IndexedRow: RowKey {
    /// See [`IndexKey::PREFIX`].
    const PREFIX: &'static [u8];
}

impl<K: IndexedRow> IndexKey for K {
    const PREFIX: &'static [u8] = <K as IndexedRow>::PREFIX;

    fn write(&self) -> Vec<u8> {
        self.to_bytes().as_slice().to_vec()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        Self::from_bytes(bytes)
    }
}

/// The index is complete in memory, and is stored in the cell's own table, so that startup need not scan the whole
/// state.
#[derive(Debug)]
pub(crate) struct Index<K> {
    all: BTreeSet<K>,
    /// The changes since the last checkpoint began: whether each row exists.
    changed: BTreeMap<K, bool>,
}

impl<K: IndexKey> Index<K> {
    /// Empty without a disk.
    pub(crate) fn open(disk: Option<&Disk>) -> Result<Self, Error> {
        let mut all = Vec::new();
        let take = |key: &[u8], _: &[u8]| key.strip_prefix(K::PREFIX).map(|key| all.push(K::read(key))).is_some();
        disk.map(|disk| disk.scan(Part::Cell, K::PREFIX, take)).transpose()?;
        let damaged = || Error::Corrupt(format!("a key of the index `{}` cannot be read", K::PREFIX.escape_ascii()));
        let all = all.into_iter().collect::<Option<_>>().ok_or_else(damaged)?;
        Ok(Self { all, changed: BTreeMap::new() })
    }

    pub(crate) fn set(&mut self, key: &K, is_present: bool) {
        let has_changed = if is_present { self.all.insert(key.clone()) } else { self.all.remove(key) };
        if has_changed {
            self.changed.insert(key.clone(), is_present);
        }
    }

    pub(crate) fn after(&self, after: Option<&K>, count_max: usize) -> Vec<K> {
        let from = after.map_or(Unbounded, Excluded);
        self.all.range::<K, _>((from, Unbounded)).take(count_max).cloned().collect()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &K> {
        self.all.iter()
    }

    /// The keys from `first` on.
    pub(crate) fn iter_from(&self, first: K) -> impl Iterator<Item = &K> {
        self.all.range(first..)
    }

    pub(crate) fn has(&self, key: &K) -> bool {
        self.all.contains(key)
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    /// The number of keys added or removed since the last checkpoint began.
    pub(crate) fn changed_len(&self) -> usize {
        self.changed.len()
    }

    /// The changes that a checkpoint must write: keys in the cell's own table, and whether each exists.
    pub(crate) fn freeze(&mut self) -> impl Iterator<Item = (Vec<u8>, bool)> + use<K> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        changed.map(|(key, is_present)| ([K::PREFIX, &key.write()].concat(), is_present))
    }
}

/// Like [`Index`], for millions of keys: only recent changes are in memory. The keys must sort as their bytes do.
pub(crate) struct LargeIndex<K> {
    /// Since the last checkpoint began.
    changed: BTreeMap<K, bool>,
    /// In that checkpoint, until it is on disk.
    frozen: BTreeMap<K, bool>,
}

impl<K: IndexKey> LargeIndex<K> {
    pub(crate) fn new() -> Self {
        Self { changed: BTreeMap::new(), frozen: BTreeMap::new() }
    }

    pub(crate) fn set(&mut self, key: K, is_present: bool) {
        self.changed.insert(key, is_present);
    }

    /// The first keys from `first` to `last`, at most `count_max`.
    pub(crate) fn range(&self, disk: &Disk, first: &K, last: &K, count_max: usize) -> Result<Vec<K>, Error> {
        let recent = |key: &K| self.changed.get(key).or_else(|| self.frozen.get(key)).copied();
        let mut keys = BTreeSet::new();
        // The scan begins after its key, and a key's prefix precedes it.
        let mut before = [K::PREFIX, &first.write()].concat();
        before.pop();
        disk.scan(Part::Cell, &before, |key, _| {
            let Some(key) = key.strip_prefix(K::PREFIX).and_then(K::read).filter(|key| key <= last) else {
                return false;
            };
            keys.extend((key >= *first && recent(&key).is_none()).then_some(key));
            keys.len() < count_max
        })?;
        for layer in [&self.frozen, &self.changed] {
            let added = layer.range(first..=last).map(|(key, _)| key).filter(|key| recent(key) == Some(true));
            keys.extend(added.take(count_max).cloned());
        }
        Ok(keys.into_iter().take(count_max).collect())
    }

    /// See [`Index::freeze`].
    pub(crate) fn freeze(&mut self) -> impl Iterator<Item = (Vec<u8>, bool)> + use<K> {
        self.frozen = std::mem::take(&mut self.changed);
        self.frozen.clone().into_iter().map(|(key, is_present)| ([K::PREFIX, &key.write()].concat(), is_present))
    }

    pub(crate) fn drop_frozen(&mut self) {
        self.frozen.clear();
    }
}
