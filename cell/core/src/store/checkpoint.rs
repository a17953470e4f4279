//! A frozen generation of every table, which another thread writes in one durable commit.

use std::iter::Peekable;
use std::sync::Arc;

use super::Disk;
use super::codec::{self, Row};
use super::disk::{Part, RowChange, format_at};
use super::generation::Generation;
use super::key::{KeyBytes, RowKey};
use super::table::Freeze;
use crate::Error;
use crate::cell::{Cell, Position};
use crate::transfer::Transfers;

/// The changes that make the state durable as of the start of the checkpoint.
///
/// If [`Self::write`] fails, the process must exit. The disk's contents are then unknown, and a second fsync would not
/// reveal them.
pub struct Checkpoint {
    disk: Arc<Disk>,
    frozen: Vec<Arc<dyn Frozen>>,
    cell: Cell,
    position: Position,
    transfers: Transfers,
    indexed: IndexRows,
    /// The previous generation. Freeing it takes as long as writing it, so the checkpoint's thread does that too, one
    /// row per step.
    old: Vec<Box<dyn Iterator<Item = ()> + Send>>,
    /// Whether it also takes a step of the file's conversion.
    pub(crate) converts: bool,
}

/// Keys and values of the indexes; `None` deletes. A backlog has a million, so they are made only when they are written.
type IndexRows = Box<dyn Iterator<Item = (Vec<u8>, Option<Vec<u8>>)> + Send>;

/// A checkpoint that is durable.
#[must_use = "the next checkpoint begins only after `State::end_checkpoint`"]
pub struct WrittenCheckpoint {
    /// The view of what was written.
    pub(crate) disk: Arc<Disk>,
    pub(crate) position: Position,
}

impl Checkpoint {
    pub(crate) fn new(
        disk: Arc<Disk>,
        (cell, position, transfers): (Cell, Position, Transfers),
        indexed: IndexRows,
    ) -> Self {
        Self { disk, frozen: Vec::new(), cell, position, transfers, indexed, old: Vec::new(), converts: false }
    }

    /// Adds a table's frozen generation, and the one before it.
    pub(crate) fn add<K, V>(&mut self, freeze: Freeze<K, V>)
    where
        K: RowKey + Send + Sync + 'static,
        V: Row + Send + Sync + 'static,
    {
        self.frozen.push(freeze.frozen);
        let freeing = Arc::into_inner(freeze.old).into_iter().flat_map(Generation::into_slots).map(drop);
        self.old.push(Box::new(freeing));
    }

    /// Writes everything in key order, and fsyncs; blocks.
    pub fn write(self) -> Result<WrittenCheckpoint, Error> {
        self.write_in_steps(|| {})
    }

    /// As [`Self::write`]; calls `between` from row to row, where it holds nothing that readers of the state wait for.
    pub fn write_in_steps(self, between: impl Fn()) -> Result<WrittenCheckpoint, Error> {
        self.old.into_iter().flatten().for_each(|()| between());
        let disk = self.disk.write(|writer| {
            let format = format_at(self.cell.settings.level);
            if format > self.disk.format() {
                writer.set_format(format)?;
            }
            if self.converts {
                self.disk.convert(writer, &between)?;
            }
            let mut tables: Vec<_> = self.frozen.iter().map(|table| table.rows().peekable()).collect();
            writer.change_rows(|value| {
                between();
                let (key, write) = next_row(&mut tables)?;
                Some(if write(value) { RowChange::Put(key) } else { RowChange::Delete(key) })
            })?;
            let mut value = Vec::new();
            codec::encode(Cell::KEY, &self.cell, &mut value);
            writer.put(Part::Cell, Cell::KEY, &value)?;
            codec::encode(Transfers::KEY, &self.transfers, &mut value);
            writer.put(Part::Cell, Transfers::KEY, &value)?;
            for (key, row) in self.indexed {
                between();
                match row {
                    Some(row) => writer.put(Part::Cell, &key, &row)?,
                    None => writer.delete(Part::Cell, &key)?,
                }
            }
            codec::encode(Position::KEY, &self.position, &mut value);
            writer.put(Part::Cell, Position::KEY, &value)
        })?;
        Ok(WrittenCheckpoint { disk, position: self.position })
    }
}

/// Writes a row's bytes into a buffer; false if the row is deleted.
type WriteRow<'a> = Box<dyn Fn(&mut Vec<u8>) -> bool + 'a>;
type Rows<'a> = Box<dyn Iterator<Item = (KeyBytes, WriteRow<'a>)> + 'a>;

/// A type-erased generation.
trait Frozen: Send + Sync {
    fn rows(&self) -> Rows<'_>;
}

impl<K: RowKey + Send + Sync, V: Row + Send + Sync> Frozen for Generation<K, V> {
    fn rows(&self) -> Rows<'_> {
        Box::new(self.sorted().into_iter().map(|(key, slot)| {
            let key = key.to_bytes();
            let write: WriteRow<'_> = Box::new(move |out| match &slot.value {
                Some(value) => {
                    value.encode(key.as_slice(), out);
                    true
                }
                None => false,
            });
            (key, write)
        }))
    }
}

/// The smallest key of all tables. No two tables share one.
fn next_row<'a>(tables: &mut [Peekable<Rows<'a>>]) -> Option<(KeyBytes, WriteRow<'a>)> {
    let heads = tables.iter_mut().enumerate().filter_map(|(n, rows)| rows.peek().map(|(key, _)| (*key, n)));
    let (_, n) = heads.min_by(|(one, _), (other, _)| one.as_slice().cmp(other.as_slice()))?;
    tables[n].next()
}
