//! The accepting side of session links, which connects gateways of this and other cells to this replica's home.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use cell_core::State;
use cell_gateway::home::FromHome;
use cell_raft::runtime::spawn;
use cell_raft::seams::Connection;
use cell_raft::{Replica, Role, Status};
use cell_types::{CellName, KeyRange};
use tokio::sync::watch;

use super::downstream::Downstream;
use super::frames;
use super::interest::LinkInterest;
use super::queue::Queue;
use super::relay::{Recipients, Relay};
use crate::chat::home::{Home, LinkId, ReplySink};
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::{FencingState, Peer};
use crate::common::vital;

/// Serves session links at a home.
pub struct SessionServer {
    home: Arc<Home>,
    replica: Replica,
    cell: CellName,
    descriptors: Arc<DescriptorSet>,
    fencing: Arc<FencingState>,
    not_leading: watch::Receiver<()>,
    last_link: AtomicU64,
    links: Mutex<BTreeMap<LinkId, Arc<LinkInterest>>>,
}

struct RemoteSink(Arc<Queue<Downstream>>);

impl ReplySink for RemoteSink {
    fn push(&self, message: FromHome) {
        self.0.push(Downstream::Session(message));
    }

    fn is_congested(&self) -> bool {
        self.0.is_congested()
    }
}

impl SessionServer {
    pub fn new(
        home: Arc<Home>,
        replica: Replica,
        cell: CellName,
        descriptors: Arc<DescriptorSet>,
        fencing: Arc<FencingState>,
    ) -> Arc<Self> {
        let (last_link, links) = (AtomicU64::new(0), Mutex::default());
        let (signal, not_leading) = watch::channel(());
        vital::spawn(signal_unless_leading(replica.status(), signal));
        let server = Arc::new(Self { home, replica, cell, descriptors, fencing, not_leading, last_link, links });
        let weak = Arc::downgrade(&server);
        server.descriptors.listen(move |moved| {
            if let Some(server) = weak.upgrade() {
                server.notify_moved(moved);
            }
        });
        vital::spawn(server.clone().relay_descriptors());
        server
    }

    /// The next link's ID. The local gateway takes one too.
    pub(super) fn next_link(&self) -> LinkId {
        LinkId(self.last_link.fetch_add(1, Ordering::Relaxed))
    }

    /// Serves a link until it breaks, either end is fenced, or this replica does not lead any more.
    pub fn serve(self: &Arc<Self>, peer: Peer, connection: Connection) {
        let (server, from) = (self.clone(), peer.replica.clone());
        spawn(async move {
            let (role, leader) = {
                let status = server.replica.status();
                let status = status.borrow();
                (status.role, status.leader.clone())
            };
            let Connection { outgoing, mut incoming } = connection;
            if role != Role::Leader {
                frames::send_one(&outgoing, Downstream::Elsewhere { leader }).await;
                return;
            }
            let link = server.next_link();
            tracing::debug!(%from, link = link.0, "gateway link opened");
            let queue = Arc::new(Queue::default());
            queue.push(Downstream::Leading);
            let interest = Arc::new(LinkInterest::new(queue.clone(), from.cell().as_ref() == Some(&server.cell)));
            // Registered first, so that an update in between is sent twice and not lost.
            server.links().insert(link, interest.clone());
            if interest.is_follower {
                interest.send_descriptors(&server.descriptors.newer_than(&[]));
            } else {
                interest.send_descriptors(server.descriptors.get(&server.cell).as_slice());
            }
            let sink: Arc<dyn ReplySink> = Arc::new(RemoteSink(queue.clone()));
            let read = frames::read(&mut incoming, |message| {
                if let Some(slice) = interest.record_use(&message) {
                    server.notify_new_use(&interest, slice);
                }
                server.home.handle(link, &sink, message);
            });
            tokio::select! {
                () = read => {}
                () = frames::write(queue.clone(), outgoing) => {}
                () = server.refill(link, &queue) => {}
                () = server.deposed() => {}
                () = server.fencing.severed(&peer) => {}
            }
            server.links().remove(&link);
            server.home.drop_link(link);
            tracing::debug!(%from, link = link.0, "gateway link closed");
        });
    }

    /// Catches up the link's sessions after each congestion. Never returns.
    async fn refill(&self, link: LinkId, queue: &Queue<Downstream>) {
        loop {
            queue.cleared().await;
            self.home.catch_up_link(link);
        }
    }

    /// Sends a link that has begun to use a slice of keys the updates that earlier users of that slice received.
    fn notify_new_use(&self, interest: &LinkInterest, slice: KeyRange) {
        let elsewhere = self.descriptors.claims(&[slice]).into_iter().filter(|claim| claim.cell != self.cell);
        // Sends whole ranges, or the gateway would move its sessions slice by slice.
        interest
            .notify_moved(&self.descriptors.claims_of(elsewhere.map(|claim| claim.range.start())), &self.descriptors);
        for (range, target) in self.outgoing().into_iter().filter(|(range, _)| range.overlaps(slice)) {
            interest.notify_expected(range, &target, &self.descriptors);
        }
    }

    /// Notifies the gateways that use a range that is about to move to `cell`.
    pub(super) fn notify_expected(&self, cell: &CellName) {
        for (range, target) in self.outgoing().into_iter().filter(|(_, target)| target == cell) {
            self.links().values().for_each(|interest| interest.notify_expected(range, &target, &self.descriptors));
        }
    }

    /// The ranges that are leaving, with their targets.
    fn outgoing(&self) -> Vec<(KeyRange, CellName)> {
        let read = |state: &State| state.transfers().outgoing.iter().map(|it| (it.range, it.to.clone())).collect();
        self.replica.read(read).unwrap_or_default()
    }

    fn notify_moved(&self, moved: &[KeyRange]) {
        let links = self.links();
        if !links.is_empty() {
            let claims = self.descriptors.claims(moved);
            links.values().for_each(|interest| interest.notify_moved(&claims, &self.descriptors));
        }
    }

    /// Relays new descriptors. The gateways of this cell's followers have no faster source.
    async fn relay_descriptors(self: Arc<Self>) {
        let (mut changes, mut seen, mut relay) = (self.descriptors.changes(), 0, Relay::new(self.cell.clone()));
        while changes.changed().await.is_ok() {
            let (changed, cells) = (self.descriptors.changed_since(&mut seen), self.descriptors.count());
            let (mut for_all, mut for_users) = (Vec::new(), Vec::new());
            for descriptor in &changed {
                match relay.recipients(descriptor, cells) {
                    Some(Recipients::All) => for_all.push(descriptor.clone()),
                    Some(Recipients::Users(ranges)) => for_users.push((descriptor, ranges)),
                    None => {}
                }
            }
            for interest in self.links().values() {
                if interest.is_follower {
                    interest.send_descriptors(&changed);
                    continue;
                }
                interest.send_descriptors(&for_all);
                for (descriptor, _) in
                    for_users.iter().filter(|(_, ranges)| ranges.iter().any(|range| interest.uses(*range)))
                {
                    interest.send_descriptors(std::slice::from_ref(descriptor));
                }
            }
        }
    }

    fn links(&self) -> MutexGuard<'_, BTreeMap<LinkId, Arc<LinkInterest>>> {
        self.links.lock().expect("no panic happens under this lock")
    }

    /// Returns when this replica is not the leader.
    async fn deposed(&self) {
        let mut not_leading = self.not_leading.clone();
        while self.replica.status().borrow().role == Role::Leader {
            if not_leading.changed().await.is_err() {
                return tracing::debug!("the replica has stopped");
            }
        }
    }
}

/// Forwards a replica's status changes while it does not lead. A leader's status changes with every log entry, which
/// must not wake all its links.
async fn signal_unless_leading(mut status: watch::Receiver<Status>, not_leading: watch::Sender<()>) {
    while status.changed().await.is_ok() {
        if status.borrow_and_update().role != Role::Leader {
            not_leading.send_replace(());
        }
    }
}
