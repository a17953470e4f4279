//! A frozen generation of every table, which another thread writes in one durable commit.

use std::collections::VecDeque;
use std::iter::Peekable;
use std::sync::Arc;

use cell_types::Level;

use super::Disk;
use super::disk::{Changed, Part, ReadAhead, RowChange, format_at};
use super::generation::Generation;
use super::key::KeyBytes;
use super::kind::Kind;
use super::layers::Freeze;
use super::slot::{Origin, Slot};
use crate::Error;

/// An entity's changes of this weight are cheaper to write to the tree at once than to write twice. A small row weighs 1.
const DENSE_WEIGHT: usize = 128;
const BLOCK_WEIGHT: usize = 12;

/// The changes that make the state durable as of the start of the checkpoint.
///
/// If [`Self::write`] fails, the process must exit. The disk's contents are then unknown, and a second fsync would not
/// reveal them.
pub struct Checkpoint {
    disk: Arc<Disk>,
    frozen: Vec<(&'static Kind, Arc<Generation>)>,
    /// Decides the format of the file.
    level: Level,
    own: OwnRows,
    /// The previous generation. Freeing it takes as long as writing it, so the checkpoint's thread does that too, one
    /// row per step.
    old: Vec<Generation>,
    /// Whether it also takes a step of the file's conversion.
    pub converts: bool,
    /// It mostly holds imported rows. Those do not change again soon, so a run would only write them twice.
    pub is_import: bool,
}

/// Keys and values of the cell's own table; `None` deletes. An index can have a million, so they are made only when they are written.
type OwnRows = Box<dyn Iterator<Item = (Vec<u8>, Option<Vec<u8>>)> + Send>;

/// A checkpoint that is durable.
#[must_use = "the tables must switch to it"]
pub struct WrittenCheckpoint {
    /// The view of what was written.
    pub disk: Arc<Disk>,
}

impl Checkpoint {
    pub fn new(disk: Arc<Disk>, level: Level, own: OwnRows) -> Self {
        Self { disk, frozen: Vec::new(), level, own, old: Vec::new(), converts: false, is_import: false }
    }

    /// Adds a table's frozen generation, and the one before it.
    pub fn add(&mut self, Freeze { kind, frozen, old }: Freeze) {
        self.frozen.push((kind, frozen));
        self.old.extend(Arc::into_inner(old));
    }

    /// Reads that make [`Self::write`] faster on a slow disk, in at most this many parts.
    pub fn read_ahead(&self, parts: usize) -> Vec<ReadAhead> {
        self.disk.read_ahead(parts)
    }

    /// Writes everything in key order, and fsyncs; blocks.
    pub fn write(self) -> Result<WrittenCheckpoint, Error> {
        self.write_in_steps(|| {})
    }

    /// As [`Self::write`]; calls `between` from row to row, where it holds nothing that readers of the state wait for.
    pub fn write_in_steps(self, between: impl Fn()) -> Result<WrittenCheckpoint, Error> {
        self.old.into_iter().flat_map(Generation::into_slots).for_each(|_| between());
        let disk = self.disk.write(|writer| {
            let format = format_at(self.level);
            if format > self.disk.format() {
                writer.set_format(format)?;
            }
            if self.converts {
                self.disk.convert(writer, &between)?;
            }
            let mut tables: Vec<_> = self
                .frozen
                .iter()
                .map(|(kind, table)| table.sorted().map(|(key, slot)| FrozenRow { kind, key, slot }).peekable())
                .collect();
            tables.retain_mut(|rows| rows.peek().is_some());
            let (mut entity, mut is_dense) = (VecDeque::new(), false);
            let next = |value: &mut Vec<u8>| {
                between();
                if entity.is_empty() {
                    is_dense = next_entity(&mut tables, &mut entity);
                }
                let FrozenRow { kind, key, slot } = entity.pop_front()?;
                let row = slot.value.as_ref().map(|row| row.encode(kind, key, value));
                let change = if row.is_some() { RowChange::Put(*key) } else { RowChange::Delete(*key) };
                Some(Changed { change, is_dense, is_new: matches!(slot.origin, Origin::Free | Origin::Unused) })
            };
            let scattered = if self.is_import { 0 } else { self.frozen.iter().map(|(_, table)| table.len()).sum() };
            self.disk.change_rows(writer, scattered, next, &between)?;
            for (key, row) in self.own {
                between();
                match row {
                    Some(row) => writer.put(Part::Cell, &key, &row)?,
                    None => writer.delete(Part::Cell, &key)?,
                }
            }
            Ok(())
        })?;
        Ok(WrittenCheckpoint { disk })
    }
}

struct FrozenRow<'a> {
    kind: &'a Kind,
    key: &'a KeyBytes,
    slot: &'a Slot,
}

impl FrozenRow<'_> {
    /// See [`DENSE_WEIGHT`].
    fn weight(&self) -> usize {
        match self.slot.origin {
            Origin::Moved => DENSE_WEIGHT,
            _ if self.kind.layout.is_block => BLOCK_WEIGHT,
            _ => 1,
        }
    }
}

/// Takes the rows of the first entity out of all tables, in key order. Returns whether they are dense.
fn next_entity<'a>(
    tables: &mut [Peekable<impl Iterator<Item = FrozenRow<'a>>>],
    rows: &mut VecDeque<FrozenRow<'a>>,
) -> bool {
    let first = tables.iter_mut().filter_map(|table| Some(table.peek()?.key.entity())).min();
    for table in tables {
        rows.extend(std::iter::from_fn(|| table.next_if(|row| Some(row.key.entity()) == first)));
    }
    rows.make_contiguous().sort_by_key(|row| row.key);
    rows.iter().map(FrozenRow::weight).sum::<usize>() >= DENSE_WEIGHT
}
