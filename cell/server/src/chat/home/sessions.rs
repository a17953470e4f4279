//! The sessions of this cell's users, wherever their gateways are: what each was sent, and what it has acknowledged.
//!
//! All of it is in the leader's memory and may be lost, because gateways restore it. Presence shares the table's lock, so that a user is
//! online exactly while the table has a session.

mod deliver;
pub(super) mod flush;
mod watching;

use std::collections::HashSet;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::mailboxes::MailboxPage;
use cell_gateway::home::{FromHome, SessionId, SubscriptionKind};
use cell_gateway::session::limits::HEARTBEAT_MS;
use cell_protocol::{Answer, ErrorCode, Event, Failure};
use cell_raft::Unavailable;
use cell_types::{ConversationId, DeviceId, Useq, UserId, UserKey};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::acks::PendingAcks;
use super::convert;
use super::leader::Leader;
use super::opening::OPENINGS_MAX;
use super::ownership::OwnershipPeriods;
use super::presence::{Moment, Presence};
use super::refusal::unavailable;
use super::reply_sink::{LinkId, ReplySink};
use super::scheduler::Scheduler;
use super::table::{SessionKey, Table};
use super::update_buffer::{DeviceUpdate, UpdateBuffer};
use crate::chat::delivery::Dispatcher;
use crate::chat::pushes::Pushes;
use crate::common::workers::{Worker, Workers};

/// The most entries in one read of a mailbox. A whole window takes a few reads.
const ENTRIES_PER_READ_MAX: usize = 128;
/// The most bytes in one read of a mailbox.
const BYTES_PER_READ_MAX: usize = 256 << 10;

/// How long a user counts as connected after a poll. Clients that poll return within a heartbeat.
const POLLED_FOR: Duration = Duration::from_millis(HEARTBEAT_MS);

const NOT_AT_HOME: &str = "this replica does not lead the user's home cell";

pub(crate) struct Sessions {
    pub(super) leader: Arc<Leader>,
    pub(super) scheduler: Arc<Scheduler>,
    dispatcher: Arc<Dispatcher>,
    pub(super) pushes: Option<Arc<Pushes>>,
    inner: Mutex<Inner>,
    /// One permit for each session that is being opened.
    pub(super) openings: Semaphore,
}

#[derive(Default)]
pub(super) struct Inner {
    pub(super) table: Table,
    pub(super) acks: PendingAcks,
    pub(super) presence: Presence,
    pub(super) ownership: OwnershipPeriods,
    /// The users and conversations for which typing was reported in the current second. Commands over HTTP have no
    /// session that could track it.
    typed: HashSet<(UserKey, ConversationId)>,
    pub(super) updates: UpdateBuffer,
}

impl Sessions {
    /// `user_max` limits the connections of one user.
    pub(super) fn start(
        leader: Arc<Leader>,
        scheduler: Arc<Scheduler>,
        (dispatcher, pushes): (Arc<Dispatcher>, Option<Arc<Pushes>>),
        user_max: Option<usize>,
        workers: &Workers,
    ) -> Arc<Self> {
        let (inner, openings) =
            (Inner { table: Table::new(user_max), ..Inner::default() }, Semaphore::new(OPENINGS_MAX));
        let sessions = Arc::new(Self { leader, scheduler, dispatcher, pushes, inner: Mutex::new(inner), openings });
        workers.add(Worker::for_term("acks", &sessions, |sessions, _| sessions.flush_acks()));
        workers.add(Worker::for_term("presence", &sessions, |sessions, _| sessions.publish_presence()));
        let evict = Worker::for_term("sessions", &sessions, |sessions, _| sessions.evict_moved());
        workers.add(evict.cleaned_up_by(&sessions, |sessions| sessions.step_down()));
        sessions
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    pub(super) fn moment(&self) -> Moment {
        Moment { instant: Instant::now(), wall: self.leader.replica.time() }
    }

    /// Runs every second on every replica, because a gateway may take a follower for the leader.
    pub(super) fn tick(&self) {
        let (is_leader, mut inner) = (self.leader.is_leader(), self.lock());
        inner.typed.clear();
        if !is_leader {
            inner.acks.clear();
        }
    }

    pub(super) fn close(&self, session_key: SessionKey) {
        let mut inner = self.lock();
        if let Some(removed) = inner.table.remove(session_key).filter(|removed| removed.stay == SubscriptionKind::Poll)
        {
            inner.table.record_poll(removed.key, Instant::now() + POLLED_FOR);
        }
    }

    /// At the conversation's home: tells the typing user's gateway whom to notify.
    pub(super) fn typing(&self, sink: &dyn ReplySink, session: SessionId, user: UserId, conversation: ConversationId) {
        let participants = self.leader.replica.query(|state| state.signal_recipients(&user, conversation));
        if let Some(to) = participants.filter(|participants| !participants.is_empty())
            && self.lock().typed.insert((user.key(), conversation))
        {
            sink.push(FromHome::NotifyTyping { session, from: user, conversation, to });
        }
    }

    /// At the recipient's home.
    pub(super) fn notify_typing(&self, to: &UserId, conversation: ConversationId, from: &UserId) {
        self.lock().table.for_user(&to.key(), |(_, session), subscription| {
            subscription.sink.push(FromHome::Typing { session, conversation, from: from.clone() });
        });
    }

    /// Sends the sessions of a link whose congestion has ended the events that have waited in their mailboxes.
    pub(super) fn catch_up_link(&self, link: LinkId) {
        let session_keys = self.lock().table.behind(link);
        session_keys
            .into_iter()
            .filter(|session_key| self.lock().table.takes_turn(*session_key))
            .for_each(|session_key| self.catch_up(session_key));
    }

    pub(super) fn acknowledge(self: &Arc<Self>, session_key: SessionKey, upto: Useq) {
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
        let is_here =
            self.leader.is_leader() && self.leader.replica.read(|state| state.owns(key.placement)) == Some(true);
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
            let page = self.leader.replica.query(|state| state.mailbox(&user, after, entries_max, bytes_max));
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
            self.leader.meters.events_sent(events.len());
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
