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
pub(crate) static UNOBSERVED: ObservedCell = ObservedCell {
    bootstrap: None,
    bootstrap_confirmed: false,
    decommission_confirmed: false,
    forgotten: false,
    recovery: None,
    slots: BTreeMap::new(),
};

pub(crate) struct Cells<'a> {
    /// Ordered by number.
    pub(crate) all: Vec<Cell<'a>>,
    /// Every counted cell has reported that it is not decommissioned, so it is certain which cells are surplus.
    pub(crate) all_responded: bool,
    /// Every cell that may have sent a range has a serving leader. Only that leader knows what the cell has sent.
    all_moves_known: bool,
    /// The known targets of moves in flight. Their sources may ask them for the outcome.
    targets: BTreeSet<&'a CellName>,
}

impl<'a> Cells<'a> {
    pub(crate) fn of(desired: &'a Desired, observed: &'a Observed) -> Self {
        let cluster_is_created = observed.cells.values().any(ObservedCell::is_created);
        let cell = |name, state, purpose| Cell { desired, name, observed: state, purpose, cluster_is_created };
        let mut known: Vec<(u32, &CellName, &ObservedCell)> =
            observed.cells.iter().map(|(name, state)| (number(name), name, state)).collect();
        known.sort_by_key(|(number, name, _)| (*number, *name));
        let decommissioned = decommissioned(observed);
        let wanted = usize::try_from(desired.cells()).expect("a few cells");
        let (mut all, mut count, mut all_responded) = (Vec::new(), 0, true);
        for (_, name, state) in &known {
            let purpose = if decommissioned.contains(name)
                || state.may_be_decommissioned()
                || only_listed_store(observed, name, state)
            {
                Purpose::Obsolete
            } else if deleting::is_replaced(desired, state) {
                Purpose::Leaving
            } else if count < wanted {
                count += 1;
                all_responded &= state.statuses().next().is_some() || !state.is_created();
                purpose_of(desired, name)
            } else if state.is_created() || state.statuses().any(|(_, status)| status.has_cell_state()) {
                Purpose::Leaving
            } else {
                Purpose::Obsolete
            };
            all.push(cell((*name).clone(), *state, purpose));
        }
        let next = known.last().map_or(0, |(number, ..)| number.saturating_add(1)).max(observed.next_cell);
        for name in (next..).take(wanted - count).map(named) {
            let purpose = purpose_of(desired, &name);
            all.push(cell(name, &UNOBSERVED, purpose));
        }
        let knows_its_moves = |cell: &Cell<'_>| {
            cell.purpose == Purpose::Obsolete || !cell.observed.is_created() || cell.serving_leader().is_some()
        };
        let all_moves_known = all.iter().all(knows_its_moves);
        Self { all, all_responded, all_moves_known, targets: targets(observed) }
    }

    /// Whether no source can still ask this cell for the outcome of a move. Only the target knows the outcome, so a
    /// decommissioned cell is kept until then.
    pub(crate) fn can_be_removed(&self, cell: &Cell<'_>) -> bool {
        // A cell that was never created has received nothing, and its processes may hold resources that an unresponsive
        // cell waits for.
        let never_created = !cell.observed.is_created() && !cell.observed.is_decommissioned();
        (never_created || (self.all_responded && self.all_moves_known)) && !self.is_target(&cell.name)
    }

    /// Whether another cell is known to wait for this one to report the outcome of a move.
    pub(crate) fn is_target(&self, cell: &CellName) -> bool {
        self.targets.contains(cell)
    }
}

/// Whether the cell's replicas were started only to list the store of `spec.restore`, whose cluster had decommissioned
/// the cell of this name.
fn only_listed_store(observed: &Observed, name: &CellName, state: &ObservedCell) -> bool {
    let Some(restore) = observed.restore.as_ref().filter(|_| number(name) == 0 && !state.is_created()) else {
        return false;
    };
    let cells = &restore.order.cells;
    !cells.contains_key(name) && cells.values().any(|source| matches!(source, Source::OtherStore { .. }))
}

fn purpose_of(desired: &Desired, name: &CellName) -> Purpose {
    if desired.offline.contains(name) { Purpose::Offline } else { Purpose::Serving }
}

/// The cells that are known to be decommissioned, and those that have no data left while other cells own every key.
fn decommissioned(observed: &Observed) -> BTreeSet<&CellName> {
    let (mut decommissioned, mut lost) = (BTreeSet::new(), Vec::new());
    for (name, state) in &observed.cells {
        if state.is_decommissioned() {
            decommissioned.insert(name);
        } else if state.has_lost_all_data() {
            lost.push(name);
        }
    }
    if observed.open_restore().is_some() {
        return decommissioned;
    }
    // This case is rare, so checking the whole key space is affordable: unowned keys may come back with the lost
    // volumes. A leader that was deposed before its cell was decommissioned still reports the old ranges.
    let live = observed.cells.iter().filter(|(name, _)| !decommissioned.contains(name));
    if !lost.is_empty() && ownership::first_gap(&ownership::directory(live)).is_none() {
        let targets = targets(observed);
        decommissioned.extend(lost.into_iter().filter(|name| !targets.contains(name)));
    }
    decommissioned
}

fn targets(observed: &Observed) -> BTreeSet<&CellName> {
    let moves = observed.cells.values().filter_map(ObservedCell::leader).flat_map(|(_, status)| &status.moves);
    moves.filter(|in_flight| in_flight.phase != MovePhase::CleaningUp).map(|in_flight| &in_flight.to).collect()
}

fn named(number: u32) -> CellName {
    format!("c{number}").parse().expect("a letter and digits are a valid name")
}

/// A name that did not come from the counter counts as the last.
pub(crate) fn number(name: &CellName) -> u32 {
    name.as_str().strip_prefix('c').and_then(|digits| digits.parse().ok()).unwrap_or(u32::MAX)
}
