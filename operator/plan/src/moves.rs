//! Moves under way: they are waited for, or taken back if they lead to a cell that is to be empty.

use std::collections::BTreeMap;

use cell_types::{CellName, MovePhase, MoveStatus, PlacementKey};

use crate::cell::Purpose;
use crate::ledger::{Carrier, Ledger};
use crate::{Action, Object, Observed, Verb, pieces};

pub(crate) fn follow(ledger: &Ledger<'_>) -> Vec<Action> {
    let purposes: BTreeMap<&CellName, Purpose> =
        ledger.cells.all.iter().map(|cell| (&cell.name, cell.purpose)).collect();
    let follow = |carrier: &Carrier<'_>, under_way: &MoveStatus| {
        // Later nobody can tell: the target may own it already.
        let can_stay = under_way.phase == MovePhase::Copying;
        match purposes.get(&under_way.to) {
            Some(Purpose::Serves) => wait(carrier, under_way),
            // A cell that is silent may have ended: then this one is not too many.
            Some(Purpose::Leaves) if !ledger.cells.all_heard => wait(carrier, under_way),
            _ if can_stay => take_back(carrier, under_way),
            _ => wait(carrier, under_way),
        }
    };
    let moves = ledger.carriers.iter().flat_map(|carrier| carrier.status.moves.iter().map(move |one| (carrier, one)));
    let forgets = ledger.carriers.iter().filter_map(|carrier| forget(ledger, carrier));
    moves.map(|(carrier, under_way)| follow(carrier, under_way)).chain(forgets).collect()
}

/// A cell that is to be empty is not, until it has heard that a copy was taken back.
fn forget(ledger: &Ledger<'_>, carrier: &Carrier<'_>) -> Option<Action> {
    let cell = carrier.cell;
    let range = carrier.status.receives.first().filter(|_| cell.purpose != Purpose::Serves)?;
    let why = format!("it is to be empty, and still has a part of a copy of {range}");
    (!ledger.cells.is_target(&cell.name))
        .then(|| Action { verb: Verb::Wait { object: Object::Cell(cell.name.clone()) }, why })
}

fn take_back(carrier: &Carrier<'_>, under_way: &MoveStatus) -> Action {
    let (cell, leader) = (carrier.cell.name.clone(), carrier.leader.clone());
    let why = format!("{} is to be empty, so {cell} need not send it this range", under_way.to);
    Action { verb: Verb::TakeBack { cell, leader, range: under_way.range }, why }
}

fn wait(carrier: &Carrier<'_>, under_way: &MoveStatus) -> Action {
    wait_for(&carrier.cell.name, under_way)
}

/// Until a range has left a cell, or stays there.
pub(crate) fn wait_for(from: &CellName, under_way: &MoveStatus) -> Action {
    let to = &under_way.to;
    let why = match under_way.phase {
        MovePhase::Copying if under_way.is_catching_up() => {
            format!("{from} sends {to} what has changed since the copy")
        }
        MovePhase::Copying => format!("{from} copies it to {to}, {} % so far", under_way.permille / 10),
        MovePhase::HandingOver => format!("{from} hands it over to {to}"),
        MovePhase::CleaningUp => format!("{to} has it, and {from} removes what it had of it"),
        MovePhase::TakingBack => format!("{from} keeps it, and {to} is told to forget it"),
    };
    Action { verb: Verb::Wait { object: Object::Range(under_way.range) }, why }
}

/// What could not be handed over in time goes in smaller parts: people waited for it in vain.
pub(crate) fn in_parts(actions: Vec<Action>, observed: &Observed) -> Vec<Action> {
    actions.into_iter().map(|action| cut(&action.verb, observed).unwrap_or(action)).collect()
}

/// The split that comes before a move, if the last attempt took too long.
fn cut(verb: &Verb, observed: &Observed) -> Option<Action> {
    let Verb::Move { cell, leader, range, .. } = verb else { return None };
    let (_, status) = observed.cells.get(cell)?.leader()?;
    if !status.took_too_long.contains(range) {
        return None;
    }
    let load = status.loads.iter().find(|load| load.range == *range);
    let half = u64::try_from(u128::from(range.start().get()) + range.len() / 2).map(PlacementKey::new).ok();
    let middle = load.and_then(|load| load.middle).or(half)?;
    let at = pieces::between_slices(*range, middle).or(range.split(middle).map(|_| middle))?;
    let why = format!("{range} was too much to hand over at once, so it goes in two parts");
    Some(Action { verb: Verb::Split { cell: cell.clone(), leader: leader.clone(), at }, why })
}
