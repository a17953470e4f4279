//! Sends what happens in open groups to the gateways that have viewers: once for each gateway, however many viewers it has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::{Rejection, RoomChanges};
use cell_gateway::home::{FromHome, RoomUpdate};
use cell_gateway::rooms::REPORT_PERIOD;
use cell_protocol::Transient;
use cell_protocol::limits::HISTORY_LIMIT_MAX;
use cell_types::{ConversationId, Eseq};
use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::leader::Leader;
use super::reply_sink::{LinkId, ReplySink};
use crate::common::render;
use crate::common::workers::{Worker, Workers};

/// A gateway that has not reported its viewers for this long has none.
const LEASE: Duration = REPORT_PERIOD.saturating_mul(5);

/// The pause after each round, in which the changes of a busy room collect.
const PAUSE: Duration = Duration::from_millis(5);

/// How long a round waits for a sealed message. The gateway's next report causes another attempt.
const READ_WITHIN: Duration = Duration::from_millis(500);

/// The most bytes of a frame's messages. Every viewer's connection buffers a copy.
const FRAME_BYTES_MAX: usize = 32 << 10;

/// Each round reads the events again that no frame has covered yet.
const SILENT_EVENTS_MAX: u64 = 64;

pub(super) struct Rooms {
    leader: Arc<Leader>,
    inner: Mutex<Inner>,
    changed: Notify,
}

#[derive(Default)]
struct Inner {
    gateways: BTreeMap<ConversationId, BTreeMap<LinkId, Gateway>>,
    changed: BTreeSet<ConversationId>,
}

struct Gateway {
    sink: Arc<dyn ReplySink>,
    viewers: u64,
    sent: Eseq,
    until: Instant,
}

impl Rooms {
    pub(super) fn start(leader: Arc<Leader>, workers: &Workers) -> Arc<Self> {
        let rooms = Arc::new(Self { leader, inner: Mutex::default(), changed: Notify::new() });
        workers.add(Worker::for_term("rooms", &rooms, |rooms, _| rooms.publish_rooms()));
        rooms
    }

    /// Handles [`cell_gateway::home::ToHome::Viewers`].
    pub(super) fn report(&self, id: ConversationId, link: LinkId, sink: &Arc<dyn ReplySink>, viewers: u64, sent: Eseq) {
        let (mut inner, until) = (self.lock(), Instant::now() + LEASE);
        let gateways = inner.gateways.entry(id).or_default();
        let sent = gateways.remove(&link).map_or(sent, |known| known.sent);
        gateways.extend((viewers > 0).then(|| (link, Gateway { sink: sink.clone(), viewers, sent, until })));
        drop(inner);
        self.note_change(id);
    }

    pub(super) fn note_change(&self, id: ConversationId) {
        let mut inner = self.lock();
        if inner.gateways.contains_key(&id) {
            inner.changed.insert(id);
            self.changed.notify_one();
        }
    }

    pub(super) fn viewers(&self, id: ConversationId) -> u64 {
        self.lock().gateways.get(&id).into_iter().flatten().map(|(_, gateway)| gateway.viewers).sum()
    }

    pub(super) fn remove_expired(&self, now: Instant) {
        self.lock().gateways.retain(|_, gateways| {
            gateways.retain(|_, gateway| now < gateway.until);
            !gateways.is_empty()
        });
    }

    /// The gateways that are not congested, each with the last event that it was sent.
    pub(super) fn gateways(&self, id: ConversationId) -> Vec<(LinkId, Arc<dyn ReplySink>, Eseq)> {
        let inner = self.lock();
        let ready = inner.gateways.get(&id).into_iter().flatten().filter(|(_, gateway)| !gateway.sink.is_congested());
        ready.map(|(link, gateway)| (*link, gateway.sink.clone(), gateway.sent)).collect()
    }

    /// Sends updates to the gateways that have everything up to `since`. `upto` is their new position; without one, their views end.
    fn send(&self, conversation: ConversationId, since: Eseq, upto: Option<Eseq>, updates: &[RoomUpdate]) {
        for (link, sink, _) in self.gateways(conversation).into_iter().filter(|(.., sent)| *sent == since) {
            updates.iter().for_each(|update| sink.push(FromHome::Room { conversation, update: update.clone() }));
            let mut inner = self.lock();
            let gateways = inner.gateways.entry(conversation).or_default();
            let gateway = gateways.remove(&link).zip(upto);
            gateways.extend(gateway.map(|(gateway, sent)| (link, Gateway { sent, ..gateway })));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    async fn publish_rooms(self: Arc<Self>) {
        loop {
            self.changed.notified().await;
            let changed = std::mem::take(&mut self.lock().changed);
            let positions = |id| self.gateways(id).into_iter().map(move |(.., sent)| (id, sent));
            let due: BTreeSet<_> =
                changed.into_iter().filter(|_| self.leader.is_caught_up()).flat_map(positions).collect();
            join_all(due.into_iter().map(|(id, since)| self.publish_room(id, since))).await;
            sleep(PAUSE).await;
        }
    }

    async fn publish_room(&self, id: ConversationId, since: Eseq) {
        let read =
            self.leader.cold.query(|state| state.room_changes(id, since, HISTORY_LIMIT_MAX as usize, FRAME_BYTES_MAX));
        match timeout(READ_WITHIN, read).await {
            Ok(Ok(Ok(RoomChanges { history, removed }))) => {
                let (eseq, mut updates) =
                    (history.eseq, removed.into_iter().map(RoomUpdate::Removed).collect::<Vec<_>>());
                // Events that change no message are reported with the next one that does.
                if !history.messages.is_empty()
                    || !updates.is_empty()
                    || history.more_after
                    || eseq.get() > since.get() + SILENT_EVENTS_MAX
                {
                    let view = |message| render::counted_view(id, message, &history.replies);
                    let messages = history.messages.into_iter().map(view).collect();
                    updates.push(RoomUpdate::Frame(Transient::Viewed { since, eseq, messages }));
                    self.send(id, since, Some(eseq), &updates);
                }
                if history.more_after {
                    self.note_change(id);
                }
            }
            Ok(Ok(Err(Rejection::NoSuchConversation | Rejection::Denied(_)))) => {
                self.send(id, since, None, &[RoomUpdate::Frame(Transient::Unviewed)]);
            }
            other => tracing::debug!(room = %id, ?other, "failed to read the changes of a room; will retry"),
        }
    }
}
