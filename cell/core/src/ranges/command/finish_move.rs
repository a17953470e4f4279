//! Finishes a move at its source, by aborting it or by releasing the range.

use cell_types::{Attempt, Claim, Level};

use crate::ranges::actions::{AbortMove, ReleaseRange};
use crate::ranges::transfer::{Leftover, Outgoing};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;

/// Aborts a move. The cell keeps the range at the next epoch, which invalidates all messages of this attempt that are
/// still in flight.
pub(crate) fn abort_move(tables: &mut Tables, effects: &mut Vec<Effect>, abort: &AbortMove) -> Reply {
    let is_frozen = tables.transfers.outgoing_mut(abort.attempt).is_some_and(|outgoing| outgoing.is_frozen);
    if is_frozen && (!abort.is_refused || is_target_fenced(tables, abort.attempt)) {
        // The target may have installed the range already.
        return Reply::Rejected(Rejection::RangeBusy);
    }
    let Some(ended) = end(tables, abort.attempt) else { return Reply::Done };
    for (range, epoch) in &mut tables.cell.ranges {
        if *range == ended.range {
            *epoch = ended.epoch.next();
        }
    }
    effects.push(Effect::CellChanged);
    Reply::Done
}

/// The target owns the range. This cell's copy is deleted in batches.
pub(crate) fn release_range(tables: &mut Tables, effects: &mut Vec<Effect>, release: &ReleaseRange) -> Reply {
    if is_target_fenced(tables, release.attempt) {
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

fn is_target_fenced(tables: &Tables, attempt: Attempt) -> bool {
    tables.transfers.outgoing.iter().any(|of| of.attempt == attempt && tables.cell.is_fenced(&of.to))
}

pub(crate) fn end(tables: &mut Tables, attempt: Attempt) -> Option<Outgoing> {
    let ended = tables.transfers.take_outgoing(attempt)?;
    tables.changes.retain(|changes| changes.attempt != attempt);
    tables.track_changes();
    Some(ended)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::FreezeRange;
    use crate::tests::test_cell::*;

    #[test]
    fn after_an_abort_the_range_is_served_at_the_next_epoch() {
        let mut cell = TestCell::new();
        let attempt = cell.start_move("0-10000000000000000", "c1");
        cell.apply(FreezeRange { attempt });
        assert_eq!(cell.apply(AbortMove { attempt, is_refused: false }), rejected(Rejection::RangeBusy));
        assert_eq!(cell.apply(AbortMove { attempt, is_refused: true }), Reply::Done);
        assert_eq!(cell.ranges(), ["0000000000000000-10000000000000000 2"]);
        assert_eq!(sent(1), cell.send("alice", "bob", "as before"));
        assert_eq!(cell.apply(FreezeRange { attempt }), rejected(Rejection::NoSuchMove));
    }

    #[test]
    fn a_late_abort_does_not_restore_a_released_range() {
        let mut cell = TestCell::new();
        let attempt = cell.start_move("0-10000000000000000", "c1");
        cell.apply(FreezeRange { attempt });
        cell.apply(ReleaseRange { attempt });
        cell.apply(AbortMove { attempt, is_refused: true });
        assert!(cell.ranges().is_empty());
        assert_eq!(cell.state.transfers().leftovers.len(), 1);
    }
}
