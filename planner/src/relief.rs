//! Moves ranges off a cell whose volume is nearly full, to the cell with the most room.
//!
//! Such a cell refuses new messages, so this is failure recovery, and runs under either balancing policy. One move is about as large
//! as the cell's excess, because the space appears only some time after the move. Cells that share a disk run out of room together,
//! and then nothing moves.

use cell_types::{KeyRange, PlacementKey};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::load_map::{CellLoad, LoadMap};
use crate::pieces::{self, PIECES_MAX};
use crate::{Action, Condition, ConditionKind, Object, Verb, space};

/// A cell keeps one in this many keys of an even share. Other files may be what fills its disk, and then no move ends the shortage.
const KEEPS_ONE_IN: u128 = 16;

/// A target must have room for one in this many bytes of the excess. Less is not worth the splits.
const TAKES_ONE_IN: u64 = 16;

/// A move plans with one in this many of the target's spare bytes, because the size of a range is an estimate.
const FILLS_ONE_IN: u64 = 2;

enum Step {
    /// The sizes of the ranges are from before the last split.
    Measure,
    Split(PlacementKey),
    Move(KeyRange),
}

pub(crate) fn relieve(load_map: &mut LoadMap<'_>) -> Vec<Action> {
    let mut actions = Vec::new();
    for from in load_map.sources(|purpose| purpose == Purpose::Serving) {
        let source = &load_map.entries[from];
        // A copy that fills a cell is aborted, which frees its space.
        if load_map.moves_left == 0 || source.is_receiving || space::excess_bytes(source.cell.observed).is_none() {
            continue;
        }
        let Some((to, step)) = next_step(load_map, source, load_map.targets()) else { continue };
        let (cell, leader, target_name) =
            (source.cell.name.clone(), source.leader.clone(), &load_map.entries[to].cell.name);
        let why = format!("a volume of {cell} is nearly full, and {target_name} has room for some of its ranges");
        let verb = match step {
            Step::Measure => Verb::Wait { object: Object::Cell(cell) },
            Step::Split(at) => Verb::Split { cell, leader, at },
            Step::Move(range) => {
                let (verb, weight) =
                    (Verb::Move { cell, leader, range, to: target_name.clone() }, source.weight_of(range));
                load_map.begin_move(from, to, weight);
                verb
            }
        };
        load_map.entries[from].is_changing = true;
        actions.push(Action { verb, why });
    }
    actions
}

/// `StorageLow`. It names a cell that needs an administrator before one that is being relieved.
pub(crate) fn condition(cells: &Cells<'_>) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::StorageLow, holds, reason, message };
    let live = cells.all.iter().filter(|cell| cell.purpose != Purpose::Obsolete);
    let full: Vec<_> =
        live.filter_map(|cell| Some((cell, cell.statuses().find(|(_, status)| status.lacks_room())?.0))).collect();
    let Some(first) = full.first() else {
        return condition(false, "EnoughSpace", "all volumes have enough free space".to_owned());
    };
    let load_map = LoadMap::of(cells);
    let stuck = full.iter().find(|(cell, _)| !can_be_relieved(&load_map, cell));
    let (cell, replica) = stuck.unwrap_or(first);
    let others = if full.len() > 1 { format!(" ({} cells are affected)", full.len()) } else { String::new() };
    let problem = format!("the volume of {replica} is nearly full, so {} may refuse new messages{others}", cell.name);
    if stuck.is_some() {
        let advice = "Add a cell on other disks, expand the volume, or free up space on its disk";
        condition(true, "NeedsCapacity", format!("{problem}, and no more of its ranges can move. {advice}"))
    } else {
        condition(true, "MovingRanges", format!("{problem}; ranges are moving to cells with room"))
    }
}

/// Whether a range is leaving the cell, or will once other moves have finished.
fn can_be_relieved(load_map: &LoadMap<'_>, cell: &Cell<'_>) -> bool {
    let Some(source) = load_map.entries.iter().find(|entry| entry.cell.name == cell.name) else { return false };
    let is_eligible = |entry: &CellLoad<'_>| {
        entry.cell.purpose == Purpose::Serving && entry.cell.observed.volume_obstacle().is_none()
    };
    let targets = (0..load_map.entries.len()).filter(|target| is_eligible(&load_map.entries[*target]));
    source.is_sending || next_step(load_map, source, targets.collect()).is_some()
}

/// The target with the most room, and the next step towards a move to it.
fn next_step(load_map: &LoadMap<'_>, source: &CellLoad<'_>, targets: Vec<usize>) -> Option<(usize, Step)> {
    let excess = space::excess_bytes(source.cell.observed)?;
    let spare =
        |target: usize| Some((target, space::spare_bytes(load_map.entries[target].cell.observed)? / FILLS_ONE_IN));
    let (to, bytes_max) = targets.into_iter().filter_map(spare).max_by_key(|(_, bytes)| *bytes)?;
    if bytes_max <= excess / TAKES_ONE_IN {
        return None;
    }
    if source.status.loads.iter().any(|load| source.status.ranges.iter().all(|(range, _)| *range != load.range)) {
        return Some((to, Step::Measure));
    }
    let keys_kept = KeyRange::ALL.len() / u128::from(source.cell.desired.cells()) / KEEPS_ONE_IN;
    let keys: u128 = source.pieces.iter().map(|piece| piece.range.len()).sum();
    let choice = Choice {
        ranges: source.pieces.iter().map(|piece| (piece.range, source.worst_case_bytes(piece.range))).collect(),
        bytes_max,
        keys_max: keys.checked_sub(keys_kept)?,
    };
    // Users on the remaining ranges free little space, but can send again once they have moved.
    let step = choice.by_bytes(excess.min(bytes_max)).or_else(|| choice.by_keys().filter(|_| keys >= 2 * keys_kept))?;
    Some((to, step))
}

/// The ranges of a cell with their bytes, and the most that may leave it in one move.
struct Choice {
    ranges: Vec<(KeyRange, u64)>,
    bytes_max: u64,
    keys_max: u128,
}

impl Choice {
    /// A step towards a range that frees about `wanted` bytes, or more if they all lie in one slice.
    fn by_bytes(&self, wanted: u64) -> Option<Step> {
        let mut ranges = self.ranges.clone();
        ranges.sort_by_key(|(_, bytes)| *bytes);
        let (small, large) = ranges.split_at(ranges.partition_point(|(_, bytes)| *bytes <= wanted));
        let moved = |(range, bytes): &(KeyRange, u64)| {
            (*bytes > wanted / 4 && *bytes <= self.bytes_max && range.len() <= self.keys_max)
                .then_some(Step::Move(*range))
        };
        let split = || large.iter().find_map(|(range, _)| self.halve(*range));
        small.iter().rev().find_map(moved).or_else(split).or_else(|| large.iter().find_map(moved))
    }

    /// A step towards moving the range with the most users.
    fn by_keys(&self) -> Option<Step> {
        let fitting = self.ranges.iter().filter(|(_, bytes)| *bytes <= self.bytes_max);
        let widest = fitting.map(|(range, _)| *range).max_by_key(|range| range.len())?;
        if widest.len() <= self.keys_max { Some(Step::Move(widest)) } else { self.halve(widest) }
    }

    /// Bytes need not lie evenly over the keys. Halving isolates a large group in at most 16 splits.
    fn halve(&self, range: KeyRange) -> Option<Step> {
        let middle = PlacementKey::new(range.start().get().midpoint(range.last().get()).saturating_add(1));
        pieces::between_slices(range, middle).filter(|_| self.ranges.len() < PIECES_MAX).map(Step::Split)
    }
}
