//! The source's side of a move up to the cutover: start, copy progress and freeze.

use cell_types::Attempt;
use cell_types::planted::{Planted, is_planted};

use crate::mailboxes::row::outbox::OutboxKey;
use crate::ranges::actions::{FreezeRange, NoteCopied, StartMove};
use crate::ranges::changes::Changes;
use crate::ranges::transfer::{Outgoing, TRANSFERS_MAX};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::key::RowKey;
use crate::state::tables::Tables;

/// A range has at most one move, split or merge at a time. A repeat for the same target returns the attempt in
/// progress.
pub(crate) fn start_move(tables: &mut Tables, effects: &mut Vec<Effect>, start: &StartMove) -> Reply {
    let StartMove { range, to } = start.clone();
    let Some((_, epoch)) = tables.cell.ranges.iter().find(|(owned, _)| *owned == range).copied() else {
        return Reply::Rejected(Rejection::NoSuchRange);
    };
    if let Some(known) = tables.transfers.outgoing.iter().find(|known| known.range == range && known.to == to) {
        return Reply::Moving { attempt: known.attempt };
    }
    let attempt = Attempt::new(tables.index);
    // An attempt is identified by its log entry, so a second one in the same entry must be retried.
    let is_taken = tables.transfers.outgoing.iter().any(|known| known.attempt == attempt);
    let is_here = tables.cell.identity.as_ref().is_some_and(|identity| identity.cell == to);
    if is_here || is_taken || tables.transfers.is_moving_out(range) || tables.cell.open_restore().is_some() {
        return Reply::Rejected(Rejection::RangeBusy);
    }
    if tables.transfers.outgoing.len() >= TRANSFERS_MAX {
        return Reply::Rejected(Rejection::LimitReached("concurrent moves out of one cell"));
    }
    tables.transfers.outgoing.push(Outgoing { attempt, range, epoch, to, is_frozen: false });
    tables.changes.push(Changes::new(attempt, range, tables.index));
    tables.track_changes();
    effects.push(Effect::CellChanged);
    Reply::Moving { attempt }
}

/// Lets every replica drop the tracked changes that are already copied.
pub(crate) fn note_copied(tables: &mut Tables, note: &NoteCopied) -> Reply {
    if let Some(changes) = tables.changes.iter_mut().find(|changes| changes.attempt == note.attempt) {
        changes.forget(note.as_of);
    }
    Reply::Done
}

/// From here on, requests for the range are rejected, and clients retry them.
pub(crate) fn freeze_range(tables: &mut Tables, effects: &mut Vec<Effect>, freeze: &FreezeRange) -> Reply {
    let Some(outgoing) = tables.transfers.outgoing_mut(freeze.attempt) else {
        return Reply::Rejected(Rejection::NoSuchMove);
    };
    outgoing.is_frozen = true;
    let range = outgoing.range;
    if is_planted(Planted::OutboxDroppedAtFreeze) {
        let keys: Vec<_> =
            tables.backlog.rows().iter().filter_map(|backlog_key| OutboxKey::from_bytes(&backlog_key.0)).collect();
        keys.iter().filter(|key| range.contains(key.conversation.home())).for_each(|key| tables.outboxes.remove(key));
    }
    effects.push(Effect::CellChanged);
    Reply::Done
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    #[test]
    fn a_move_is_identified_by_its_entry_and_starting_it_is_idempotent() {
        let mut cell = TestCell::new();
        let attempt = cell.start_move("0-10000000000000000", "c1");
        assert_eq!(attempt.get(), cell.log.last().unwrap().0.index);
        assert_eq!(cell.start_move("0-10000000000000000", "c1"), attempt);
        let elsewhere = StartMove { range: cell_types::KeyRange::ALL, to: "c2".parse().unwrap() };
        assert_eq!(cell.apply(elsewhere), rejected(Rejection::RangeBusy));
    }

    #[test]
    fn only_a_whole_range_moves_and_only_to_another_cell() {
        let mut cell = TestCell::new();
        let part = StartMove { range: "0-64".parse().unwrap(), to: "c1".parse().unwrap() };
        assert_eq!(cell.apply(part), rejected(Rejection::NoSuchRange));
        let here = StartMove { range: cell_types::KeyRange::ALL, to: "c0".parse().unwrap() };
        assert_eq!(cell.apply(here), rejected(Rejection::RangeBusy));
    }

    #[test]
    fn a_range_is_served_only_until_it_is_frozen() {
        let mut cell = TestCell::new();
        let attempt = cell.start_move("0-10000000000000000", "c1");
        assert_eq!(sent(1), cell.send("alice", "bob", "still here"));
        assert_eq!(cell.apply(FreezeRange { attempt }), Reply::Done);
        assert_eq!(cell.send("alice", "bob", "too late"), rejected(Rejection::NotOwner));
        assert!(cell.state.open_session(&user("alice"), None).unwrap().is_err());
        assert!(cell.state.conversations(&user("alice"), None, 1, 1).unwrap().is_err());
        cell.ack("bob", "phone", 1);
        assert!(cell.state.mailbox_bounds(&user("bob")).unwrap().devices.is_empty(), "acks are told again elsewhere");
    }
}
