//! The queue of events for the application. An event is first queued, then *emitted* to the driver, and finally *taken*
//! by the application.
//!
//! **Invariant:** a mailbox entry counts as taken only when it and all earlier entries have been emitted and taken.

use std::collections::VecDeque;

use cell_protocol::limits::{HISTORY_LIMIT_MAX, WINDOW_EVENTS_MAX};
use cell_types::Useq;

use crate::update::Update;

/// No page of a large group is requested while this many events are queued.
const PULLED_MAX: usize = 256;

/// The maximum number of such pages in flight. Beyond four for a cell that is down, gateways refuse immediately.
pub(super) const UNANSWERED_MAX: usize = 8;

/// The queue limit. It has room for those pages and twice the servers' flow-control window, so the client stops reading
/// only from a server that ignores the window.
pub(super) const FEED_LEN_MAX: usize =
    PULLED_MAX + UNANSWERED_MAX * HISTORY_LIMIT_MAX as usize + 2 * WINDOW_EVENTS_MAX as usize;

/// The maximum number of queued status events. Typing events are dropped first, and then the oldest, because the latest
/// supersede them.
const NEWS_MAX: usize = 16;

/// A position in the mailbox. A snapshot starts a new generation, which invalidates the offsets of earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) generation: u64,
    pub(super) useq: Useq,
}

#[derive(Debug)]
enum Item {
    /// The state of the connection, typing or presence.
    News(Update),
    /// A mailbox entry, or the snapshot that replaces the mailbox. The update is `None` if the entry is not reported to
    /// the application. The offset is `None` for a message that was pulled after a large group's `head`.
    Mail(Option<Update>, Option<Mark>),
    /// The outcome of a send.
    Outcome(Update),
}

/// An event that was emitted, but not taken yet.
#[derive(Debug)]
struct Handed {
    kind: Kind,
    mark: Option<Mark>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Outcome,
    Pulled,
    Other,
}

#[derive(Debug, Default)]
pub(super) struct Feed {
    queue: VecDeque<Item>,
    handed: VecDeque<Handed>,
    /// The last offset up to which everything was taken.
    taken: Option<Mark>,
    outcomes: usize,
    /// The total number of pulled messages that have been queued.
    pulled: u64,
    /// How many of those have been taken or discarded.
    pulled_taken: u64,
    /// The application has dropped its event stream.
    is_unheard: bool,
}

impl Feed {
    /// Discards all events, because the application has dropped its stream.
    pub(super) fn unheard(&mut self) {
        let queued = self.queue.drain(..).filter_map(|item| match item {
            Item::Mail(_, mark) => mark,
            Item::News(_) | Item::Outcome(_) => None,
        });
        let last = self.handed.drain(..).filter_map(|handed| handed.mark).chain(queued).last();
        self.taken = last.or(self.taken);
        (self.outcomes, self.pulled_taken) = (0, self.pulled);
        self.is_unheard = true;
    }

    pub(super) fn push_news(&mut self, event: Update) {
        if self.is_unheard {
            return;
        }
        let is_news = |item: &Item| matches!(item, Item::News(_));
        let is_typing = |item: &Item| matches!(item, Item::News(Update::Typing { .. }));
        let last = self.queue.iter_mut().rfind(|item| is_news(item) && !is_typing(item));
        if let (Some(Item::News(Update::Presence { users: told })), Update::Presence { users }) = (last, &event) {
            told.retain(|old| users.iter().all(|new| new.user != old.user));
            return told.extend_from_slice(users);
        }
        self.queue.push_back(Item::News(event));
        if self.queue.iter().filter(|item| is_news(item)).count() > NEWS_MAX
            && let Some(oldest) = self.queue.iter().position(is_typing).or_else(|| self.queue.iter().position(is_news))
        {
            self.queue.remove(oldest);
        }
    }

    pub(super) fn push_mail(&mut self, event: Option<Update>, mark: Mark) {
        if self.is_unheard {
            self.taken = Some(mark);
            return;
        }
        self.queue.push_back(Item::Mail(event, Some(mark)));
        self.skip_silent();
    }

    /// Queues a pulled message, which has no mailbox offset of its own.
    pub(super) fn push_pulled(&mut self, event: Update) {
        if !self.is_unheard {
            self.pulled += 1;
            self.queue.push_back(Item::Mail(Some(event), None));
        }
    }

    /// Queues a snapshot, which replaces all mailbox events that were not emitted yet.
    pub(super) fn push_reset(&mut self, event: Update, mark: Mark) {
        let pulled = self.queue.iter().filter(|item| matches!(item, Item::Mail(_, None))).count();
        self.pulled_taken += pulled as u64;
        self.queue.retain(|item| !matches!(item, Item::Mail(..)));
        self.push_mail(Some(event), mark);
    }

    pub(super) fn push_outcome(&mut self, event: Update) {
        if self.is_unheard {
            return;
        }
        self.outcomes += 1;
        self.queue.push_back(Item::Outcome(event));
    }

    /// The number of send outcomes that the application has not taken. They count against the outbox's limit.
    pub(super) fn outcomes(&self) -> usize {
        self.outcomes
    }

    /// The total number of pulled messages that have been queued.
    pub(super) fn pulled(&self) -> u64 {
        self.pulled
    }

    /// How many of them the application has taken. It takes them in order.
    pub(super) fn pulled_taken(&self) -> u64 {
        self.pulled_taken
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// Whether another page of a large group may be requested.
    pub(super) fn wants_pages(&self) -> bool {
        self.queue.len() < PULLED_MAX
    }

    pub(super) fn is_full(&self) -> bool {
        self.queue.len() >= FEED_LEN_MAX
    }

    /// Emits the next event.
    pub(super) fn next(&mut self) -> Option<Update> {
        let (event, kind, mark) = match self.queue.pop_front()? {
            Item::News(event) => (Some(event), Kind::Other, None),
            Item::Outcome(event) => (Some(event), Kind::Outcome, None),
            Item::Mail(event, None) => (event, Kind::Pulled, None),
            Item::Mail(event, mark) => (event, Kind::Other, mark),
        };
        self.handed.push_back(Handed { kind, mark });
        self.skip_silent();
        event
    }

    /// Records that the application has taken `count` more events.
    pub(super) fn take(&mut self, count: u64) {
        for _ in 0..count {
            let Some(Handed { kind, mark }) = self.handed.pop_front() else { break };
            match kind {
                Kind::Outcome => self.outcomes = self.outcomes.saturating_sub(1),
                Kind::Pulled => self.pulled_taken += 1,
                Kind::Other => {}
            }
            self.taken = mark.or(self.taken);
        }
        self.skip_silent();
    }

    /// The offset up to which the application has taken events. After it has dropped its stream, the last offset
    /// received.
    pub(super) fn taken(&self) -> Option<Mark> {
        self.taken
    }

    pub(super) fn is_unheard(&self) -> bool {
        self.is_unheard
    }

    /// Entries that are not reported to the application count as taken together with the previous event.
    fn skip_silent(&mut self) {
        while let Some(Item::Mail(None, mark)) = self.queue.front() {
            match self.handed.back_mut() {
                Some(last) => last.mark = *mark,
                None => self.taken = *mark,
            }
            self.queue.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mark(useq: u64) -> Mark {
        Mark { generation: 0, useq: Useq::new(useq) }
    }

    fn taken(feed: &Feed) -> u64 {
        feed.taken().map_or(0, |mark| mark.useq.get())
    }

    #[test]
    fn handing_over_is_not_taking() {
        let mut feed = Feed::default();
        feed.push_mail(Some(Update::Live), mark(1));
        feed.push_mail(Some(Update::Live), mark(2));
        assert!(feed.next().is_some() && feed.next().is_some() && feed.next().is_none());
        assert_eq!(taken(&feed), 0);
        feed.take(1);
        assert_eq!(taken(&feed), 1);
        feed.take(1);
        assert_eq!(taken(&feed), 2);
    }

    #[test]
    fn an_unknown_kind_is_taken_with_what_came_before_it() {
        let mut feed = Feed::default();
        feed.push_mail(None, mark(1));
        assert_eq!(taken(&feed), 1, "nothing came before");
        feed.push_mail(Some(Update::Live), mark(2));
        feed.push_mail(None, mark(3));
        assert_eq!(taken(&feed), 1);
        feed.next();
        assert!(feed.is_empty());
        assert_eq!(taken(&feed), 1);
        feed.take(1);
        assert_eq!(taken(&feed), 3);
    }

    #[test]
    fn pulled_messages_count_as_taken_in_their_order_and_when_a_snapshot_replaces_them() {
        let mut feed = Feed::default();
        for _ in 0..3 {
            feed.push_pulled(Update::Live);
        }
        assert!(feed.next().is_some());
        assert_eq!((feed.pulled(), feed.pulled_taken()), (3, 0));
        feed.push_reset(Update::Live, mark(9));
        feed.take(1);
        assert_eq!((feed.pulled(), feed.pulled_taken(), taken(&feed)), (3, 3, 0));
        assert!(feed.next().is_some() && feed.next().is_none());
    }

    #[test]
    fn news_do_not_pile_up_and_never_drop_mail() {
        let mut feed = Feed::default();
        feed.push_mail(Some(Update::Replaced), mark(1));
        for _ in 0..100 {
            feed.push_news(Update::Live);
        }
        assert_eq!(feed.queue.len(), NEWS_MAX + 1);
        assert_eq!(feed.next(), Some(Update::Replaced));
    }
}
