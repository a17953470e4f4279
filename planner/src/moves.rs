//! Tracks moves in flight. A move is awaited, or aborted if its target is being drained or is out of space, or if it
//! would have to be undone.

use std::collections::BTreeMap;

use cell_types::moves::RANGES_MAX;
use cell_types::{CellName, MovePhase, MoveStatus, PlacementKey};

use crate::balance::would_move_back;
use crate::cell::Purpose;
use crate::load_map::{CellLoad, LoadMap};
use crate::{Action, Object, Observed, Policy, Verb, backup, level, pieces, restore, space};

pub(crate) fn track(load_map: &LoadMap<'_>, balance: Policy) -> Vec<Action> {
    let purposes: BTreeMap<&CellName, Purpose> =
        load_map.cells.all.iter().map(|cell| (&cell.name, cell.purpose)).collect();
    let target = |to: &CellName| load_map.cells.all.iter().find(|cell| cell.name == *to);
    let track = |from: usize, in_flight: &MoveStatus| {
        let (entry, to) = (&load_map.entries[from], &in_flight.to);
        let abort_reason = match purposes.get(to) {
            // In later phases the target may already own the range.
            _ if in_flight.phase != MovePhase::Copying => None,
            Some(Purpose::Serving)
                if let Some(why) = target(to).and_then(|cell| space::abort_reason(cell.observed)) =>
            {
                Some(why)
            }
            Some(Purpose::Serving) => {
                overload_reason(load_map, from, in_flight).filter(|_| balance == Policy::Automatic)
            }
            // An unresponsive cell may be decommissioned, in which case this one is not surplus.
            Some(Purpose::Leaving) if !load_map.cells.all_responded => None,
            _ => Some(format!("{to} is being drained, so {} keeps this range", entry.cell.name)),
        };
        let (cell, leader, range) = (entry.cell.name.clone(), entry.leader.clone(), in_flight.range);
        match abort_reason {
            Some(why) => Action { verb: Verb::AbortMove { cell, leader, range }, why },
            None => wait_for(&cell, in_flight),
        }
    };
    let moves = load_map.entries.iter().enumerate();
    let moves = moves.flat_map(|(from, entry)| entry.status.moves.iter().map(move |outgoing| (from, outgoing)));
    let discards = load_map.entries.iter().filter_map(|entry| wait_for_discard(load_map, entry));
    moves.map(|(from, in_flight)| track(from, in_flight)).chain(discards).collect()
}

/// The reason to keep a range in its serving source, if there is one.
fn overload_reason(load_map: &LoadMap<'_>, from: usize, in_flight: &MoveStatus) -> Option<String> {
    let source = Some(&load_map.entries[from]).filter(|source| source.cell.purpose == Purpose::Serving)?;
    if space::excess_bytes(source.cell.observed).is_some() {
        return None;
    }
    let to = load_map.entries.iter().position(|entry| entry.cell.name == in_flight.to)?;
    would_move_back(load_map, (from, to), source.weight_of(in_flight.range)).then(|| {
        let (source, target) = (load_map.times_mean(from), load_map.times_mean(to));
        format!("the move would overload the target: {} would carry {target} and the source {source}", in_flight.to)
    })
}

/// Waits for a target to learn that a move was aborted. Until then it is not empty and accepts no other range.
fn wait_for_discard(load_map: &LoadMap<'_>, entry: &CellLoad<'_>) -> Option<Action> {
    let cell = entry.cell;
    let range = entry.status.incoming.first()?;
    let situation =
        if cell.purpose == Purpose::Serving { "cannot accept another range yet" } else { "is being drained" };
    let why = format!("the cell {situation}, and still holds a partial copy of {range}");
    (!load_map.cells.is_target(&cell.name))
        .then(|| Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why })
}

/// Waits until a move has finished or is aborted.
pub(crate) fn wait_for(from: &CellName, in_flight: &MoveStatus) -> Action {
    let to = &in_flight.to;
    let why = match in_flight.phase {
        MovePhase::Copying if in_flight.is_catching_up() => {
            format!("{from} is sending {to} the changes made since the initial copy")
        }
        MovePhase::Copying => format!("{from} is copying the range to {to} ({} % done)", in_flight.permille / 10),
        MovePhase::HandingOver => format!("{from} is cutting the range over to {to}"),
        _ if backup::is_copy_kept(in_flight) => {
            format!("{to} owns the range, and {from} keeps its old copy until the backup of {to} has the range")
        }
        MovePhase::CleaningUp => format!("{to} owns the range, and {from} is deleting its old copy"),
        MovePhase::TakingBack => {
            format!("the move is being aborted: {from} keeps the range, and {to} discards its partial copy")
        }
    };
    Action { verb: Verb::Wait { object: Object::Range(in_flight.range) }, why }
}

/// Replaces each move that would fail with the action that must precede it.
pub(crate) fn with_prerequisites(actions: Vec<Action>, observed: &Observed) -> Vec<Action> {
    let prerequisite = |verb: &Verb| {
        wait_for_restore(verb, observed)
            .or_else(|| level::wait_for_target(verb, observed))
            .or_else(|| split_after_timeout(verb, observed))
            .or_else(|| wait_for_removal(verb, observed))
    };
    actions.into_iter().map(|action| prerequisite(&action.verb).unwrap_or(action)).collect()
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
    let left = target
        .moves
        .iter()
        .find(|outgoing| outgoing.phase == MovePhase::CleaningUp && outgoing.range.overlaps(*range))?;
    let why = format!("the target {to} is still deleting its old copy of {}", left.range);
    Some(Action { verb: Verb::Wait { object: Object::Range(*range) }, why })
}

/// Splits a range whose cutover timed out, if the cell may have one more range. Its users have already waited in vain
/// once.
fn split_after_timeout(verb: &Verb, observed: &Observed) -> Option<Action> {
    let Verb::Move { cell, leader, range, .. } = verb else { return None };
    let (_, status) = observed.cells.get(cell)?.leader()?;
    if !status.cutover_timeouts.contains(range) || status.ranges.len() >= RANGES_MAX {
        return None;
    }
    let load = status.loads.iter().find(|load| load.range == *range);
    let half = u64::try_from(u128::from(range.start().get()) + range.len() / 2).map(PlacementKey::new).ok();
    let middle = load.and_then(|load| load.middle).or(half)?;
    let at = pieces::between_slices(*range, middle).or(range.split(middle).map(|_| middle))?;
    let why = format!("the cutover of {range} took too long, so the range moves in two parts");
    Some(Action { verb: Verb::Split { cell: cell.clone(), leader: leader.clone(), at }, why })
}
