//! Tracks moves in flight. A move is awaited, or aborted if its target is being drained or is out of space, or if it
//! would have to be undone.

use std::collections::BTreeMap;

use cell_types::moves::RANGES_MAX;
use cell_types::{CellName, MovePhase, MoveStatus, PlacementKey};

use crate::balance::would_come_back;
use crate::cell::Purpose;
use crate::ledger::{Carrier, Ledger};
use crate::{Action, Object, Observed, Policy, Verb, backup, level, pieces, restore, room};

pub(crate) fn follow(ledger: &Ledger<'_>, balance: Policy) -> Vec<Action> {
    let purposes: BTreeMap<&CellName, Purpose> =
        ledger.cells.all.iter().map(|cell| (&cell.name, cell.purpose)).collect();
    let target = |to: &CellName| ledger.cells.all.iter().find(|cell| cell.name == *to);
    let follow = |from: usize, under_way: &MoveStatus| {
        let (carrier, to) = (&ledger.carriers[from], &under_way.to);
        let why_not = match purposes.get(to) {
            // In later phases the target may already own the range.
            _ if under_way.phase != MovePhase::Copying => None,
            Some(Purpose::Serves) if let Some(why) = target(to).and_then(|cell| room::stops_copy(cell.seen)) => {
                Some(why)
            }
            Some(Purpose::Serves) => in_vain(ledger, from, under_way).filter(|_| balance == Policy::Automatic),
            // An unresponsive cell may be decommissioned, in which case this one is not surplus.
            Some(Purpose::Leaves) if !ledger.cells.all_heard => None,
            _ => Some(format!("{to} is being drained, so {} keeps this range", carrier.cell.name)),
        };
        let (cell, leader, range) = (carrier.cell.name.clone(), carrier.leader.clone(), under_way.range);
        match why_not {
            Some(why) => Action { verb: Verb::TakeBack { cell, leader, range }, why },
            None => wait_for(&cell, under_way),
        }
    };
    let moves = ledger.carriers.iter().enumerate();
    let moves = moves.flat_map(|(from, carrier)| carrier.status.moves.iter().map(move |one| (from, one)));
    let forgets = ledger.carriers.iter().filter_map(|carrier| forget(ledger, carrier));
    moves.map(|(from, under_way)| follow(from, under_way)).chain(forgets).collect()
}

/// The reason to keep a range in its serving source, if there is one.
fn in_vain(ledger: &Ledger<'_>, from: usize, under_way: &MoveStatus) -> Option<String> {
    let source = Some(&ledger.carriers[from]).filter(|source| source.cell.purpose == Purpose::Serves)?;
    if room::excess_bytes(source.cell.seen).is_some() {
        return None;
    }
    let to = ledger.carriers.iter().position(|carrier| carrier.cell.name == under_way.to)?;
    would_come_back(ledger, (from, to), source.weight_of(under_way.range)).then(|| {
        let (source, target) = (ledger.times_mean(from), ledger.times_mean(to));
        format!("the move would overload the target: {} would carry {target} and the source {source}", under_way.to)
    })
}

/// Waits for a target to learn that a move was aborted. Until then it is not empty and accepts no other range.
fn forget(ledger: &Ledger<'_>, carrier: &Carrier<'_>) -> Option<Action> {
    let cell = carrier.cell;
    let range = carrier.status.receives.first()?;
    let but = if cell.purpose == Purpose::Serves { "cannot accept another range yet" } else { "is being drained" };
    let why = format!("the cell {but}, and still holds a partial copy of {range}");
    (!ledger.cells.is_target(&cell.name))
        .then(|| Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why })
}

/// Waits until a move has finished or is aborted.
pub(crate) fn wait_for(from: &CellName, under_way: &MoveStatus) -> Action {
    let to = &under_way.to;
    let why = match under_way.phase {
        MovePhase::Copying if under_way.is_catching_up() => {
            format!("{from} is sending {to} the changes made since the initial copy")
        }
        MovePhase::Copying => format!("{from} is copying the range to {to} ({} % done)", under_way.permille / 10),
        MovePhase::HandingOver => format!("{from} is cutting the range over to {to}"),
        _ if backup::is_copy_kept(under_way) => {
            format!("{to} owns the range, and {from} keeps its old copy until the backup of {to} has the range")
        }
        MovePhase::CleaningUp => format!("{to} owns the range, and {from} is deleting its old copy"),
        MovePhase::TakingBack => {
            format!("the move is being aborted: {from} keeps the range, and {to} discards its partial copy")
        }
    };
    Action { verb: Verb::Wait { object: Object::Range(under_way.range) }, why }
}

/// Replaces each move that would fail with the action that must precede it.
pub(crate) fn prepared(actions: Vec<Action>, observed: &Observed) -> Vec<Action> {
    let before = |verb: &Verb| {
        wait_for_restore(verb, observed)
            .or_else(|| level::wait_for_target(verb, observed))
            .or_else(|| cut(verb, observed))
            .or_else(|| wait_for_removal(verb, observed))
    };
    actions.into_iter().map(|action| before(&action.verb).unwrap_or(action)).collect()
}

/// A restore decides on the ranges as they are.
fn wait_for_restore(verb: &Verb, observed: &Observed) -> Option<Action> {
    let (Verb::Move { cell, .. } | Verb::Split { cell, .. }) = verb else { return None };
    observed.open_restore().map(|_| restore::hold(Object::Cell(cell.clone())))
}

/// A cell refuses a range while it deletes its old copy, which can take longer than the source retries.
fn wait_for_removal(verb: &Verb, observed: &Observed) -> Option<Action> {
    let Verb::Move { range, to, .. } = verb else { return None };
    let (_, target) = observed.cells.get(to)?.leader()?;
    let left = target.moves.iter().find(|one| one.phase == MovePhase::CleaningUp && one.range.overlaps(*range))?;
    let why = format!("the target {to} is still deleting its old copy of {}", left.range);
    Some(Action { verb: Verb::Wait { object: Object::Range(*range) }, why })
}

/// Splits a range whose cutover timed out, if the cell may have one more range. Its users have already waited in vain
/// once.
fn cut(verb: &Verb, observed: &Observed) -> Option<Action> {
    let Verb::Move { cell, leader, range, .. } = verb else { return None };
    let (_, status) = observed.cells.get(cell)?.leader()?;
    if !status.took_too_long.contains(range) || status.ranges.len() >= RANGES_MAX {
        return None;
    }
    let load = status.loads.iter().find(|load| load.range == *range);
    let half = u64::try_from(u128::from(range.start().get()) + range.len() / 2).map(PlacementKey::new).ok();
    let middle = load.and_then(|load| load.middle).or(half)?;
    let at = pieces::between_slices(*range, middle).or(range.split(middle).map(|_| middle))?;
    let why = format!("the cutover of {range} took too long, so the range moves in two parts");
    Some(Action { verb: Verb::Split { cell: cell.clone(), leader: leader.clone(), at }, why })
}
