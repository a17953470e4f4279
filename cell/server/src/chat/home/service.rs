//! The home service: handles the messages of gateways, and sends them replies and events.

use std::collections::HashSet;
use std::num::NonZeroU32;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};
use std::time::Duration;

use cell_core::Effect;
use cell_core::stored::OwnedRange;
use cell_core::view::MailboxPage;
use cell_gateway::home::{FromHome, SessionId, SubscriptionKind, ToHome};
use cell_gateway::session::limits::HEARTBEAT_MS;
use cell_protocol::{Answer, ErrorCode, Event, Failure};
use cell_raft::{EffectSink, Replica, Unavailable};
use cell_types::{ConversationId, DeviceId, KeyRange, RangeLoad, Useq, UserId, UserKey};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::acks::PendingAcks;
use super::convert;
use super::loads::{ENTRY_BYTES_MIN, Loads};
use super::opening::OPENINGS_MAX;
use super::ownership::OwnershipPeriods;
use super::pacing::Pacing;
use super::pipeline::Caller;
use super::pipeline::screen::Moderation;
use super::presence::{Connected, Moment, Presence};
use super::refusal::unavailable;
use super::reply_sink::{LinkId, ReplySink};
use super::scheduler::Scheduler;
use super::table::{SessionKey, Table};
use super::update_buffer::{DeviceUpdate, UpdateBuffer};
use crate::chat::pushes::Pushes;
use crate::cluster::delivery::Dispatcher;
use crate::cluster::rpc::Router;
use crate::common::application::Application;
use crate::common::meters::Meters;
use crate::durability::cold::Cold;

/// The most entries in one read of a mailbox. A whole window takes a few reads.
const ENTRIES_PER_READ_MAX: usize = 128;
/// The most bytes in one read of a mailbox.
const BYTES_PER_READ_MAX: usize = 256 << 10;

/// How long a user counts as connected after a poll. Clients that poll return within a heartbeat.
const POLLED_FOR: Duration = Duration::from_millis(HEARTBEAT_MS);

const NOT_AT_HOME: &str = "this replica does not lead the user's home cell";

/// The leader-side service of a cell. Every replica has one; only the leader's holds sessions.
pub struct Home {
    pub(crate) replica: Replica,
    pub(crate) meters: Arc<Meters>,
    pub(crate) router: Arc<Router>,
    pub(crate) cold: Arc<Cold>,
    pub(super) application: Application,
    inner: Mutex<Inner>,
    pub(super) keyring_changed: watch::Sender<u64>,
    pub(super) cell_changed: watch::Sender<u64>,
    pub(super) dispatcher: OnceLock<Arc<Dispatcher>>,
    /// Unset if no push provider is configured.
    pushes: OnceLock<Arc<Pushes>>,
    pub(super) loads: Loads,
    pub(crate) traffic: crate::common::capacity::Traffic,
    /// Held by the one reader that advances log time on behalf of all.
    pub(super) advancing_time: tokio::sync::Mutex<()>,
    /// One permit for each session that is being opened.
    pub(super) openings: Semaphore,
    pub(super) pacing: Pacing,
    pub(super) moderation: Moderation,
    pub(super) scheduler: Arc<Scheduler>,
    /// Lets commands skip a read of the state while no range is frozen.
    pub(super) may_be_frozen: AtomicBool,
    /// Lets commands skip a read of the state while no user is fenced.
    pub(super) may_have_fences: AtomicBool,
    /// The cell's replicated settings do not match those of this process yet.
    pub(super) awaits_settings: AtomicBool,
    pub(super) sweeps: super::sweeping::Sweeps,
    pub(super) rooms: super::rooms::Rooms,
    pub(super) streams: super::streams::Streams,
    pub(super) copies: super::relay::Copies,
    pub(super) signal_rates: super::signals::SignalRates,
    /// The bytes that each user has added to the volume through this process.
    pub(super) disk: crate::common::shares::Shares,
}

/// The home's dependencies.
pub(crate) struct Parts {
    pub(crate) replica: Replica,
    pub(crate) meters: Arc<Meters>,
    pub(crate) router: Arc<Router>,
    pub(crate) application: Application,
    pub(crate) cold: Arc<Cold>,
}

#[derive(Default)]
pub(super) struct Inner {
    pub(super) table: Table,
    pub(super) acks: PendingAcks,
    pub(super) presence: Presence,
    pub(super) ownership: OwnershipPeriods,
    /// The users and conversations for which typing was reported in the current second. Commands over HTTP have no
    /// session that could track it.
    pub(super) typed: HashSet<(UserKey, ConversationId)>,
    pub(super) updates: UpdateBuffer,
    /// The last term in which this replica led and had applied all entries of its predecessors.
    pub(super) caught_up_in: Option<u64>,
}

/// The limits per user and per conversation.
#[derive(Debug, Clone, Copy, Default)]
pub struct Limits {
    /// The most concurrent connections of one user. `None` means unlimited.
    pub user_connections_max: Option<NonZeroU32>,
    /// The most messages per second in one conversation. `None` means unlimited.
    pub conversation_rate: Option<NonZeroU32>,
    /// Short bodies count against a user's rate of copies too.
    pub counts_all_copies: bool,
    /// The most megabytes of one user's messages per day. `None` means unlimited.
    pub user_daily_mb: Option<NonZeroU32>,
}

/// A home's statistics, for the metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stats {
    pub sessions: usize,
    pub acks_waiting: usize,
    /// Users who are waiting to be checked for push notifications, or for a retry.
    pub pushes_waiting: usize,
}

/// Connects a replica's effects to the home, which is created after the replica and owns it.
#[derive(Default)]
pub struct HomeSlot(std::sync::OnceLock<Weak<Home>>);

impl HomeSlot {
    fn fill(&self, home: &Arc<Home>) {
        assert!(self.0.set(Arc::downgrade(home)).is_ok(), "a slot is filled once");
    }
}

impl EffectSink for HomeSlot {
    fn applied(&self, effects: Vec<Effect>) {
        // Effects from before the home exists come from replay, when no session is subscribed yet.
        if let Some(home) = self.0.get().and_then(Weak::upgrade) {
            home.applied(effects);
        }
    }
}

impl Home {
    pub(crate) fn new(parts: Parts, limits: Limits, slot: &HomeSlot) -> Arc<Self> {
        let Parts { replica, meters, router, application, cold } = parts;
        let user_max = limits.user_connections_max.map(|max| max.get() as usize);
        let home = Arc::new(Self {
            replica,
            meters,
            router,
            cold,
            application,
            inner: Mutex::new(Inner { table: Table::new(user_max), ..Inner::default() }),
            keyring_changed: watch::Sender::new(0),
            cell_changed: watch::Sender::new(0),
            dispatcher: OnceLock::new(),
            pushes: OnceLock::new(),
            loads: Loads::default(),
            traffic: crate::common::capacity::Traffic::default(),
            advancing_time: tokio::sync::Mutex::default(),
            openings: Semaphore::new(OPENINGS_MAX),
            pacing: Pacing::new(limits),
            moderation: Moderation::default(),
            scheduler: Scheduler::start(),
            may_be_frozen: AtomicBool::new(true),
            may_have_fences: AtomicBool::new(true),
            awaits_settings: AtomicBool::new(false),
            sweeps: super::sweeping::Sweeps::default(),
            rooms: super::rooms::Rooms::default(),
            streams: super::streams::Streams::default(),
            copies: super::relay::Copies::default(),
            signal_rates: super::signals::SignalRates::default(),
            disk: crate::common::shares::Shares::default(),
        });
        slot.fill(&home);
        home
    }

    /// Sets the dispatcher for cross-cell delivery.
    pub(crate) fn set_dispatcher(&self, dispatcher: Arc<Dispatcher>) {
        assert!(self.dispatcher.set(dispatcher).is_ok(), "a home has one dispatcher");
    }

    /// Sets the service that sends push notifications to offline users.
    pub(crate) fn set_pushes(&self, pushes: Arc<Pushes>) {
        assert!(self.pushes.set(pushes).is_ok(), "a home has one way to push");
    }

    pub(super) fn pushes(&self) -> Option<&Arc<Pushes>> {
        self.pushes.get()
    }

    /// The load of the cell's ranges as this home measures it. `bytes` is left at 0, because the state provides it.
    pub fn loads(&self, ranges: &[OwnedRange]) -> Vec<RangeLoad> {
        self.loads.of(ranges, self.lock().table.keys())
    }

    /// Thousandths of a mailbox entry per second.
    pub fn rate(&self, range: KeyRange) -> u64 {
        self.loads.rate(range)
    }

    /// A range's growth over the last few seconds, in bytes per second. [`Self::loads`] takes up to a minute to follow
    /// a change.
    pub fn growth(&self, range: KeyRange) -> u64 {
        self.loads.growth(range)
    }

    /// Whether the cell's mailboxes have recently received less than one entry per second.
    pub fn is_idle(&self) -> bool {
        self.growth(KeyRange::ALL) < ENTRY_BYTES_MIN as u64
    }

    /// Whether this replica has only just taken over, so that [`Self::loads`] is not reliable yet.
    pub fn is_measuring(&self) -> bool {
        self.loads.is_measuring()
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    /// Handles a message of a gateway's session, in the order of the link. Never blocks.
    pub fn handle(self: &Arc<Self>, link: LinkId, sink: &Arc<dyn ReplySink>, message: ToHome) {
        match message {
            ToHome::Open(open) => self.open(link, sink, open),
            ToHome::Acknowledge { session, upto } => self.acknowledge((link, session), upto),
            ToHome::Command { session, trace, request, user, command, issued_at } => {
                self.execute(Caller { sink: sink.clone(), session, trace, user, issued_at }, request, command);
            }
            ToHome::Close { session } => {
                let mut inner = self.lock();
                if let Some(removed) =
                    inner.table.remove((link, session)).filter(|removed| removed.stay == SubscriptionKind::Poll)
                {
                    inner.table.record_poll(removed.key, Instant::now() + POLLED_FOR);
                }
            }
            ToHome::Watch { session, user, by: Some(by) } => self.watch((link, session), sink, user, &by),
            ToHome::Watch { session, user, by: None } => self.lock().presence.forget((link, session), &user.key()),
            ToHome::Typing { session, user, conversation } => {
                let participants = self.replica.query(|state| state.signal_recipients(&user, conversation));
                if let Some(to) = participants.filter(|participants| !participants.is_empty())
                    && self.lock().typed.insert((user.key(), conversation))
                {
                    sink.push(FromHome::NotifyTyping { session, from: user, conversation, to });
                }
            }
            ToHome::Signal { user, conversation, data } => self.signal_of_client(user, conversation, data),
            ToHome::Viewers { conversation, count, since } => self.rooms.report(conversation, link, sink, count, since),
            ToHome::Inline { session } => {
                if let Some(subscription) = self.lock().table.get_mut((link, session)) {
                    subscription.inline.get_or_insert_default();
                }
            }
            ToHome::NotifyTyping { to, conversation, from } => {
                self.lock().table.for_user(&to.key(), |(_, session), subscription| {
                    let from = from.clone();
                    subscription.sink.push(FromHome::Typing { session, conversation, from });
                });
            }
        }
    }

    /// Sends the sessions of a link whose congestion has ended the events that have waited in their mailboxes.
    pub fn catch_up_link(&self, link: LinkId) {
        let session_keys = self.lock().table.behind(link);
        session_keys
            .into_iter()
            .filter(|session_key| self.lock().table.takes_turn(*session_key))
            .for_each(|session_key| self.catch_up(session_key));
    }

    pub fn stats(&self) -> Stats {
        let pushes_waiting = self.pushes().map_or(0, |pushes| pushes.waiting());
        let inner = self.lock();
        Stats { sessions: inner.table.len(), acks_waiting: inner.acks.len(), pushes_waiting }
    }

    /// Increments whenever the signing keys change.
    pub fn keyring_changes(&self) -> watch::Receiver<u64> {
        self.keyring_changed.subscribe()
    }

    /// Increments whenever the cell's ranges, settings or replicas change.
    pub fn cell_changes(&self) -> watch::Receiver<u64> {
        self.cell_changed.subscribe()
    }

    fn watch(&self, session_key: SessionKey, sink: &Arc<dyn ReplySink>, user: UserId, by: &UserId) {
        let term_led = self.replica.status().borrow().term_led();
        let mut inner = self.lock();
        // Registered first: a block that is applied after the query must find this watcher.
        inner.presence.hold((session_key, sink.clone()), user.clone());
        // An entry that is not applied yet may contain a block. The watcher is asked to watch again after the catch-up.
        if term_led.is_none() || term_led != inner.caught_up_in {
            return;
        }
        drop(inner);
        let result = self.replica.query(|state| {
            // A bootstrap that is applied later would not make any watcher watch again.
            let is_here = state.identity().is_none() || state.owns(user.placement());
            Ok((is_here, state.shows_presence(&user, by)?, state.last_seen(&user)?))
        });
        // A former home does not know who may see the user, a home in a cutover may be a former one, and a stopping
        // replica has no result. In each case the watcher will watch again.
        let Some((true, may_see, seen)) = result else { return };
        let now = self.moment();
        let mut inner = self.lock();
        if !may_see {
            return inner.presence.deny((session_key, sink.clone()), user);
        }
        let key = user.key();
        let until = inner.table.disconnected_at(&key).max(inner.ownership.since(key.placement, now.instant));
        let connected =
            if inner.table.has(&key) { Connected::Now } else { until.map_or(Connected::LongAgo, Connected::Until) };
        inner.presence.watch((session_key, sink.clone()), user, (connected, seen), now);
    }

    pub(super) fn moment(&self) -> Moment {
        Moment { instant: Instant::now(), wall: self.replica.time() }
    }

    fn acknowledge(self: &Arc<Self>, session_key: SessionKey, upto: Useq) {
        let mut inner = self.lock();
        let Inner { table, acks, .. } = &mut *inner;
        let Some(subscription) = table.get_mut(session_key) else { return };
        if !subscription.record_ack(upto) {
            return;
        }
        acks.record(&subscription.user, &subscription.device, subscription.acked());
        let behind = subscription.wants_more();
        drop(inner);
        if behind {
            self.catch_up(session_key);
        }
    }

    /// Applies an update that a device sent outside its connection, if it has one.
    pub(super) fn update_connection(
        self: &Arc<Self>,
        user: &UserId,
        device: &DeviceId,
        update: DeviceUpdate,
    ) -> Result<Answer, Failure> {
        let key = user.key();
        let is_here = self.is_leader() && self.replica.read(|state| state.owns(key.placement)) == Some(true);
        let mut inner = self.lock();
        let Inner { table, acks, updates, .. } = &mut *inner;
        let Some((session_key, connection)) = table.connection_of(&key, device) else {
            if update.acked.is_some() && acks.is_full() {
                return Err(unavailable(&Unavailable::Overloaded));
            }
            // The log accepts no ack beyond the mailbox's head. The ack follows its user to a new home, for clients
            // that do not wait for the answer.
            update.acked.inspect(|upto| acks.record(user, device, *upto));
            if !is_here {
                return Err(Failure::misrouted(NOT_AT_HOME));
            }
            let is_buffered = updates.insert(key, device, update, Instant::now());
            return if is_buffered { Ok(Answer::Done) } else { Err(unavailable(&Unavailable::Overloaded)) };
        };
        if let Some(upto) = update.acked {
            if !connection.was_sent(upto) {
                // The next home may have sent it.
                if !is_here {
                    return Err(Failure::misrouted(NOT_AT_HOME));
                }
                let message = format!("event {upto} was not sent to this device");
                return Err(Failure::new(ErrorCode::BadRequest, message));
            }
            acks.record(user, device, upto);
        }
        // Merged with the buffered update, so that no older update can follow it.
        update.merge(updates.take(key, device)).apply(session_key.1, connection);
        drop(inner);
        self.catch_up(session_key);
        Ok(Answer::Done)
    }

    /// Sends mailbox entries until the session has them all or its window is full.
    pub(super) fn catch_up(&self, session_key: SessionKey) {
        loop {
            let (user, after, (entries_max, bytes_max)) = {
                let mut inner = self.lock();
                match inner.table.get_mut(session_key) {
                    Some(subscription) if subscription.wants_more() => {
                        (subscription.user.clone(), subscription.sent(), subscription.capacity())
                    }
                    _ => return,
                }
            };
            let (entries_max, bytes_max) = (entries_max.min(ENTRIES_PER_READ_MAX), bytes_max.min(BYTES_PER_READ_MAX));
            let page = self.replica.query(|state| state.mailbox(&user, after, entries_max, bytes_max));
            let entries = match page {
                Some(MailboxPage::Entries(entries)) => entries,
                Some(MailboxPage::Trimmed) => {
                    if let Some(removed) = self.lock().table.remove(session_key) {
                        removed.sink.push(FromHome::Trimmed { session: session_key.1 });
                    }
                    return;
                }
                // The replica is stopping, and the session will find the next leader.
                None => return,
            };
            if entries.is_empty() {
                return;
            }
            let mut inner = self.lock();
            let Some(subscription) =
                inner.table.get_mut(session_key).filter(|subscription| subscription.sent() == after)
            else {
                // Another task sent entries meanwhile. Start over from the session's current position.
                drop(inner);
                continue;
            };
            let (mut events, mut covers) = (Vec::with_capacity(entries.len()), 1);
            for ((useq, entry), len) in entries.iter().zip(convert::frame_lens(&entries)) {
                subscription.record_sent(*useq, len);
                if len == 0 {
                    covers += 1;
                } else {
                    events.push(Event { covers, ..convert::event(*useq, entry) });
                    covers = 1;
                }
            }
            if let (Some(last), Some((useq, _))) = (events.last_mut(), entries.last()) {
                (last.useq, last.covers) = (*useq, last.covers + covers - 1);
            }
            self.meters.events_sent(events.len());
            subscription.sink.push(FromHome::Events { session: session_key.1, events });
        }
    }
}

pub(super) fn close_trimmed(table: &mut Table, session_key: SessionKey) {
    let (_, session): (LinkId, SessionId) = session_key;
    if let Some(removed) = table.remove(session_key) {
        removed.sink.push(FromHome::Trimmed { session });
    }
}
