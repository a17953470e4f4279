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
use super::feed::{Mark, UNANSWERED_MAX};
use super::places::Until;
use crate::store::{GroupPlace, Record};
use crate::update::Update;

/// How many events back the client first searches for the starting point of a group that the snapshot left out.
const LOOK_BACK: u64 = 200;

/// The maximum number of concurrent pulls. Gateways make no more requests at once, and the application's queries need
/// room.
const PULLS_MAX: usize = 2;

/// A slower pull does not count against that limit. Its cell may be down, and a gateway then responds only after 10 s.
const OVERDUE_AFTER: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Pulls {
    shown: BTreeMap<ConversationId, GroupPlace>,
    /// Groups whose last emitted event is known exactly. For any other group a page starts earlier, and so includes
    /// unchanged messages.
    exact: BTreeSet<ConversationId>,
    /// Groups with missing events. The one that has waited longest is first.
    behind: VecDeque<Behind>,
    /// Heads whose messages are queued for the application, each with the feed's number for the last of them.
    coming: Vec<(Useq, u64)>,
    /// The time of the last snapshot, if it left conversations out. A group that it left out starts with the messages
    /// since then.
    left_out_since: Option<Timestamp>,
    /// Such groups that have not emitted a message yet, each with the `cseq` of its first head.
    left_out: BTreeMap<ConversationId, Cseq>,
    /// Those whose starting point is not known yet, each with how many events further back to search next.
    looking: BTreeMap<ConversationId, u64>,
}

#[derive(Debug)]
struct Behind {
    conversation: ConversationId,
    /// The earliest time for the next pull. While a pull is in flight, the time at which it is overdue.
    due: Duration,
    is_asked: bool,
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
        shown: BTreeMap<ConversationId, GroupPlace>,
        owed: BTreeMap<ConversationId, Cseq>,
        left_out_since: Option<Timestamp>,
    ) -> Self {
        let is_exact = |place: &GroupPlace| place.eseq > Eseq::ZERO && place.eseq == place.known_eseq();
        let exact = shown.iter().filter(|(_, place)| is_exact(place)).map(|(group, _)| *group).collect();
        let mut pulls = Self { shown, exact, left_out_since, ..Self::default() };
        for (group, head) in owed {
            pulls.begin(group, (head, Eseq::ZERO));
            pulls.behind.push_back(Behind { owed: head, ..Behind::new(group, head, Vec::new()) });
        }
        pulls
    }

    /// Cancels all pulls for a new snapshot, and returns the records that cancel them in the store. `left_out_since` is
    /// the time of the snapshot, if it is incomplete.
    #[must_use]
    pub(super) fn reset(&mut self, left_out_since: Option<Timestamp>) -> Vec<Record> {
        let mut before = std::mem::take(self);
        before.shown.retain(|group, _| !before.left_out.contains_key(group));
        (self.shown, self.left_out_since) = (before.shown, left_out_since);
        let left_out = (left_out_since != before.left_out_since).then_some(Record::LeftOut(left_out_since));
        before.behind.iter().filter_map(Behind::void).chain(left_out).collect()
    }

    /// Registers a conversation, whose existing messages count as history. Returns its position if it is a group.
    pub(super) fn introduced(&mut self, view: &Conversation) -> Option<GroupPlace> {
        if view.kind != ConversationKind::Group {
            return None;
        }
        let shown = self.shown.entry(view.id).or_default();
        if view.head > shown.cseq {
            self.exact.remove(&view.id);
        }
        *shown = shown.max(GroupPlace { cseq: view.head, eseq: Eseq::ZERO });
        Some(*shown)
    }

    /// The condition under which a page of this group counts as taken. `count` is the total number of pulled messages,
    /// including the page.
    pub(super) fn until(&self, group: ConversationId, count: u64) -> Until {
        let has_heads = self.position(group).is_none_or(|place| !self.behind[place].heads.is_empty());
        if has_heads { Until::Pulled(count) } else { Until::Owed(count) }
    }

    /// The position up to which a group's messages have been emitted.
    pub(super) fn shown(&self, group: ConversationId) -> GroupPlace {
        self.shown.get(&group).copied().unwrap_or_default()
    }

    /// Whether the group's pages have contained only history so far. That position must not be persisted: the next run
    /// would treat the remaining history as new.
    pub(super) fn is_in_history(&self, group: ConversationId) -> bool {
        self.left_out.contains_key(&group)
    }

    /// The number of groups with missing events.
    pub(super) fn behind(&self) -> usize {
        self.behind.len()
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
    pub(super) fn may_show(&mut self, message: &Message, at: Mark) -> bool {
        if message.conversation.kind() != ConversationKind::Group {
            return true;
        }
        if let Some(behind) = self.behind.iter_mut().find(|behind| behind.conversation == message.conversation) {
            behind.tell(message.cseq, at.useq);
            return false;
        }
        let shown = self.shown.entry(message.conversation).or_default();
        shown.cseq = shown.cseq.max(message.cseq);
        true
    }

    /// Returns a group's position, and initializes it if the group is unknown. An unknown group starts with the message
    /// of this head, and earlier ones are history. If the snapshot left the group out, however, this head may stand for
    /// several messages since the snapshot.
    fn begin(&mut self, conversation: ConversationId, (cseq, eseq): (Cseq, Eseq)) -> GroupPlace {
        let is_left_out = self.left_out_since.is_some() && !self.shown.contains_key(&conversation);
        if is_left_out {
            self.left_out.insert(conversation, cseq);
            self.looking.insert(conversation, LOOK_BACK);
        }
        let back = if is_left_out { LOOK_BACK } else { 1 };
        *self.shown.entry(conversation).or_insert(before(GroupPlace { cseq, eseq }, back))
    }

    /// Handles a `head`, which announces a group's messages and events up to these numbers.
    pub(super) fn head(&mut self, conversation: ConversationId, (cseq, eseq): (Cseq, Eseq), at: Mark) {
        // In a direct conversation, a head stands for entries that retention has removed. The remaining ones arrive in
        // the mailbox.
        if conversation.kind() != ConversationKind::Group {
            return;
        }
        let shown = self.begin(conversation, (cseq, eseq));
        if cseq <= shown.cseq && eseq <= shown.known_eseq() {
            return;
        }
        match self.position(conversation) {
            Some(place) => self.behind[place].tell(cseq, at.useq),
            None => self.behind.push_back(Behind::new(conversation, cseq, vec![at.useq])),
        }
    }

    /// Whether the events after `since`, which came with the `head` at `at`, can replace a page. This requires that the
    /// `head` is the only thing missing, and that the events follow the emitted ones without a gap. If so, the caller
    /// must emit them as the last page.
    #[must_use]
    pub(super) fn accepts_inline(&mut self, conversation: ConversationId, since: Eseq, at: Mark) -> bool {
        let follows = self.exact.contains(&conversation) && since <= self.since(conversation);
        let Some(place) = self.position(conversation).filter(|_| follows) else { return false };
        let behind = &mut self.behind[place];
        let is_accepted = behind.heads == [at.useq] && !behind.is_asked && behind.owed == Cseq::ZERO;
        if is_accepted {
            behind.covered = 1;
        }
        is_accepted
    }

    /// Selects the group to pull now, and the event after which the pull starts.
    pub(super) fn next(&mut self, now: Duration) -> Option<(ConversationId, Eseq)> {
        let asked = || self.behind.iter().filter(|behind| behind.is_asked);
        if asked().filter(|behind| behind.due > now).count() >= PULLS_MAX || asked().count() >= UNANSWERED_MAX {
            return None;
        }
        let place = self.behind.iter().position(|behind| !behind.is_asked && behind.due <= now)?;
        let mut behind = self.behind.remove(place)?;
        let (conversation, since) = (behind.conversation, self.since(behind.conversation));
        (behind.is_asked, behind.since, behind.covered) = (true, since, behind.heads.len());
        (behind.is_refused, behind.due) = (false, now + OVERDUE_AFTER);
        self.behind.push_back(behind);
        Some((conversation, since))
    }

    /// Returns true if this is the first page of a group that was left out, and it may not reach back to the snapshot.
    /// The pull is then repeated from twice as far back.
    #[must_use]
    pub(super) fn goes_back(&mut self, from: ConversationId, messages: &[Message]) -> bool {
        let Some(back) = self.looking.remove(&from) else { return false };
        let (Some(since), Some(place)) = (self.left_out_since, self.position(from)) else { return false };
        // An old message may be in the page because it has changed, even if the change was undone. A gap then follows
        // it.
        let is_from_before = |message: &Message| message.ts < since && !has_changed(message);
        let last_run = messages.chunk_by(|one, next| one.cseq.next() == next.cseq).next_back().unwrap_or_default();
        if let Some(old) = last_run.iter().rfind(|message| is_from_before(message)) {
            self.shown.entry(from).and_modify(|shown| shown.cseq = shown.cseq.min(old.cseq));
            return false;
        }
        if self.since(from) == Eseq::ZERO {
            return false;
        }
        self.shown.insert(from, before(self.shown(from), back));
        self.looking.insert(from, back.saturating_mul(2));
        (self.behind[place].is_asked, self.behind[place].due) = (false, Duration::ZERO);
        true
    }

    /// Processes a page that covers the events up to `eseq`, and returns the updates for its new and changed messages.
    pub(super) fn page(&mut self, from: ConversationId, messages: Vec<Message>, eseq: Eseq) -> Vec<Update> {
        // A snapshot may have arrived in the meantime.
        if self.position(from).is_none() {
            return Vec::new();
        }
        let begins = self.left_out.get(&from).zip(self.left_out_since);
        let is_history =
            |message: &Message| begins.is_some_and(|(first, since)| message.cseq < *first && message.ts < since);
        let shown = self.shown.entry(from).or_default();
        let last = messages.last().map_or(shown.cseq, |last| last.cseq.max(shown.cseq));
        let is_exact = self.exact.contains(&from);
        let news = |message: Message| {
            let is_beyond = message.cseq > shown.cseq;
            if is_beyond && !is_history(&message) {
                return Some(Update::Message(message));
            }
            // The application may have fetched that history itself, so changes to it are reported.
            ((is_exact && !is_beyond) || has_changed(&message)).then_some(Update::Changed(message))
        };
        let new: Vec<_> = messages.into_iter().filter_map(news).collect();
        shown.cseq = last;
        shown.eseq = shown.eseq.max(eseq);
        if new.iter().any(|event| matches!(event, Update::Message(_))) {
            self.left_out.remove(&from);
        }
        new
    }

    /// Schedules the next page. Returns false if the last one made no progress, so that the next would be the same.
    #[must_use]
    pub(super) fn go_on(&mut self, conversation: ConversationId) -> bool {
        let since = self.since(conversation);
        let Some(place) = self.position(conversation) else { return true };
        let behind = &mut self.behind[place];
        (behind.is_asked, behind.due) = (since <= behind.since, Duration::ZERO);
        !behind.is_asked
    }

    /// Completes a pull after its last page. `last` is the feed's number for its last message.
    pub(super) fn finish(&mut self, conversation: ConversationId, last: u64) {
        self.left_out.remove(&conversation);
        let Some(place) = self.position(conversation) else { return };
        self.exact.insert(conversation);
        let behind = &mut self.behind[place];
        let covered = behind.heads.drain(..behind.covered);
        self.coming.extend(covered.map(|head| (head, last)));
        (behind.is_asked, behind.due) = (false, Duration::ZERO);
        behind.backoff.reset();
        // Otherwise more heads have arrived in the meantime.
        if behind.heads.is_empty() {
            self.behind.remove(place);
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
        let place = self.position(from)?;
        if error.is_some_and(|error| !error.code.is_temporary()) {
            // Most likely, the user has left the group.
            self.looking.remove(&from);
            return self.behind.remove(place)?.void();
        }
        let behind = &mut self.behind[place];
        let at_least = Duration::from_millis(error.and_then(|error| error.retry_ms).unwrap_or(0));
        behind.due = now.saturating_add(behind.backoff.next(rng).max(at_least));
        (behind.is_asked, behind.is_refused, behind.covered) = (false, true, 0);
        self.owe(from)
    }

    /// Lets the heads of a group that waits for a retry count as taken. Returns the record that must be persisted
    /// first.
    #[must_use]
    pub(super) fn owe(&mut self, from: ConversationId) -> Option<Record> {
        // A change is recorded as if the next message were owed, because the record has no `eseq` and an extra pull is
        // cheap.
        let next = self.shown(from).cseq.next();
        let behind = self.behind.iter_mut().find(|behind| behind.conversation == from && behind.is_refused)?;
        behind.head = behind.head.max(next);
        behind.heads.clear();
        let known = std::mem::replace(&mut behind.owed, behind.head);
        (known < behind.head).then_some(Record::Owed(from, behind.head))
    }

    /// Reschedules all pulls, because those in flight will get no response.
    pub(super) fn connection_lost(&mut self) {
        for behind in &mut self.behind {
            (behind.is_asked, behind.due) = (false, Duration::ZERO);
        }
    }

    /// Records that the application has taken `count` pulled messages in total.
    pub(super) fn taken(&mut self, count: u64) {
        self.coming.retain(|(_, last)| *last > count);
    }

    /// Limits the offset that the application has taken to just before the first head whose messages it has not taken.
    pub(super) fn limit(&self, taken: Mark) -> Mark {
        let missing = self.behind.iter().flat_map(|behind| &behind.heads);
        let first = missing.chain(self.coming.iter().map(|(head, _)| head)).min();
        match first {
            Some(first) if *first <= taken.useq => Mark { useq: Useq::new(first.get().saturating_sub(1)), ..taken },
            _ => taken,
        }
    }

    /// The next time after `waited_at` at which a pull can start, because a backoff ends or another group's pull
    /// becomes overdue.
    pub(super) fn deadline(&self, waited_at: Duration) -> Option<Duration> {
        self.behind
            .iter()
            .filter(|behind| !behind.is_asked || self.behind.len() > PULLS_MAX)
            .map(|behind| behind.due)
            .filter(|due| *due > waited_at)
            .min()
    }

    /// The event after which the group's events are missing.
    fn since(&self, conversation: ConversationId) -> Eseq {
        self.shown(conversation).known_eseq()
    }

    fn position(&self, conversation: ConversationId) -> Option<usize> {
        self.behind.iter().position(|behind| behind.conversation == conversation)
    }
}

fn has_changed(message: &Message) -> bool {
    message.rev > 0 || !message.reactions.is_empty()
}

/// The position `events` events earlier, which is at most as many messages earlier.
fn before(place: GroupPlace, events: u64) -> GroupPlace {
    GroupPlace {
        cseq: Cseq::new(place.cseq.get().saturating_sub(events)),
        eseq: Eseq::new(place.eseq.get().saturating_sub(events)),
    }
}

impl Behind {
    fn new(conversation: ConversationId, head: Cseq, heads: Vec<Useq>) -> Self {
        Self {
            conversation,
            due: Duration::ZERO,
            is_asked: false,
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
    fn tell(&mut self, head: Cseq, at: Useq) {
        self.head = self.head.max(head);
        self.heads.push(at);
    }

    /// The record that cancels what the store has recorded as owed, if anything.
    fn void(&self) -> Option<Record> {
        (self.owed > Cseq::ZERO).then_some(Record::Owed(self.conversation, Cseq::ZERO))
    }
}
