//! Who founds a cell, and with what.

use cell_types::{CellName, ClusterId, Epoch, Incarnation, KeyRange, NodeId, ReplicaName, VolumeId};
use serde::{Deserialize, Serialize};

/// The founding of a cell, made once by compare-and-swap by whoever plans it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FoundingRecord {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    /// Slots and volumes in the order of the slots' names; the node ids are 1, 2 … in this order.
    pub founders: Vec<(ReplicaName, VolumeId)>,
    /// How many voters the cell is to have.
    pub voters: u32,
    /// What the cell owns from the start: the first cell everything at epoch 1, every later one nothing.
    pub ranges: Vec<(KeyRange, Epoch)>,
}

impl FoundingRecord {
    /// The volume that a founder began with; nothing for nodes that joined later.
    pub(crate) fn volume_of(&self, node: NodeId) -> Option<VolumeId> {
        let place = usize::try_from(node.get()).ok()?.checked_sub(1)?;
        self.founders.get(place).map(|(_, volume)| *volume)
    }
}
