//! Assembles the leader's services, and routes to them the messages of gateways and the effects of applied log entries.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use cell_core::Effect;
use cell_core::mailboxes::{Amendment, MailboxKind};
use cell_core::record::DeviceAck;
use cell_gateway::home::ToHome;
use cell_raft::EffectSink;
use cell_types::OwnedRange;
use cell_types::{KeyRange, RangeLoad};
use tokio::time::{Instant, sleep};

use super::caller::Caller;
use super::convert;
use super::executor::Executor;
use super::files::Attachments;
use super::leader::Leader;
use super::loads::{ENTRY_BYTES_MIN, Loads};
use super::pacing::Limits;
use super::pipeline::Pipeline;
use super::pipeline::admit::Gate;
use super::pipeline::query::Queries;
use super::pipeline::screen::Screen;
use super::push_registration::PushRegistrations;
use super::relay::Relay;
use super::reply_sink::{LinkId, ReplySink};
use super::rooms::Rooms;
use super::scheduler::Scheduler;
use super::search::Searcher;
use super::sessions::Sessions;
use super::settings::CellSettings;
use super::signals::Signals;
use super::streams::Streams;
use super::sweeping::Sweeper;
use crate::chat::delivery::Dispatcher;
use crate::chat::pushes::{Pushes, may_lower_unread};
use crate::cluster::calls::Host;
use crate::common::application::Subscription;
use crate::common::capacity::Traffic;
use crate::common::vital;
use crate::common::workers::{Term, Worker, Workers};

/// The period of the limits on typing and signals.
const TICK: Duration = Duration::from_secs(1);

/// The interval at which a new leader checks whether it has applied all entries of its predecessors.
const CATCH_UP_PERIOD: Duration = Duration::from_millis(100);

/// The leader of this term has no predecessor.
const FIRST_TERM: u64 = 1;

/// The home of this cell's users and conversations. Every replica has one, and only the leader's serves.
pub struct Home {
    pub leader: Arc<Leader>,
    pub(crate) executor: Arc<Executor>,
    pub(crate) settings: Arc<CellSettings>,
    pub(crate) attachments: Arc<Attachments>,
    pub(crate) searcher: Arc<Searcher>,
    pub(crate) sweeper: Arc<Sweeper>,
    pub(crate) streams: Arc<Streams>,
    pub(crate) signals: Arc<Signals>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) traffic: Traffic,
    pub(super) sessions: Arc<Sessions>,
    pipeline: Arc<Pipeline>,
    rooms: Arc<Rooms>,
    dispatcher: Arc<Dispatcher>,
    /// `None` if no push provider is configured.
    pushes: Option<Arc<Pushes>>,
    loads: Loads,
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
pub struct HomeSlot(OnceLock<Weak<Home>>);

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
    pub(crate) fn start(
        leader: Arc<Leader>,
        (dispatcher, pushes): (Arc<Dispatcher>, Option<Arc<Pushes>>),
        limits: Limits,
        workers: &Workers,
        slot: &HomeSlot,
    ) -> Arc<Self> {
        let (scheduler, user_max) = (Scheduler::start(), limits.user_connections_max.map(|max| max.get() as usize));
        let sessions =
            Sessions::start(leader.clone(), scheduler.clone(), (dispatcher.clone(), pushes.clone()), user_max, workers);
        let (settings, screen) = (CellSettings::new(leader.clone()), Screen::new(leader.clone()));
        let (attachments, rooms) = (Attachments::start(leader.clone(), workers), Rooms::start(leader.clone(), workers));
        let executor = Executor::new(leader.clone(), attachments.clone(), dispatcher.clone(), limits);
        let searcher = Arc::new(Searcher { leader: leader.clone(), scheduler: scheduler.clone() });
        let relay = Relay::new(leader.clone(), sessions.clone(), rooms.clone());
        let pipeline = Arc::new(Pipeline {
            leader: leader.clone(),
            gate: Gate::new(leader.clone(), settings.clone()),
            screen: screen.clone(),
            executor: executor.clone(),
            queries: Arc::new(Queries {
                leader: leader.clone(),
                scheduler: scheduler.clone(),
                rooms: rooms.clone(),
                searcher: searcher.clone(),
                attachments: attachments.clone(),
            }),
            scheduler,
            sessions: sessions.clone(),
            attachments: attachments.clone(),
            registrations: Arc::new(PushRegistrations {
                leader: leader.clone(),
                executor: executor.clone(),
                pushes: pushes.clone(),
            }),
        });
        let home = Arc::new(Self {
            sweeper: Sweeper::start(leader.clone(), workers),
            streams: Streams::start(leader.clone(), executor.clone(), relay.clone(), workers),
            signals: Signals::new(leader.clone(), relay.clone(), screen),
            traffic: Traffic::default(),
            loads: Loads::default(),
            leader,
            executor,
            settings,
            attachments,
            searcher,
            relay,
            sessions,
            pipeline,
            rooms,
            dispatcher,
            pushes,
        });
        workers.add(home.leader.expiry_worker());
        workers.add(Worker::for_term("catch_up", &home, Self::begin_when_caught_up));
        vital::spawn(home.clone().tick());
        slot.fill(&home);
        home
    }

    /// Handles a message of a gateway's session, in the order of the link. Never blocks.
    pub fn handle(&self, link: LinkId, sink: &Arc<dyn ReplySink>, message: ToHome) {
        let sessions = &self.sessions;
        match message {
            ToHome::Open(open) => sessions.open(link, sink, open),
            ToHome::Acknowledge { session, upto } => sessions.acknowledge((link, session), upto),
            ToHome::Command { session, trace, request, user, command, issued_at } => {
                self.pipeline.execute(Caller { sink: sink.clone(), session, trace, user, issued_at }, request, command);
            }
            ToHome::Close { session } => sessions.close((link, session)),
            ToHome::Watch { session, user, by: Some(by) } => sessions.watch((link, session), sink, user, &by),
            ToHome::Watch { session, user, by: None } => sessions.lock().presence.forget((link, session), &user.key()),
            ToHome::Typing { session, user, conversation } => sessions.typing(&**sink, session, user, conversation),
            ToHome::NotifyTyping { to, conversation, from } => sessions.notify_typing(&to, conversation, &from),
            ToHome::Signal { user, conversation, data } => self.signals.send_for_client(user, conversation, data),
            ToHome::Viewers { conversation, count, since } => self.rooms.report(conversation, link, sink, count, since),
            ToHome::Inline { session } => {
                if let Some(subscription) = sessions.lock().table.get_mut((link, session)) {
                    subscription.inline.get_or_insert_default();
                }
            }
        }
    }

    fn applied(&self, effects: Vec<Effect>) {
        self.sessions.deliver(&effects);
        let pushes = self.pushes.as_ref().filter(|_| self.leader.is_leader());
        let (mut push_candidates, mut badge_updates) = (Vec::new(), Vec::new());
        for effect in effects {
            match effect {
                Effect::Appended { user, entry, .. } => {
                    // Receipts accompany messages, so they add no information about a range's load. An edit may end a stream.
                    if let MailboxKind::Message { conversation, .. }
                    | MailboxKind::Head { conversation, .. }
                    | MailboxKind::Amended { conversation, amendment: Amendment::Edited(_), .. } = entry.kind
                    {
                        self.traffic.record(user.placement, conversation);
                        self.loads.record(user.placement, convert::frame_len(&entry));
                        push_candidates.extend(pushes.map(|_| user));
                    }
                    badge_updates.extend(pushes.filter(|_| may_lower_unread(&entry.kind)).map(|_| user));
                }
                Effect::KeyringChanged => self.leader.note_keyring_change(),
                Effect::CellChanged => {
                    self.pipeline.gate.note_cell_change();
                    self.leader.note_cell_change();
                }
                Effect::RangeArrived { range, load } => {
                    self.loads.seed(range, load);
                    pushes.inspect(|pushes| pushes.scan(range));
                }
                Effect::DeliveryPending(key) => self.dispatcher.submit(key),
                Effect::PushPending { user } => push_candidates.push(user),
                Effect::RoomChanged(id) => self.rooms.note_change(id),
                Effect::Trimmed { .. }
                | Effect::Rewound { .. }
                | Effect::Revoked { .. }
                | Effect::Banned { .. }
                | Effect::AudienceChanged { .. } => {}
            }
        }
        if let Some(pushes) = pushes {
            pushes.schedule(push_candidates);
            pushes.schedule_badges(badge_updates);
        }
    }

    /// Removes the sessions of a gateway's broken link. They return over its next link.
    pub fn drop_link(&self, link: LinkId) {
        self.sessions.drop_link(link);
    }

    /// Sends the sessions of a link whose congestion has ended the events that have waited in their mailboxes.
    pub fn catch_up_link(&self, link: LinkId) {
        self.sessions.catch_up_link(link);
    }

    /// See [`Gate::expect_unfreeze`].
    pub(crate) fn expect_unfreeze(&self) {
        self.pipeline.gate.expect_unfreeze();
    }

    /// The load of the cell's ranges as this home measures it. `bytes` is left at 0, because the state provides it.
    pub fn loads(&self, ranges: &[OwnedRange]) -> Vec<RangeLoad> {
        self.loads.of(ranges, self.sessions.lock().table.keys())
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

    pub fn stats(&self) -> Stats {
        let pushes_waiting = self.pushes.as_ref().map_or(0, |pushes| pushes.waiting());
        let inner = self.sessions.lock();
        Stats { sessions: inner.table.len(), acks_waiting: inner.acks.len(), pushes_waiting }
    }

    /// A restarted replica applies up to half a minute of its log as a leader, which is not current load.
    async fn begin_when_caught_up(self: Arc<Self>, term: Term) {
        let has_predecessor = term.number > FIRST_TERM;
        let reset_loads = || {
            let ranges = self.leader.replica.read(|state| state.ranges().iter().map(|(range, _)| *range).collect());
            self.loads.take_over(ranges.filter(|_| has_predecessor).unwrap_or_default());
        };
        reset_loads();
        while self.leader.replica.read_index().await.is_err() {
            sleep(CATCH_UP_PERIOD).await;
        }
        reset_loads();
        self.sessions.note_caught_up(term.number, has_predecessor);
    }

    /// Drops what is not stored once it has expired, also on a follower.
    async fn tick(self: Arc<Self>) {
        loop {
            sleep(TICK).await;
            self.sessions.tick();
            self.signals.tick();
            self.rooms.remove_expired(Instant::now());
            self.relay.remove_expired(Instant::now());
        }
    }
}

impl Host for Home {
    fn is_idle(&self) -> bool {
        self.is_idle()
    }

    fn requeue_acks(&self, acks: Vec<DeviceAck>) {
        self.sessions.requeue_acks(acks);
    }

    fn report_copy_mismatch(&self) {
        self.leader.meters.count_copy_mismatch();
    }

    fn subscriptions(&self) -> &[Subscription] {
        &self.leader.application.subscriptions
    }
}
