//! Forwards acks that were waiting in the leader's memory when their users' range moved away. A device that has
//! disconnected meanwhile would not repeat them until it connects again: its senders would miss their `dlvd`, and it
//! would get pushes for messages that it has.

use std::collections::BTreeMap;

use cell_core::Command;
use cell_core::record::{Acknowledge, DeviceAck};
use cell_raft::runtime::spawn;
use cell_types::CellName;

use super::Dispatcher;

impl Dispatcher {
    /// Takes the acks of an entry that was just applied, and sends those of moved users to their new home cell, once.
    /// Returns the acks of users whose range is in a cutover, which have to wait for its outcome.
    pub(crate) fn forward_acks(&self, acks: Vec<DeviceAck>) -> Vec<DeviceAck> {
        let keys: Vec<_> = acks.iter().map(|ack| ack.user.placement()).collect();
        let are_served = self.caller.replica.read(|state| keys.iter().map(|key| state.owns(*key)).collect::<Vec<_>>());
        let mut by_cell: BTreeMap<CellName, Vec<DeviceAck>> = BTreeMap::new();
        for ((ack, key), is_served) in acks.into_iter().zip(keys).zip(are_served.unwrap_or_default()) {
            if !is_served && let Some(cell) = self.caller.descriptors.owner(key) {
                by_cell.entry(cell).or_default().push(ack);
            }
        }
        let frozen = by_cell.remove(&self.caller.mesh.identity().cell).unwrap_or_default();
        for (cell, devices) in by_cell {
            let mut client = self.client(cell.clone());
            spawn(async move {
                if let Err(error) = client.call(vec![Command::Acknowledge(Acknowledge { devices })]).await {
                    tracing::debug!(%error, %cell, "failed to forward acks to the users' new home cell");
                }
            });
        }
        frozen
    }
}
