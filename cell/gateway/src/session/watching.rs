//! Presence and typing notifications, which are ephemeral. For a slow client, typing notifications are dropped and
//! presence is delayed.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use cell_protocol::{Answer, ConversationRef, Operation, PresenceView, ServerFrame};
use cell_types::{ConversationId, PlacementKey, Timestamp, UserId};

use super::limits::{
    EPHEMERAL_BACKLOG_MAX, PRESENCE_BURST, PRESENCE_HELD_MS, PRESENCE_MS, REWATCH_MAX_MS, REWATCHES_PER_MS,
    SPREAD_MIN_MS, STRANDED_CHECK_MS, TYPING_MS, WATCH_TIMEOUT_MS,
};
use super::{Phase, Session, Turn};
use crate::counters::{CommandKind, read};
use crate::home::{HomeCommand, ToHome};

/// The users that a session watches, each at their own home. It is allocated only while there are any.
#[derive(Debug, Default)]
pub(super) struct Watching {
    users: BTreeMap<UserId, WatchedUser>,
    /// The ID and deadline of the `watch` command that waits for the homes' first responses.
    pending_watch: Option<(u32, u64)>,
    /// The client's view of some user may be out of date.
    has_updates: bool,
    /// The time until which the rate limit for presence frames is used up.
    spent_until_ms: u64,
    /// Presence is held back until this time, because the client had a large backlog.
    held_until_ms: u64,
    /// When the lost watches are sent to their homes again.
    rewatch_at_ms: Option<u64>,
}

/// One watched user. This is small, because most sessions have about twenty.
#[derive(Debug, Default)]
struct WatchedUser {
    /// `None` until the user's home has responded.
    online: Option<bool>,
    /// The state that was last sent to the client.
    reported: Option<bool>,
    /// The user's home has lost this watch. Updates are ignored until it is sent again.
    is_lost: bool,
    /// The last-seen time, or zero if it is unknown.
    seen: Timestamp,
}

impl WatchedUser {
    fn view(&self, user: &UserId) -> Option<PresenceView> {
        let seen = Some(self.seen).filter(|seen| *seen > Timestamp::default());
        self.online.map(|online| PresenceView { user: user.clone(), online, seen })
    }
}

impl Watching {
    /// Returns the changes that the client has not received, and marks them as sent.
    fn take_updates(&mut self) -> Vec<PresenceView> {
        self.has_updates = false;
        let updates = self.users.iter_mut().filter_map(|(user, watched)| {
            let has_changed = watched.online.is_some() && watched.reported != watched.online;
            watched.reported = watched.online.or(watched.reported);
            watched.view(user).filter(|_| has_changed)
        });
        updates.collect()
    }

    fn take_known(&mut self) -> Vec<PresenceView> {
        self.take_updates();
        self.users.iter().filter_map(|(user, watched)| watched.view(user)).collect()
    }

    /// When the next presence frame may be sent.
    fn update_at_ms(&self) -> Option<u64> {
        let waits = self.has_updates && self.pending_watch.is_none();
        waits.then_some(self.spent_until_ms.saturating_sub((PRESENCE_BURST - 1) * PRESENCE_MS).max(self.held_until_ms))
    }
}

impl Session {
    /// Replaces the watched set. The command is answered once all homes have responded, or with the known states after
    /// a timeout.
    pub(super) fn watch(&mut self, turn: &mut Turn<'_>, id: u32, users: Vec<UserId>) {
        if matches!(self.phase, Phase::CommandsOnly) {
            // Later changes go to the event stream that this device reads.
            self.send_for_device(turn, CommandKind::Client(Operation::Watch), |device| HomeCommand::WatchAs {
                device,
                users: users.clone(),
            });
        }
        self.set_watched(turn, users, Some(id));
    }

    /// How many of these the connection does not watch yet.
    pub(super) fn unwatched(&self, users: &[UserId]) -> u64 {
        let is_watched = |user| self.watching.as_ref().is_some_and(|watching| watching.users.contains_key(user));
        users.iter().filter(|user| !is_watched(*user)).count() as u64
    }

    /// Without an `id` there is no answer, and all states are sent as updates.
    pub(super) fn set_watched(&mut self, turn: &mut Turn<'_>, users: Vec<UserId>, id: Option<u32>) {
        // The home may have sent this just before the session closed, and nothing would remove these watches.
        if self.is_closed() {
            return;
        }
        self.answer_watch(turn);
        self.repeat_lost_watches(turn);
        let mut watching = self.watching.take().unwrap_or_default();
        let wanted: BTreeSet<UserId> = users.into_iter().collect();
        let removed: Vec<UserId> = watching.users.keys().filter(|user| !wanted.contains(*user)).cloned().collect();
        for user in removed {
            watching.users.remove(&user);
            self.send_watch(turn, user, false);
        }
        for user in wanted {
            if let Entry::Vacant(entry) = watching.users.entry(user) {
                self.send_watch(turn, entry.key().clone(), true);
                entry.insert(WatchedUser::default());
            }
        }
        watching.pending_watch = id.map(|id| (id, turn.ms() + WATCH_TIMEOUT_MS));
        self.watching = (id.is_some() || !watching.users.is_empty()).then_some(watching);
        self.answer_watch_if_known(turn);
    }

    /// Repeats the watches whose homes have a new leader, which does not know them. On a busy gateway the sessions
    /// spread this over time.
    pub(super) fn rewatch(&mut self, turn: &mut Turn<'_>, affected: &dyn Fn(PlacementKey) -> bool) {
        let Some(watching) = &mut self.watching else { return };
        let (mut is_affected, mut is_awaited) = (false, false);
        for (_, watched) in watching.users.iter_mut().filter(|(user, _)| affected(user.placement())) {
            (watched.is_lost, is_affected) = (true, true);
            // The link to the user's home may only now be opening.
            is_awaited |= watched.online.is_none();
        }
        if !is_affected {
            return;
        }
        // All watches count, because if only a few are affected, their home serves correspondingly more gateways.
        let watches = read(&turn.counters().connections) * watching.users.len() as u64;
        let within_ms = (watches / REWATCHES_PER_MS).min(REWATCH_MAX_MS);
        if within_ms < SPREAD_MIN_MS || is_awaited {
            self.repeat_lost_watches(turn);
        } else {
            watching.rewatch_at_ms.get_or_insert_with(|| turn.ms() + turn.random() % within_ms);
        }
    }

    fn repeat_lost_watches(&mut self, turn: &mut Turn<'_>) {
        let Some(watching) = &mut self.watching else { return };
        watching.rewatch_at_ms = None;
        let lost =
            watching.users.iter_mut().filter_map(|(user, watched)| take(&mut watched.is_lost).then(|| user.clone()));
        let lost: Vec<UserId> = lost.collect();
        lost.into_iter().for_each(|user| self.send_watch(turn, user, true));
    }

    pub(super) fn unwatch_all(&mut self, turn: &mut Turn<'_>) {
        let watching = self.watching.take().unwrap_or_default();
        watching.users.into_keys().for_each(|user| self.send_watch(turn, user, false));
    }

    fn send_watch(&self, turn: &mut Turn<'_>, user: UserId, on: bool) {
        let by = self.peer.as_ref().filter(|_| on).map(|peer| peer.user().clone());
        turn.home(user.placement(), ToHome::Watch { session: self.id, user, by });
    }

    /// Repeats a watch because the user's presence audience has changed, which may change the result.
    pub(super) fn audience_changed(&self, turn: &mut Turn<'_>, user: UserId) {
        let watched = self.watching.as_ref().and_then(|watching| watching.users.get(&user));
        if watched.is_some_and(|watched| !watched.is_lost) {
            self.send_watch(turn, user, true);
        }
    }

    /// Handles a presence update from a home.
    pub(super) fn presence(&mut self, turn: &mut Turn<'_>, view: PresenceView) {
        let Some(watching) = &mut self.watching else { return };
        let Some(known) = watching.users.get_mut(&view.user).filter(|known| !known.is_lost) else { return };
        watching.has_updates |= known.reported != Some(view.online);
        (known.online, known.seen) = (Some(view.online), view.seen.unwrap_or_default());
        if watching.pending_watch.is_some() {
            self.answer_watch_if_known(turn);
        } else {
            self.flush_presence(turn);
        }
    }

    /// Sends pending presence changes. They are batched if the last frame was recent.
    fn flush_presence(&mut self, turn: &mut Turn<'_>) {
        let is_backlogged = self.backlog(turn) > EPHEMERAL_BACKLOG_MAX;
        let Some(watching) = &mut self.watching else { return };
        if watching.update_at_ms().is_none_or(|at| at > turn.ms()) {
            return;
        }
        if is_backlogged {
            // The update is held back instead of dropped, because nothing else would correct the client's view.
            watching.held_until_ms = turn.ms() + PRESENCE_HELD_MS;
            return;
        }
        let users = watching.take_updates();
        if !users.is_empty() {
            watching.spent_until_ms = watching.spent_until_ms.max(turn.ms()) + PRESENCE_MS;
            self.send_ephemeral(turn, ServerFrame::Presence { users });
        }
    }

    fn answer_watch_if_known(&mut self, turn: &mut Turn<'_>) {
        let Some(Watching { users, pending_watch: Some((_, deadline_ms)), .. }) = self.watching.as_deref_mut() else {
            return;
        };
        let mut unknown = users.iter().filter(|(_, watched)| watched.online.is_none()).peekable();
        if unknown.peek().is_none() {
            self.answer_watch(turn);
        } else if unknown.all(|(user, _)| (turn.environment.outage)(user.placement()).is_some()) {
            *deadline_ms = (turn.ms() + STRANDED_CHECK_MS).min(*deadline_ms);
        }
    }

    /// Answers `watch` with the known states. The rest follow as updates.
    fn answer_watch(&mut self, turn: &mut Turn<'_>) {
        let Some(watching) = &mut self.watching else { return };
        let Some((id, _)) = watching.pending_watch.take() else { return };
        let users = watching.take_known();
        if watching.users.is_empty() {
            self.watching = None;
        }
        self.send_frame(turn, ServerFrame::Answer { id, answer: Answer::Presence { users } });
    }

    pub(super) fn wake_watching(&mut self, turn: &mut Turn<'_>) {
        let pending_watch = self.watching.as_ref().and_then(|watching| watching.pending_watch);
        if pending_watch.is_some_and(|(_, deadline_ms)| deadline_ms <= turn.ms()) {
            self.answer_watch(turn);
        }
        if self.watching.as_ref().and_then(|watching| watching.rewatch_at_ms).is_some_and(|at| at <= turn.ms()) {
            self.repeat_lost_watches(turn);
        }
        self.flush_presence(turn);
    }

    pub(super) fn watch_deadline_ms(&self) -> Option<u64> {
        let watching = self.watching.as_ref()?;
        let due_at_ms = watching.pending_watch.map(|(_, deadline_ms)| deadline_ms).or(watching.update_at_ms());
        due_at_ms.into_iter().chain(watching.rewatch_at_ms).min()
    }

    /// Forwards the client's typing notification to the conversation's home, which knows the recipients.
    pub(super) fn forward_typing(&mut self, turn: &mut Turn<'_>, conversation: ConversationRef) {
        let (Some(peer), Ok(conversation)) = (&self.peer, conversation) else { return };
        if turn.ms() < self.may_type_at_ms {
            return;
        }
        self.may_type_at_ms = turn.ms() + TYPING_MS;
        let message = ToHome::Typing { session: self.id, user: peer.user().clone(), conversation };
        turn.home(conversation.home(), message);
    }

    /// Sends another user's typing notification to the client.
    pub(super) fn typing(&mut self, turn: &mut Turn<'_>, conversation: ConversationId, from: UserId) {
        self.send_ephemeral(turn, ServerFrame::Typing { conversation, from });
    }

    pub(super) fn send_ephemeral(&mut self, turn: &mut Turn<'_>, frame: ServerFrame) {
        if matches!(self.phase, Phase::Open(_)) && self.backlog(turn) <= EPHEMERAL_BACKLOG_MAX {
            self.send_frame(turn, frame);
        }
    }
}
