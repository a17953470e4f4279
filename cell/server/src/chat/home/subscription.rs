//! One session's position in its user's mailbox, and its window. It performs no I/O.

use std::collections::VecDeque;
use std::sync::Arc;

use cell_gateway::home::SubscriptionKind;
use cell_protocol::limits::{WINDOW_BYTES_MAX, WINDOW_EVENTS_MAX};
use cell_types::planted::{Planted, is_planted};
use cell_types::{DeviceId, Timestamp, Useq, UserId, UserKey};

use super::inline::Announced;
use super::reply_sink::ReplySink;

/// The time of a `hello`, and a random tie-breaker. Among two sessions of one device, the greater order wins.
pub(super) type HelloOrder = (Timestamp, u64);

/// A session as its home sees it.
pub(super) struct Subscription {
    pub(super) user: UserId,
    pub(super) key: UserKey,
    pub(super) device: DeviceId,
    pub(super) stay: SubscriptionKind,
    pub(super) order: HelloOrder,
    /// The number of the session's attempt to open.
    pub(super) attempt: u32,
    /// When its token was issued.
    pub(super) issued_at: Timestamp,
    pub(super) sink: Arc<dyn ReplySink>,
    /// Set once the session has asked for messages along with `head`.
    pub(super) inline: Option<Box<Announced>>,
    /// Nothing is sent until the opening is answered.
    open: bool,
    sent: Useq,
    acked: Useq,
    /// The newest mailbox entry that this subscription was notified of.
    known: Useq,
    /// The lengths of the entries after `acked` up to `sent`, with 0 for those that were skipped.
    unacked: VecDeque<u32>,
    /// The number of unacked entries that were not skipped.
    unacked_events: u64,
    unacked_bytes: usize,
}

/// Who a subscription is for and how to reach it.
pub(super) struct Subscriber {
    pub(super) user: UserId,
    pub(super) device: DeviceId,
    pub(super) stay: SubscriptionKind,
    pub(super) order: HelloOrder,
    pub(super) attempt: u32,
    pub(super) issued_at: Timestamp,
    pub(super) sink: Arc<dyn ReplySink>,
}

impl Subscription {
    /// A subscription that is not open yet. It tracks new entries meanwhile.
    pub(super) fn opening(subscriber: Subscriber) -> Self {
        let Subscriber { user, device, stay, order, attempt, issued_at, sink } = subscriber;
        let key = user.key();
        Self {
            user,
            key,
            device,
            stay,
            order,
            attempt,
            issued_at,
            sink,
            inline: None,
            open: false,
            sent: Useq::ZERO,
            acked: Useq::ZERO,
            known: Useq::ZERO,
            unacked: VecDeque::new(),
            unacked_events: 0,
            unacked_bytes: 0,
        }
    }

    /// Opens at a position: the client has everything up to `sent`, and has acked up to `acked`. `lens` are the lengths
    /// of the entries in between, which a former home may have sent.
    pub(super) fn open_at(&mut self, sent: Useq, acked: Useq, head: Useq, lens: Vec<u32>) {
        debug_assert_eq!(lens.len() as u64, sent.get() - acked.get(), "every unacked entry has a length");
        self.open = true;
        self.sent = sent;
        // An ack may have overtaken the opening's answer.
        let before = acked;
        self.acked = self.acked.max(acked).min(sent);
        self.known = self.known.max(head);
        let overtaken = usize::try_from(self.acked.get() - before.get()).unwrap_or(usize::MAX);
        self.unacked = lens.into_iter().skip(overtaken).collect();
        self.unacked_events = self.unacked.iter().filter(|len| **len > 0).count() as u64;
        self.unacked_bytes = self.unacked.iter().map(|len| *len as usize).sum();
    }

    pub(super) fn sent(&self) -> Useq {
        self.sent
    }

    pub(super) fn acked(&self) -> Useq {
        self.acked
    }

    /// Whether the device may ack up to here. A session that is opening may have received the entries from a former
    /// home.
    pub(super) fn was_sent(&self, upto: Useq) -> bool {
        !self.open || upto <= self.sent
    }

    /// Whether entries up to `floor`, which were trimmed, include some that this session has not been sent. A session
    /// that is opening has no position yet, and its opening sees the floor.
    pub(super) fn is_below(&self, floor: Useq) -> bool {
        self.open && self.sent < floor
    }

    /// Records a new mailbox entry. Returns true if it is the next one and may be sent now.
    pub(super) fn on_appended(&mut self, useq: Useq) -> bool {
        if is_planted(Planted::PushLostWhileBusy) && !self.unacked.is_empty() {
            return false;
        }
        self.known = self.known.max(useq);
        self.open && useq == self.sent.next() && self.has_capacity()
    }

    /// Whether the mailbox has an entry that may be sent now.
    pub(super) fn wants_more(&self) -> bool {
        self.open && self.sent < self.known && self.has_capacity()
    }

    fn has_capacity(&self) -> bool {
        if is_planted(Planted::WindowIgnored) {
            return true;
        }
        self.unacked_events < WINDOW_EVENTS_MAX && self.unacked_bytes < WINDOW_BYTES_MAX && !self.sink.is_congested()
    }

    /// How many entries, and about how many bytes, may be sent now.
    pub(super) fn capacity(&self) -> (usize, usize) {
        let events = WINDOW_EVENTS_MAX.saturating_sub(self.unacked_events);
        (usize::try_from(events).unwrap_or(usize::MAX), WINDOW_BYTES_MAX.saturating_sub(self.unacked_bytes))
    }

    /// Records that the next entry was sent, or skipped if its length is 0.
    pub(super) fn record_sent(&mut self, useq: Useq, len: usize) {
        debug_assert_eq!(useq, self.sent.next(), "entries are sent without gaps");
        self.sent = useq;
        self.known = self.known.max(useq);
        self.unacked.push_back(u32::try_from(len).unwrap_or(u32::MAX));
        self.unacked_events += u64::from(len > 0);
        self.unacked_bytes += len;
    }

    /// Records that the device has everything up to `upto`. Returns true if that advances its ack.
    pub(super) fn record_ack(&mut self, upto: Useq) -> bool {
        let upto = if self.open { upto.min(self.sent) } else { upto };
        if upto <= self.acked {
            return false;
        }
        if self.open {
            for _ in self.acked.get()..upto.get() {
                let len = self.unacked.pop_front().unwrap_or(0);
                self.unacked_events = self.unacked_events.saturating_sub(u64::from(len > 0));
                self.unacked_bytes = self.unacked_bytes.saturating_sub(len as usize);
            }
            if self.unacked.is_empty() {
                // An idle session holds no memory for its window.
                self.unacked = VecDeque::new();
            }
        }
        self.acked = upto;
        true
    }
}

#[cfg(test)]
pub(super) mod tests {
    use cell_gateway::home::FromHome;

    use super::*;

    pub(in crate::chat::home) struct NullSink;

    impl ReplySink for NullSink {
        fn push(&self, _message: FromHome) {}
    }

    pub(in crate::chat::home) fn subscription(device: &str, hello_at: u64) -> Subscription {
        Subscription::opening(Subscriber {
            user: "alice".parse().unwrap(),
            device: device.parse().unwrap(),
            stay: SubscriptionKind::Connection,
            order: (Timestamp::from_millis(hello_at), 0),
            attempt: 1,
            issued_at: Timestamp::from_millis(hello_at),
            sink: Arc::new(NullSink),
        })
    }

    fn open() -> Subscription {
        let mut subscription = subscription("phone", 1);
        subscription.open_at(Useq::new(10), Useq::new(10), Useq::new(10), Vec::new());
        subscription
    }

    #[test]
    fn the_next_entry_is_sent_and_any_other_is_only_recorded() {
        let mut session = open();
        assert!(session.on_appended(Useq::new(11)));
        session.record_sent(Useq::new(11), 100);
        assert!(!session.on_appended(Useq::new(13)), "12 was not sent yet");
        assert!(session.wants_more());
    }

    #[test]
    fn an_entry_waits_in_the_mailbox_while_the_sink_is_congested() {
        struct CongestedSink;
        impl ReplySink for CongestedSink {
            fn push(&self, _message: FromHome) {}
            fn is_congested(&self) -> bool {
                true
            }
        }
        let mut session = Subscription { sink: Arc::new(CongestedSink), ..open() };
        assert!(!session.on_appended(Useq::new(11)) && !session.wants_more());
        session.sink = Arc::new(NullSink);
        assert!(session.wants_more());
    }

    #[test]
    fn a_full_window_stops_sending_and_an_ack_opens_it() {
        let mut session = open();
        for useq in 11..=10 + WINDOW_EVENTS_MAX {
            assert!(session.on_appended(Useq::new(useq)));
            session.record_sent(Useq::new(useq), 10);
        }
        let next = Useq::new(11 + WINDOW_EVENTS_MAX);
        assert!(!session.on_appended(next));
        assert!(session.record_ack(Useq::new(11)));
        assert!(session.wants_more());
        assert_eq!(session.capacity().0, 1);
    }

    #[test]
    fn bytes_fill_the_window_too_and_come_back_with_acks() {
        let mut session = open();
        session.record_sent(Useq::new(11), WINDOW_BYTES_MAX);
        assert!(!session.on_appended(Useq::new(12)));
        session.record_ack(Useq::new(11));
        assert_eq!(session.capacity().1, WINDOW_BYTES_MAX);
    }

    #[test]
    fn what_a_former_home_sent_fills_the_window_as_well() {
        let mut session = subscription("phone", 1);
        session.open_at(Useq::new(2), Useq::new(1), Useq::new(5), vec![WINDOW_BYTES_MAX as u32]);
        assert!(!session.wants_more());
        session.record_ack(Useq::new(2));
        assert!(session.wants_more());
    }

    #[test]
    fn an_entry_appended_while_opening_is_sent_afterwards() {
        let mut session = subscription("phone", 1);
        assert!(!session.on_appended(Useq::new(5)));
        session.open_at(Useq::new(4), Useq::new(4), Useq::new(4), Vec::new());
        assert!(session.wants_more());
    }

    #[test]
    fn a_trim_ends_a_session_that_is_behind_but_none_that_is_being_opened() {
        assert!(open().is_below(Useq::new(11)));
        assert!(!open().is_below(Useq::new(10)));
        assert!(!subscription("phone", 1).is_below(Useq::new(11)));
    }

    #[test]
    fn an_ack_that_overtook_the_opening_counts() {
        let mut session = subscription("phone", 1);
        assert!(session.record_ack(Useq::new(7)));
        session.open_at(Useq::new(9), Useq::new(2), Useq::new(9), vec![100; 7]);
        assert_eq!((session.acked(), session.capacity().0), (Useq::new(7), WINDOW_EVENTS_MAX as usize - 2));
        assert_eq!(session.capacity().1, WINDOW_BYTES_MAX - 200);
    }

    #[test]
    fn acks_only_rise_and_never_pass_what_was_sent() {
        let mut session = open();
        session.record_sent(Useq::new(11), 1);
        assert!(session.record_ack(Useq::new(99)));
        assert_eq!(session.acked(), Useq::new(11));
        assert!(!session.record_ack(Useq::new(3)));
    }
}
