//! Drains cells that should own nothing: each range moves to the cell with the lowest load.

use crate::action::Gate;
use crate::cell::{Cell, Purpose};
use crate::ledger::Ledger;
use crate::pieces::{self, Piece, TOLERANCE};
use crate::{Action, Object, Verb, deleting, room};

/// A range is split during a drain only above this fraction of the mean. Smaller ones move whole, and rebalancing
/// corrects the result later.
const CUT_MIN: f64 = 0.25;

pub(crate) fn give_away(ledger: &mut Ledger<'_>) -> Vec<Action> {
    let staying: Vec<_> = ledger.cells.all.iter().filter(|cell| cell.purpose == Purpose::Serves).collect();
    if staying.is_empty() {
        return Vec::from_iter(nobody_takes(ledger));
    }
    // An unresponsive cell may be decommissioned, in which case another cell is not surplus.
    let sure = ledger.cells.all_heard;
    let givers = ledger.givers(|purpose| purpose == Purpose::Offline || (purpose == Purpose::Leaves && sure));
    let givers = givers.into_iter().filter(|giver| !ledger.carriers[*giver].pieces.is_empty());
    let givers: Vec<usize> = givers.collect();
    // None if one of the remaining cells can accept ranges.
    let unfit: Option<Vec<_>> = staying.iter().map(|cell| cell.seen.unfit()).collect();
    if let (Some(giver), Some([unfit, ..])) = (givers.first(), unfit.as_deref()) {
        let waits = format!("no cell can accept the ranges of {}", ledger.carriers[*giver].cell.name);
        return vec![room::blocked(*unfit, &waits)];
    }
    let mut actions = Vec::new();
    let mut takers = ledger.takers();
    // A cell that has just shed ranges to free space is the lightest, but has the least space.
    takers.sort_by_key(|taker| room::spare_bytes(ledger.carriers[*taker].cell.seen) == Some(0));
    for (from, to) in givers.into_iter().zip(takers) {
        if ledger.moves_left == 0 {
            break;
        }
        actions.push(send(ledger, from, to));
    }
    actions
}

fn send(ledger: &mut Ledger<'_>, from: usize, to: usize) -> Action {
    let (giver, taker) = (&ledger.carriers[from], &ledger.carriers[to].cell.name);
    let (cell, leader) = (giver.cell.name.clone(), giver.leader.clone());
    let reason = match giver.cell.purpose {
        Purpose::Offline => format!("{cell} is offline and is being drained"),
        _ if deleting::is_replaced(giver.cell.desired, giver.cell.seen) => {
            format!("the only volume of {cell} is being deleted")
        }
        _ => format!("{cell} is being removed (desired cells: {})", giver.cell.desired.cells()),
    };
    let room = (ledger.mean - ledger.weight(to)).max(ledger.mean * CUT_MIN);
    let whole = pieces::nearest(&giver.pieces, room, 0.0..=room * TOLERANCE);
    let heavy = pieces::too_heavy(&giver.pieces, room, |_| true);
    if let (None, Some((piece, at))) = (whole, heavy) {
        let why = format!("{reason}, and {} is too large for the spare capacity of {taker}", piece.range);
        ledger.carriers[from].changes = true;
        return Action { verb: Verb::Split { cell, leader, at }, why };
    }
    // A range that cannot be split moves whole.
    let lightest = || giver.pieces.iter().min_by(|a, b| a.weight.total().total_cmp(&b.weight.total()));
    let Piece { range, weight, .. } = whole.or_else(lightest).expect("a cell that gives has a range").clone();
    let why = format!("{reason}; {taker} has the lowest load");
    let verb = Verb::Move { cell, leader, range, to: taker.clone() };
    ledger.begin_move(from, to, weight);
    Action { verb, why }
}

/// Blocks when no cell is meant to own ranges, whichever cells respond. The action names the first cell that has
/// ranges, or else the first that may have some.
fn nobody_takes(ledger: &Ledger<'_>) -> Option<Action> {
    let owner = ledger.carriers.iter().find(|carrier| !carrier.pieces.is_empty()).map(|carrier| carrier.cell);
    let is_unheard = |cell: &&Cell<'_>| cell.purpose != Purpose::Over && cell.serving_leader().is_none();
    let cell = &owner.or_else(|| ledger.cells.all.iter().find(is_unheard))?.name;
    let clears = "Remove a cell from `offline`, or add a cell".to_owned();
    let verb = Verb::Blocked { gate: Gate::NobodyTakes, object: Object::Cell(cell.clone()), clears };
    let offline = match ledger.cells.all.iter().find(|cell| cell.purpose == Purpose::Leaves) {
        Some(last) => {
            format!("{} is being removed (highest-numbered cells first), every remaining cell is offline", last.name)
        }
        None => "every cell is offline".to_owned(),
    };
    Some(Action { verb, why: format!("{offline}, so no cell can take over the ranges of {cell}") })
}
