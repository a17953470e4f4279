//! Moves that only lost replicas knew of: ranges that have gone since, and ranges that came.

use cell_types::{Claim, KeyRange};

use crate::command::{end_move, forget_rows};
use crate::record::ForgetRows;
use crate::transfer::Leftover;
use crate::{Error, State};

/// Removals of some thousand rows each between two checkpoints.
const REMOVALS_AT_ONCE: usize = 100;

impl State {
    /// Done twice, it changes nothing more.
    pub(super) fn abide_by(&mut self, claim: &Claim) -> Result<(), Error> {
        if self.identity().is_some_and(|own| own.cell == claim.cell) {
            self.keep_frozen(claim);
            self.outrank(claim);
            return self.begin_empty(claim);
        }
        self.give_up(claim);
        Ok(())
    }

    /// As if it had been released. Also at the same epoch: this log may end with an install that was never committed.
    fn give_up(&mut self, claim: &Claim) {
        let tables = &mut self.tables;
        for (range, epoch) in tables.cell.ranges.clone() {
            let Some(gone) = range.intersection(claim.range).filter(|_| epoch <= claim.epoch) else { continue };
            if let Some(attempt) = tables.transfers.outgoing.iter().find(|of| of.range == range).map(|of| of.attempt) {
                end_move(tables, attempt);
            }
            tables.cell.ranges.retain(|(owned, _)| *owned != range);
            tables.cell.ranges.extend(range.without(gone).map(|left| (left, epoch)));
            tables.transfers.leftovers.push(Leftover { range: gone, epoch, after: Vec::new() });
            tables.transfers.overrule(Claim { range: gone, ..claim.clone() });
        }
        tables.cell.ranges.sort();
    }

    /// Its target is lost, and will never say whether it had the range. The claim's epoch is above any that it can have told of.
    fn keep_frozen(&mut self, claim: &Claim) {
        let tables = &mut self.tables;
        let frozen = tables.transfers.outgoing.iter().find(|of| of.is_frozen && of.range == claim.range);
        let Some(attempt) = frozen.map(|of| of.attempt) else { return };
        end_move(tables, attempt);
        for (_, epoch) in tables.cell.ranges.iter_mut().filter(|(range, _)| *range == claim.range) {
            *epoch = claim.epoch;
        }
    }

    /// Others may know of later owners of what is here, which have ended. A copy that is under way would bring the old epoch back.
    fn outrank(&mut self, claim: &Claim) {
        let tables = &mut self.tables;
        for (place, (range, epoch)) in tables.cell.ranges.clone().into_iter().enumerate() {
            let outgoing = tables.transfers.outgoing.iter().find(|of| of.range == range);
            let is_meant = claim.range.covers(range) && epoch < claim.epoch;
            if !is_meant || outgoing.is_some_and(|of| of.is_frozen) {
                continue;
            }
            if let Some(attempt) = outgoing.map(|of| of.attempt) {
                end_move(tables, attempt);
            }
            tables.cell.ranges[place].1 = claim.epoch;
        }
    }

    /// But for what the log has brought after all.
    fn begin_empty(&mut self, claim: &Claim) -> Result<(), Error> {
        let missing = self.ranges().iter().fold(vec![claim.range], |missing, (owned, _)| {
            missing.into_iter().flat_map(|range| range.without(*owned)).collect()
        });
        for range in missing {
            self.clear(range)?;
            self.tables.cell.ranges.push((range, claim.epoch));
            self.tables.transfers.conclude(Claim { range, ..claim.clone() });
        }
        self.tables.cell.ranges.sort();
        Ok(())
    }

    /// Of a copy that was not finished, and of an earlier stay: such rows do not fit each other.
    fn clear(&mut self, range: KeyRange) -> Result<(), Error> {
        let transfers = &mut self.tables.transfers;
        while let Some(place) = transfers.incoming.iter().position(|incoming| incoming.range.overlaps(range)) {
            transfers.drop_incoming(place);
        }
        for removals in 1.. {
            let Some(left) = self.transfers().leftovers.iter().find(|left| left.range.overlaps(range)) else { break };
            let forget = ForgetRows { range: left.range, epoch: left.epoch, rows_max: u32::MAX };
            // Nobody is connected yet, and no entry ends here.
            let nobody = &mut Vec::new();
            forget_rows(&mut self.tables, nobody, &forget)?;
            self.tables.settle(nobody)?;
            self.tables.decisions.clear();
            if removals % REMOVALS_AT_ONCE == 0 {
                self.write_checkpoint()?;
            }
        }
        Ok(())
    }
}
