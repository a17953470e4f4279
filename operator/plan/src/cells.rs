//! Determines the existing cells, the cells to add, and the purpose of each.
//!
//! Names come from a counter and are never reused. If there are too many cells, the highest-numbered ones leave. A
//! decommissioned cell does not count, whatever is left of it. Nor does a forgotten cell, until one of its replicas
//! runs.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, MovePhase};

use crate::cell::{Cell, Purpose};
use crate::restore::Source;
use crate::{Desired, Observed, ObservedCell, deleting, ownership};

/// The observed state of a cell that does not exist yet.
pub(crate) static NOTHING: ObservedCell = ObservedCell {
    founding: None,
    founding_confirmed: false,
    end_confirmed: false,
    forgotten: false,
    recovery: None,
    slots: BTreeMap::new(),
};

pub(crate) struct Cells<'a> {
    /// Ordered by number.
    pub(crate) all: Vec<Cell<'a>>,
    /// Every counted cell has reported that it is not decommissioned, so it is certain which cells are surplus.
    pub(crate) all_heard: bool,
    /// Every cell that may have sent a range has a serving leader. Only that leader knows what the cell has sent.
    all_know: bool,
    /// The known targets of moves in flight. Their sources may ask them for the outcome.
    targets: BTreeSet<&'a CellName>,
}

impl<'a> Cells<'a> {
    pub(crate) fn of(desired: &'a Desired, observed: &'a Observed) -> Self {
        let cluster_has_begun = observed.cells.values().any(ObservedCell::has_begun);
        let cell = |name, seen, purpose| Cell { desired, name, seen, purpose, cluster_has_begun };
        let mut known: Vec<(u32, &CellName, &ObservedCell)> =
            observed.cells.iter().map(|(name, seen)| (number(name), name, seen)).collect();
        known.sort_by_key(|(number, name, _)| (*number, *name));
        let ended = ended(observed);
        let wanted = usize::try_from(desired.cells()).expect("a few cells");
        let (mut all, mut count, mut all_heard) = (Vec::new(), 0, true);
        for (_, name, seen) in &known {
            let purpose = if ended.contains(name) || seen.may_have_ended() || only_listed_store(observed, name, seen) {
                Purpose::Over
            } else if deleting::is_replaced(desired, seen) {
                Purpose::Leaves
            } else if count < wanted {
                count += 1;
                all_heard &= seen.answers().next().is_some() || !seen.has_begun();
                wanted_for(desired, name)
            } else if seen.has_begun() || seen.answers().any(|(_, status)| status.holds_a_part()) {
                Purpose::Leaves
            } else {
                Purpose::Over
            };
            all.push(cell((*name).clone(), *seen, purpose));
        }
        let next = known.last().map_or(0, |(number, ..)| number.saturating_add(1)).max(observed.next_cell);
        for name in (next..).take(wanted - count).map(named) {
            let purpose = wanted_for(desired, &name);
            all.push(cell(name, &NOTHING, purpose));
        }
        let knows = |cell: &Cell<'_>| {
            cell.purpose == Purpose::Over || !cell.seen.has_begun() || cell.serving_leader().is_some()
        };
        let all_know = all.iter().all(knows);
        Self { all, all_heard, all_know, targets: targets(observed) }
    }

    /// Whether no source can still ask this cell for the outcome of a move. Only the target knows the outcome, so a
    /// decommissioned cell is kept until then.
    pub(crate) fn nobody_asks(&self, cell: &Cell<'_>) -> bool {
        // A cell that was never created has received nothing, and its processes may hold resources that an unresponsive
        // cell waits for.
        let never_began = !cell.seen.has_begun() && !cell.seen.has_ended();
        (never_began || (self.all_heard && self.all_know)) && !self.is_target(&cell.name)
    }

    /// Whether another cell is known to wait for this one to report the outcome of a move.
    pub(crate) fn is_target(&self, cell: &CellName) -> bool {
        self.targets.contains(cell)
    }
}

/// Whether the cell's replicas were started only to list the store of `spec.restore`, whose cluster had decommissioned
/// the cell of this name.
fn only_listed_store(observed: &Observed, name: &CellName, seen: &ObservedCell) -> bool {
    let Some(restore) = observed.restore.as_ref().filter(|_| number(name) == 0 && !seen.has_begun()) else {
        return false;
    };
    let cells = &restore.order.cells;
    !cells.contains_key(name) && cells.values().any(|source| matches!(source, Source::OtherStore { .. }))
}

fn wanted_for(desired: &Desired, name: &CellName) -> Purpose {
    if desired.offline.contains(name) { Purpose::Offline } else { Purpose::Serves }
}

/// The cells that are known to be decommissioned, and those that have no data left while other cells own every key.
fn ended(observed: &Observed) -> BTreeSet<&CellName> {
    let (mut ended, mut lost) = (BTreeSet::new(), Vec::new());
    for (name, seen) in &observed.cells {
        if seen.has_ended() {
            ended.insert(name);
        } else if seen.has_lost_all() {
            lost.push(name);
        }
    }
    if observed.open_restore().is_some() {
        return ended;
    }
    // This case is rare, so checking the whole key space is affordable: unowned keys may come back with the lost
    // volumes. A leader that was deposed before its cell was decommissioned still reports the old ranges.
    let living = observed.cells.iter().filter(|(name, _)| !ended.contains(name));
    if !lost.is_empty() && ownership::first_gap(&ownership::directory(living)).is_none() {
        let targets = targets(observed);
        ended.extend(lost.into_iter().filter(|name| !targets.contains(name)));
    }
    ended
}

fn targets(observed: &Observed) -> BTreeSet<&CellName> {
    let moves = observed.cells.values().filter_map(ObservedCell::leader).flat_map(|(_, status)| &status.moves);
    moves.filter(|under_way| under_way.phase != MovePhase::CleaningUp).map(|under_way| &under_way.to).collect()
}

fn named(number: u32) -> CellName {
    format!("c{number}").parse().expect("a letter and digits are a valid name")
}

/// A name that did not come from the counter counts as the last.
pub(crate) fn number(name: &CellName) -> u32 {
    name.as_str().strip_prefix('c').and_then(|digits| digits.parse().ok()).unwrap_or(u32::MAX)
}
