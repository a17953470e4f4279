//! Serializes requested moves: a cell sends one range at a time, and receives one. The first range then arrives sooner,
//! and both cells keep serving other users.

use std::collections::BTreeSet;

use cell_types::{CellName, MovePhase};

use crate::Observed;

/// The sources and targets of moves that are in flight, start in this pass, or are queued. Queued moves reserve their
/// cells, because later moves could otherwise keep one of the two busy forever.
#[derive(Debug, Default)]
pub(crate) struct BusyCells {
    sources: BTreeSet<CellName>,
    targets: BTreeSet<CellName>,
}

impl BusyCells {
    /// Uses only the reports of serving sources, because a target may still wait for a copy that has stopped.
    pub(crate) fn add_in_flight(&mut self, observed: &Observed) {
        for (cell, (_, status)) in
            observed.cells.iter().filter_map(|(cell, state)| Some((cell, state.serving_leader()?)))
        {
            for in_flight in status.moves.iter().filter(|in_flight| in_flight.phase != MovePhase::CleaningUp) {
                self.add(cell, &in_flight.to);
            }
        }
    }

    pub(crate) fn add(&mut self, from: &CellName, to: &CellName) {
        self.sources.insert(from.clone());
        self.targets.insert(to.clone());
    }

    /// Why one more move between these cells would have to wait.
    pub(crate) fn wait_reason(&self, from: &CellName, to: &CellName) -> Option<String> {
        let sends = self.sources.contains(from).then(|| format!("{from} sends one range at a time"));
        sends.or_else(|| self.targets.contains(to).then(|| format!("{to} receives one range at a time")))
    }
}
