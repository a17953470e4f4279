//! The rooms that this gateway's sessions view. A room's home sends each frame once, and the gateway copies it to the viewers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use cell_protocol::{ServerFrame, Transient, append_delta, write_server};
use cell_types::{ConversationId, Cseq, Eseq, UserId};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};

use crate::home::{Homes, RoomUpdate, SessionId, ToHome};

/// The interval at which [`ToHome::Viewers`] is repeated.
pub const REPORT_PERIOD: Duration = Duration::from_secs(1);

/// The least time between the reports of changes.
const REPORT_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub struct Rooms {
    all: Mutex<BTreeMap<ConversationId, Room>>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Room {
    viewers: BTreeSet<SessionId>,
    /// `None` until the home has accepted a viewer.
    since: Option<Eseq>,
    is_reported: bool,
    /// The open streams, for viewers who have missed a part.
    texts: BTreeMap<Cseq, Arc<str>>,
}

/// What each viewer's session gets.
#[derive(Debug)]
pub enum RoomEvent {
    /// A frame as it is written, and the user who caused it and does not get it.
    Frame { json: Vec<u8>, from: Option<UserId> },
    /// The whole text of a stream so far.
    Text(Cseq, Arc<str>),
    /// For one user, or for all.
    Ended(Option<UserId>),
}

impl Rooms {
    pub(crate) fn enter(&self, id: ConversationId, session: SessionId) {
        self.lock().entry(id).or_default().viewers.insert(session);
    }

    /// The home has accepted a viewer at this event. Returns the texts of the open streams.
    pub(crate) fn confirm(&self, id: ConversationId, eseq: Eseq) -> BTreeMap<Cseq, Arc<str>> {
        self.change(id, |room| {
            room.since.get_or_insert(eseq);
            room.texts.clone()
        })
    }

    pub(crate) fn leave(&self, id: ConversationId, session: SessionId) {
        self.change(id, |room| room.viewers.remove(&session));
    }

    fn change<T>(&self, id: ConversationId, change: impl FnOnce(&mut Room) -> T) -> T {
        let mut all = self.lock();
        let room = all.entry(id).or_default();
        room.is_reported = false;
        self.changed.notify_one();
        change(room)
    }

    /// Returns the event, and the sessions that get it.
    pub(crate) fn receive(
        &self,
        conversation: ConversationId,
        update: RoomUpdate,
    ) -> Option<(RoomEvent, Vec<SessionId>)> {
        let mut all = self.lock();
        let room = all.get_mut(&conversation)?;
        let event = match update {
            RoomUpdate::Removed(user) => RoomEvent::Ended(Some(user)),
            RoomUpdate::Frame(Transient::Unviewed) => {
                (room.since, room.texts) = Default::default();
                RoomEvent::Ended(None)
            }
            RoomUpdate::Frame(Transient::Delta { cseq, at, text: piece }) => {
                let mut text = room.texts.get(&cseq).map_or_else(String::new, ToString::to_string);
                append_delta(&mut text, at, &piece).ok()?;
                RoomEvent::Text(cseq, room.texts.entry(cseq).insert_entry(text.into()).get().clone())
            }
            RoomUpdate::Frame(frame) => {
                if let Transient::Viewed { eseq, messages, .. } = &frame {
                    room.since = Some(*eseq);
                    messages
                        .iter()
                        .filter(|message| !message.streaming)
                        .for_each(|ended| drop(room.texts.remove(&ended.cseq)));
                }
                let from = if let Transient::Signal { from, .. } = &frame { Some(from.clone()) } else { None };
                let mut json = Vec::new();
                write_server(&ServerFrame::Transient { conversation, frame }, &mut json);
                RoomEvent::Frame { json, from }
            }
        };
        Some((event, room.viewers.iter().copied().collect()))
    }

    /// Reports the viewers to the rooms' homes, for as long as those can be reached.
    pub(crate) async fn report(self: Arc<Self>, homes: Weak<dyn Homes>) {
        let mut due_at = Instant::now();
        loop {
            let is_empty = self.lock().is_empty();
            if is_empty {
                self.changed.notified().await;
            } else {
                timeout_at(due_at, self.changed.notified()).await.unwrap_or_default();
            }
            let is_due = Instant::now() >= due_at;
            if is_due {
                due_at = Instant::now() + REPORT_PERIOD;
            }
            let Some(homes) = homes.upgrade() else { return };
            self.take_reports(is_due).into_iter().for_each(|(id, report)| homes.send(id.home(), report));
            drop(homes);
            sleep(REPORT_PAUSE).await;
        }
    }

    fn take_reports(&self, of_all: bool) -> Vec<(ConversationId, ToHome)> {
        let mut reports = Vec::new();
        self.lock().retain(|&conversation, room| {
            let is_changed = !std::mem::replace(&mut room.is_reported, true);
            if let Some(since) = room.since.filter(|_| of_all || is_changed) {
                reports.push((conversation, ToHome::Viewers { conversation, count: room.viewers.len() as u64, since }));
            }
            !room.viewers.is_empty()
        });
        reports
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<ConversationId, Room>> {
        self.all.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
