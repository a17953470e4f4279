//! One gossip exchange between two processes, from both sides. `frames` shows the order of the messages.
//!
//! Gossip with a fenced process is one-way. Its data is ignored, but it must learn that it is fenced. And a replica
//! that has lost its volume must find the holders of its cell's pieces, even if it has no seeds.

use std::io;
use std::sync::Arc;

use cell_raft::seams::Connection;
use cell_types::{CellName, ReplicaName};

use super::descriptor::is_large_batch;
use super::frames::{Answer, Differences, Opening, Repair, Summary, closed, receive, send};
use super::index::Hash;
use super::marks::CommitMark;
use super::{Descriptor, DescriptorSet, batches, witnesses};
use crate::cluster::peers::{Mesh, Peer, Purpose};

/// The most consecutive exchanges by which a process catches up: enough for about 12,000 descriptors. The next round
/// continues.
const REPEATS_MAX: usize = 64;

/// Exchanges gossip with a replica until it has no further batch of descriptors. Returns true if it responded and is
/// not fenced.
pub(super) async fn exchange_with(descriptors: Arc<DescriptorSet>, mesh: Arc<Mesh>, to: ReplicaName) -> bool {
    let repeat = async {
        for _ in 0..REPEATS_MAX {
            let (connection, peer) = mesh.dial_peer(&to, None, Purpose::Gossip).await?;
            let mut exchange =
                Exchange { descriptors: &descriptors, mesh: &mesh, peer, connection, may_have_more: false };
            exchange.initiate().await?;
            if !exchange.may_have_more {
                return Ok(exchange.is_trusted());
            }
        }
        Ok::<_, io::Error>(true)
    };
    repeat
        .await
        .inspect_err(|error| tracing::debug!(%error, %to, "failed to exchange gossip with another cell"))
        .unwrap_or(false)
}

/// Serves a connection that another process opened for gossip.
pub async fn serve(descriptors: Arc<DescriptorSet>, mesh: Arc<Mesh>, peer: Peer, connection: Connection) {
    let mut exchange = Exchange { descriptors: &descriptors, mesh: &mesh, peer, connection, may_have_more: false };
    if let Err(error) = exchange.respond().await {
        tracing::debug!(%error, "gossip exchange interrupted");
    }
}

/// Merges descriptors, and learns the addresses in those that are new.
pub fn learn(descriptors: &DescriptorSet, mesh: &Mesh, mut batch: Vec<Descriptor>) {
    for descriptor in &mut batch {
        mesh.fencing().record_running(&descriptor.cell, descriptor.incarnation);
        // The restore decides who owns its ranges. Its addresses are still needed.
        if mesh.fencing().refuses(&descriptor.cell, descriptor.incarnation) {
            descriptor.claims.clear();
        }
    }
    for descriptor in descriptors.merge_descriptors(batch) {
        for (replica, address) in &descriptor.replicas {
            if let Some(address) = address {
                mesh.wire().learn(replica, address);
            }
        }
    }
}

struct Exchange<'a> {
    descriptors: &'a DescriptorSet,
    mesh: &'a Mesh,
    peer: Peer,
    connection: Connection,
    /// The peer sent a full batch of descriptors, and some were new.
    may_have_more: bool,
}

impl Exchange<'_> {
    async fn initiate(&mut self) -> io::Result<()> {
        send(&self.connection, &Opening::new(self.some_marks(), self.descriptors.digest().to_le_bytes())).await?;
        let Answer { marks, content, .. } = receive(&mut self.connection).await?;
        let Summary { level, hashes } = content.ok_or(io::ErrorKind::InvalidData)?;
        if self.is_gateway() && self.is_trusted() {
            self.descriptors.raise_level(level);
        }
        self.merge_marks(marks);
        self.request_differences(&hashes).await?;
        self.set_marks_synced();
        Ok(())
    }

    async fn request_differences(&mut self, hashes: &[Hash]) -> io::Result<()> {
        if hashes.is_empty() {
            return Ok(());
        }
        let (buckets, versions) = self.descriptors.differences(hashes);
        send(&self.connection, &Differences { buckets, versions }).await?;
        let Repair { descriptors: batch, wanted } = receive(&mut self.connection).await?;
        self.merge_descriptors(batch);
        if !wanted.is_empty() {
            let batch: Vec<_> = wanted.iter().filter_map(|cell| self.descriptors.get(cell)).collect();
            send(&self.connection, &first_batch(&batch)).await?;
            closed(&mut self.connection).await;
        }
        Ok(())
    }

    async fn respond(&mut self) -> io::Result<()> {
        let Opening { marks, content, .. } = receive(&mut self.connection).await?;
        let is_equal = content.ok_or(io::ErrorKind::InvalidData)? == self.descriptors.digest().to_le_bytes();
        let summary = Summary {
            level: self.descriptors.level(),
            hashes: if is_equal { Vec::new() } else { self.descriptors.hashes() },
        };
        // Read before the caller's marks are merged: a later mark of its cell would hide the evidence of a rollback.
        let own_marks = self.some_marks();
        self.merge_marks(marks);
        send(&self.connection, &Answer::new(own_marks, summary)).await?;
        let is_last_sender = is_equal || !self.repair().await?;
        self.set_marks_synced();
        if is_last_sender {
            closed(&mut self.connection).await;
        }
        Ok(())
    }

    /// True if the caller had descriptors to send.
    async fn repair(&mut self) -> io::Result<bool> {
        let Differences { buckets, versions } = receive(&mut self.connection).await?;
        let batch = first_batch(&self.descriptors.newer_in(buckets, &versions));
        let wanted = if self.is_between_replicas() && self.is_trusted() {
            self.descriptors.older_than(versions)
        } else {
            Vec::new()
        };
        let wants_some = !wanted.is_empty();
        send(&self.connection, &Repair { descriptors: batch, wanted }).await?;
        if wants_some {
            let batch = receive(&mut self.connection).await?;
            self.merge_descriptors(batch);
        }
        Ok(wants_some)
    }

    fn is_gateway(&self) -> bool {
        self.mesh.identity().replica.is_gateway()
    }

    /// If not, one side is a gateway, which only fetches descriptors.
    fn is_between_replicas(&self) -> bool {
        !self.is_gateway() && !self.peer.replica.is_gateway()
    }

    /// Whether the peer's data is accepted, which it is unless the peer is fenced.
    fn is_trusted(&self) -> bool {
        !self.mesh.fencing().is_fenced(&self.peer)
    }

    fn merge_descriptors(&mut self, batch: Vec<Descriptor>) {
        if self.is_trusted() {
            let (is_large, before) = (is_large_batch(&batch), self.descriptors.digest());
            learn(self.descriptors, self.mesh, batch);
            self.may_have_more = is_large && self.descriptors.digest() != before;
        }
    }

    fn merge_marks(&self, marks: Vec<(CellName, CommitMark)>) {
        if self.is_trusted() {
            self.descriptors.marks.merge(marks);
        }
    }

    /// In a small cluster, every process has the latest marks. Call this after merging the descriptors, which reveal
    /// the cluster's size.
    fn set_marks_synced(&self) {
        let is_from_another_cell = self.peer.replica.cell().as_ref() != Some(&self.mesh.identity().cell);
        if is_from_another_cell
            && self.is_between_replicas()
            && self.is_trusted()
            && !witnesses::are_needed(self.descriptors)
        {
            self.descriptors.marks.set_synced();
        }
    }

    fn some_marks(&self) -> Vec<(CellName, CommitMark)> {
        if !self.is_between_replicas() {
            return Vec::new();
        }
        witnesses::marks_for(self.descriptors, &self.mesh.identity().cell, self.peer.replica.cell())
    }
}

/// The next exchange continues where this one ends.
fn first_batch(batch: &[Descriptor]) -> Vec<Descriptor> {
    batches(batch).next().unwrap_or_default().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_process_learns_thousands_of_cells_in_batches() {
        let (old, new) = (DescriptorSet::default(), DescriptorSet::default());
        old.merge_descriptors(
            (0..10_000)
                .map(|number| Descriptor { is_retired: number % 100 > 0, ..Descriptor::example(number) })
                .collect(),
        );
        let receive_batch = || new.merge_descriptors(first_batch(&old.newer_than(&new.versions()))).len();
        assert!(receive_batch() < old.count());
        assert_eq!(new.cells(), old.cells(), "those that have not ended come first");
        while receive_batch() > 0 {}
        assert_eq!(new.versions(), old.versions());
    }
}
