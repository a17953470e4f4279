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

use super::audience::Audience;
use super::down::Down;
use super::frames;
use super::news::{Reach, Relay};
use super::queue::Queue;
use crate::gossip::Board;
use crate::home::{Home, LinkId, Outlet};
use crate::peers::{Peer, Standing};
use crate::vital;

/// Serves session links at a home.
pub struct SessionServer {
    home: Arc<Home>,
    replica: Replica,
    cell: CellName,
    board: Arc<Board>,
    standing: Arc<Standing>,
    not_leading: watch::Receiver<()>,
    last_link: AtomicU64,
    links: Mutex<BTreeMap<LinkId, Arc<Audience>>>,
}

struct RemoteOutlet(Arc<Queue<Down>>);

impl Outlet for RemoteOutlet {
    fn push(&self, message: FromHome) {
        self.0.push(Down::Session(message));
    }

    fn is_crowded(&self) -> bool {
        self.0.is_crowded()
    }
}

impl SessionServer {
    pub fn new(
        home: Arc<Home>,
        replica: Replica,
        cell: CellName,
        board: Arc<Board>,
        standing: Arc<Standing>,
    ) -> Arc<Self> {
        let (last_link, links) = (AtomicU64::new(0), Mutex::default());
        let (signal, not_leading) = watch::channel(());
        vital::spawn(signal_unless_leading(replica.status(), signal));
        let server = Arc::new(Self { home, replica, cell, board, standing, not_leading, last_link, links });
        let telling = Arc::downgrade(&server);
        server.board.listen(move |moved| {
            if let Some(server) = telling.upgrade() {
                server.tell_moved(moved);
            }
        });
        vital::spawn(server.clone().tell_news());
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
                frames::say(&outgoing, Down::Elsewhere { leader }, peer.newest).await;
                return;
            }
            let link = server.next_link();
            tracing::debug!(%from, link = link.0, "gateway link opened");
            let queue = Arc::new(Queue::default());
            queue.push(Down::Leading);
            let audience = Arc::new(Audience::new(queue.clone(), from.cell().as_ref() == Some(&server.cell)));
            // Registered first, so that an update in between is sent twice and not lost.
            server.links().insert(link, audience.clone());
            if audience.is_follower {
                audience.tell_news(&server.board.newer_than(&[]));
            } else {
                audience.tell_news(server.board.card(&server.cell).as_slice());
            }
            let outlet: Arc<dyn Outlet> = Arc::new(RemoteOutlet(queue.clone()));
            let read = frames::read(&mut incoming, peer.newest, |message| {
                if let Some(slice) = audience.note_use(&message) {
                    server.tell_newcomer(&audience, slice);
                }
                server.home.take(link, &outlet, message);
            });
            tokio::select! {
                () = read => {}
                () = frames::write(queue.clone(), outgoing, peer.newest) => {}
                () = server.refill(link, &queue) => {}
                () = server.deposed() => {}
                () = server.standing.severed(&peer) => {}
            }
            server.links().remove(&link);
            server.home.drop_link(link);
            tracing::debug!(%from, link = link.0, "gateway link closed");
        });
    }

    /// Catches up the link's sessions after each congestion. Never returns.
    async fn refill(&self, link: LinkId, queue: &Queue<Down>) {
        loop {
            queue.cleared().await;
            self.home.catch_up_link(link);
        }
    }

    /// Sends a link that has begun to use a slice of keys the updates that earlier users of that slice received.
    fn tell_newcomer(&self, audience: &Audience, slice: KeyRange) {
        let elsewhere = self.board.claims(&[slice]).into_iter().filter(|claim| claim.cell != self.cell);
        // Sends whole ranges, or the gateway would move its sessions slice by slice.
        audience.tell_moved(&self.board.claims_of(elsewhere.map(|claim| claim.range.start())), &self.board);
        for (range, target) in self.outgoing().into_iter().filter(|(range, _)| range.overlaps(slice)) {
            audience.tell_expected(range, &target, &self.board);
        }
    }

    /// Notifies the gateways that use a range that is about to move to `cell`.
    pub(super) fn tell_expected(&self, cell: &CellName) {
        for (range, target) in self.outgoing().into_iter().filter(|(_, target)| target == cell) {
            self.links().values().for_each(|audience| audience.tell_expected(range, &target, &self.board));
        }
    }

    /// The ranges that are leaving, with their targets.
    fn outgoing(&self) -> Vec<(KeyRange, CellName)> {
        let read = |state: &State| state.transfers().outgoing.iter().map(|it| (it.range, it.to.clone())).collect();
        self.replica.read(read).unwrap_or_default()
    }

    fn tell_moved(&self, moved: &[KeyRange]) {
        let links = self.links();
        if !links.is_empty() {
            let claims = self.board.claims(moved);
            links.values().for_each(|audience| audience.tell_moved(&claims, &self.board));
        }
    }

    /// Relays new descriptors. The gateways of this cell's followers have no faster source.
    async fn tell_news(self: Arc<Self>) {
        let (mut changes, mut seen, mut relay) = (self.board.changes(), 0, Relay::new(self.cell.clone()));
        while changes.changed().await.is_ok() {
            let (news, cells) = (self.board.news_since(&mut seen), self.board.count());
            let (mut for_all, mut for_users) = (Vec::new(), Vec::new());
            for card in &news {
                match relay.reach(card, cells) {
                    Some(Reach::All) => for_all.push(card.clone()),
                    Some(Reach::Users(ranges)) => for_users.push((card, ranges)),
                    None => {}
                }
            }
            for audience in self.links().values() {
                if audience.is_follower {
                    audience.tell_news(&news);
                    continue;
                }
                audience.tell_news(&for_all);
                for (card, _) in for_users.iter().filter(|(_, ranges)| ranges.iter().any(|range| audience.uses(*range)))
                {
                    audience.tell_news(std::slice::from_ref(card));
                }
            }
        }
    }

    fn links(&self) -> MutexGuard<'_, BTreeMap<LinkId, Arc<Audience>>> {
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
