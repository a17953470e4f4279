//! The bootstrap record: a cell's initial members and ranges.

use cell_types::{CellName, ClusterId, Epoch, Incarnation, KeyRange, NodeId, ReplicaName, VolumeId};
use serde::{Deserialize, Serialize};

/// The parameters of a cell's bootstrap. The planner writes them once, by compare-and-swap.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapRecord {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    /// Slots and volumes, sorted by slot name. Node IDs are assigned in this order, from 1.
    pub initial_members: Vec<(ReplicaName, VolumeId)>,
    /// The desired number of voters.
    pub voters: u32,
    /// The cell's initial ranges. The first cell owns the whole key space at epoch 1, and later cells start with
    /// nothing.
    pub ranges: Vec<(KeyRange, Epoch)>,
}

impl BootstrapRecord {
    /// The volume of an initial member, or `None` for a node that joined later.
    pub(crate) fn volume_of(&self, node: NodeId) -> Option<VolumeId> {
        let index = usize::try_from(node.get()).ok()?.checked_sub(1)?;
        self.initial_members.get(index).map(|(_, volume)| *volume)
    }
}
