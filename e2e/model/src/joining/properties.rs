//! The invariants of a cell whose members change, and the states that must be reachable.

use stateright::Property;

use super::cell::Cell;
use super::log::{Command, Entry, NodeId, SLOTS, VolumeId, membership};
use super::{Joining, VICTIM};

pub(super) fn all(model: &Joining) -> Vec<Property<Joining>> {
    let mut properties = vec![
        Property::always("one leader can commit", |_, cell: &Cell| {
            cell.mounted.iter().filter(|volume| cell.can_commit(volume)).count() <= 1
        }),
        Property::always("what was committed stays", |_, cell: &Cell| {
            cell.mounted.iter().all(|volume| cell.committed.starts_with(volume.applied()))
        }),
        Property::always("a node id belongs to one volume", |model: &Joining, cell: &Cell| {
            let registry = model.registry(&cell.committed);
            registry.iter().all(|one| registry.iter().all(|other| one.node != other.node || one == other))
        }),
        Property::always("a volume has one node id", |model: &Joining, cell: &Cell| {
            let registry = model.registry(&cell.committed);
            registry.iter().all(|one| registry.iter().all(|other| one.volume != other.volume || one == other))
        }),
        Property::always("a retired node has no vote", |model: &Joining, cell: &Cell| {
            let voters = membership(&cell.committed).all_voters();
            !model.registry(&cell.committed).iter().any(|known| known.retired && voters.contains(known.node))
        }),
        Property::sometimes("a lost volume is found when another one has its vote", |_, cell: &Cell| {
            let lost = VICTIM as NodeId + 1;
            cell.mounted[VICTIM].node == Some(lost) && !membership(&cell.committed).all_voters().contains(lost)
        }),
        Property::sometimes("a leader ends the joint change of another one", |_, cell: &Cell| {
            let is_change = |entry: &&Entry| matches!(entry.command, Command::ChangeMembership(_));
            let changes: Vec<_> = cell.committed.iter().filter(is_change).copied().collect();
            let is_joint = |change: &Entry| membership(&[*change]).before.is_some();
            changes.windows(2).any(|pair| is_joint(&pair[0]) && pair[0].term < pair[1].term)
        }),
    ];
    let later_votes = Property::sometimes("of two volumes that joined, the later one votes", |_, cell: &Cell| {
        membership(&cell.committed).voters.contains(SLOTS as NodeId + 2)
    });
    if model.volumes_max > SLOTS as VolumeId + 1 {
        properties.push(later_votes);
    }
    properties
}
