//! A gateway's end of a session link: the messages that it sends and receives.

use std::collections::{BTreeMap, BTreeSet};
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
use crate::meters::Meters;

/// A link to another cell that no session needs any more is kept this long.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// A link's registrations are partitioned by this many leading bits of their keys. When a range moves, most are dropped
/// with their partition. Dropping half a million one by one would delay the cutover.
const PART_BITS: u32 = 8;

/// Observes the messages that arrive for this process's sessions, and passes them to the gateway.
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

/// The state of the link to a cell's leader.
pub(super) enum Link {
    /// No task is opening it yet.
    Wanted,
    /// Sessions retry once it is open.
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
    /// The sessions' registrations at the other end, by key. A link without any may close.
    needs: BTreeMap<u64, BTreeSet<(PlacementKey, SessionId, Need)>>,
    used: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    Subscription,
    /// A watch of a user's presence.
    Watch,
}

impl Remote {
    pub(super) fn new(queue: Arc<Queue<ToHome>>) -> Self {
        Self { queue, needs: BTreeMap::new(), used: Instant::now() }
    }

    pub(super) fn push(&mut self, key: PlacementKey, message: ToHome) {
        if let Some((session, need, begins)) = need_of(&message) {
            let part = self.needs.entry(part_of(key)).or_default();
            if begins {
                part.insert((key, session, need));
            } else {
                part.remove(&(key, session, need));
            }
        }
        self.keep();
        self.queue.push(message);
    }

    /// Resets the idle timer.
    pub(super) fn keep(&mut self) {
        self.used = Instant::now();
    }

    /// Drops the registrations of a range that has a new owner, which is notified when its sessions end.
    pub(super) fn forget(&mut self, range: KeyRange) {
        let first = (range.start(), SessionId(0), Need::Subscription);
        let last = (range.last(), SessionId(u64::MAX), Need::Watch);
        let parts = part_of(range.start())..=part_of(range.last());
        self.needs.retain(|part, _| part <= parts.start() || part >= parts.end());
        for (_, part) in self.needs.range_mut(parts) {
            part.extract_if(first..=last, |_| true).for_each(drop);
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.needs.values().all(BTreeSet::is_empty) && self.used.elapsed() > IDLE_MAX
    }
}

/// The registration that this message begins (true) or ends. Most messages have none.
fn need_of(message: &ToHome) -> Option<(SessionId, Need, bool)> {
    match message {
        ToHome::Open(open) => Some((open.session, Need::Subscription, true)),
        ToHome::Close { session } => Some((*session, Need::Subscription, false)),
        ToHome::Watch { session, by, .. } => Some((*session, Need::Watch, by.is_some())),
        ToHome::Acknowledge { .. }
        | ToHome::Command { .. }
        | ToHome::Typing { .. }
        | ToHome::TellTyping { .. }
        | ToHome::Inline { .. } => None,
    }
}

fn part_of(key: PlacementKey) -> u64 {
    key.get() >> (u64::BITS - PART_BITS)
}

/// The reply sink of a local link. It is closed with its link, because a gateway whose sessions were reset must not
/// receive messages of a former link. The gateway is held weakly, because it owns the uplink that owns this sink.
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
    use cell_gateway::home::{Open, OpenFrom, Stay};
    use cell_types::{Timestamp, UserId};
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

    #[tokio::test(start_paused = true)]
    async fn a_link_is_needed_until_its_quiet_subscriber_has_left() {
        let (mut remote, session, user) =
            (Remote::new(Arc::default()), SessionId(1), "alice".parse::<UserId>().unwrap());
        let (key, device, now) = (user.placement(), "phone".parse().unwrap(), Timestamp::default());
        let open = Open {
            session,
            user,
            device,
            hello_at: now,
            hello_nonce: 0,
            attempt: 1,
            stay: Stay::Connection,
            from: OpenFrom::Nothing,
            unacked: Vec::new(),
            is_stream: false,
            issued_at: now,
        };
        for (message, is_idle) in [(ToHome::Open(open), false), (ToHome::Close { session }, true)] {
            remote.push(key, message);
            advance(IDLE_MAX * 2).await;
            assert_eq!(remote.is_idle(), is_idle);
        }
    }

    #[tokio::test]
    async fn a_move_takes_all_needs_of_its_range_and_no_others() {
        let mut remote = Remote::new(Arc::default());
        let users: Vec<UserId> = (0..5_000).map(|number| format!("u{number}").parse().unwrap()).collect();
        for user in &users {
            let watch = ToHome::Watch { session: SessionId(1), user: user.clone(), by: Some(user.clone()) };
            remote.push(user.placement(), watch);
        }
        let moved: KeyRange = "1280000000000000-8480000000000000".parse().unwrap();
        remote.forget(moved);
        let left: BTreeSet<_> = remote.needs.values().flatten().map(|(key, ..)| *key).collect();
        assert_eq!(left, users.iter().map(UserId::placement).filter(|key| !moved.contains(*key)).collect());
    }
}
