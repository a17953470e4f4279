//! Moves ranges off a cell whose volume is nearly full, to the cell with the most room.
//!
//! Such a cell refuses new messages, so this is failure recovery, and runs under either balancing policy. One move is about as large
//! as the cell's excess, because the space appears only some time after the move. Cells that share a disk run out of room together,
//! and then nothing moves.

use cell_types::{KeyRange, PlacementKey};

use crate::cell::{Cell, Purpose};
use crate::cells::Cells;
use crate::ledger::{Carrier, Ledger};
use crate::pieces::{self, PIECES_MAX};
use crate::{Action, Condition, ConditionKind, Object, Verb, room};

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

pub(crate) fn relieve(ledger: &mut Ledger<'_>) -> Vec<Action> {
    let mut actions = Vec::new();
    for from in ledger.givers(|purpose| purpose == Purpose::Serves) {
        let giver = &ledger.carriers[from];
        // A copy that fills a cell is aborted, which frees its space.
        if ledger.moves_left == 0 || giver.takes || room::excess_bytes(giver.cell.seen).is_none() {
            continue;
        }
        let Some((to, step)) = next_step(ledger, giver, ledger.takers()) else { continue };
        let (cell, leader, target) = (giver.cell.name.clone(), giver.leader.clone(), &ledger.carriers[to].cell.name);
        let why = format!("a volume of {cell} is nearly full, and {target} has room for some of its ranges");
        let verb = match step {
            Step::Measure => Verb::Wait { object: Object::Cell(cell) },
            Step::Split(at) => Verb::Split { cell, leader, at },
            Step::Move(range) => {
                let (verb, weight) = (Verb::Move { cell, leader, range, to: target.clone() }, giver.weight_of(range));
                ledger.begin_move(from, to, weight);
                verb
            }
        };
        ledger.carriers[from].changes = true;
        actions.push(Action { verb, why });
    }
    actions
}

/// `StorageLow`. It names a cell that needs an administrator before one that is being relieved.
pub(crate) fn condition(cells: &Cells<'_>) -> Condition {
    let condition = |holds, reason, message| Condition { kind: ConditionKind::StorageLow, holds, reason, message };
    let living = cells.all.iter().filter(|cell| cell.purpose != Purpose::Over);
    let full: Vec<_> =
        living.filter_map(|cell| Some((cell, cell.answers().find(|(_, status)| status.lacks_room)?.0))).collect();
    let Some(first) = full.first() else {
        return condition(false, "EnoughSpace", "all volumes have enough free space".to_owned());
    };
    let ledger = Ledger::of(cells);
    let stuck = full.iter().find(|(cell, _)| !can_be_relieved(&ledger, cell));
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
fn can_be_relieved(ledger: &Ledger<'_>, cell: &Cell<'_>) -> bool {
    let Some(giver) = ledger.carriers.iter().find(|carrier| carrier.cell.name == cell.name) else { return false };
    let is_fit = |carrier: &Carrier<'_>| carrier.cell.purpose == Purpose::Serves && carrier.cell.seen.unfit().is_none();
    let takers = (0..ledger.carriers.len()).filter(|taker| is_fit(&ledger.carriers[*taker]));
    giver.gives || next_step(ledger, giver, takers.collect()).is_some()
}

/// The target with the most room, and the next step towards a move to it.
fn next_step(ledger: &Ledger<'_>, giver: &Carrier<'_>, takers: Vec<usize>) -> Option<(usize, Step)> {
    let excess = room::excess_bytes(giver.cell.seen)?;
    let spare = |taker: usize| Some((taker, room::spare_bytes(ledger.carriers[taker].cell.seen)? / FILLS_ONE_IN));
    let (to, bytes_max) = takers.into_iter().filter_map(spare).max_by_key(|(_, bytes)| *bytes)?;
    if bytes_max <= excess / TAKES_ONE_IN {
        return None;
    }
    if giver.status.loads.iter().any(|load| giver.status.ranges.iter().all(|(range, _)| *range != load.range)) {
        return Some((to, Step::Measure));
    }
    let keys_kept = KeyRange::ALL.len() / u128::from(giver.cell.desired.cells()) / KEEPS_ONE_IN;
    let keys: u128 = giver.pieces.iter().map(|piece| piece.range.len()).sum();
    let choice = Choice {
        ranges: giver.pieces.iter().map(|piece| (piece.range, giver.bytes_at_worst(piece.range))).collect(),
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
