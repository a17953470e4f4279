//! The ownership of the key space, as the cells' leaders report it.

use cell_types::{CellName, Claim, Directory, Epoch, KeyRange, MoveStatus, PlacementKey};

use crate::ObservedCell;

/// The ranges that the leaders report.
pub(crate) fn directory<'a>(cells: impl Iterator<Item = (&'a CellName, &'a ObservedCell)>) -> Directory {
    let mut directory = Directory::default();
    for (name, state) in cells {
        for (range, epoch) in state.leader().iter().flat_map(|(_, status)| &status.ranges) {
            directory.merge(&Claim { range: *range, cell: name.clone(), epoch: *epoch });
        }
    }
    directory
}

/// Whether serving leaders own every key. Other leaders may report ranges that have long since moved.
pub(crate) fn is_all_served<'a>(cells: impl Iterator<Item = (&'a CellName, &'a ObservedCell)>) -> bool {
    first_gap(&directory(cells.filter(|(_, state)| state.serving_leader().is_some()))).is_none()
}

/// Adds the ranges in flight. One of the two cells owns such a range, but queried one after the other, each may report
/// that the other does.
pub(crate) fn add_moving<'a>(
    directory: &mut Directory,
    cells: impl Iterator<Item = (&'a CellName, &'a ObservedCell)>,
    counts: impl Fn(&MoveStatus) -> bool,
) {
    for (name, state) in cells {
        let Some((_, status)) = state.leader() else { continue };
        let leaving = status.moves.iter().filter(|in_flight| counts(in_flight)).map(|in_flight| &in_flight.range);
        for range in leaving.chain(&status.incoming) {
            directory.merge(&Claim { range: *range, cell: name.clone(), epoch: Epoch::ZERO });
        }
    }
}

/// The unowned ranges, in key order.
pub(crate) fn gaps(directory: &Directory) -> Vec<KeyRange> {
    between(directory.claims().map(|claim| claim.range))
}

/// The rest of the key space. `ranges` must be in key order.
pub(crate) fn between(ranges: impl Iterator<Item = KeyRange>) -> Vec<KeyRange> {
    let gap = |start: u128, end: u128| KeyRange::new(PlacementKey::new(start.try_into().ok()?), end).ok();
    let (mut gaps, mut next) = (Vec::new(), 0);
    for range in ranges {
        gaps.extend(gap(next, range.start().get().into()));
        next = next.max(range.end());
    }
    gaps.extend(gap(next, KeyRange::ALL.end()));
    gaps
}

/// The first unowned key.
pub(crate) fn first_gap(directory: &Directory) -> Option<PlacementKey> {
    gaps(directory).first().map(|gap| gap.start())
}
