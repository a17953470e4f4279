//! Large groups tell only that there is something to read (`head`). It is asked for here, one page at a time for each
//! group, and goes to the application as messages.
//!
//! **Invariant:** a head counts as taken only once the application has taken the messages that it told of. Of a group
//! that cannot give them now it counts as taken at once, so that nothing else waits; the group is asked until it can, also by the
//! next start.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use cell_protocol::{ConversationView, ErrorFrame, Extras, MessageView};
use cell_types::{ConversationId, ConversationKind, Cseq, Eseq, Timestamp, Useq};
use rand::Rng;

use super::backoff::Backoff;
use super::feed::{Mark, UNANSWERED_MAX};
use super::places::Until;
use crate::store::{GroupPlace, Record};
use crate::update::Update;
use crate::view::Message;

/// Events that are looked through first for the beginning of a group that the snapshot left out.
const LOOK_BACK: u64 = 200;

/// Pages under way at a time: gateways ask for no more at once, and the application's queries need room.
const PULLS_MAX: usize = 2;

/// A page that takes longer does not count among those: its cell may be down, and then a gateway answers after 10 s.
const OVERDUE_AFTER: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Pulls {
    shown: BTreeMap<ConversationId, GroupPlace>,
    /// Groups whose last event that was shown is known. A page of any other one begins before that, with messages that are as they were.
    exact: BTreeSet<ConversationId>,
    /// Groups of which something is missing; the one that has waited longest is first.
    behind: VecDeque<Behind>,
    /// Heads whose messages wait for the application, each with the number of the last of them in the feed.
    coming: Vec<(Useq, u64)>,
    /// When the last snapshot was made, if it left conversations out: a group among them begins with what was said since.
    left_out_since: Option<Timestamp>,
    /// Such groups, until they are shown, with the message that told of each first.
    left_out: BTreeMap<ConversationId, Cseq>,
    /// Those of them whose beginning is not found yet, and how many events further back to look next.
    looking: BTreeMap<ConversationId, u64>,
}

#[derive(Debug)]
struct Behind {
    conversation: ConversationId,
    /// Not asked before; or, while it is asked, overdue from then on.
    due: Duration,
    is_asked: bool,
    /// It gave nothing, and was not asked again yet.
    is_refused: bool,
    /// From which event on it was asked last.
    since: Eseq,
    /// Up to where it has messages.
    head: Cseq,
    /// Up to where the store knows of it; zero if it does not.
    owed: Cseq,
    /// The entries of the mailbox that told of it.
    heads: Vec<Useq>,
    /// How many of these came before the page was asked for that is under way: it covers them.
    covered: usize,
    backoff: Backoff,
}

impl Pulls {
    /// Goes on where an earlier run ended: with how far groups were shown, and with those that still owe something.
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

    /// A snapshot comes: what was missing is void, also for the store. `left_out_since`: when it was made, if it is not complete.
    #[must_use]
    pub(super) fn reset(&mut self, left_out_since: Option<Timestamp>) -> Vec<Record> {
        let mut before = std::mem::take(self);
        before.shown.retain(|group, _| !before.left_out.contains_key(group));
        (self.shown, self.left_out_since) = (before.shown, left_out_since);
        let left_out = (left_out_since != before.left_out_since).then_some(Record::LeftOut(left_out_since));
        before.behind.iter().filter_map(Behind::void).chain(left_out).collect()
    }

    /// A group as it is when the user comes to know it: what was said before is history. Its place, if it is one.
    pub(super) fn introduced(&mut self, view: &ConversationView) -> Option<GroupPlace> {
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

    /// When the application has taken what a page of this group brings, which makes `count` messages in all.
    pub(super) fn until(&self, group: ConversationId, count: u64) -> Until {
        let has_heads = self.position(group).is_none_or(|place| !self.behind[place].heads.is_empty());
        if has_heads { Until::Pulled(count) } else { Until::Owed(count) }
    }

    /// How far a group was shown.
    pub(super) fn shown(&self, group: ConversationId) -> GroupPlace {
        self.shown.get(&group).copied().unwrap_or_default()
    }

    /// Its pages have brought only history so far. A next start must not go on from there: it would take the rest of that for news.
    pub(super) fn is_in_history(&self, group: ConversationId) -> bool {
        self.left_out.contains_key(&group)
    }

    /// Groups of which something is missing.
    pub(super) fn behind(&self) -> usize {
        self.behind.len()
    }

    /// Numbers of groups mean something else from now on.
    pub(super) fn forget_groups(&mut self) {
        *self = Self { left_out_since: self.left_out_since, ..Self::default() };
    }

    /// Nobody wants messages any more.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// A message came by itself. False when it has to wait for those before it: then it is asked for with them.
    #[must_use]
    pub(super) fn may_show(&mut self, message: &MessageView, at: Mark) -> bool {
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

    /// How far a group was shown. One of which nothing was begins with the message of this head: what came before is history. Unless
    /// the snapshot left it out: then this head may stand for several that were said since.
    fn begin(&mut self, conversation: ConversationId, (cseq, eseq): (Cseq, Eseq)) -> GroupPlace {
        let is_left_out = self.left_out_since.is_some() && !self.shown.contains_key(&conversation);
        if is_left_out {
            self.left_out.insert(conversation, cseq);
            self.looking.insert(conversation, LOOK_BACK);
        }
        let back = if is_left_out { LOOK_BACK } else { 1 };
        *self.shown.entry(conversation).or_insert(before(GroupPlace { cseq, eseq }, back))
    }

    /// A group has messages and events up to here.
    pub(super) fn head(&mut self, conversation: ConversationId, (cseq, eseq): (Cseq, Eseq), at: Mark) {
        // Of a conversation of two it stands for what retention has removed: all that is left comes by itself.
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

    /// Whether the events after `since`, which came with the `head` at `at`, can replace a page. That needs the `head` to be the only
    /// thing missing, and the events to follow without a gap on what was shown. If so, the caller must pass them on as the last page.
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

    /// The group to ask now, and from which event on.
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

    /// True if this is the first page of a group that was left out, and may not reach back to the snapshot: it is asked for again,
    /// from twice as far back.
    #[must_use]
    pub(super) fn goes_back(&mut self, from: ConversationId, messages: &[MessageView]) -> bool {
        let Some(back) = self.looking.remove(&from) else { return false };
        let (Some(since), Some(place)) = (self.left_out_since, self.position(from)) else { return false };
        // An old message may be here because it has changed, also if that was undone: then there is a gap after it.
        let is_from_before = |message: &MessageView| message.ts < since && !has_changed(message);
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

    /// A page came that reaches up to `eseq`: what of it was not shown yet, and what has changed.
    pub(super) fn page(
        &mut self,
        from: ConversationId,
        messages: Vec<MessageView>,
        extras: &Extras,
        eseq: Eseq,
    ) -> Vec<Update> {
        // A snapshot may have come in between.
        if self.position(from).is_none() {
            return Vec::new();
        }
        let begins = self.left_out.get(&from).zip(self.left_out_since);
        let is_history =
            |message: &MessageView| begins.is_some_and(|(first, since)| message.cseq < *first && message.ts < since);
        let shown = self.shown.entry(from).or_default();
        let last = messages.last().map_or(shown.cseq, |last| last.cseq.max(shown.cseq));
        let is_exact = self.exact.contains(&from);
        let news = |message: MessageView| {
            let is_beyond = message.cseq > shown.cseq;
            if is_beyond && !is_history(&message) {
                return Some(Update::Message(Message::new(message, extras)));
            }
            // The application may have read that history.
            ((is_exact && !is_beyond) || has_changed(&message)).then(|| Update::Changed(Message::new(message, extras)))
        };
        let new: Vec<_> = messages.into_iter().filter_map(news).collect();
        shown.cseq = last;
        shown.eseq = shown.eseq.max(eseq);
        if new.iter().any(|event| matches!(event, Update::Message(_))) {
            self.left_out.remove(&from);
        }
        new
    }

    /// The page was not the last. False when it led nowhere: the next one would be the same.
    #[must_use]
    pub(super) fn go_on(&mut self, conversation: ConversationId) -> bool {
        let since = self.since(conversation);
        let Some(place) = self.position(conversation) else { return true };
        let behind = &mut self.behind[place];
        (behind.is_asked, behind.due) = (since <= behind.since, Duration::ZERO);
        !behind.is_asked
    }

    /// The last page came; `last` is the number of its last message in the feed.
    pub(super) fn finish(&mut self, conversation: ConversationId, last: u64) {
        self.left_out.remove(&conversation);
        let Some(place) = self.position(conversation) else { return };
        self.exact.insert(conversation);
        let behind = &mut self.behind[place];
        let covered = behind.heads.drain(..behind.covered);
        self.coming.extend(covered.map(|head| (head, last)));
        (behind.is_asked, behind.due) = (false, Duration::ZERO);
        behind.backoff.reset();
        // Otherwise there was more news meanwhile.
        if behind.heads.is_empty() {
            self.behind.remove(place);
        }
    }

    /// The group gives nothing now. What the store has to know before its heads count as taken.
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
            // The user has left it, most likely.
            self.looking.remove(&from);
            return self.behind.remove(place)?.void();
        }
        let behind = &mut self.behind[place];
        let at_least = Duration::from_millis(error.and_then(|error| error.retry_ms).unwrap_or(0));
        behind.due = now.saturating_add(behind.backoff.next(rng).max(at_least));
        (behind.is_asked, behind.is_refused, behind.covered) = (false, true, 0);
        self.owe(from)
    }

    /// Heads of a group that waits to be asked again count as taken. What the store has to know before.
    #[must_use]
    pub(super) fn owe(&mut self, from: ConversationId) -> Option<Record> {
        // A change is owed like the next message: the store knows no events, and asking once too often costs little.
        let next = self.shown(from).cseq.next();
        let behind = self.behind.iter_mut().find(|behind| behind.conversation == from && behind.is_refused)?;
        behind.head = behind.head.max(next);
        behind.heads.clear();
        let known = std::mem::replace(&mut behind.owed, behind.head);
        (known < behind.head).then_some(Record::Owed(from, behind.head))
    }

    /// What was asked has no answer.
    pub(super) fn connection_lost(&mut self) {
        for behind in &mut self.behind {
            (behind.is_asked, behind.due) = (false, Duration::ZERO);
        }
    }

    /// The application has taken this many of the messages that were asked for.
    pub(super) fn taken(&mut self, count: u64) {
        self.coming.retain(|(_, last)| *last > count);
    }

    /// How far the mailbox counts as taken, of which the application has taken this much.
    pub(super) fn limit(&self, taken: Mark) -> Mark {
        let missing = self.behind.iter().flat_map(|behind| &behind.heads);
        let first = missing.chain(self.coming.iter().map(|(head, _)| head)).min();
        match first {
            Some(first) if *first <= taken.useq => Mark { useq: Useq::new(first.get().saturating_sub(1)), ..taken },
            _ => taken,
        }
    }

    /// When a group may be asked again that had to wait at this time, be it for another one's page.
    pub(super) fn deadline(&self, waited_at: Duration) -> Option<Duration> {
        self.behind
            .iter()
            .filter(|behind| !behind.is_asked || self.behind.len() > PULLS_MAX)
            .map(|behind| behind.due)
            .filter(|due| *due > waited_at)
            .min()
    }

    /// From which event on something is missing.
    fn since(&self, conversation: ConversationId) -> Eseq {
        self.shown(conversation).known_eseq()
    }

    fn position(&self, conversation: ConversationId) -> Option<usize> {
        self.behind.iter().position(|behind| behind.conversation == conversation)
    }
}

fn has_changed(message: &MessageView) -> bool {
    message.rev > 0 || !message.reactions.is_empty()
}

/// So many events earlier, and so as many messages at most.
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

    /// An entry of the mailbox tells that there is more.
    fn tell(&mut self, head: Cseq, at: Useq) {
        self.head = self.head.max(head);
        self.heads.push(at);
    }

    /// What the store has to know if nobody waits for this group any more.
    fn void(&self) -> Option<Record> {
        (self.owed > Cseq::ZERO).then_some(Record::Owed(self.conversation, Cseq::ZERO))
    }
}
