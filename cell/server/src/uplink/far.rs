//! Links to leaders in other processes: that of this cell, and those of other cells for as long as sessions use them.

use std::sync::Arc;
use std::time::Duration;

use cell_gateway::Gateway;
use cell_raft::seams::Connection;
use cell_types::Backoff;
use cell_types::{CellName, Incarnation, ReplicaName};
use tokio::time::{sleep, timeout};

use super::down::Down;
use super::frames;
use super::link::{Link, Remote};
use super::queue::Queue;
use super::route::Uplink;
use crate::gossip;
use crate::peers::Purpose;

/// The interval between checks whether a link is still needed.
const LOOK_INTERVAL: Duration = Duration::from_secs(10);

/// The bounds of the backoff between attempts to find a cell's leader. Only that cell's users wait for it.
const RETRY: Backoff = Backoff { first: Duration::from_millis(5), max: Duration::from_millis(500) };

/// How a link ended.
pub(super) enum Visit {
    /// The replica does not lead its cell, and may have named one that does.
    Elsewhere(Option<ReplicaName>),
    Broken,
    /// The send queue exceeded its memory limit.
    Overfull,
}

impl Uplink {
    /// Keeps a link to another cell's leader until no session needs it.
    pub(super) async fn keep_far(&self, gateway: &Arc<Gateway>, cell: &CellName) {
        tokio::select! {
            () = self.follow_leader(gateway, cell) => self.set(cell, None),
            () = self.close_when_idle(cell) => {}
        }
    }

    /// Follows a cell's leadership from replica to replica, according to its descriptor.
    pub(super) async fn follow_leader(&self, gateway: &Arc<Gateway>, cell: &CellName) {
        let (mut pause, mut attempt, mut hint) = (RETRY.first, 0, None);
        // Sessions retry when the link opens. A watch has no other trigger to retry.
        self.board.hears_of(cell).await;
        // There is no replica for a decommissioned or unknown cell. Its ranges have another owner, or will soon.
        let replica = |attempt| self.board.replica(cell, attempt).filter(|_| !self.board.has_ended(cell));
        while let Some((known, incarnation)) = replica(attempt) {
            let leader = hint.take().unwrap_or(known);
            let lead = self.board.lead(cell, &leader);
            let visited = tokio::select! {
                biased;
                visited = self.visit(gateway, cell, (&leader, incarnation)) => visited,
                () = self.board.replaced(&lead) => Visit::Broken,
                () = self.board.disowned(&lead) => Visit::Broken,
            };
            let was_open = matches!(self.links().insert(cell.clone(), Link::Opening), Some(Link::Remote(_)));
            let begins_anew = was_open || self.board.is_replaced(&lead);
            if begins_anew {
                (pause, attempt) = (RETRY.first, 0);
            }
            if let Visit::Elsewhere(Some(leader)) = visited {
                hint = Some(leader);
            } else if !begins_anew {
                attempt += 1;
            }
            match timeout(pause, self.board.led_anew(&lead)).await {
                Ok(()) => (pause, attempt, hint) = (RETRY.first, 0, None),
                Err(_) => pause = RETRY.after(pause),
            }
        }
    }

    async fn close_when_idle(&self, cell: &CellName) {
        loop {
            sleep(LOOK_INTERVAL).await;
            // Checked and removed under one lock. Otherwise another thread could send into a queue that is never
            // written.
            let mut links = self.links();
            let is_needless = match links.get(cell) {
                Some(Link::Remote(remote)) => remote.is_idle(),
                // The cell may have been decommissioned without this process learning of it.
                Some(Link::Opening) => self.board.ranges_of(cell).is_empty(),
                Some(Link::Wanted | Link::Local { .. }) | None => false,
            };
            if is_needless {
                links.remove(cell);
                return;
            }
        }
    }

    /// Runs a link to a leader until it breaks.
    pub(super) async fn visit(
        &self,
        gateway: &Arc<Gateway>,
        cell: &CellName,
        (leader, incarnation): (&ReplicaName, Incarnation),
    ) -> Visit {
        let (connection, peer) = match self.mesh.meet(leader, Some(incarnation), Purpose::Sessions).await {
            Ok(met) => met,
            Err(error) => {
                tracing::debug!(%error, %leader, "failed to open a session link to another cell's leader");
                return Visit::Broken;
            }
        };
        let Connection { outgoing, mut incoming } = connection;
        let queue = Arc::new(Queue::default());
        let mut ended = Visit::Broken;
        let read = frames::read(&mut incoming, peer.newest, |message| match message {
            Down::Leading => {
                self.set(cell, Some(Link::Remote(Remote::new(queue.clone()))));
                self.reset(gateway, cell);
            }
            Down::Elsewhere { leader } => ended = Visit::Elsewhere(leader),
            Down::Session(message) => self.arrivals.deliver(gateway, cell, message),
            Down::Moved(claims) => drop(self.board.take_claims(&claims)),
            Down::News(cards) => gossip::learn(&self.board, &self.mesh, cards),
            Down::Expect(cell) => self.want(cell),
        });
        tokio::select! {
            () = read => ended,
            () = self.mesh.standing().severed(&peer) => Visit::Broken,
            () = frames::write(queue.clone(), outgoing, peer.newest) => Visit::Overfull,
        }
    }
}
