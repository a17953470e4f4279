//! A gateway's end of a session link: the messages that it sends and receives.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use cell_gateway::Gateway;
use cell_gateway::home::{FromHome, SessionId, ToHome};
use cell_raft::seams::Clock;
use cell_types::{CellName, KeyRange, PlacementKey};
use tokio::time::Instant;

use super::outages::OutageDetector;
use super::queue::Queue;
use crate::chat::home::{LinkId, ReplySink};
use crate::cluster::gossip::DescriptorSet;
use crate::common::meters::Meters;

/// A link to another cell that no session needs any more is kept this long.
const IDLE_MAX: Duration = Duration::from_secs(60);

/// A link's registrations are partitioned by this many leading bits of their keys. When a range moves, most are dropped
/// with their partition. Dropping half a million one by one would delay the cutover.
const PART_BITS: u32 = 8;

/// Observes the messages that arrive for this process's sessions, and passes them to the gateway.
pub struct Inbound {
    meters: Arc<Meters>,
    clock: Arc<dyn Clock>,
    descriptors: Arc<DescriptorSet>,
    pub(super) outages: OutageDetector,
}

impl Inbound {
    pub fn new(meters: Arc<Meters>, clock: Arc<dyn Clock>, descriptors: Arc<DescriptorSet>) -> Self {
        Self { meters, clock, descriptors, outages: OutageDetector::default() }
    }

    pub(super) fn deliver(&self, gateway: &Gateway, from: &CellName, message: FromHome) {
        if let FromHome::RetryLater { session } = message {
            let (descriptors, cell) = (self.descriptors.clone(), from.clone());
            return gateway.drop_subscription(session, move |key| descriptors.owns(&cell, key));
        }
        self.outages.record_message(from, &message);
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
        sink: Arc<dyn ReplySink>,
    },
    Remote(Remote),
}

/// A link to another process.
pub(super) struct Remote {
    queue: Arc<Queue<ToHome>>,
    /// The sessions' registrations at the other end, by key. A link without any may close.
    registrations: BTreeMap<u64, BTreeSet<(PlacementKey, SessionId, Registration)>>,
    used: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Registration {
    Subscription,
    /// A watch of a user's presence.
    Watch,
}

impl Remote {
    pub(super) fn new(queue: Arc<Queue<ToHome>>) -> Self {
        Self { queue, registrations: BTreeMap::new(), used: Instant::now() }
    }

    pub(super) fn push(&mut self, key: PlacementKey, message: ToHome) {
        if let Some((session, registration, begins)) = registration_of(&message) {
            let part = self.registrations.entry(part_of(key)).or_default();
            if begins {
                part.insert((key, session, registration));
            } else {
                part.remove(&(key, session, registration));
            }
        }
        self.touch();
        self.queue.push(message);
    }

    /// Resets the idle timer.
    pub(super) fn touch(&mut self) {
        self.used = Instant::now();
    }

    /// Drops the registrations of a range that has a new owner, which is notified when its sessions end.
    pub(super) fn forget(&mut self, range: KeyRange) {
        let first = (range.start(), SessionId(0), Registration::Subscription);
        let last = (range.last(), SessionId(u64::MAX), Registration::Watch);
        let parts = part_of(range.start())..=part_of(range.last());
        self.registrations.retain(|part, _| part <= parts.start() || part >= parts.end());
        for (_, part) in self.registrations.range_mut(parts) {
            part.extract_if(first..=last, |_| true).for_each(drop);
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.registrations.values().all(BTreeSet::is_empty) && self.used.elapsed() > IDLE_MAX
    }
}

/// The registration that this message begins (true) or ends. Most messages have none.
fn registration_of(message: &ToHome) -> Option<(SessionId, Registration, bool)> {
    match message {
        ToHome::Open(open) => Some((open.session, Registration::Subscription, true)),
        ToHome::Close { session } => Some((*session, Registration::Subscription, false)),
        ToHome::Watch { session, by, .. } => Some((*session, Registration::Watch, by.is_some())),
        ToHome::Acknowledge { .. }
        | ToHome::Command { .. }
        | ToHome::Typing { .. }
        | ToHome::NotifyTyping { .. }
        | ToHome::Inline { .. }
        | ToHome::Signal { .. }
        | ToHome::Viewers { .. } => None,
    }
}

fn part_of(key: PlacementKey) -> u64 {
    key.get() >> (u64::BITS - PART_BITS)
}

/// The reply sink of a local link. It is closed with its link, because a gateway whose sessions were reset must not
/// receive messages of a former link. The gateway is held weakly, because it owns the uplink that owns this sink.
pub(super) struct LocalSink {
    gateway: Weak<Gateway>,
    inbound: Arc<Inbound>,
    cell: CellName,
    is_closed: Mutex<bool>,
}

impl LocalSink {
    pub(super) fn new(gateway: &Arc<Gateway>, inbound: &Arc<Inbound>, cell: CellName) -> Self {
        Self { gateway: Arc::downgrade(gateway), inbound: inbound.clone(), cell, is_closed: Mutex::new(false) }
    }

    pub(super) fn close(&self) {
        *self.is_closed.lock().expect("no panic happens under this lock") = true;
    }
}

impl ReplySink for LocalSink {
    fn push(&self, message: FromHome) {
        let is_closed = self.is_closed.lock().expect("no panic happens under this lock");
        if !*is_closed && let Some(gateway) = self.gateway.upgrade() {
            self.inbound.deliver(&gateway, &self.cell, message);
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_gateway::home::{Open, OpenFrom, SubscriptionKind};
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
            kind: SubscriptionKind::Connection,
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
    async fn a_move_drops_all_registrations_of_its_range_and_no_others() {
        let mut remote = Remote::new(Arc::default());
        let users: Vec<UserId> = (0..5_000).map(|number| format!("u{number}").parse().unwrap()).collect();
        for user in &users {
            let watch = ToHome::Watch { session: SessionId(1), user: user.clone(), by: Some(user.clone()) };
            remote.push(user.placement(), watch);
        }
        let moved: KeyRange = "1280000000000000-8480000000000000".parse().unwrap();
        remote.forget(moved);
        let left: BTreeSet<_> = remote.registrations.values().flatten().map(|(key, ..)| *key).collect();
        assert_eq!(left, users.iter().map(UserId::placement).filter(|key| !moved.contains(*key)).collect());
    }
}
