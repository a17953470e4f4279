//! Changing the state file inside one transaction.

use std::ops::Bound::Excluded;

use redb::{ReadableTable, ReadableTableMetadata};

use super::rewrite::Key;
use super::values::Values;
use super::{
    Bytes, CELL, CONVERTED_KEY, FORMAT_KEY, LOCAL, PACKED_FORMAT, PEAK_KEY, PROGRESS_KEY, Part, ROWS, SAVED_KEY, SIZES,
    format_of, local_value, number,
};
use crate::Error;
use crate::cell::Position;
use crate::store::codec;
use crate::store::guarded::storage;
use crate::store::key::KeyBytes;
use crate::store::pack::Effort;
use crate::store::sizes::{Growth, SizesRow};
use crate::store::stub::{Lengths, Stub};

/// Few such rows share a page, so nearly each new one splits a leaf and rewrites its branch page.
const LARGE_ROW_LEN: usize = 1 << 10;

/// The limit of bytes that are inserted into the tree together. That takes a fraction of a millisecond, during which a
/// checkpoint cannot pause.
const RUN_LEN_MAX: usize = 128 << 10;

/// The change to the row with this key.
#[derive(Clone, Copy)]
pub(crate) enum RowChange {
    Put(KeyBytes),
    Delete(KeyBytes),
}

/// The tables inside a transaction.
pub(crate) struct Writer<'t> {
    rows: redb::Table<'t, Bytes, Bytes>,
    values: Values<'t>,
    local: redb::Table<'t, Bytes, Bytes>,
    cell: redb::Table<'t, Bytes, Bytes>,
    sizes: redb::Table<'t, Bytes, Bytes>,
    tally: Tally,
    /// For the stub of one row.
    buffer: Vec<u8>,
    /// See [`CONVERTED_KEY`].
    is_converting: bool,
    /// The keys that change, if a rewrite needs them.
    pub(super) changed: Option<Vec<Key>>,
}

/// What a transaction adds to the sizes.
#[derive(Default)]
struct Tally {
    growth: Growth,
    /// See [`SAVED_KEY`].
    saved_bytes: i64,
}

impl Tally {
    /// `None`: there is no such row.
    fn note(&mut self, key: &[u8], before: Option<Lengths>, now: Option<Lengths>) {
        self.growth.note(key, before.map(|before| before.canonical), now.map(|now| now.canonical));
        self.saved_bytes += now.map_or(0, Lengths::saved) - before.map_or(0, Lengths::saved);
    }
}

impl<'t> Writer<'t> {
    pub(super) fn open(write: &'t redb::WriteTransaction) -> Result<Self, Error> {
        let open = |table| write.open_table(table).map_err(storage);
        let (rows, local, cell, sizes) = (open(ROWS)?, open(LOCAL)?, open(CELL)?, open(SIZES)?);
        let values = Values::open(write, format_of(&cell)?)?;
        let is_converting = local_value(&local, CONVERTED_KEY)?.is_some();
        let (tally, buffer, changed) = Default::default();
        Ok(Self { rows, values, local, cell, sizes, tally, buffer, is_converting, changed })
    }

    /// The file's format. `None` until it has one.
    pub(super) fn format(&self) -> Option<u32> {
        self.values.format
    }

    pub(crate) fn set_format(&mut self, format: u32) -> Result<(), Error> {
        self.put(Part::Cell, FORMAT_KEY, &format.to_be_bytes())
    }

    /// Records that the rows have had this many bytes.
    pub(super) fn set_peak(&mut self, bytes: u64) -> Result<(), Error> {
        self.local.insert(PEAK_KEY, bytes.to_be_bytes().as_slice()).map(drop).map_err(storage)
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
            self.put_row(key, row)?;
        }
        self.values.effort = effort;
        Ok(())
    }

    pub(crate) fn put(&mut self, part: Part, key: &[u8], value: &[u8]) -> Result<(), Error> {
        note_change(&mut self.changed, part, key);
        match part {
            Part::Cell => drop(self.cell.insert(key, value).map_err(storage)?),
            Part::Rows => drop(self.put_row(key, value)?),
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

    /// Returns whether the row is new.
    fn put_row(&mut self, key: &[u8], row: &[u8]) -> Result<bool, Error> {
        // redb merges leaves only when a key is removed. A stub that merely replaced an unpacked block would keep the block's page.
        let may_shrink = self.is_converting && self.values.packing(key, row).is_some();
        let was_removed = (may_shrink || self.values.is_split(key, row)) && self.remove_row(key)?;
        let (value, now) = self.values.store(key, row, &mut self.buffer)?;
        let replaced = self.rows.insert(key, value).map_err(storage)?;
        let before = replaced.map(|replaced| self.values.release(key, replaced.value())).transpose()?;
        self.tally.note(key, before, Some(now));
        Ok(before.is_none() && !was_removed)
    }

    /// Returns whether the row existed.
    fn remove_row(&mut self, key: &[u8]) -> Result<bool, Error> {
        let removed = self.rows.remove(key).map_err(storage)?;
        let before = removed.map(|removed| self.values.release(key, removed.value())).transpose()?;
        self.tally.note(key, before, None);
        Ok(before.is_some())
    }

    /// Applies the changes that `next` yields to [`Part::Rows`]. `next` leaves each value in the buffer, and the keys
    /// ascend. New rows that follow a large one with no stored row in between are inserted together, which covers
    /// nearly all rows of an incoming range.
    pub(crate) fn change_rows(&mut self, mut next: impl FnMut(&mut Vec<u8>) -> Option<RowChange>) -> Result<(), Error> {
        let mut row = Vec::new();
        let mut change = next(&mut row);
        while let Some(first) = change {
            let run_after = match first {
                RowChange::Put(key) => {
                    note_change(&mut self.changed, Part::Rows, key.as_slice());
                    (self.put_row(key.as_slice(), &row)? && row.len() >= LARGE_ROW_LEN).then_some(key)
                }
                RowChange::Delete(key) => self.delete(Part::Rows, key.as_slice()).map(|()| None)?,
            };
            change = next(&mut row);
            let Some(after) = run_after else { continue };
            let (mut cursor, mut len) = (self.rows.lower_bound_mut(Excluded(after.as_slice())).map_err(storage)?, 0);
            // Known beforehand, because a block is in its heap before the cursor could refuse its stub.
            let stored_next = cursor.peek_next().map_err(storage)?.map(|(key, _)| key.value().to_vec());
            while let Some(RowChange::Put(key)) = change
                && len < RUN_LEN_MAX
                && stored_next.as_deref().is_none_or(|stored| key.as_slice() < stored)
            {
                let key = key.as_slice();
                let (value, now) = self.values.store(key, &row, &mut self.buffer)?;
                cursor.insert_before(key, value).map_err(storage)?;
                self.tally.note(key, None, Some(now));
                note_change(&mut self.changed, Part::Rows, key);
                len += key.len() + value.len();
                change = next(&mut row);
            }
            cursor.close().map_err(storage)?;
        }
        Ok(())
    }

    pub(crate) fn delete(&mut self, part: Part, key: &[u8]) -> Result<(), Error> {
        note_change(&mut self.changed, part, key);
        match part {
            Part::Cell => self.cell.remove(key).map(drop).map_err(storage),
            Part::Rows => self.remove_row(key).map(drop),
        }
    }

    /// The bytes of the position's row; none before the first checkpoint.
    fn position(&self) -> Result<Vec<u8>, Error> {
        Ok(self.cell.get(Position::KEY).map_err(storage)?.map_or_else(Vec::new, |value| value.value().to_vec()))
    }

    pub(super) fn is_counted(&self) -> Result<bool, Error> {
        let position = self.position()?;
        Ok(self.sizes.get(Position::KEY).map_err(storage)?.is_some_and(|counted_at| counted_at.value() == position))
    }

    pub(super) fn recount(&mut self) -> Result<(), Error> {
        self.sizes.retain(|_, _| false).map_err(storage)?;
        self.local.remove(SAVED_KEY).map_err(storage)?;
        for row in self.rows.iter().map_err(storage)? {
            let (key, value) = row.map_err(storage)?;
            let stub = Stub::read(key.value(), value.value())?.map(|(stub, _)| stub);
            self.tally.note(key.value(), None, Some(Lengths::of(stub, value.value().len())));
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
        if self.tally.saved_bytes != 0 {
            let saved = i64::from_be_bytes(number(local_value(&self.local, SAVED_KEY)?));
            let saved = saved.saturating_add(self.tally.saved_bytes).to_be_bytes();
            self.local.insert(SAVED_KEY, saved.as_slice()).map_err(storage)?;
        }
        let mut value = Vec::new();
        for byte in self.tally.growth.keys() {
            let key = &[byte][..];
            codec::encode(key, &self.tally.growth.grown(byte, self.stored_sizes(byte)?), &mut value);
            self.sizes.insert(key, value.as_slice()).map_err(storage)?;
        }
        let position = self.position()?;
        self.sizes.insert(Position::KEY, position.as_slice()).map_err(storage)?;
        Ok(())
    }

    /// Rows of both tables, without the mark of a snapshot being received.
    pub(crate) fn len(&self) -> Result<u64, Error> {
        let mark = u64::from(self.progress()?.is_some());
        Ok(self.rows.len().map_err(storage)? + self.cell.len().map_err(storage)? - mark)
    }

    pub(crate) fn progress(&self) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.cell.get(PROGRESS_KEY).map_err(storage)?.map(|value| value.value().to_vec()))
    }

    pub(crate) fn set_progress(&mut self, progress: Option<&[u8]>) -> Result<(), Error> {
        match progress {
            Some(progress) => self.put(Part::Cell, PROGRESS_KEY, progress),
            None => self.delete(Part::Cell, PROGRESS_KEY),
        }
    }
}

fn note_change(changed: &mut Option<Vec<Key>>, part: Part, key: &[u8]) {
    if let Some(changed) = changed {
        changed.push((part, key.to_vec()));
    }
}
