//! Finishes a move at its source, by aborting it or by releasing the range.

use cell_types::{Attempt, Claim, Level};

use crate::record::{ReleaseRange, TakeBack};
use crate::tables::Tables;
use crate::transfer::{Leftover, Outgoing};
use crate::{Effect, Rejection, Reply};

/// Aborts a move. The cell keeps the range at the next epoch, which invalidates all messages of this attempt that are
/// still in flight.
pub(in crate::command) fn take_back(tables: &mut Tables, effects: &mut Vec<Effect>, take_back: &TakeBack) -> Reply {
    let is_open = tables.transfers.outgoing_mut(take_back.attempt).is_some_and(|outgoing| outgoing.is_frozen);
    if is_open && (!take_back.is_refused || is_to_fenced(tables, take_back.attempt)) {
        // The target may have installed the range already.
        return Reply::Rejected(Rejection::RangeBusy);
    }
    let Some(ended) = end(tables, take_back.attempt) else { return Reply::Done };
    for (range, epoch) in &mut tables.cell.ranges {
        if *range == ended.range {
            *epoch = ended.epoch.next();
        }
    }
    effects.push(Effect::CellChanged);
    Reply::Done
}

/// The target owns the range. This cell's copy is deleted in batches.
pub(in crate::command) fn release_range(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    release: &ReleaseRange,
) -> Reply {
    if is_to_fenced(tables, release.attempt) {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    let Some(Outgoing { range, epoch, to, .. }) = end(tables, release.attempt) else { return Reply::Done };
    tables.cell.ranges.retain(|(owned, _)| *owned != range);
    if tables.level() >= Level::ERAS {
        tables.transfers.keep(range, epoch);
    } else {
        tables.transfers.leftovers.push(Leftover { range, epoch, after: Vec::new() });
    }
    tables.transfers.conclude(Claim { range, cell: to, epoch: epoch.next() });
    effects.push(Effect::CellChanged);
    Reply::Done
}

fn is_to_fenced(tables: &Tables, attempt: Attempt) -> bool {
    tables.transfers.outgoing.iter().any(|of| of.attempt == attempt && tables.cell.is_fenced(&of.to))
}

pub(crate) fn end(tables: &mut Tables, attempt: Attempt) -> Option<Outgoing> {
    let ended = tables.transfers.take_outgoing(attempt)?;
    tables.changes.retain(|changes| changes.attempt != attempt);
    tables.follow_changes();
    Some(ended)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::FreezeRange;
    use crate::tests::test_cell::*;

    #[test]
    fn a_range_that_is_taken_back_goes_on_at_the_next_epoch() {
        let mut cell = TestCell::new();
        let attempt = cell.start_move("0-10000000000000000", "c1");
        cell.apply(FreezeRange { attempt });
        assert_eq!(cell.apply(TakeBack { attempt, is_refused: false }), rejected(Rejection::RangeBusy));
        assert_eq!(cell.apply(TakeBack { attempt, is_refused: true }), Reply::Done);
        assert_eq!(cell.ranges(), ["0000000000000000-10000000000000000 2"]);
        assert_eq!(sent(1), cell.send("alice", "bob", "as before"));
        assert_eq!(cell.apply(FreezeRange { attempt }), rejected(Rejection::NoSuchMove));
    }

    #[test]
    fn a_range_that_is_released_is_gone_whoever_asks_again() {
        let mut cell = TestCell::new();
        let attempt = cell.start_move("0-10000000000000000", "c1");
        cell.apply(FreezeRange { attempt });
        cell.apply(ReleaseRange { attempt });
        cell.apply(TakeBack { attempt, is_refused: true });
        assert!(cell.ranges().is_empty());
        assert_eq!(cell.state.transfers().leftovers.len(), 1);
    }
}
