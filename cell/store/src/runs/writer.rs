//! Adds a run, and removes folded keys from the older ones, inside a transaction.

use std::ops::Bound::Included;

use redb::ReadableTable;

use super::chunk::{self, Builder};
use super::filter::{Filter, Probe};
use super::{CHUNKS, FILTERS, Runs, chunk_key};
use crate::Error;
use crate::guarded::storage;
use crate::key::head_of;
use crate::sizes::{Slices, slice_of};
use crate::{Entity, KeyBytes};

type Table<'t> = redb::Table<'t, &'static [u8], &'static [u8]>;

pub(crate) struct RunWriter<'t> {
    chunks: Table<'t>,
    filters: Table<'t>,
    /// The number of the new run.
    number: u32,
    chunk: Builder,
    last: KeyBytes,
    probes: Vec<Probe>,
    /// The bytes by which the chunks have grown.
    growth: i64,
}

impl<'t> RunWriter<'t> {
    /// `runs` are those that the transaction begins with.
    pub(crate) fn open(write: &'t redb::WriteTransaction, runs: &Runs) -> Result<Self, Error> {
        let open = |table| write.open_table(table).map_err(storage);
        let (number, (chunk, last, probes, growth)) =
            (runs.runs.first().map_or(0, |run| run.number + 1), Default::default());
        Ok(Self { chunks: open(CHUNKS)?, filters: open(FILTERS)?, number, chunk, last, probes, growth })
    }

    /// Removes the records of these slices, and the runs that have no others. Must precede [`Self::push`].
    pub(crate) fn remove(&mut self, runs: &Runs, slices: &Slices, between: impl Fn()) -> Result<(), Error> {
        let Some(view) = &runs.chunks else { return Ok(()) };
        for run in &runs.runs {
            let number = run.number.to_be_bytes();
            for row in view.from(Included(&chunk_key(run.number, &slices.start().to_be_bytes())))? {
                between();
                let (key, chunk) = row?;
                let mut records = chunk::records(chunk.value())?;
                if !key.value().starts_with(&number) || slice_of(records[0].0.as_slice()) > *slices.end() {
                    break;
                }
                self.chunks.remove(key.value()).map_err(storage)?;
                self.growth -= (key.value().len() + chunk.value().len()) as i64;
                records.retain(|(key, _)| !slices.contains(&slice_of(key.as_slice())));
                records.into_iter().for_each(|(key, value)| self.chunk.push(key, value));
                self.flush(run.number)?;
            }
            let first = self.chunks.range(number.as_slice()..).map_err(storage)?.next().transpose().map_err(storage)?;
            if first.is_none_or(|(key, _)| !key.value().starts_with(&number)) {
                self.filters.remove(number.as_slice()).map_err(storage)?;
            }
        }
        Ok(())
    }

    /// Appends a record to the new run. Keys must ascend.
    pub(crate) fn push(&mut self, key: KeyBytes, value: Option<&[u8]>) -> Result<(), Error> {
        if !self.chunk.has_room_for(key.as_slice(), value) {
            self.flush(self.number)?;
        }
        self.chunk.push(key, value);
        let entity = Entity::of_key(key.as_slice());
        let is_first = entity != Entity::of_key(self.last.as_slice());
        self.probes.extend(entity.filter(|_| is_first).map(|entity| Probe::of(entity.as_bytes())));
        let head = head_of(key.as_slice());
        if head != head_of(self.last.as_slice()) && head != key.as_slice() {
            self.probes.push(Probe::of(head));
        }
        self.probes.push(Probe::of(key.as_slice()));
        self.last = key;
        Ok(())
    }

    /// Returns the bytes by which the runs have grown.
    pub(crate) fn finish(mut self) -> Result<i64, Error> {
        self.flush(self.number)?;
        if !self.probes.is_empty() {
            let key = self.number.to_be_bytes();
            self.filters.insert(key.as_slice(), Filter::of(&self.probes).write(&key).as_slice()).map_err(storage)?;
        }
        Ok(self.growth)
    }

    fn flush(&mut self, run: u32) -> Result<(), Error> {
        if let Some((key, chunk)) = self.chunk.take(run) {
            self.chunks.insert(key.as_slice(), chunk.as_slice()).map_err(storage)?;
            self.growth += (key.len() + chunk.len()) as i64;
        }
        Ok(())
    }
}
