//! Pulls the messages of large groups. The mailbox only announces them with a `head` entry. The client then requests
//! one page at a time for each group, and emits the messages to the application.
//!
//! **Invariant:** a head counts as taken only once the application has taken the messages that it announced. If a pull
//! fails, the head counts as taken immediately, so that nothing else waits. The group then *owes* its messages: the
//! pull is retried until it succeeds, even after a restart.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cell_protocol::{Conversation, ErrorFrame, Message};
use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, Timestamp, Useq};
use rand::Rng;

use super::backoff::Backoff;
use super::feed::{MailboxOffset, PAGES_IN_FLIGHT_MAX};
use super::group_positions::Until;
use crate::store::{GroupPlace, Record};
use crate::update::Update;

/// How many events back the client first searches for the starting point of a group that the snapshot left out.
const LOOKBACK_EVENTS: u64 = 200;

/// The maximum number of concurrent pulls. Gateways make no more requests at once, and the application's queries need
/// room.
const PULLS_MAX: usize = 2;

/// A slower pull does not count against that limit. Its cell may be down, and a gateway then responds only after 10 s.
const OVERDUE_AFTER: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Pulls {
    emitted: BTreeMap<ConversationId, GroupPlace>,
    /// Groups whose last emitted event is known exactly. For any other group a page starts earlier, and so includes
    /// unchanged messages.
    exact: BTreeSet<ConversationId>,
    /// Groups with missing events. The one that has waited longest is first.
    lagging: VecDeque<LaggingGroup>,
    /// Heads whose messages are queued for the application, each with the feed's number for the last of them.
    queued_heads: Vec<(Useq, u64)>,
    /// The time of the last snapshot, if it left conversations out. A group that it left out starts with the messages
    /// since then.
    left_out_since: Option<Timestamp>,
    /// Such groups that have not emitted a message yet, each with the `cseq` of its first head.
    left_out: BTreeMap<ConversationId, Cseq>,
    /// Those whose starting point is not known yet, each with how many events further back to search next.
    lookback: BTreeMap<ConversationId, u64>,
}

#[derive(Debug)]
struct LaggingGroup {
    conversation: ConversationId,
    /// The earliest time for the next pull. While a pull is in flight, the time at which it is overdue.
    due: Duration,
    is_in_flight: bool,
    /// The last pull failed, and has not been retried yet.
    is_refused: bool,
    /// The event after which the last pull started.
    since: Eseq,
    /// The highest announced `cseq`.
    head: Cseq,
    /// The `cseq` that the store has recorded as owed, or zero.
    owed: Cseq,
    /// The `head` entries in the mailbox that announced the missing events.
    heads: Vec<Useq>,
    /// How many of these arrived before the pull in flight was sent, and are therefore covered by it.
    covered: usize,
    backoff: Backoff,
}

impl Pulls {
    /// Resumes from an earlier run's group positions, and from the groups that still owe messages.
    pub(super) fn new(
        emitted: BTreeMap<ConversationId, GroupPlace>,
        owed: BTreeMap<ConversationId, Cseq>,
        left_out_since: Option<Timestamp>,
    ) -> Self {
        let is_exact = |position: &GroupPlace| position.eseq > Eseq::ZERO && position.eseq == position.known_eseq();
        let exact = emitted.iter().filter(|(_, position)| is_exact(position)).map(|(group, _)| *group).collect();
        let mut pulls = Self { emitted, exact, left_out_since, ..Self::default() };
        for (group, head) in owed {
            pulls.position_or_init(group, (head, Eseq::ZERO));
            pulls.lagging.push_back(LaggingGroup { owed: head, ..LaggingGroup::new(group, head, Vec::new()) });
        }
        pulls
    }

    /// Cancels all pulls for a new snapshot, and returns the records that cancel them in the store. `left_out_since` is
    /// the time of the snapshot, if it is incomplete.
    #[must_use]
    pub(super) fn reset(&mut self, left_out_since: Option<Timestamp>) -> Vec<Record> {
        let mut before = std::mem::take(self);
        before.emitted.retain(|group, _| !before.left_out.contains_key(group));
        (self.emitted, self.left_out_since) = (before.emitted, left_out_since);
        let left_out = (left_out_since != before.left_out_since).then_some(Record::LeftOut(left_out_since));
        before.lagging.iter().filter_map(LaggingGroup::cancel_owed).chain(left_out).collect()
    }

    /// Registers a conversation, whose existing messages count as history. Returns its position if it is a group.
    pub(super) fn register(&mut self, view: &Conversation) -> Option<GroupPlace> {
        if view.kind != ConversationKind::Group {
            return None;
        }
        let emitted = self.emitted.entry(view.id).or_default();
        if view.head > emitted.cseq {
            self.exact.remove(&view.id);
        }
        *emitted = emitted.max(GroupPlace {
            cseq: view.head,
            eseq: view.eseq.filter(|eseq| eseq.get() >= view.head.get()).unwrap_or_default(),
        });
        Some(*emitted)
    }

    /// The condition under which a page of this group counts as taken. `count` is the total number of pulled messages,
    /// including the page.
    pub(super) fn until(&self, group: ConversationId, count: u64) -> Until {
        let has_heads = self.index_of(group).is_none_or(|index| !self.lagging[index].heads.is_empty());
        if has_heads { Until::Pulled(count) } else { Until::Owed(count) }
    }

    /// The position up to which a group's messages have been emitted.
    pub(super) fn emitted(&self, group: ConversationId) -> GroupPlace {
        self.emitted.get(&group).copied().unwrap_or_default()
    }

    /// Whether the group's pages have contained only history so far. That position must not be persisted: the next run
    /// would treat the remaining history as new.
    pub(super) fn is_in_history(&self, group: ConversationId) -> bool {
        self.left_out.contains_key(&group)
    }

    /// The number of groups with missing events.
    pub(super) fn lagging(&self) -> usize {
        self.lagging.len()
    }

    /// Forgets all groups, because history was rewritten.
    pub(super) fn forget_groups(&mut self) {
        *self = Self { left_out_since: self.left_out_since, ..Self::default() };
    }

    /// Cancels everything, because the application has dropped its event stream.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Whether a message from the mailbox can be emitted now. If earlier ones are missing, it is pulled with them
    /// instead.
    #[must_use]
    pub(super) fn may_emit(&mut self, message: &Message, at: MailboxOffset) -> bool {
        if message.conversation.kind() != ConversationKind::Group {
            return true;
        }
        if let Some(lagging) = self.lagging.iter_mut().find(|lagging| lagging.conversation == message.conversation) {
            lagging.add_head(message.cseq, at.useq);
            return false;
        }
        let emitted = self.emitted.entry(message.conversation).or_default();
        emitted.cseq = emitted.cseq.max(message.cseq);
        true
    }

    /// Returns a group's position, and initializes it if the group is unknown. An unknown group starts with the message
    /// of this head, and earlier ones are history. If the snapshot left the group out, however, this head may stand for
    /// several messages since the snapshot.
    fn position_or_init(&mut self, conversation: ConversationId, (cseq, eseq): (Cseq, Eseq)) -> GroupPlace {
        let is_left_out = self.left_out_since.is_some() && !self.emitted.contains_key(&conversation);
        if is_left_out {
            self.left_out.insert(conversation, cseq);
            self.lookback.insert(conversation, LOOKBACK_EVENTS);
        }
        let back = if is_left_out { LOOKBACK_EVENTS } else { 1 };
        *self.emitted.entry(conversation).or_insert(before(GroupPlace { cseq, eseq }, back))
    }

    /// Handles a `head`, which announces a group's messages and events up to these numbers.
    pub(super) fn head(&mut self, conversation: ConversationId, (cseq, eseq): (Cseq, Eseq), at: MailboxOffset) {
        // In a direct conversation, a head stands for entries that retention has removed. The remaining ones arrive in
        // the mailbox.
        if conversation.kind() != ConversationKind::Group {
            return;
        }
        let emitted = self.position_or_init(conversation, (cseq, eseq));
        if cseq <= emitted.cseq && eseq <= emitted.known_eseq() {
            return;
        }
        match self.index_of(conversation) {
            Some(index) => self.lagging[index].add_head(cseq, at.useq),
            None => self.lagging.push_back(LaggingGroup::new(conversation, cseq, vec![at.useq])),
        }
    }

    /// Whether the events after `since`, which came with the `head` at `at`, can replace a page. This requires that the
    /// `head` is the only thing missing, and that the events follow the emitted ones without a gap. If so, the caller
    /// must emit them as the last page.
    #[must_use]
    pub(super) fn accepts_inline(&mut self, conversation: ConversationId, since: Eseq, at: MailboxOffset) -> bool {
        let follows = self.exact.contains(&conversation) && since <= self.since(conversation);
        let Some(index) = self.index_of(conversation).filter(|_| follows) else { return false };
        let lagging = &mut self.lagging[index];
        let is_accepted = lagging.heads == [at.useq] && !lagging.is_in_flight && lagging.owed == Cseq::ZERO;
        if is_accepted {
            lagging.covered = 1;
        }
        is_accepted
    }

    /// Selects the group to pull now, and the event after which the pull starts.
    pub(super) fn next(&mut self, now: Duration) -> Option<(ConversationId, Eseq)> {
        let in_flight = || self.lagging.iter().filter(|lagging| lagging.is_in_flight);
        if in_flight().filter(|lagging| lagging.due > now).count() >= PULLS_MAX
            || in_flight().count() >= PAGES_IN_FLIGHT_MAX
        {
            return None;
        }
        let index = self.lagging.iter().position(|lagging| !lagging.is_in_flight && lagging.due <= now)?;
        let mut lagging = self.lagging.remove(index)?;
        let (conversation, since) = (lagging.conversation, self.since(lagging.conversation));
        (lagging.is_in_flight, lagging.since, lagging.covered) = (true, since, lagging.heads.len());
        (lagging.is_refused, lagging.due) = (false, now + OVERDUE_AFTER);
        self.lagging.push_back(lagging);
        Some((conversation, since))
    }

    /// Returns true if this is the first page of a group that was left out, and it may not reach back to the snapshot.
    /// The pull is then repeated from twice as far back.
    #[must_use]
    pub(super) fn rewinds(&mut self, from: ConversationId, messages: &[Message]) -> bool {
        let Some(back) = self.lookback.remove(&from) else { return false };
        let (Some(since), Some(index)) = (self.left_out_since, self.index_of(from)) else { return false };
        // An old message may be in the page because it has changed, even if the change was undone. A gap then follows
        // it.
        let is_from_before = |message: &Message| message.ts < since && !has_changed(message);
        let last_run = messages.chunk_by(|one, next| one.cseq.next() == next.cseq).next_back().unwrap_or_default();
        if let Some(old) = last_run.iter().rfind(|message| is_from_before(message)) {
            self.emitted.entry(from).and_modify(|emitted| emitted.cseq = emitted.cseq.min(old.cseq));
            return false;
        }
        if self.since(from) == Eseq::ZERO {
            return false;
        }
        self.emitted.insert(from, before(self.emitted(from), back));
        self.lookback.insert(from, back.saturating_mul(2));
        (self.lagging[index].is_in_flight, self.lagging[index].due) = (false, Duration::ZERO);
        true
    }

    /// Processes a page that covers the events up to `eseq`, and returns the updates for its new and changed messages.
    pub(super) fn page(&mut self, from: ConversationId, messages: Vec<Message>, eseq: Eseq) -> Vec<Update> {
        // A snapshot may have arrived in the meantime.
        if self.index_of(from).is_none() {
            return Vec::new();
        }
        let begins = self.left_out.get(&from).zip(self.left_out_since);
        let is_history =
            |message: &Message| begins.is_some_and(|(first, since)| message.cseq < *first && message.ts < since);
        let emitted = self.emitted.entry(from).or_default();
        let last = messages.last().map_or(emitted.cseq, |last| last.cseq.max(emitted.cseq));
        let is_exact = self.exact.contains(&from);
        let to_update = |message: Message| {
            let is_beyond = message.cseq > emitted.cseq;
            if is_beyond && !is_history(&message) {
                return Some(Update::Message(message));
            }
            // The application may have fetched that history itself, so changes to it are reported.
            ((is_exact && !is_beyond) || has_changed(&message)).then_some(Update::Changed(message))
        };
        let new: Vec<_> = messages.into_iter().filter_map(to_update).collect();
        emitted.cseq = last;
        emitted.eseq = emitted.eseq.max(eseq);
        if new.iter().any(|event| matches!(event, Update::Message(_))) {
            self.left_out.remove(&from);
        }
        new
    }

    /// Schedules the next page. Returns false if the last one made no progress, so that the next would be the same.
    #[must_use]
    pub(super) fn continue_paging(&mut self, conversation: ConversationId) -> bool {
        let since = self.since(conversation);
        let Some(index) = self.index_of(conversation) else { return true };
        let lagging = &mut self.lagging[index];
        (lagging.is_in_flight, lagging.due) = (since <= lagging.since, Duration::ZERO);
        !lagging.is_in_flight
    }

    /// Completes a pull after its last page. `last` is the feed's number for its last message.
    pub(super) fn finish(&mut self, conversation: ConversationId, last: u64) {
        self.left_out.remove(&conversation);
        let Some(index) = self.index_of(conversation) else { return };
        self.exact.insert(conversation);
        let lagging = &mut self.lagging[index];
        let covered = lagging.heads.drain(..lagging.covered);
        self.queued_heads.extend(covered.map(|head| (head, last)));
        (lagging.is_in_flight, lagging.due) = (false, Duration::ZERO);
        lagging.backoff.reset();
        // Otherwise more heads have arrived in the meantime.
        if lagging.heads.is_empty() {
            self.lagging.remove(index);
        }
    }

    /// Handles a failed pull. Returns the record that must be persisted before the group's heads count as taken.
    #[must_use]
    pub(super) fn refused(
        &mut self,
        from: ConversationId,
        error: Option<&ErrorFrame>,
        now: Duration,
        rng: &mut impl Rng,
    ) -> Option<Record> {
        let index = self.index_of(from)?;
        if error.is_some_and(|error| !error.code.is_temporary()) {
            // Most likely, the user has left the group.
            self.lookback.remove(&from);
            return self.lagging.remove(index)?.cancel_owed();
        }
        let lagging = &mut self.lagging[index];
        let at_least = Duration::from_millis(error.and_then(|error| error.retry_ms).unwrap_or(0));
        lagging.due = now.saturating_add(lagging.backoff.next(rng).max(at_least));
        (lagging.is_in_flight, lagging.is_refused, lagging.covered) = (false, true, 0);
        self.record_owed(from)
    }

    /// Lets the heads of a group that waits for a retry count as taken. Returns the record that must be persisted
    /// first.
    #[must_use]
    pub(super) fn record_owed(&mut self, from: ConversationId) -> Option<Record> {
        // A change is recorded as if the next message were owed, because the record has no `eseq` and an extra pull is
        // cheap.
        let next = self.emitted(from).cseq.next();
        let lagging = self.lagging.iter_mut().find(|lagging| lagging.conversation == from && lagging.is_refused)?;
        lagging.head = lagging.head.max(next);
        lagging.heads.clear();
        let known = std::mem::replace(&mut lagging.owed, lagging.head);
        (known < lagging.head).then_some(Record::Owed(from, lagging.head))
    }

    /// Reschedules all pulls, because those in flight will get no response.
    pub(super) fn connection_lost(&mut self) {
        for lagging in &mut self.lagging {
            (lagging.is_in_flight, lagging.due) = (false, Duration::ZERO);
        }
    }

    /// Records that the application has taken `count` pulled messages in total.
    pub(super) fn taken(&mut self, count: u64) {
        self.queued_heads.retain(|(_, last)| *last > count);
    }

    /// Limits the offset that the application has taken to just before the first head whose messages it has not taken.
    pub(super) fn limit(&self, taken: MailboxOffset) -> MailboxOffset {
        let missing = self.lagging.iter().flat_map(|lagging| &lagging.heads);
        let first = missing.chain(self.queued_heads.iter().map(|(head, _)| head)).min();
        match first {
            Some(first) if *first <= taken.useq => {
                MailboxOffset { useq: Useq::new(first.get().saturating_sub(1)), ..taken }
            }
            _ => taken,
        }
    }

    /// The next time after `waited_at` at which a pull can start, because a backoff ends or another group's pull
    /// becomes overdue.
    pub(super) fn deadline(&self, waited_at: Duration) -> Option<Duration> {
        self.lagging
            .iter()
            .filter(|lagging| !lagging.is_in_flight || self.lagging.len() > PULLS_MAX)
            .map(|lagging| lagging.due)
            .filter(|due| *due > waited_at)
            .min()
    }

    /// The event after which the group's events are missing.
    fn since(&self, conversation: ConversationId) -> Eseq {
        self.emitted(conversation).known_eseq()
    }

    fn index_of(&self, conversation: ConversationId) -> Option<usize> {
        self.lagging.iter().position(|lagging| lagging.conversation == conversation)
    }
}

fn has_changed(message: &Message) -> bool {
    message.rev > 0 || !message.reactions.is_empty()
}

/// The position `events` events earlier, which is at most as many messages earlier.
fn before(position: GroupPlace, events: u64) -> GroupPlace {
    GroupPlace {
        cseq: Cseq::new(position.cseq.get().saturating_sub(events)),
        eseq: Eseq::new(position.eseq.get().saturating_sub(events)),
    }
}

impl LaggingGroup {
    fn new(conversation: ConversationId, head: Cseq, heads: Vec<Useq>) -> Self {
        Self {
            conversation,
            due: Duration::ZERO,
            is_in_flight: false,
            is_refused: false,
            since: Eseq::ZERO,
            head,
            owed: Cseq::ZERO,
            heads,
            covered: 0,
            backoff: Backoff::default(),
        }
    }

    /// Adds a mailbox entry that announces more events.
    fn add_head(&mut self, head: Cseq, at: Useq) {
        self.head = self.head.max(head);
        self.heads.push(at);
    }

    /// The record that cancels what the store has recorded as owed, if anything.
    fn cancel_owed(&self) -> Option<Record> {
        (self.owed > Cseq::ZERO).then_some(Record::Owed(self.conversation, Cseq::ZERO))
    }
}
