//! A parsed listing. The modules `chain`, `summary` and `retention` add the pure functions over it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, Timestamp};

use crate::name::{BaseName, LogName, Name, NoteName};
use crate::store::{self, Listed, Store};

/// Objects with foreign names are ignored, and therefore never deleted.
#[derive(Debug, Clone, Default)]
pub struct Catalog {
    pub(crate) cells: BTreeMap<CellName, CellObjects>,
    /// Oldest first.
    pub(crate) notes: Vec<NoteName>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct CellObjects {
    /// Sorted by era, index and time.
    pub(crate) bases: Vec<Base>,
    /// Sorted by era and first index. Among those with the same first index, a heartbeat comes first, and then the
    /// longest.
    pub(crate) logs: Vec<StoredLog>,
}

#[derive(Debug, Clone)]
pub(crate) struct StoredLog {
    pub(crate) name: LogName,
    pub(crate) len: u64,
}

#[derive(Debug, Clone)]
pub(crate) struct Base {
    pub(crate) name: BaseName,
    pub(crate) chunks: BTreeSet<u32>,
    pub(crate) is_done: bool,
    pub(crate) len: u64,
}

impl Catalog {
    pub fn new(listing: &[Listed]) -> Self {
        let mut catalog = Self::default();
        let mut bases = BTreeMap::new();
        for Listed { name, len } in listing {
            match Name::parse(name) {
                Some(Name::Chunk { base, number }) => add(&mut bases, base, *len).chunks.extend([number]),
                Some(Name::Done(base)) => add(&mut bases, base, *len).is_done = true,
                Some(Name::Log(name)) => catalog.entry(&name.writer.cell).logs.push(StoredLog { name, len: *len }),
                Some(Name::Note(note)) => catalog.notes.push(note),
                Some(Name::Cluster) | None => {}
            }
        }
        for base in bases.into_values() {
            catalog.entry(&base.name.writer.cell).bases.push(base);
        }
        for cell in catalog.cells.values_mut() {
            cell.bases.sort_by_key(|Base { name, .. }| (name.writer.era, name.index, name.time));
            cell.logs.sort_by_key(|StoredLog { name, .. }| {
                (name.writer.era, name.first, !name.is_heartbeat(), Reverse(name.last), name.until)
            });
        }
        catalog.notes.sort();
        catalog
    }

    /// The cells that have any object, including decommissioned ones.
    pub fn cells(&self) -> impl Iterator<Item = &CellName> {
        self.cells.keys()
    }

    /// The highest era of any object of the cell.
    pub fn highest_era(&self, cell: &CellName) -> Option<u64> {
        let objects = self.cells.get(cell)?;
        let base_era = objects.bases.last().map(|base| base.name.writer.era);
        base_era.max(objects.logs.last().map(|log| log.name.writer.era))
    }

    /// The `done` or log object with the highest index in an era, whether or not a chain reaches it. A new leader
    /// compares its own digest with that object's.
    pub fn tip(&self, cell: &CellName, era: u64) -> Option<Tip> {
        let objects = self.cells.get(cell)?;
        let mut bases = objects.done_bases().filter(|base| base.name.writer.era == era);
        let base = bases.next_back().map(|base| Tip::Base(base.name.clone()));
        let log = objects.logs_of(era).iter().max_by_key(|log| (log.name.last, log.name.until));
        base.into_iter().chain(log.map(|log| Tip::Log(log.name.clone()))).max_by_key(Tip::index)
    }

    /// The notes from `time` on, oldest first.
    pub fn notes_since(&self, time: Timestamp) -> &[NoteName] {
        &self.notes[self.notes.partition_point(|note| note.time < time)..]
    }

    fn entry(&mut self, cell: &CellName) -> &mut CellObjects {
        self.cells.entry(cell.clone()).or_default()
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Tip {
    Base(BaseName),
    Log(LogName),
}

impl Tip {
    pub fn index(&self) -> u64 {
        match self {
            Self::Base(base) => base.index,
            Self::Log(log) => log.last,
        }
    }
}

impl CellObjects {
    pub(crate) fn done_bases(&self) -> impl DoubleEndedIterator<Item = &Base> {
        self.bases.iter().filter(|base| base.is_done)
    }

    pub(crate) fn complete_bases(&self) -> impl DoubleEndedIterator<Item = &Base> {
        self.bases.iter().filter(|base| base.is_complete())
    }

    pub(crate) fn logs_of(&self, era: u64) -> &[StoredLog] {
        let start = self.logs.partition_point(|log| log.name.writer.era < era);
        &self.logs[start..self.logs.partition_point(|log| log.name.writer.era <= era)]
    }
}

impl Base {
    /// A listing cannot show that chunks at the end are missing. Only `done` has their number.
    pub(crate) fn missing_chunk(&self) -> Option<u32> {
        (1..=self.chunks.last().copied().unwrap_or(1)).find(|number| !self.chunks.contains(number))
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.is_done && self.missing_chunk().is_none()
    }

    /// `done` comes first, so that a partly deleted base does not appear complete.
    pub(crate) fn names(&self) -> impl Iterator<Item = String> {
        let done = self.is_done.then(|| self.name.done());
        done.into_iter().chain(self.chunks.iter().map(|&number| self.name.chunk(number)))
    }
}

fn add(bases: &mut BTreeMap<BaseName, Base>, name: BaseName, len: u64) -> &mut Base {
    let base = bases.entry(name.clone()).or_insert(Base { name, chunks: BTreeSet::new(), is_done: false, len: 0 });
    base.len += len;
    base
}

/// Lists a cell's newest base and the log from there on, with a few requests however many older objects there are.
pub async fn list_newest(store: &dyn Store, cell: &CellName) -> Result<Vec<Listed>, store::Error> {
    let mut listed = Vec::new();
    for era in store.folders(&crate::cell_prefix(cell)).await?.iter().rev() {
        let mut index = None;
        for base in store.folders(&format!("{era}base/")).await?.iter().rev() {
            let objects = store.list(base).await?;
            index = objects.iter().find_map(|object| match Name::parse(&object.name)? {
                Name::Done(base) => Some(base.index),
                _ => None,
            });
            listed.extend(objects);
            if index.is_some() {
                break;
            }
        }
        listed.extend(list_log(store, &format!("{era}log/"), index.unwrap_or(0)).await?);
        if index.is_some() {
            break;
        }
    }
    Ok(listed)
}

/// Names sort by their first entry, so this searches backwards for an object that begins at or before entry `index`.
async fn list_log(store: &dyn Store, folder: &str, index: u64) -> Result<Vec<Listed>, store::Error> {
    let bound = |index: u64| format!("{folder}{index:016}");
    let mut distance = 1_024_u64;
    while distance < index {
        let next = store.list_after(folder, &bound(index - distance), 1).await?;
        if next.first().is_some_and(|next| next.name < bound(index + 1)) {
            break;
        }
        distance = distance.saturating_mul(16);
    }
    store.list_after(folder, &bound(index.saturating_sub(distance)), usize::MAX).await
}
