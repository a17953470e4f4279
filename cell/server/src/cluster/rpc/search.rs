//! The search for a cell's leader among its replicas.

use cell_types::{CellName, Incarnation, ReplicaName};

use crate::cluster::gossip::DescriptorSet;

/// It follows the leader that a replica has named. Otherwise it tries the last known leader, and then the others in turn. Start a new
/// search when gossip reports another leader.
#[derive(Debug, Default)]
pub(crate) struct LeaderSearch {
    /// How many replicas have failed without naming a leader.
    misses: usize,
    hint: Option<ReplicaName>,
}

impl LeaderSearch {
    /// The replica to try next. `None` if the cell is unknown.
    pub(crate) fn candidate(
        &mut self,
        descriptors: &DescriptorSet,
        cell: &CellName,
    ) -> Option<(ReplicaName, Incarnation)> {
        let (next, incarnation) = descriptors.replica(cell, self.misses)?;
        Some((self.take_hint(cell).unwrap_or(next), incarnation))
    }

    /// In a replica's own cell, Raft knows the leader before gossip does. Only every other attempt trusts it, because this replica may
    /// be cut off.
    pub(crate) fn own_candidate(&mut self, cell: &CellName, raft_leader: Option<ReplicaName>) -> Option<ReplicaName> {
        self.misses.is_multiple_of(2).then(|| self.take_hint(cell).or(raft_leader)).flatten()
    }

    /// Records that the candidate did not serve, and the leader that it named.
    pub(crate) fn miss(&mut self, leader: Option<ReplicaName>) {
        self.misses += usize::from(leader.is_none());
        self.hint = leader;
    }

    /// After a range has moved, the hint is for another cell.
    fn take_hint(&mut self, cell: &CellName) -> Option<ReplicaName> {
        self.hint.take().filter(|hint| hint.cell().as_ref() == Some(cell))
    }
}
