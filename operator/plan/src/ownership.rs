//! Who owns the key space, from what the cells' leaders say.

use cell_types::{CellName, Claim, Directory, Epoch, KeyRange, MoveStatus, PlacementKey};

use crate::ObservedCell;

/// What the leaders own.
pub(crate) fn directory<'a>(cells: impl Iterator<Item = (&'a CellName, &'a ObservedCell)>) -> Directory {
    let mut directory = Directory::default();
    for (name, seen) in cells {
        for (range, epoch) in seen.leader().iter().flat_map(|(_, status)| &status.ranges) {
            directory.merge(&Claim { range: *range, cell: name.clone(), epoch: *epoch });
        }
    }
    directory
}

/// A range between two cells is owned by one of them. Asked one after the other, both may say that it is the other.
pub(crate) fn add_moving<'a>(
    directory: &mut Directory,
    cells: impl Iterator<Item = (&'a CellName, &'a ObservedCell)>,
    counts: impl Fn(&MoveStatus) -> bool,
) {
    for (name, seen) in cells {
        let Some((_, status)) = seen.leader() else { continue };
        let leaving = status.moves.iter().filter(|under_way| counts(under_way)).map(|under_way| &under_way.range);
        for range in leaving.chain(&status.receives) {
            directory.merge(&Claim { range: *range, cell: name.clone(), epoch: Epoch::ZERO });
        }
    }
}

/// The first key that nobody owns.
pub(crate) fn first_gap(directory: &Directory) -> Option<PlacementKey> {
    let mut next = u128::from(KeyRange::ALL.start().get());
    for claim in directory.claims() {
        if u128::from(claim.range.start().get()) != next {
            break;
        }
        next = claim.range.end();
    }
    u64::try_from(next).ok().map(PlacementKey::new)
}
