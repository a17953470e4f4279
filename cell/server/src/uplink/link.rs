//! A gateway's end of a session link: what goes up, and what arrives.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use cell_gateway::Gateway;
use cell_gateway::home::{FromHome, SessionId, ToHome};
use cell_raft::seams::Clock;
use cell_types::{CellName, KeyRange, PlacementKey};
use tokio::time::Instant;

use super::queue::Queue;
use super::silence::Silences;
use crate::gossip::Board;
use crate::home::{LinkId, Outlet};
use crate::ops::Meters;

/// A link to another cell that no session needs any more is kept this long.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// Takes note of what arrives for this process's sessions, and hands it over.
pub struct Arrivals {
    meters: Arc<Meters>,
    clock: Arc<dyn Clock>,
    board: Arc<Board>,
    pub(super) silences: Silences,
}

impl Arrivals {
    pub fn new(meters: Arc<Meters>, clock: Arc<dyn Clock>, board: Arc<Board>) -> Self {
        Self { meters, clock, board, silences: Silences::default() }
    }

    pub(super) fn deliver(&self, gateway: &Gateway, from: &CellName, message: FromHome) {
        if let FromHome::NotNow { session } = message {
            let (board, cell) = (self.board.clone(), from.clone());
            return gateway.send_away(session, move |key| board.owns(&cell, key));
        }
        self.silences.hear(from, &message);
        self.meters.delivered(&message, self.clock.now());
        gateway.deliver(message);
    }
}

/// The way to a cell's leader.
pub(super) enum Link {
    /// Nobody is opening it yet.
    Wanted,
    /// Sessions ask again when there is one.
    Opening,
    Local {
        link: LinkId,
        outlet: Arc<dyn Outlet>,
    },
    Remote(Remote),
}

/// A link to another process.
pub(super) struct Remote {
    queue: Arc<Queue<ToHome>>,
    /// What sessions have at the other end, by its key. A link that has none may end.
    needs: BTreeSet<(PlacementKey, SessionId, Need)>,
    used: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Subscription,
    /// Of somebody's presence.
    Watch,
}

impl Remote {
    pub(super) fn new(queue: Arc<Queue<ToHome>>) -> Self {
        Self { queue, needs: BTreeSet::new(), used: Instant::now() }
    }

    pub(super) fn push(&mut self, key: PlacementKey, message: ToHome) {
        match &message {
            ToHome::Open(open) => drop(self.needs.insert((key, open.session, Need::Subscription))),
            ToHome::Close { session } => drop(self.needs.remove(&(key, *session, Need::Subscription))),
            ToHome::Watch { session, by: Some(_), .. } => drop(self.needs.insert((key, *session, Need::Watch))),
            ToHome::Watch { session, by: None, .. } => drop(self.needs.remove(&(key, *session, Need::Watch))),
            ToHome::Acknowledge { .. } | ToHome::Command { .. } | ToHome::Typing { .. } | ToHome::TellTyping { .. } => {
            }
        }
        self.keep();
        self.queue.push(message);
    }

    /// It is not idle now.
    pub(super) fn keep(&mut self) {
        self.used = Instant::now();
    }

    /// The range has another owner, which is told when its sessions end.
    pub(super) fn forget(&mut self, range: KeyRange) {
        let first = (range.start(), SessionId(0), Need::Subscription);
        let last = (range.last(), SessionId(u64::MAX), Need::Watch);
        self.needs.extract_if(first..=last, |_| true).for_each(drop);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.needs.is_empty() && self.used.elapsed() > IDLE_MAX
    }
}

/// Ends with its link: a gateway whose sessions were reset must not hear of a former link. The gateway owns the uplink
/// that this hangs on.
pub(super) struct LocalOutlet {
    gateway: Weak<Gateway>,
    arrivals: Arc<Arrivals>,
    cell: CellName,
    ended: Mutex<bool>,
}

impl LocalOutlet {
    pub(super) fn new(gateway: &Arc<Gateway>, arrivals: &Arc<Arrivals>, cell: CellName) -> Self {
        Self { gateway: Arc::downgrade(gateway), arrivals: arrivals.clone(), cell, ended: Mutex::new(false) }
    }

    pub(super) fn end(&self) {
        *self.ended.lock().expect("no panic happens under this lock") = true;
    }
}

impl Outlet for LocalOutlet {
    fn push(&self, message: FromHome) {
        let ended = self.ended.lock().expect("no panic happens under this lock");
        if !*ended && let Some(gateway) = self.gateway.upgrade() {
            self.arrivals.deliver(&gateway, &self.cell, message);
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_types::UserId;
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_link_is_needed_until_all_that_is_watched_there_has_moved_away() {
        let mut remote = Remote::new(Arc::default());
        let users = ["alice", "bob"].map(|name| name.parse::<UserId>().unwrap());
        for user in &users {
            let watch = ToHome::Watch { session: SessionId(1), user: user.clone(), by: Some(user.clone()) };
            remote.push(user.placement(), watch);
        }
        advance(IDLE_MAX * 2).await;
        let is_idle = users.map(|user| {
            remote.forget(KeyRange::of_slice(user.placement().slice()));
            remote.is_idle()
        });
        assert_eq!(is_idle, [false, true]);
    }
}
