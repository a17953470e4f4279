//! Drains cells that should own nothing: each range moves to the cell with the lowest load.

use crate::action::Gate;
use crate::cell::{Cell, Purpose};
use crate::load_map::LoadMap;
use crate::pieces::{self, Piece, TOLERANCE};
use crate::{Action, Object, Verb, deleting, space};

/// A range is split during a drain only above this fraction of the mean. Smaller ones move whole, and rebalancing
/// corrects the result later.
const SPLIT_MIN: f64 = 0.25;

pub(crate) fn drain(load_map: &mut LoadMap<'_>) -> Vec<Action> {
    let staying: Vec<_> = load_map.cells.all.iter().filter(|cell| cell.purpose == Purpose::Serving).collect();
    if staying.is_empty() {
        return Vec::from_iter(no_target(load_map));
    }
    // An unresponsive cell may be decommissioned, in which case another cell is not surplus.
    let is_certain = load_map.cells.all_responded;
    let sources =
        load_map.sources(|purpose| purpose == Purpose::Offline || (purpose == Purpose::Leaving && is_certain));
    let sources = sources.into_iter().filter(|source| !load_map.entries[*source].pieces.is_empty());
    let sources: Vec<usize> = sources.collect();
    // None if one of the remaining cells can accept ranges.
    let obstacle: Option<Vec<_>> = staying.iter().map(|cell| cell.observed.volume_obstacle()).collect();
    if let (Some(source), Some([obstacle, ..])) = (sources.first(), obstacle.as_deref()) {
        let consequence = format!("no cell can accept the ranges of {}", load_map.entries[*source].cell.name);
        return vec![space::blocked(*obstacle, &consequence)];
    }
    let mut actions = Vec::new();
    let mut targets = load_map.targets();
    // A cell that has just shed ranges to free space is the lightest, but has the least space.
    targets.sort_by_key(|target| space::spare_bytes(load_map.entries[*target].cell.observed) == Some(0));
    for (from, to) in sources.into_iter().zip(targets) {
        if load_map.moves_left == 0 {
            break;
        }
        actions.push(send(load_map, from, to));
    }
    actions
}

fn send(load_map: &mut LoadMap<'_>, from: usize, to: usize) -> Action {
    let (source, target) = (&load_map.entries[from], &load_map.entries[to].cell.name);
    let (cell, leader) = (source.cell.name.clone(), source.leader.clone());
    let reason = match source.cell.purpose {
        Purpose::Offline => format!("{cell} is offline and is being drained"),
        _ if deleting::is_replaced(source.cell.desired, source.cell.observed) => {
            format!("the only volume of {cell} is being deleted")
        }
        _ => format!("{cell} is being removed (desired cells: {})", source.cell.desired.cells()),
    };
    let room = (load_map.mean - load_map.weight(to)).max(load_map.mean * SPLIT_MIN);
    let whole = pieces::nearest(&source.pieces, room, 0.0..=room * TOLERANCE);
    let heavy = pieces::too_heavy(&source.pieces, room, |_| true);
    if let (None, Some((piece, at))) = (whole, heavy) {
        let why = format!("{reason}, and {} is too large for the spare capacity of {target}", piece.range);
        load_map.entries[from].is_changing = true;
        return Action { verb: Verb::Split { cell, leader, at }, why };
    }
    // A range that cannot be split moves whole.
    let lightest = || source.pieces.iter().min_by(|a, b| a.weight.total().total_cmp(&b.weight.total()));
    let Piece { range, weight, .. } = whole.or_else(lightest).expect("a cell that gives has a range").clone();
    let why = format!("{reason}; {target} has the lowest load");
    let verb = Verb::Move { cell, leader, range, to: target.clone() };
    load_map.begin_move(from, to, weight);
    Action { verb, why }
}

/// Blocks when no cell is meant to own ranges, whichever cells respond. The action names the first cell that has
/// ranges, or else the first that may have some.
fn no_target(load_map: &LoadMap<'_>) -> Option<Action> {
    let owner = load_map.entries.iter().find(|entry| !entry.pieces.is_empty()).map(|entry| entry.cell);
    let is_unresponsive = |cell: &&Cell<'_>| cell.purpose != Purpose::Obsolete && cell.serving_leader().is_none();
    let cell = &owner.or_else(|| load_map.cells.all.iter().find(is_unresponsive))?.name;
    let remedy = "Remove a cell from `offline`, or add a cell".to_owned();
    let verb = Verb::Blocked { gate: Gate::NoTarget, object: Object::Cell(cell.clone()), remedy };
    let offline = match load_map.cells.all.iter().find(|cell| cell.purpose == Purpose::Leaving) {
        Some(last) => {
            format!("{} is being removed (highest-numbered cells first), every remaining cell is offline", last.name)
        }
        None => "every cell is offline".to_owned(),
    };
    Some(Action { verb, why: format!("{offline}, so no cell can take over the ranges of {cell}") })
}
