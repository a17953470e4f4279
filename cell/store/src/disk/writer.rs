//! Changing the state file inside one transaction.

use std::ops::Bound::Excluded;

use redb::{ReadableTable, ReadableTableMetadata};

use super::fold::FoldPosition;
use super::tally::Tally;
use super::values::Values;
use super::{
    Bytes, CELL, CONVERTED_KEY, FOLD_KEY, FORMAT_KEY, LOCAL, PACKED_FORMAT, PEAK_KEY, POSITION_KEY, PROGRESS_KEY, Part,
    ROWS, SAVED_KEY, SIZES, UNFOLDED_KEY, format_of, local_value, number,
};
use crate::Error;
use crate::codec;
use crate::guarded::storage;
use crate::key::KeyBytes;
use crate::pack::Effort;
use crate::schema::Schema;
use crate::sizes::SizesRow;
use crate::stub::{Lengths, Stub};

/// Few such rows share a page, so nearly each new one splits a leaf and rewrites its branch page.
const LARGE_ROW_LEN: usize = 1 << 10;

/// The limit of bytes that are inserted into the tree together. That takes a fraction of a millisecond, during which a
/// checkpoint cannot pause.
const BULK_LEN_MAX: usize = 128 << 10;

/// The change to the row with this key.
#[derive(Clone, Copy)]
pub enum RowChange {
    Put(KeyBytes),
    Delete(KeyBytes),
}

/// The tables inside a transaction.
pub struct Writer<'t> {
    pub(super) transaction: &'t redb::WriteTransaction,
    rows: redb::Table<'t, Bytes, Bytes>,
    values: Values<'t>,
    local: redb::Table<'t, Bytes, Bytes>,
    cell: redb::Table<'t, Bytes, Bytes>,
    sizes: redb::Table<'t, Bytes, Bytes>,
    pub(super) tally: Tally,
    /// For the stub of one row.
    buffer: Vec<u8>,
    /// See [`CONVERTED_KEY`].
    is_converting: bool,
}

impl<'t> Writer<'t> {
    pub(super) fn open(write: &'t redb::WriteTransaction, schema: &'static Schema) -> Result<Self, Error> {
        let open = |table| write.open_table(table).map_err(storage);
        let (rows, local, cell, sizes) = (open(ROWS)?, open(LOCAL)?, open(CELL)?, open(SIZES)?);
        let values = Values::open(write, schema, format_of(&cell)?)?;
        let is_converting = local_value(&local, CONVERTED_KEY)?.is_some();
        let (tally, buffer) = Default::default();
        Ok(Self { transaction: write, rows, values, local, cell, sizes, tally, buffer, is_converting })
    }

    /// The file's format. `None` until it has one.
    pub(super) fn format(&self) -> Option<u32> {
        self.values.format
    }

    pub fn set_format(&mut self, format: u32) -> Result<(), Error> {
        self.put(Part::Cell, FORMAT_KEY, &format.to_be_bytes())
    }

    /// Records that the rows have had this many bytes.
    pub(super) fn set_peak(&mut self, bytes: u64) -> Result<(), Error> {
        self.local.insert(PEAK_KEY, bytes.to_be_bytes().as_slice()).map(drop).map_err(storage)
    }

    pub(super) fn set_fold_position(&mut self, position: FoldPosition) -> Result<(), Error> {
        self.local.insert(FOLD_KEY, position.to_bytes().as_slice()).map(drop).map_err(storage)
    }

    /// Moves a record of a run into the tree, which changes nothing for readers.
    pub(super) fn fold_row(&mut self, key: &[u8], row: Option<&[u8]>) -> Result<(), Error> {
        match row {
            Some(row) => self.put_row(key, row, false).map(drop),
            None => self.remove_row(key, false).map(drop),
        }
    }

    /// `None` ends the conversion.
    pub(super) fn set_converted_upto(&mut self, key: Option<&[u8]>) -> Result<(), Error> {
        self.is_converting = key.is_some();
        match key {
            Some(key) => self.local.insert(CONVERTED_KEY, key).map(drop).map_err(storage),
            None => self.local.remove(CONVERTED_KEY).map(drop).map_err(storage),
        }
    }

    /// From here on, rows are packed with [`Effort::High`].
    pub(super) fn pack_all(&mut self) {
        self.values.effort = Effort::High;
    }

    /// Stores an unchanged row again if it can be packed.
    pub(super) fn pack_row(&mut self, key: &[u8], row: &[u8]) -> Result<(), Error> {
        let effort = std::mem::replace(&mut self.values.effort, Effort::High);
        if self.values.packing(key, row).is_some() {
            self.put_row(key, row, false)?;
        }
        self.values.effort = effort;
        Ok(())
    }

    pub fn put(&mut self, part: Part, key: &[u8], value: &[u8]) -> Result<(), Error> {
        self.tally.note_key(part, key);
        match part {
            Part::Cell => drop(self.cell.insert(key, value).map_err(storage)?),
            Part::Rows => drop(self.put_row(key, value, true)?),
        }
        // A snapshot brings the format as one of its rows.
        if (part, key) == (Part::Cell, FORMAT_KEY) {
            let before = std::mem::replace(&mut self.values.format, format_of(&self.cell)?);
            let begins_to_pack = before < Some(PACKED_FORMAT) && self.values.format >= Some(PACKED_FORMAT);
            if begins_to_pack && !self.rows.is_empty().map_err(storage)? {
                self.set_converted_upto(Some(&[]))?;
            }
        }
        Ok(())
    }

    /// Returns whether the row is new. For `is_news`, see [`Tally::note_tree`].
    fn put_row(&mut self, key: &[u8], row: &[u8], is_news: bool) -> Result<bool, Error> {
        // redb merges leaves only when a key is removed. A stub that merely replaced an unpacked block would keep the block's page.
        let may_shrink = self.is_converting && self.values.packing(key, row).is_some();
        let was_removed = (may_shrink || self.values.is_split(key, row)) && self.remove_row(key, is_news)?;
        let (value, now) = self.values.store(key, row, &mut self.buffer)?;
        let replaced = self.rows.insert(key, value).map_err(storage)?;
        let before = replaced.map(|replaced| self.values.release(key, replaced.value())).transpose()?;
        self.tally.note_tree(key, before, Some(now), is_news);
        Ok(before.is_none() && !was_removed)
    }

    /// Returns whether the row existed.
    fn remove_row(&mut self, key: &[u8], is_news: bool) -> Result<bool, Error> {
        let removed = self.rows.remove(key).map_err(storage)?;
        let before = removed.map(|removed| self.values.release(key, removed.value())).transpose()?;
        self.tally.note_tree(key, before, None, is_news);
        Ok(before.is_some())
    }

    /// Applies the changes that `next` yields to [`Part::Rows`]. `next` leaves each value in the buffer, and the keys
    /// ascend. New rows that follow a large one with no stored row in between are inserted together, which covers
    /// nearly all rows of an incoming range.
    pub(super) fn change_rows(
        &mut self,
        mut next: impl FnMut(&mut Vec<u8>, &mut Tally) -> Result<Option<RowChange>, Error>,
    ) -> Result<(), Error> {
        let mut row = Vec::new();
        let mut change = next(&mut row, &mut self.tally)?;
        while let Some(first) = change {
            let bulk_after = match first {
                RowChange::Put(key) => {
                    self.tally.note_key(Part::Rows, key.as_slice());
                    (self.put_row(key.as_slice(), &row, true)? && row.len() >= LARGE_ROW_LEN).then_some(key)
                }
                RowChange::Delete(key) => self.delete(Part::Rows, key.as_slice()).map(|()| None)?,
            };
            change = next(&mut row, &mut self.tally)?;
            let Some(after) = bulk_after else { continue };
            let (mut cursor, mut len) = (self.rows.lower_bound_mut(Excluded(after.as_slice())).map_err(storage)?, 0);
            // Known beforehand, because a block is in its heap before the cursor could refuse its stub.
            let stored_next = cursor.peek_next().map_err(storage)?.map(|(key, _)| key.value().to_vec());
            while let Some(RowChange::Put(key)) = change
                && len < BULK_LEN_MAX
                && stored_next.as_deref().is_none_or(|stored| key.as_slice() < stored)
            {
                let key = key.as_slice();
                let (value, now) = self.values.store(key, &row, &mut self.buffer)?;
                cursor.insert_before(key, value).map_err(storage)?;
                self.tally.note_tree(key, None, Some(now), true);
                self.tally.note_key(Part::Rows, key);
                len += key.len() + value.len();
                change = next(&mut row, &mut self.tally)?;
            }
            cursor.close().map_err(storage)?;
        }
        Ok(())
    }

    pub fn delete(&mut self, part: Part, key: &[u8]) -> Result<(), Error> {
        self.tally.note_key(part, key);
        match part {
            Part::Cell => self.cell.remove(key).map(drop).map_err(storage),
            Part::Rows => self.remove_row(key, true).map(drop),
        }
    }

    /// The bytes of the position's row; none before the first checkpoint.
    fn position(&self) -> Result<Vec<u8>, Error> {
        Ok(self.cell.get(POSITION_KEY).map_err(storage)?.map_or_else(Vec::new, |value| value.value().to_vec()))
    }

    pub(super) fn is_counted(&self) -> Result<bool, Error> {
        let position = self.position()?;
        Ok(self.sizes.get(POSITION_KEY).map_err(storage)?.is_some_and(|counted_at| counted_at.value() == position))
    }

    pub(super) fn recount(&mut self) -> Result<(), Error> {
        self.sizes.retain(|_, _| false).map_err(storage)?;
        self.local.remove(SAVED_KEY).map_err(storage)?;
        for row in self.rows.iter().map_err(storage)? {
            let (key, value) = row.map_err(storage)?;
            let stub = Stub::read(key.value(), value.value())?.map(|(stub, _)| stub);
            self.tally.note_tree(key.value(), None, Some(Lengths::of(stub, value.value().len())), true);
        }
        Ok(())
    }

    /// What [`super::Disk::total_bytes`] will be after the commit.
    pub(super) fn total_bytes(&self) -> Result<u64, Error> {
        let mut total = 0;
        for byte in 0..=u8::MAX {
            total += self.stored_sizes(byte)?.0.values().sum::<u64>();
        }
        Ok(total.saturating_add_signed(self.tally.growth.total()))
    }

    fn stored_sizes(&self, byte: u8) -> Result<SizesRow, Error> {
        let stored = self.sizes.get(&[byte][..]).map_err(storage)?;
        stored.map_or_else(|| Ok(SizesRow::default()), |value| codec::decode(&[byte], value.value()))
    }

    /// Writes what is pending, and the sizes.
    pub(super) fn finish(mut self) -> Result<(), Error> {
        self.values.flush()?;
        for (key, more) in [(SAVED_KEY, self.tally.saved_bytes), (UNFOLDED_KEY, self.tally.unfolded_rows)] {
            if more != 0 {
                let sum = i64::from_be_bytes(number(local_value(&self.local, key)?)).saturating_add(more);
                self.local.insert(key, sum.to_be_bytes().as_slice()).map_err(storage)?;
            }
        }
        let mut value = Vec::new();
        for byte in self.tally.growth.keys() {
            let key = &[byte][..];
            codec::encode(key, &self.tally.growth.grown(byte, self.stored_sizes(byte)?), &mut value);
            self.sizes.insert(key, value.as_slice()).map_err(storage)?;
        }
        let position = self.position()?;
        self.sizes.insert(POSITION_KEY, position.as_slice()).map_err(storage)?;
        Ok(())
    }

    /// Rows of both tables, without the mark of a snapshot being received.
    pub fn row_count(&self) -> Result<u64, Error> {
        let mark = u64::from(self.progress()?.is_some());
        Ok(self.rows.len().map_err(storage)? + self.cell.len().map_err(storage)? - mark)
    }

    pub fn progress(&self) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.cell.get(PROGRESS_KEY).map_err(storage)?.map(|value| value.value().to_vec()))
    }

    pub fn set_progress(&mut self, progress: Option<&[u8]>) -> Result<(), Error> {
        match progress {
            Some(progress) => self.put(Part::Cell, PROGRESS_KEY, progress),
            None => self.delete(Part::Cell, PROGRESS_KEY),
        }
    }
}
