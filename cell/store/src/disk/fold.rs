//! Decides where a checkpoint writes each row, and folds a part of the runs into the tree (ADR 0063).
//!
//! Changing one row in the tree rewrites two or three pages. So scattered rows go into a new run, and reach the tree when the fold
//! passes them, together with all later changes to their pages. **Invariant:** a key that is in a run is not written to the tree.

use std::ops::Bound::Included;
use std::sync::Arc;

use cell_types::planted::{Planted, is_planted};
use cell_types::sim_limits::Limit;

use super::{Disk, RUNS_FORMAT, RowChange, Writer};
use crate::Error;
use crate::KeyBytes;
use crate::pack::Packer;
use crate::parts::PART_LEN;
use crate::runs::RunWriter;
use crate::sizes::{Slices, slice_of};
use crate::stub::Stub;

/// A changed row of a checkpoint.
#[derive(Clone, Copy)]
pub struct Changed {
    pub change: RowChange,
    /// Whether so much changes around it that its pages are rewritten anyway.
    pub is_dense: bool,
    /// The key is known to have had no row.
    pub is_new: bool,
}

/// Where the fold continues.
#[derive(Clone, Copy, Default)]
pub(super) struct FoldPosition {
    /// The steps that this round has taken.
    step: u16,
    slice: u16,
}

impl FoldPosition {
    /// Any position is valid.
    pub(super) fn read([.., a, b, c, d]: [u8; 8]) -> Self {
        Self { step: u16::from_be_bytes([a, b]), slice: u16::from_be_bytes([c, d]) }
    }

    pub(super) fn to_bytes(self) -> [u8; 8] {
        (u64::from(self.step) << 16 | u64::from(self.slice)).to_be_bytes()
    }
}

/// Reads the pages that a part of the next fold needs. On a network volume, the fold would wait for them one by one.
pub struct ReadAhead {
    disk: Arc<Disk>,
    slices: Slices,
}

impl ReadAhead {
    /// Blocks.
    pub fn run(self) -> Result<(), Error> {
        self.disk.each_unfolded(&self.slices, |key, _| {
            let Some(stored) = self.disk.rows.get(key.as_slice())? else { return Ok(()) };
            match Stub::read(key.as_slice(), stored.value())? {
                Some((Stub::Block { extent, .. }, _)) => extent.read(self.disk.heap(extent), &mut Vec::new()),
                _ => Ok(()),
            }
        })
    }
}

impl Disk {
    /// The number of runs.
    pub fn runs(&self) -> usize {
        self.runs.len()
    }

    /// At most this many parts, which can run in parallel.
    pub fn read_ahead(self: &Arc<Self>, parts: usize) -> Vec<ReadAhead> {
        let (mut rest, mut all) = ((self.runs() > 0).then(|| self.next_fold().0), Vec::new());
        while let Some(slices) = rest {
            let part = self.sizes.first_part(&slices, parts - all.len());
            rest = (part != slices).then(|| part.end() + 1..=*slices.end());
            all.push(ReadAhead { disk: Arc::clone(self), slices: part });
        }
        all
    }

    /// Writes the changes that `next` yields in key order, each with its value in the buffer. About `scattered` of them would gain
    /// from a run. `writer` must not have changed what readers of this view see.
    pub fn change_rows(
        &self,
        writer: &mut Writer<'_>,
        scattered: usize,
        mut next: impl FnMut(&mut Vec<u8>) -> Option<Changed>,
        between: impl Fn(),
    ) -> Result<(), Error> {
        let is_sparse = writer.format() >= Some(RUNS_FORMAT)
            && scattered >= Limit::RunRows.or(self.file.schema.limits.run_rows_min)
            && self.stored_bytes() >= Limit::RunFileBytes.or(self.file.schema.limits.run_file_bytes_min) as u64;
        if !is_sparse && self.runs() == 0 {
            return writer.change_rows(|row, _| Ok(next(row).map(|changed| changed.change)));
        }
        let (folded, position) = self.next_fold();
        self.each_unfolded(&folded, |key, stored| {
            between();
            let row = stored.map(|stored| self.canonical(key.as_slice(), stored)).transpose()?;
            writer.fold_row(key.as_slice(), row.as_deref())
        })?;
        writer.set_fold_position(position)?;
        let mut run = RunWriter::open(writer.transaction, &self.runs)?;
        run.remove(&self.runs, &folded, &between)?;

        let (mut packer, mut buffer) = (Packer::new(self.file.schema), Vec::new());
        writer.change_rows(|row, tally| {
            while let Some(Changed { change, is_dense, is_new }) = next(row) {
                let (key, row) = match &change {
                    RowChange::Put(key) => (key, Some(row.as_slice())),
                    RowChange::Delete(key) => (key, None),
                };
                if folded.contains(&slice_of(key.as_slice())) {
                    return Ok(Some(change));
                }
                let fits_tree = is_dense || !is_sparse || row.is_some_and(|row| row.len() > PART_LEN);
                let unfolded = if is_new && !fits_tree { None } else { self.runs.get(key.as_slice())? };
                let before = match &unfolded {
                    _ if fits_tree && is_planted(Planted::RunHidesNewerRow) => return Ok(Some(change)),
                    Some((_, stored)) => stored.as_ref().map(|stored| row_len(key, stored)),
                    None if fits_tree => return Ok(Some(change)),
                    None if is_new => None,
                    None => self.rows.get(key.as_slice())?.map(|stored| row_len(key, stored.value())),
                };
                if before.is_some() || row.is_some() {
                    tally.note_row(key.as_slice(), before.transpose()?, row.map(<[u8]>::len));
                    tally.note_key(super::Part::Rows, key.as_slice());
                    run.push(*key, row.map(|row| packer.inline(key.as_slice(), row, &mut buffer)))?;
                }
            }
            Ok(None)
        })?;
        writer.tally.saved_bytes -= run.finish()?;
        Ok(())
    }

    /// The slices of the next step, and the position after it.
    fn next_fold(&self) -> (Slices, FoldPosition) {
        let FoldPosition { step, slice } = self.fold_position;
        let steps_left = Limit::FoldSteps.or(self.file.schema.limits.fold_steps).saturating_sub(step.into()).max(1);
        let slices = self.sizes.first_part(&(slice..=u16::MAX), steps_left);
        let next = slices.end().checked_add(1).map(|slice| FoldPosition { step: step + 1, slice });
        (slices, next.unwrap_or_default())
    }

    /// Passes the newest record of each key in these slices.
    fn each_unfolded(
        &self,
        slices: &Slices,
        mut take: impl FnMut(&KeyBytes, Option<&[u8]>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut newest = self.runs.from(Included(&slices.start().to_be_bytes()), None)?;
        while let Some((key, stored)) = newest.next()?.filter(|(key, _)| slices.contains(&slice_of(key.as_slice()))) {
            take(&key, stored.as_deref())?;
        }
        Ok(())
    }
}

/// The canonical length of a stored value.
fn row_len(key: &KeyBytes, stored: &[u8]) -> Result<usize, Error> {
    Ok(Stub::read(key.as_slice(), stored)?.map_or(stored.len(), |(stub, _)| stub.row_len()))
}
