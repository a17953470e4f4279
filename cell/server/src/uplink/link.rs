//! A gateway's end of a session link: what goes up, and what arrives.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use cell_gateway::Gateway;
use cell_gateway::home::{FromHome, SessionId, ToHome};
use cell_raft::seams::Clock;
use cell_types::{CellName, UserId};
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
    /// Sessions whose home is at the other end.
    sessions: BTreeSet<SessionId>,
    /// Users at the other end whose presence sessions want to know.
    watched: BTreeSet<(SessionId, UserId)>,
    used: Instant,
}

impl Remote {
    pub(super) fn new(queue: Arc<Queue<ToHome>>) -> Self {
        Self { queue, sessions: BTreeSet::new(), watched: BTreeSet::new(), used: Instant::now() }
    }

    pub(super) fn push(&mut self, message: ToHome) {
        match &message {
            ToHome::Open(open) => drop(self.sessions.insert(open.session)),
            ToHome::Close { session } => drop(self.sessions.remove(session)),
            ToHome::Watch { session, user, by: Some(_) } => drop(self.watched.insert((*session, user.clone()))),
            ToHome::Watch { session, user, by: None } => drop(self.watched.remove(&(*session, user.clone()))),
            ToHome::Acknowledge { .. }
            | ToHome::Command { .. }
            | ToHome::Typing { .. }
            | ToHome::TellTyping { .. }
            | ToHome::WatchAs { .. } => {}
        }
        self.used = Instant::now();
        self.queue.push(message);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.sessions.is_empty() && self.watched.is_empty() && self.used.elapsed() > IDLE_MAX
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
