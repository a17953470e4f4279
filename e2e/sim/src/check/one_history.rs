//! Checks that a node ID always belongs to the same volume, and that replicas have the same state after the same entry.

use std::collections::BTreeMap;

use cell_raft::Status;
use cell_types::{NodeId, VolumeId};

use super::{Applied, Check, Violation};
use crate::network::Slot;

#[derive(Default)]
pub(super) struct OneHistory {
    /// The volume of each node, by cell.
    volumes: BTreeMap<(u32, NodeId), VolumeId>,
    /// The digest after each entry of each cell, from the first replica observed at that index.
    digests: BTreeMap<(u32, u64), u64>,
}

impl Check for OneHistory {
    fn name(&self) -> &'static str {
        "one history"
    }

    fn on_status(&mut self, replica: Slot, status: &Status) -> Result<(), Violation> {
        let (Some(node), Some(volume)) = (status.node, status.volume) else { return Ok(()) };
        let first = *self.volumes.entry((replica.cell, node)).or_insert(volume);
        if first != volume {
            return Err(format!("{replica} is node {node} with volume {volume}, which was volume {first}"));
        }
        Ok(())
    }

    fn on_digest(&mut self, Applied { replica, index }: Applied, digest: u64) -> Result<(), Violation> {
        let first = *self.digests.entry((replica.cell, index)).or_insert(digest);
        if first != digest {
            return Err(format!("{replica} has {digest:016x} after entry {index}, another one had {first:016x}"));
        }
        Ok(())
    }
}
