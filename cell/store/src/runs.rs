//! Sorted runs: the rows that recent checkpoints have written one after the other, instead of into the tree (ADR 0063).
//!
//! A run has the changes of one checkpoint, and takes precedence over older runs and the tree. All runs share one table, whose keys are
//! a run's number and the last key of a [chunk].

pub mod chunk;
mod filter;
mod writer;

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::ops::RangeBounds;
use std::sync::Mutex;

use redb::TableDefinition;

use self::chunk::Records;
use self::filter::{Filter, Probe};
pub(crate) use self::writer::RunWriter;
use super::guarded::{Guarded, Rows, Slice};
use super::key::hex;
use super::{Entity, KeyBytes};
use crate::Error;

pub(crate) const CHUNKS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("runs");
/// One row for each run, by its number.
pub(crate) const FILTERS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("runs/filters");

/// More than the entities of one log entry.
const ENTITIES: usize = 1_024;

/// A row's key, and its value as it is stored. `None`: the row is deleted.
pub(crate) type Record = (KeyBytes, Option<Vec<u8>>);

/// The runs of one checkpoint.
#[derive(Default)]
pub(crate) struct Runs {
    chunks: Option<Guarded>,
    /// Newest first.
    runs: Vec<Run>,
    /// Recent results of [`Self::with_entity_of`].
    entities: Vec<Mutex<Option<(Entity, u128)>>>,
}

struct Run {
    number: u32,
    filter: Filter,
    /// The last [`Runs::seek`] and its result. A walk passes many keys between two of one run.
    sought: Mutex<Option<(Vec<u8>, Option<KeyBytes>)>>,
}

impl Runs {
    /// Reads the filters that the view `before` does not have.
    pub(crate) fn open(chunks: Guarded, filters: &Guarded, before: &Self) -> Result<Self, Error> {
        let (mut runs, mut next) = (Vec::new(), Some(0));
        // The chunks name the runs, so that a filter cannot go missing undetected.
        while let Some(from) = next
            && let Some((key, _)) = chunks.from(Included(&chunk_key(from, &[])))?.next().transpose()?
        {
            let number = u32::from_be_bytes(*key.value().first_chunk().ok_or_else(|| damaged(key.value()))?);
            let filter = match before.runs.iter().find(|run| run.number == number) {
                Some(known) => known.filter.clone(),
                None => {
                    let key = number.to_be_bytes();
                    let filter = filters.get(&key)?.and_then(|bytes| Filter::read(&key, bytes.value()));
                    filter.ok_or_else(|| Error::Corrupt(format!("the filter of run {number} is damaged")))?
                }
            };
            runs.insert(0, Run { number, filter, sought: Mutex::default() });
            next = number.checked_add(1);
        }
        Ok(Self { chunks: Some(chunks), runs, entities: (0..ENTITIES).map(|_| Mutex::default()).collect() })
    }

    pub(crate) fn len(&self) -> usize {
        self.runs.len()
    }

    /// The newest record with this key.
    pub(crate) fn get(&self, key: &[u8]) -> Result<Option<Record>, Error> {
        for run in self.selected(Some(key)) {
            if let Some(record) = self.cursor(run, Included(key))?.next()?.filter(|(found, _)| found.as_slice() == key)
            {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    /// The first key at or after these bytes. Its row may be deleted.
    pub(crate) fn seek(&self, from: &[u8]) -> Result<Option<KeyBytes>, Error> {
        let mut first = None;
        for run in &self.runs {
            let mut sought = run.sought.lock().expect("no panic happens under this lock");
            let holds = |(at, next): &&(Vec<u8>, Option<KeyBytes>)| {
                at.as_slice() <= from && next.is_none_or(|next| from <= next.as_slice())
            };
            let next = match sought.as_ref().filter(holds) {
                Some((_, next)) => *next,
                None => sought.insert((from.to_vec(), self.cursor(run, Included(from))?.next()?.map(|(key, _)| key))).1,
            };
            first = first.into_iter().chain(next).min();
        }
        Ok(first)
    }

    /// The newest record of each key from `first` on. With a `head`, which is an entity and a kind of row, only the records that begin
    /// with it are complete.
    pub(crate) fn from(&self, first: Bound<&[u8]>, head: Option<&[u8]>) -> Result<Newest<'_>, Error> {
        let cursors = self.selected(head).map(|run| self.cursor(run, first)).collect::<Result<_, _>>()?;
        let mut newest = Newest { cursors, heads: BinaryHeap::new() };
        (0..newest.cursors.len()).try_for_each(|age| newest.advance(age))?;
        Ok(newest)
    }

    /// The runs that may have this key or head.
    fn selected(&self, by: Option<&[u8]>) -> impl Iterator<Item = &Run> + use<'_> {
        let (runs, probe) = match by.filter(|_| !self.runs.is_empty()) {
            Some(key) => (self.with_entity_of(key), Some(Probe::of(key))),
            None => (u128::MAX, None),
        };
        let with_entity = (0..).zip(&self.runs).filter(move |(age, _)| runs & bit(*age) != 0).map(|(_, run)| run);
        with_entity.filter(move |run| probe.is_none_or(|probe| run.filter.may_have(probe)))
    }

    /// A bit for each run that may have rows of a key's entity. Every filter costs a cache miss, and lookups come by entity.
    fn with_entity_of(&self, key: &[u8]) -> u128 {
        let entity = Entity::of_key(key).unwrap_or(Entity::CLUSTER);
        let probe = Probe::of(entity.as_bytes());
        let mut known = self.entities[probe.block(ENTITIES)].lock().expect("no panic happens under this lock");
        known.take_if(|(known, _)| *known != entity);
        let search = || {
            (0..).zip(&self.runs).fold(0, |runs, (age, run)| runs | (bit(age) * u128::from(run.filter.may_have(probe))))
        };
        known.get_or_insert_with(|| (entity, search())).1
    }

    fn cursor(&self, run: &Run, first: Bound<&[u8]>) -> Result<Cursor<'_>, Error> {
        let (Included(from) | Excluded(from)) = first else { return self.cursor(run, Included(&[])) };
        // A chunk that spans the key proves that the search was right, which saves reading the page before it.
        let spans = |key: &[u8], chunk: &[u8]| {
            let mut records = Records::default();
            key.starts_with(&run.number.to_be_bytes())
                && records.next(chunk).is_ok()
                && records.key().as_slice() <= from
        };
        let table = self.chunks.as_ref().expect("a run has chunks");
        let chunks = table.rows_from_unless(Included(&chunk_key(run.number, from)), spans)?;
        Ok(Cursor { number: run.number, chunks, chunk: None, first: first.map(<[u8]>::to_vec) })
    }
}

/// The records of one run.
struct Cursor<'t> {
    number: u32,
    chunks: Rows<'t>,
    chunk: Option<(Slice<'t>, Records)>,
    first: Bound<Vec<u8>>,
}

impl Cursor<'_> {
    fn next(&mut self) -> Result<Option<Record>, Error> {
        loop {
            if let Some((chunk, records)) = &mut self.chunk {
                let wanted = (self.first.as_ref().map(Vec::as_slice), Unbounded);
                while let Some(value) = records.next(chunk.value())? {
                    if RangeBounds::<[u8]>::contains(&wanted, records.key().as_slice()) {
                        return Ok(Some((records.key(), value.map(<[u8]>::to_vec))));
                    }
                }
            }
            let next = self.chunks.next().transpose()?;
            let Some((_, chunk)) = next.filter(|(key, _)| key.value().starts_with(&self.number.to_be_bytes())) else {
                return Ok(None);
            };
            self.chunk = Some((chunk, Records::default()));
        }
    }
}

/// See [`Runs::from`].
pub(crate) struct Newest<'t> {
    /// Newest first.
    cursors: Vec<Cursor<'t>>,
    /// The next record of each cursor, with the cursor's index.
    heads: BinaryHeap<Reverse<Head>>,
}

type Head = (KeyBytes, usize, Option<Vec<u8>>);

impl Newest<'_> {
    pub(crate) fn peek(&self) -> Option<&[u8]> {
        self.heads.peek().map(|Reverse((key, ..))| key.as_slice())
    }

    pub(crate) fn next(&mut self) -> Result<Option<Record>, Error> {
        let Some(Reverse((key, age, value))) = self.heads.pop() else { return Ok(None) };
        self.advance(age)?;
        while self.peek() == Some(key.as_slice())
            && let Some(Reverse((_, older, _))) = self.heads.pop()
        {
            self.advance(older)?;
        }
        Ok(Some((key, value)))
    }

    fn advance(&mut self, age: usize) -> Result<(), Error> {
        self.heads.extend(self.cursors[age].next()?.map(|(key, value)| Reverse((key, age, value))));
        Ok(())
    }
}

/// There are fewer runs than bits. Any others would share the last one.
fn bit(age: u32) -> u128 {
    1 << age.min(u128::BITS - 1)
}

fn chunk_key(run: u32, last: &[u8]) -> Vec<u8> {
    [&run.to_be_bytes(), last].concat()
}

fn damaged(key: &[u8]) -> Error {
    Error::Corrupt(format!("a chunk of a run is damaged at key {}", hex(key)))
}
