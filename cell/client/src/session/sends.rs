//! The in-memory outbox. It decides the order of sends and when they are retried.
//!
//! **Invariant:** the sends to one target reach the server in the order in which they entered the outbox, despite any
//! refusal. Each names its unacknowledged predecessor as `after`.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cell_protocol::{ErrorCode, ErrorFrame};
use cell_types::{MessageId, Timestamp};
use rand::Rng;

use super::backoff::Backoff;
use super::io::{Now, RequestId, Turn};
use crate::store::{Record, SavedSend};
use crate::target::SendTarget;

/// The maximum number of sends in the outbox, including those whose outcome event the application has not taken. It
/// allows hours of offline typing, and bounds memory.
pub const OUTBOX_LEN_MAX: usize = 10_000;

/// A send is not retried this long after its first attempt. Servers remember a `mid` for 35 days, and clocks differ.
pub const RESEND_AGE_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

#[derive(Debug, Default)]
pub(super) struct Sends {
    entries: VecDeque<Entry>,
    /// Targets that are backing off after a temporary refusal.
    holds: BTreeMap<SendTarget, Hold>,
    /// The backoff of all targets, after the server has asked the client to slow down.
    global_hold: Hold,
    /// The target of the last `slow_down`. It waits out its delay, even if other sends are accepted meanwhile.
    throttled_target: Option<SendTarget>,
    /// The in-flight limit of each target that got a `slow_down`. It starts at one and grows by one per accepted send
    /// (slow start, RFC 5681). Without it, a whole backlog would be refused repeatedly and exhaust the user's rate
    /// limit.
    windows: BTreeMap<SendTarget, usize>,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) send: SavedSend,
    /// `None` for a send from an earlier run.
    pub(super) request: Option<RequestId>,
    turn: Turn,
    is_saved: bool,
    is_in_flight: bool,
    /// The `after` of its last transmission.
    after: Option<MessageId>,
    /// It was temporarily refused. It is retried with or after its predecessor, never alone.
    is_refused: bool,
}

#[derive(Debug, Default)]
struct Hold {
    until: Duration,
    backoff: Backoff,
}

/// Whether a refusal is the first in its pipeline. A refused pipeline counts as one failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Round {
    New,
    Same,
}

impl Round {
    fn of(is_same: bool) -> Self {
        if is_same { Self::Same } else { Self::New }
    }
}

impl Hold {
    fn is_over(&self, now: Duration) -> bool {
        self.until <= now
    }

    fn extend(&mut self, now: Duration, at_least: Duration, round: Round, rng: &mut impl Rng) {
        let wait = match round {
            Round::New => self.backoff.next(rng).max(at_least),
            Round::Same => at_least,
        };
        self.until = self.until.max(now.saturating_add(wait));
    }
}

/// A send that is about to be transmitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Outgoing {
    pub(super) send: SavedSend,
    pub(super) after: Option<MessageId>,
}

impl Sends {
    pub(super) fn new(saved: impl IntoIterator<Item = (Turn, SavedSend)>) -> Self {
        let entries =
            saved.into_iter().map(|(turn, send)| Entry { is_saved: true, ..Entry::new(turn, send, None) }).collect();
        Self { entries, ..Self::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// The targets of the pending sends that precede a turn.
    pub(super) fn targets_before(&self, before: Turn) -> impl Iterator<Item = &SendTarget> {
        let earlier = self.entries.iter().filter(move |entry| entry.turn < before);
        earlier.map(|entry| &entry.send.to)
    }

    pub(super) fn push(&mut self, turn: Turn, send: SavedSend, request: RequestId) {
        self.entries.push_back(Entry::new(turn, send, Some(request)));
    }

    /// Puts messages that a restore has lost before all others. The store has them as copies.
    pub(super) fn prepend(&mut self, sends: Vec<SavedSend>) {
        for send in sends.into_iter().rev() {
            if self.position(send.mid).is_none() {
                self.entries.push_front(Entry { is_saved: true, ..Entry::new(0, send, None) });
            }
        }
    }

    /// Removes the sends to a target that follow a turn.
    pub(super) fn remove_after(&mut self, turn: Turn, is_target: impl Fn(&SendTarget) -> bool) -> VecDeque<Entry> {
        let (removed, kept) = self.entries.drain(..).partition(|entry| entry.turn > turn && is_target(&entry.send.to));
        self.entries = kept;
        removed
    }

    /// Requeues the sends in flight after the connection was lost.
    pub(super) fn connection_lost(&mut self) {
        for entry in &mut self.entries {
            entry.is_in_flight = false;
            entry.is_refused = false;
        }
        // A new connection starts without backoff. Targets that still fail are refused and held again.
        self.holds.clear();
        self.windows.clear();
        (self.global_hold, self.throttled_target) = (Hold::default(), None);
    }

    /// Removes the sends that are too old to be retried.
    pub(super) fn expire(&mut self, unix: Timestamp) -> Vec<Entry> {
        let is_old = |entry: &Entry| {
            !entry.is_in_flight && entry.send.tried.is_some_and(|tried| unix.since(tried) > RESEND_AGE_MAX)
        };
        let mut expired = Vec::new();
        while let Some(at) = self.entries.iter().position(is_old) {
            expired.extend(self.entries.remove(at));
        }
        expired
    }

    /// Selects at most `capacity` sends to transmit now, each after its predecessor, and none for which `waits` is
    /// true. What must be persisted first is added to `records`.
    pub(super) fn next_batch(
        &mut self,
        now: Now,
        capacity: usize,
        waits: impl Fn(Turn, &SendTarget) -> bool,
        records: &mut Vec<Record>,
    ) -> Vec<Outgoing> {
        let mut batch = Vec::new();
        let mut last: BTreeMap<&SendTarget, Predecessor> = BTreeMap::new();
        let mut blocked: BTreeSet<&SendTarget> = BTreeSet::new();
        let is_all_held = !self.global_hold.is_over(now.elapsed);
        for entry in &mut self.entries {
            if batch.len() >= capacity || is_all_held {
                break;
            }
            let Entry { send, turn, is_saved, is_in_flight, after, is_refused, .. } = entry;
            let predecessor = last.get(&send.to).copied();
            let in_flight = predecessor.map_or(0, |predecessor| predecessor.in_flight) + 1;
            if *is_in_flight {
                last.insert(&send.to, Predecessor { mid: send.mid, is_in_batch: false, in_flight });
                continue;
            }
            let is_held = self.holds.get(&send.to).is_some_and(|hold| !hold.is_over(now.elapsed));
            let is_alone = *is_refused && predecessor.is_some_and(|predecessor| !predecessor.is_in_batch);
            let is_beyond = self.windows.get(&send.to).is_some_and(|window| in_flight > *window);

            if is_held || is_alone || is_beyond || blocked.contains(&send.to) || waits(*turn, &send.to) {
                blocked.insert(&send.to);
                continue;
            }
            if send.tried.is_none() {
                send.tried = Some(now.unix);
                if *is_saved {
                    records.push(Record::Tried { mid: send.mid, at: now.unix });
                }
            }
            (*is_in_flight, *is_refused) = (true, false);
            *after = predecessor.map(|predecessor| predecessor.mid);
            batch.push(Outgoing { send: send.clone(), after: *after });
            last.insert(&send.to, Predecessor { mid: send.mid, is_in_batch: true, in_flight });
        }
        batch
    }

    /// Returns the sends that were added since the last call, to be persisted. They include the changes made by
    /// [`Self::next_batch`].
    pub(super) fn unsaved(&mut self) -> Vec<(SavedSend, Option<RequestId>)> {
        let mut unsaved = Vec::new();
        // New sends are at the end.
        for entry in self.entries.iter_mut().rev().take_while(|entry| !entry.is_saved) {
            entry.is_saved = true;
            unsaved.push((entry.send.clone(), entry.request));
        }
        unsaved.reverse();
        unsaved
    }

    /// Removes an accepted send, and relaxes its target's backoff and window.
    pub(super) fn accepted(&mut self, mid: MessageId) -> Option<Entry> {
        let entry = self.remove(mid)?;
        match self.holds.get_mut(&entry.send.to).filter(|_| self.throttled_target.as_ref() == Some(&entry.send.to)) {
            Some(hold) => hold.backoff.reset(),
            None => drop(self.holds.remove(&entry.send.to)),
        }
        self.global_hold.backoff.reset();
        match self.windows.get_mut(&entry.send.to) {
            Some(window) if *window < self.entries.len() => *window += 1,
            _ => drop(self.windows.remove(&entry.send.to)),
        }
        Some(entry)
    }

    /// Removes a send. Its successor then names its predecessor as `after`.
    pub(super) fn remove(&mut self, mid: MessageId) -> Option<Entry> {
        let at = self.position(mid)?;
        self.entries.remove(at)
    }

    /// Takes the request IDs of all sends, when the session stops.
    pub(super) fn drain_requests(&mut self) -> Vec<RequestId> {
        self.entries.iter_mut().filter_map(|entry| entry.request.take()).collect()
    }

    /// Handles a temporary refusal. The send keeps its position in the order, and is retried later.
    pub(super) fn refused_temporarily(&mut self, mid: MessageId, error: &ErrorFrame, now: Now, rng: &mut impl Rng) {
        let Some(at) = self.position(mid) else { return };
        let to = self.entries[at].send.to.clone();
        let is_behind = self.entries.iter().take(at).any(|entry| entry.send.to == to);
        let entry = &mut self.entries[at];
        entry.is_in_flight = false;
        entry.is_refused = true;
        let at_least = Duration::from_millis(error.retry_ms.unwrap_or(0));
        let is_all_held = !self.global_hold.is_over(now.elapsed);
        let throttled =
            if error.code == ErrorCode::SlowDown { self.throttled_target.replace(to.clone()) } else { None };
        if error.code == ErrorCode::SlowDown {
            self.windows.insert(to.clone(), 1);
        }
        let other = throttled.filter(|throttled| *throttled != to).and_then(|other| self.holds.get(&other));
        let is_second = other.is_some_and(|hold| !hold.is_over(now.elapsed));
        match error.code {
            // The limit may concern only one conversation or cell, so all targets wait only once a second target hits
            // it.
            ErrorCode::SlowDown if is_second || is_all_held => {
                self.global_hold.extend(now.elapsed, at_least, Round::of(is_all_held), rng);
            }
            // Its retry depends on its predecessor's outcome. A predecessor that has left the outbox is not named
            // again.
            ErrorCode::OutOfOrder if is_behind || entry.after.is_some() => {}
            _ => self.holds.entry(to).or_default().extend(now.elapsed, at_least, Round::of(is_behind), rng),
        }
    }

    /// The next time after `held_at` at which a backoff ends.
    pub(super) fn deadline(&self, held_at: Duration) -> Option<Duration> {
        let holds = self.holds.values().chain([&self.global_hold]);
        holds.map(|hold| hold.until).filter(|until| *until > held_at).min()
    }

    fn position(&self, mid: MessageId) -> Option<usize> {
        self.entries.iter().position(|entry| entry.send.mid == mid)
    }
}

/// The unacknowledged previous send to the same target.
#[derive(Debug, Clone, Copy)]
struct Predecessor {
    mid: MessageId,
    is_in_batch: bool,
    /// The number of sends in flight up to and including this one.
    in_flight: usize,
}

impl Entry {
    fn new(turn: Turn, send: SavedSend, request: Option<RequestId>) -> Self {
        Self { send, request, turn, is_saved: false, is_in_flight: false, after: None, is_refused: false }
    }
}
