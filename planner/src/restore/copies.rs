//! Decides which copy of each key survives a restore.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cell_types::restore::Loaded;
use cell_types::{CellName, Claim, Directory, Epoch, KeyRange, MovePhase, OwnedRange, ReplicaStatus};

use super::{Restore, Source};
use crate::{Observed, ownership};

/// The ranges and copies that a cell holds if it is not being restored.
pub(super) struct Holdings<'a> {
    pub(super) cell: &'a CellName,
    pub(super) served: Vec<KeyRange>,
    /// Whole copies that it does not serve.
    pub(super) copies: Vec<OwnedRange>,
}

impl<'a> Holdings<'a> {
    /// As a fenced leader reports it. Its frozen ranges are among both its ranges and its copies.
    pub(super) fn reported(cell: &'a CellName, status: &ReplicaStatus) -> Self {
        let copies = status.durability.restore.iter().flat_map(|restore| restore.copies.clone()).collect::<Vec<_>>();
        let served = status.ranges.iter().filter(|owned| !copies.contains(owned)).map(|(range, _)| *range).collect();
        Self { cell, served, copies }
    }
}

/// What a restore changes.
pub(super) struct Choice {
    /// The winning copies of the keys that no healthy cell serves, with their old epochs.
    pub(super) won: Vec<Claim>,
    /// The keys without any copy.
    pub(super) empty: Vec<KeyRange>,
}

/// A healthy cell keeps what it serves. Elsewhere the highest epoch wins, and at equal epochs a healthy cell.
pub(super) fn choose(healthy: &[Holdings<'_>], loaded: &BTreeMap<CellName, Loaded>) -> Choice {
    const SERVED: Epoch = Epoch::new(u64::MAX);
    let mut directory = Directory::default();
    let served =
        healthy.iter().flat_map(|holdings| holdings.served.iter().map(|range| (holdings.cell, (*range, SERVED))));
    let kept = healthy.iter().flat_map(|holdings| holdings.copies.iter().map(|copy| (holdings.cell, *copy)));
    let restored = loaded.iter().flat_map(|(cell, loaded)| loaded.copies.iter().map(move |copy| (cell, *copy)));
    for (cell, (range, epoch)) in served.chain(kept).chain(restored) {
        directory.merge(&Claim { range, cell: cell.clone(), epoch });
    }
    let won = directory.claims().filter(|claim| claim.epoch != SERVED).collect();
    Choice { won, empty: ownership::gaps(&directory) }
}

/// The ranges that enter the new era, joined where they can be. None if there are empty ranges and no cell is loaded.
pub(super) fn claims(restore: &Restore, observed: &Observed, choice: &Choice) -> Option<Vec<Claim>> {
    let (mut directory, epoch) = (Directory::default(), restore.era.epoch());
    for claim in &choice.won {
        directory.merge(&Claim { epoch, ..claim.clone() });
    }
    for range in &choice.empty {
        let cell = new_owner(restore, observed, &directory, *range)?.clone();
        directory.merge(&Claim { range: *range, cell, epoch });
    }
    Some(directory.claims().collect())
}

/// The loaded cell that most plausibly owned a range: one that it was sent to, else one without data, else the one with the fewest keys.
fn new_owner<'a>(
    restore: &'a Restore,
    observed: &Observed,
    decided: &Directory,
    range: KeyRange,
) -> Option<&'a CellName> {
    let leaders = || restore.order.others(observed).filter_map(|(_, state)| state.leader());
    restore.loaders.keys().min_by_key(|cell| {
        let mut moves = leaders().flat_map(|(_, status)| &status.moves);
        let was_sent = moves.any(|outgoing| {
            outgoing.to == **cell && outgoing.phase == MovePhase::CleaningUp && outgoing.range.overlaps(range)
        });
        let has_no_data = restore.order.cells.get(*cell) == Some(&Source::Nothing);
        let keys: u128 = decided.claims().filter(|claim| claim.cell == **cell).map(|claim| claim.range.len()).sum();
        (Reverse((was_sent, has_no_data)), keys)
    })
}

/// The parts of `ranges` that none of `copies` covers.
pub(super) fn uncovered(ranges: Vec<KeyRange>, copies: &[OwnedRange]) -> Vec<KeyRange> {
    copies.iter().fold(ranges, |rest, (copy, _)| rest.into_iter().flat_map(|range| range.without(*copy)).collect())
}
