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
pub(super) const PAGES_IN_FLIGHT_MAX: usize = 8;

/// The queue limit. It has room for those pages and twice the servers' flow-control window, so the client stops reading
/// only from a server that ignores the window.
pub(super) const FEED_LEN_MAX: usize =
    PULLED_MAX + PAGES_IN_FLIGHT_MAX * HISTORY_LIMIT_MAX as usize + 2 * WINDOW_EVENTS_MAX as usize;

/// The maximum number of queued status events. Typing events are dropped first, and then the oldest, because the latest
/// supersede them.
const STATUS_EVENTS_MAX: usize = 16;

/// A position in the mailbox. A snapshot starts a new generation, which invalidates the offsets of earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct MailboxOffset {
    pub(super) generation: u64,
    pub(super) useq: Useq,
}

#[derive(Debug)]
enum Item {
    /// The state of the connection, typing or presence.
    Status(Update),
    /// A mailbox entry, or the snapshot that replaces the mailbox. The update is `None` if the entry is not reported to
    /// the application. The offset is `None` for a message that was pulled after a large group's `head`.
    Mailbox(Option<Update>, Option<MailboxOffset>),
    /// The outcome of a send.
    Outcome(Update),
}

/// An event that was emitted, but not taken yet.
#[derive(Debug)]
struct Emitted {
    kind: Kind,
    offset: Option<MailboxOffset>,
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
    emitted: VecDeque<Emitted>,
    /// The last offset up to which everything was taken.
    taken: Option<MailboxOffset>,
    outcomes: usize,
    /// The total number of pulled messages that have been queued.
    pulled: u64,
    /// How many of those have been taken or discarded.
    pulled_taken: u64,
    /// The application has dropped its event stream.
    is_stream_dropped: bool,
}

impl Feed {
    /// Discards all events, because the application has dropped its stream.
    pub(super) fn drop_stream(&mut self) {
        let queued = self.queue.drain(..).filter_map(|item| match item {
            Item::Mailbox(_, offset) => offset,
            Item::Status(_) | Item::Outcome(_) => None,
        });
        let last = self.emitted.drain(..).filter_map(|emitted| emitted.offset).chain(queued).last();
        self.taken = last.or(self.taken);
        (self.outcomes, self.pulled_taken) = (0, self.pulled);
        self.is_stream_dropped = true;
    }

    pub(super) fn push_status(&mut self, event: Update) {
        if self.is_stream_dropped {
            return;
        }
        let is_status = |item: &Item| matches!(item, Item::Status(_));
        let is_transient = |item: &Item| matches!(item, Item::Status(Update::Typing { .. } | Update::Transient { .. }));
        let last = self.queue.iter_mut().rfind(|item| is_status(item) && !is_transient(item));
        if let (Some(Item::Status(Update::Presence { users: queued })), Update::Presence { users }) = (last, &event) {
            queued.retain(|old| users.iter().all(|new| new.user != old.user));
            return queued.extend_from_slice(users);
        }
        self.queue.push_back(Item::Status(event));
        if self.queue.iter().filter(|item| is_status(item)).count() > STATUS_EVENTS_MAX
            && let Some(oldest) =
                self.queue.iter().position(is_transient).or_else(|| self.queue.iter().position(is_status))
        {
            self.queue.remove(oldest);
        }
    }

    pub(super) fn push_mailbox(&mut self, event: Option<Update>, offset: MailboxOffset) {
        if self.is_stream_dropped {
            self.taken = Some(offset);
            return;
        }
        self.queue.push_back(Item::Mailbox(event, Some(offset)));
        self.skip_unreported();
    }

    /// Queues a pulled message, which has no mailbox offset of its own.
    pub(super) fn push_pulled(&mut self, event: Update) {
        if !self.is_stream_dropped {
            self.pulled += 1;
            self.queue.push_back(Item::Mailbox(Some(event), None));
        }
    }

    /// Queues a snapshot, which replaces all mailbox events that were not emitted yet.
    pub(super) fn push_reset(&mut self, event: Update, offset: MailboxOffset) {
        let pulled = self.queue.iter().filter(|item| matches!(item, Item::Mailbox(_, None))).count();
        self.pulled_taken += pulled as u64;
        self.queue.retain(|item| !matches!(item, Item::Mailbox(..)));
        self.push_mailbox(Some(event), offset);
    }

    pub(super) fn push_outcome(&mut self, event: Update) {
        if self.is_stream_dropped {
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
        let (event, kind, offset) = match self.queue.pop_front()? {
            Item::Status(event) => (Some(event), Kind::Other, None),
            Item::Outcome(event) => (Some(event), Kind::Outcome, None),
            Item::Mailbox(event, None) => (event, Kind::Pulled, None),
            Item::Mailbox(event, offset) => (event, Kind::Other, offset),
        };
        self.emitted.push_back(Emitted { kind, offset });
        self.skip_unreported();
        event
    }

    /// Records that the application has taken `count` more events.
    pub(super) fn take(&mut self, count: u64) {
        for _ in 0..count {
            let Some(Emitted { kind, offset }) = self.emitted.pop_front() else { break };
            match kind {
                Kind::Outcome => self.outcomes = self.outcomes.saturating_sub(1),
                Kind::Pulled => self.pulled_taken += 1,
                Kind::Other => {}
            }
            self.taken = offset.or(self.taken);
        }
        self.skip_unreported();
    }

    /// The offset up to which the application has taken events. After it has dropped its stream, the last offset
    /// received.
    pub(super) fn taken(&self) -> Option<MailboxOffset> {
        self.taken
    }

    pub(super) fn is_stream_dropped(&self) -> bool {
        self.is_stream_dropped
    }

    /// Entries that are not reported to the application count as taken together with the previous event.
    fn skip_unreported(&mut self) {
        while let Some(Item::Mailbox(None, offset)) = self.queue.front() {
            match self.emitted.back_mut() {
                Some(last) => last.offset = *offset,
                None => self.taken = *offset,
            }
            self.queue.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offset(useq: u64) -> MailboxOffset {
        MailboxOffset { generation: 0, useq: Useq::new(useq) }
    }

    fn taken(feed: &Feed) -> u64 {
        feed.taken().map_or(0, |offset| offset.useq.get())
    }

    #[test]
    fn an_emitted_event_is_not_yet_taken() {
        let mut feed = Feed::default();
        feed.push_mailbox(Some(Update::Live), offset(1));
        feed.push_mailbox(Some(Update::Live), offset(2));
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
        feed.push_mailbox(None, offset(1));
        assert_eq!(taken(&feed), 1, "nothing came before");
        feed.push_mailbox(Some(Update::Live), offset(2));
        feed.push_mailbox(None, offset(3));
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
        feed.push_reset(Update::Live, offset(9));
        feed.take(1);
        assert_eq!((feed.pulled(), feed.pulled_taken(), taken(&feed)), (3, 3, 0));
        assert!(feed.next().is_some() && feed.next().is_none());
    }

    #[test]
    fn status_events_are_bounded_and_never_displace_mailbox_events() {
        let mut feed = Feed::default();
        feed.push_mailbox(Some(Update::Replaced), offset(1));
        for _ in 0..100 {
            feed.push_status(Update::Live);
        }
        assert_eq!(feed.queue.len(), STATUS_EVENTS_MAX + 1);
        assert_eq!(feed.next(), Some(Update::Replaced));
    }
}
