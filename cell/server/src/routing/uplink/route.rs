//! Routes sessions' messages by the directory to the leader of the owning cell, and moves the sessions when a leader or an
//! owner changes.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::future::pending;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::State;
use cell_gateway::Gateway;
use cell_gateway::home::{Homes, Outage, ToHome};
use cell_raft::{Lifecycle, Replica, Role, Status};
use cell_types::planted::{Planted, is_planted};
use cell_types::{CellName, KeyRange, PlacementKey, ReplicaName};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::hints::Hints;
use super::link::{Inbound, Link, LocalSink};
use super::outages::DOWN_AFTER;
use super::remote::LinkEnd;
use super::serve::SessionServer;
use crate::chat::home::Home;
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::Mesh;
use crate::common::vital;

/// The pause after a leader could not be reached. It may be restarting, or an election may be in progress.
const REDIAL_PAUSE: Duration = Duration::from_millis(10);

/// The replica in this process, with the services that it runs as a leader.
#[derive(Clone)]
pub struct OwnCell {
    pub replica: Replica,
    pub home: Arc<Home>,
    pub server: Arc<SessionServer>,
}

/// This gateway's links to the leaders of cells: one to its own cell always, if it has one, and others as they are needed.
pub struct Uplink {
    own: Option<OwnCell>,
    pub(super) descriptors: Arc<DescriptorSet>,
    pub(super) mesh: Arc<Mesh>,
    pub(super) inbound: Arc<Inbound>,
    links: Mutex<BTreeMap<CellName, Link>>,
    hints: Hints,
    /// Some link is [`Link::Wanted`].
    wanted: Notify,
    started: Instant,
}

impl Homes for Uplink {
    fn send(&self, key: PlacementKey, message: ToHome) {
        // The key has no known owner yet. The session retries when that changes.
        let Some(mut cell) = self.descriptors.owner(key) else { return };
        let has_had = |state: &State| state.transfers().claims().iter().any(|claim| claim.range.contains(key));
        if is_planted(Planted::GatewayKeepsOldOwner)
            && self.own.as_ref().and_then(|own| own.replica.read(has_had)) == Some(true)
        {
            cell = self.own_cell().clone();
        }
        if matches!(message, ToHome::Command { .. }) {
            self.inbound.outages.record_command(&cell, key);
        }
        let mut links = self.links();
        match links.get_mut(&cell) {
            Some(Link::Remote(remote)) => remote.push(key, message),
            Some(Link::Local { link, sink }) => {
                // Called outside the lock, because a home may answer at once, on this thread.
                let (link, sink) = (*link, sink.clone());
                drop(links);
                self.own.as_ref().expect("only a replica has a local link").home.handle(link, &sink, message);
            }
            Some(Link::Wanted | Link::Opening) | None => {
                self.hints.hold(key, message);
                drop(links);
                self.want(cell);
            }
        }
    }

    fn outage(&self, key: PlacementKey) -> Option<Outage> {
        let owner = self.descriptors.owner(key);
        let is_down = match &owner {
            Some(cell) => self.inbound.outages.is_down(cell),
            // The key's cell has been down since before this process started.
            None => self.started.elapsed() >= DOWN_AFTER,
        };
        is_down.then_some(Outage(owner))
    }
}

impl Uplink {
    pub fn new(own: Option<OwnCell>, descriptors: Arc<DescriptorSet>, mesh: Arc<Mesh>, inbound: Inbound) -> Arc<Self> {
        let (inbound, links, wanted) = (Arc::new(inbound), Mutex::default(), Notify::new());
        let (hints, started) = (Hints::default(), Instant::now());
        Arc::new(Self { own, descriptors, mesh, inbound, links, hints, wanted, started })
    }

    /// Starts to maintain links for this gateway's sessions.
    pub fn start(self: &Arc<Self>, gateway: &Arc<Gateway>) {
        let resetting = Arc::downgrade(gateway);
        let forgetting = Arc::downgrade(self);
        self.descriptors.listen(move |moved| {
            if let Some(uplink) = forgetting.upgrade() {
                uplink.forget(moved);
            }
            if let Some(gateway) = resetting.upgrade() {
                gateway.reset_ranges(moved.to_vec());
            }
        });
        if let Some(own) = self.own.clone() {
            self.set(self.own_cell(), Some(Link::Opening));
            vital::spawn(self.clone().prepare_for_moves(own.server.clone()));
            vital::spawn(self.clone().maintain_own_link(own, gateway.clone()));
        }
        vital::spawn(self.clone().open_wanted(gateway.clone()));
        vital::spawn(self.clone().retry_after_aborted_moves(gateway.clone()));
    }

    fn own_cell(&self) -> &CellName {
        &self.mesh.identity().cell
    }

    /// Drops the state of ranges that have a new owner. Their sessions contact that owner next.
    fn forget(&self, moved: &[KeyRange]) {
        self.inbound.outages.clear_moved(moved);
        for link in self.links().values_mut() {
            if let Link::Remote(remote) = link {
                moved.iter().for_each(|range| remote.forget(*range));
            }
        }
    }

    async fn open_wanted(self: Arc<Self>, gateway: Arc<Gateway>) {
        loop {
            self.wanted.notified().await;
            for (cell, link) in self.links().iter_mut().filter(|(_, link)| matches!(link, Link::Wanted)) {
                *link = Link::Opening;
                let (uplink, gateway, cell) = (self.clone(), gateway.clone(), cell.clone());
                vital::spawn(async move { uplink.maintain_link(&gateway, &cell).await });
            }
        }
    }

    /// Makes this gateway and the others open their links to a move's target, before the range's users have to wait for
    /// that.
    async fn prepare_for_moves(self: Arc<Self>, server: Arc<SessionServer>) {
        let mut expected = self.descriptors.expected();
        while expected.changed().await.is_ok() {
            let Some(cell) = expected.borrow_and_update().clone() else { continue };
            server.notify_expected(&cell);
            self.want(cell);
        }
    }

    /// An aborted freeze changes no owner, so no session is reset. Without this task, their pending commands would wait
    /// for a timer.
    async fn retry_after_aborted_moves(self: Arc<Self>, gateway: Arc<Gateway>) {
        let mut epoch_bumps = self.descriptors.epoch_bumps();
        while epoch_bumps.changed().await.is_ok() {
            gateway.retry_misrouted();
        }
    }

    pub(super) fn links(&self) -> MutexGuard<'_, BTreeMap<CellName, Link>> {
        self.links.lock().expect("no panic happens under this lock")
    }

    pub(super) fn set(&self, cell: &CellName, link: Option<Link>) {
        match link {
            Some(link) => drop(self.links().insert(cell.clone(), link)),
            None => drop(self.links().remove(cell)),
        }
    }

    /// Requests a link to a cell for which a session has a message, or soon will. The request is never dropped, because
    /// a watch is resent only when its link opens.
    pub(super) fn want(&self, cell: CellName) {
        match self.links().entry(cell) {
            Entry::Vacant(entry) => {
                entry.insert(Link::Wanted);
                self.wanted.notify_one();
            }
            Entry::Occupied(mut link) => {
                if let Link::Remote(remote) = link.get_mut() {
                    remote.touch();
                }
            }
        }
    }

    /// Makes the sessions homed in this cell subscribe again, and resends their unanswered commands.
    pub(super) fn reset(&self, gateway: &Gateway, cell: &CellName) {
        for (key, hint) in self.hints.take(|key| self.descriptors.owns(cell, key)) {
            self.send(key, hint);
        }
        // Ranges that the cell gains later cause a separate reset.
        gateway.reset_ranges(self.descriptors.ranges_of(cell));
    }

    async fn maintain_own_link(self: Arc<Self>, own: OwnCell, gateway: Arc<Gateway>) {
        let (cell, name) = (self.own_cell(), &self.mesh.identity().replica);
        let mut status = own.replica.status();
        let has_route = |status: &Status| status.leader.is_some() || status.lifecycle == Lifecycle::Empty;
        while !self.mesh.fencing().is_halted() {
            let Ok(current) = status.wait_for(has_route).await.map(|status| status.clone()) else { return };
            let changed = async { status.wait_for(|status| status.leader != current.leader).await.is_ok() };
            if current.leader.as_ref() == Some(name) {
                self.run_local(&own, &gateway, current.term).await;
            } else {
                tokio::select! {
                    () = self.run_own_remote(&gateway, current.leader.as_ref()) => {}
                    is_running = changed => if !is_running {
                        return;
                    },
                }
            }
            self.set(cell, Some(Link::Opening));
        }
    }

    /// Runs the link while another replica leads. Without a known leader, this replica is not a member: it has left its
    /// cell or waits to be rebuilt. It may still have clients, whose leader is then discovered like that of any other
    /// cell.
    async fn run_own_remote(&self, gateway: &Arc<Gateway>, leader: Option<&ReplicaName>) {
        let cell = self.own_cell();
        let Some(leader) = leader else {
            self.follow_leader(gateway, cell).await;
            return pending().await;
        };
        let end = self.run_link(gateway, cell, (leader, self.mesh.identity().incarnation)).await;
        if !matches!(end, LinkEnd::Overflow) {
            // The link closes at once if that replica is not currently the leader.
            sleep(REDIAL_PAUSE).await;
        }
    }

    /// Runs the local link while this replica leads.
    async fn run_local(&self, own: &OwnCell, gateway: &Arc<Gateway>, term: u64) {
        let cell = self.own_cell();
        let link = own.server.next_link();
        let sink = Arc::new(LocalSink::new(gateway, &self.inbound, cell.clone()));
        self.set(cell, Some(Link::Local { link, sink: sink.clone() }));
        self.reset(gateway, cell);
        let mut status = own.replica.status();
        let deposed =
            async { status.wait_for(|status| status.role != Role::Leader || status.term != term).await.is_err() };
        let has_stopped = tokio::select! {
            has_stopped = deposed => has_stopped,
            () = self.mesh.fencing().halted() => false,
        };
        self.set(cell, Some(Link::Opening));
        sink.close();
        own.home.drop_link(link);
        if has_stopped {
            tracing::debug!("the replica has stopped");
        }
    }
}
