//! Links to leaders in other processes: that of this cell, and those of other cells for as long as sessions use them.

use std::sync::Arc;
use std::time::Duration;

use cell_gateway::Gateway;
use cell_raft::seams::Connection;
use cell_types::Backoff;
use cell_types::{CellName, Incarnation, ReplicaName};
use tokio::time::{sleep, timeout};

use super::downstream::Downstream;
use super::frames;
use super::link::{Link, Remote};
use super::queue::Queue;
use super::route::Uplink;
use crate::cluster::gossip;
use crate::cluster::peers::Purpose;

/// The interval between checks whether a link is still needed.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// The bounds of the backoff between attempts to find a cell's leader. Only that cell's users wait for it.
const RETRY: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(500) };

/// How a link ended.
pub(super) enum LinkEnd {
    /// The replica does not lead its cell, and may have named one that does.
    Elsewhere(Option<ReplicaName>),
    Broken,
    /// The send queue exceeded its memory limit.
    Overflow,
}

impl Uplink {
    /// Keeps a link to another cell's leader until no session needs it.
    pub(super) async fn maintain_link(&self, gateway: &Arc<Gateway>, cell: &CellName) {
        tokio::select! {
            () = self.follow_leader(gateway, cell) => self.set(cell, None),
            () = self.close_when_idle(cell) => {}
        }
    }

    /// Follows a cell's leadership from replica to replica, according to its descriptor.
    pub(super) async fn follow_leader(&self, gateway: &Arc<Gateway>, cell: &CellName) {
        let (mut pause, mut attempt, mut hint) = (RETRY.first, 0, None);
        // Sessions retry when the link opens. A watch has no other trigger to retry.
        self.descriptors.discovered(cell).await;
        // There is no replica for a decommissioned or unknown cell. Its ranges have another owner, or will soon.
        let replica =
            |attempt| self.descriptors.replica(cell, attempt).filter(|_| !self.descriptors.is_decommissioned(cell));
        while let Some((known, incarnation)) = replica(attempt) {
            let leader = hint.take().unwrap_or(known);
            let presumed = self.descriptors.presume_leader(cell, &leader);
            let end = tokio::select! {
                biased;
                end = self.run_link(gateway, cell, (&leader, incarnation)) => end,
                () = self.descriptors.replaced(&presumed) => LinkEnd::Broken,
                () = self.descriptors.proven_stale(&presumed) => LinkEnd::Broken,
            };
            let was_open = matches!(self.links().insert(cell.clone(), Link::Opening), Some(Link::Remote(_)));
            let should_reset = was_open || self.descriptors.is_replaced(&presumed);
            if should_reset {
                (pause, attempt) = (RETRY.first, 0);
            }
            if let LinkEnd::Elsewhere(Some(leader)) = end {
                hint = Some(leader);
            } else if !should_reset {
                attempt += 1;
            }
            match timeout(pause, self.descriptors.next_leadership(&presumed)).await {
                Ok(()) => (pause, attempt, hint) = (RETRY.first, 0, None),
                Err(_) => pause = RETRY.after(pause),
            }
        }
    }

    async fn close_when_idle(&self, cell: &CellName) {
        loop {
            sleep(IDLE_CHECK_INTERVAL).await;
            // Checked and removed under one lock. Otherwise another thread could send into a queue that is never
            // written.
            let mut links = self.links();
            let is_needless = match links.get(cell) {
                Some(Link::Remote(remote)) => remote.is_idle(),
                // The cell may have been decommissioned without this process learning of it.
                Some(Link::Opening) => self.descriptors.ranges_of(cell).is_empty(),
                Some(Link::Wanted | Link::Local { .. }) | None => false,
            };
            if is_needless {
                links.remove(cell);
                return;
            }
        }
    }

    /// Runs a link to a leader until it breaks.
    pub(super) async fn run_link(
        &self,
        gateway: &Arc<Gateway>,
        cell: &CellName,
        (leader, incarnation): (&ReplicaName, Incarnation),
    ) -> LinkEnd {
        let (connection, peer) = match self.mesh.dial_peer(leader, Some(incarnation), Purpose::Sessions).await {
            Ok(dialed) => dialed,
            Err(error) => {
                tracing::debug!(%error, %leader, "failed to open a session link to another cell's leader");
                return LinkEnd::Broken;
            }
        };
        let Connection { outgoing, mut incoming } = connection;
        let queue = Arc::new(Queue::default());
        let mut end = LinkEnd::Broken;
        let read = frames::read(&mut incoming, |message| match message {
            Downstream::Leading => {
                self.set(cell, Some(Link::Remote(Remote::new(queue.clone()))));
                self.reset(gateway, cell);
            }
            Downstream::Elsewhere { leader } => end = LinkEnd::Elsewhere(leader),
            Downstream::Session(message) => self.inbound.deliver(gateway, cell, message),
            Downstream::Moved(claims) => drop(self.descriptors.merge_claims(&claims)),
            Downstream::Descriptors(descriptors) => gossip::learn(&self.descriptors, &self.mesh, descriptors),
            Downstream::Expect(cell) => self.want(cell),
        });
        tokio::select! {
            () = read => end,
            () = self.mesh.fencing().severed(&peer) => LinkEnd::Broken,
            () = frames::write(queue.clone(), outgoing) => LinkEnd::Overflow,
        }
    }
}
