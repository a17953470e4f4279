//! All subscriptions of this home, by session and by user.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use cell_gateway::home::{SessionId, SubscriptionKind};
use cell_types::{DeviceId, KeyRange, PlacementKey, UserKey};
use tokio::time::Instant;

use super::presence::{OFFLINE_AFTER_MAX, keys_of};
use super::reply_sink::LinkId;
use super::subscription::{HelloOrder, Subscription};

/// Hellos that are closer together than this count in their order of arrival. Gateways' clocks are no more precise, and
/// a client that reconnects waits longer than the clocks of two gateways differ.
const SAME_TIME: Duration = Duration::from_millis(200);

/// The attempt number of the opening that a `hello` itself causes.
const FIRST_ATTEMPT: u32 = 1;

/// Identifies a session at this home. Gateways number their sessions independently.
pub(super) type SessionKey = (LinkId, SessionId);

/// Subscriptions by session key, and session keys by user.
#[derive(Default)]
pub(super) struct Table {
    /// Both are ordered, so that a link or a range costs only its own sessions, and no growth rehashes them all under the home's lock.
    subscriptions: BTreeMap<SessionKey, Subscription>,
    users: BTreeMap<UserKey, Vec<SessionKey>>,
    /// Users who poll count as connected for a while after each poll.
    polled: BTreeMap<UserKey, Instant>,
    /// When a user's last session or poll ended, if that was recently.
    disconnected: HashMap<UserKey, Instant>,
    /// For each link, the session that was caught up last after a congestion.
    turns: BTreeMap<LinkId, SessionKey>,
    /// The most subscriptions of one user. `None` means unlimited.
    user_max: Option<usize>,
}

/// The outcome of inserting a subscription.
pub(super) enum InsertOutcome {
    /// It was inserted, and these older subscriptions of the same device were removed.
    Inserted { replaced: Vec<(SessionKey, Subscription)> },
    /// A later `hello` of the same device is already present.
    TooLate,
    /// The user has reached the connection limit.
    TooMany,
    /// A later attempt of the same session is already present. This one was still in flight on an earlier link.
    Outdated,
}

/// Another subscription of the same device.
struct SameDevice {
    session_key: SessionKey,
    order: HelloOrder,
    attempt: u32,
}

impl SameDevice {
    /// One link delivers hellos in order, whatever its gateway's clock does.
    fn is_later_than(&self, link: LinkId, other: &Subscription) -> bool {
        let ((at, _), (other_at, _)) = (self.order, other.order);
        let comes_next =
            other.attempt == FIRST_ATTEMPT && (self.session_key.0 == link || at <= other_at.plus(SAME_TIME));
        !comes_next && self.order > other.order
    }
}

impl Table {
    pub(super) fn new(user_max: Option<usize>) -> Self {
        Self { user_max, ..Self::default() }
    }

    /// Inserts a subscription. Among two of one device the later `hello` wins, in whichever order they arrive.
    pub(super) fn insert(&mut self, session_key: SessionKey, subscription: Subscription) -> InsertOutcome {
        // The same session is opening again: its gateway lost the answer, or chose to start over.
        self.remove(session_key);
        let same_device = self.same_device(&subscription);
        if same_device.iter().any(|other| other.is_later_than(session_key.0, &subscription)) {
            return InsertOutcome::TooLate;
        }
        if same_device.iter().any(|other| other.order == subscription.order && other.attempt > subscription.attempt) {
            return InsertOutcome::Outdated;
        }
        let others = self.users.get(&subscription.key).map_or(0, Vec::len).saturating_sub(same_device.len());
        if self.user_max.is_some_and(|max| others >= max) {
            return InsertOutcome::TooMany;
        }
        let replaced = same_device
            .into_iter()
            .filter_map(|other| Some((other.session_key, self.remove(other.session_key)?)))
            .collect::<Vec<_>>();
        self.users.entry(subscription.key).or_default().push(session_key);
        self.subscriptions.insert(session_key, subscription);
        InsertOutcome::Inserted { replaced }
    }

    fn same_device(&self, new: &Subscription) -> Vec<SameDevice> {
        let session_keys = self.users.get(&new.key).into_iter().flatten();
        session_keys
            .filter_map(|session_key| Some((*session_key, self.subscriptions.get(session_key)?)))
            .filter(|(_, existing)| existing.device == new.device && existing.stay == new.stay)
            .map(|(session_key, subscription)| SameDevice {
                session_key,
                order: subscription.order,
                attempt: subscription.attempt,
            })
            .collect()
    }

    pub(super) fn get_mut(&mut self, session_key: SessionKey) -> Option<&mut Subscription> {
        self.subscriptions.get_mut(&session_key)
    }

    pub(super) fn remove(&mut self, session_key: SessionKey) -> Option<Subscription> {
        let subscription = self.subscriptions.remove(&session_key)?;
        if let Some(session_keys) = self.users.get_mut(&subscription.key) {
            session_keys.retain(|other| *other != session_key);
            if session_keys.is_empty() {
                self.users.remove(&subscription.key);
                self.disconnected.insert(subscription.key, Instant::now());
            }
        }
        Some(subscription)
    }

    /// Calls `each` for every subscription of a user.
    pub(super) fn for_user(&mut self, user: &UserKey, mut each: impl FnMut(SessionKey, &mut Subscription)) {
        for session_key in self.users.get(user).into_iter().flatten() {
            if let Some(subscription) = self.subscriptions.get_mut(session_key) {
                each(*session_key, subscription);
            }
        }
    }

    /// The connection of a device.
    pub(super) fn connection_of(
        &mut self,
        user: &UserKey,
        device: &DeviceId,
    ) -> Option<(SessionKey, &mut Subscription)> {
        let is_it =
            |existing: &Subscription| existing.device == *device && existing.stay == SubscriptionKind::Connection;
        let session_keys = self.users.get(user)?;
        let session_key =
            *session_keys.iter().find(|session_key| self.subscriptions.get(session_key).is_some_and(is_it))?;
        Some((session_key, self.subscriptions.get_mut(&session_key)?))
    }

    /// Whether this user has a session here, or has polled recently.
    pub(super) fn has(&self, user: &UserKey) -> bool {
        self.users.contains_key(user) || self.polled.contains_key(user)
    }

    /// When the user stopped being connected. `None` if that was long enough ago for any user to count as offline.
    pub(super) fn disconnected_at(&self, user: &UserKey) -> Option<Instant> {
        self.disconnected.get(user).copied()
    }

    /// Records that a poll of this user has ended. The next one is due by `next`.
    pub(super) fn record_poll(&mut self, user: UserKey, next: Instant) {
        self.polled.insert(user, next);
    }

    /// Expires old entries. A user who has not polled again counts as disconnected.
    pub(super) fn remove_expired(&mut self, now: Instant) {
        self.disconnected.retain(|_, at| now < *at + OFFLINE_AFTER_MAX);
        self.disconnected.extend(self.polled.extract_if(.., |_, next| *next <= now).map(|(user, _)| (user, now)));
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Subscription> {
        self.subscriptions.values()
    }

    /// The placement key of each subscription.
    pub(super) fn keys(&self) -> impl Iterator<Item = PlacementKey> {
        self.users.iter().flat_map(|(user, session_keys)| std::iter::repeat_n(user.placement, session_keys.len()))
    }

    /// Handles a gateway's broken link. Returns the sessions that still have to be removed.
    pub(super) fn close_link(&mut self, link: LinkId) -> Vec<SessionKey> {
        self.turns.remove(&link);
        self.of_link(link).map(|(session_key, _)| *session_key).collect()
    }

    fn of_link(&self, link: LinkId) -> impl Iterator<Item = (&SessionKey, &Subscription)> {
        self.subscriptions.range((link, SessionId(0))..=(link, SessionId(u64::MAX)))
    }

    /// The sessions of a link that wait for events, starting after the last one that [had a turn](Self::takes_turn),
    /// because a few sessions can congest the link again.
    pub(super) fn behind(&self, link: LinkId) -> Vec<SessionKey> {
        let behind = self.of_link(link).filter(|(_, subscription)| subscription.wants_more());
        let mut session_keys: Vec<_> = behind.map(|(session_key, _)| *session_key).collect();
        let had_a_turn = session_keys.partition_point(|session_key| Some(session_key) <= self.turns.get(&link));
        session_keys.rotate_left(had_a_turn);
        session_keys
    }

    /// Whether this session should be caught up now.
    pub(super) fn takes_turn(&mut self, session_key: SessionKey) -> bool {
        let wants_more = self.subscriptions.get(&session_key).is_some_and(Subscription::wants_more);
        if wants_more {
            self.turns.insert(session_key.0, session_key);
        }
        wants_more
    }

    /// The subscriptions of the users in these ranges.
    pub(super) fn sessions_in(&self, ranges: &[KeyRange]) -> Vec<SessionKey> {
        ranges
            .iter()
            .flat_map(|range| self.users.range(keys_of(*range)))
            .flat_map(|(_, session_keys)| session_keys)
            .copied()
            .collect()
    }

    /// Removes all subscriptions.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = (SessionKey, Subscription)> + use<> {
        std::mem::replace(self, Self::new(self.user_max)).subscriptions.into_iter()
    }

    pub(super) fn len(&self) -> usize {
        self.subscriptions.len()
    }
}

#[cfg(test)]
mod tests {
    use cell_types::Useq;

    use super::*;
    use crate::chat::home::subscription::tests::subscription;

    fn session_key(link: u64, session: u64) -> SessionKey {
        (LinkId(link), SessionId(session))
    }

    #[test]
    fn the_later_hello_of_a_device_replaces_the_earlier_one() {
        let mut table = Table::default();
        table.insert(session_key(1, 1), subscription("phone", 10));
        let InsertOutcome::Inserted { replaced } = table.insert(session_key(2, 1), subscription("phone", 20)) else {
            panic!("refused")
        };
        assert_eq!(replaced[0].0, session_key(1, 1));
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn when_the_last_session_or_poll_ended_is_known_for_a_while() {
        let (mut table, key) = (Table::default(), subscription("phone", 10).key);
        table.insert(session_key(1, 1), subscription("phone", 10));
        table.insert(session_key(1, 2), subscription("laptop", 10));
        table.remove(session_key(1, 1));
        assert_eq!(table.disconnected_at(&key), None);
        table.remove(session_key(1, 2));
        let next_poll = table.disconnected_at(&key).unwrap() + Duration::from_secs(25);
        table.record_poll(key, next_poll);
        table.remove_expired(next_poll);
        assert_eq!((table.has(&key), table.disconnected_at(&key)), (false, Some(next_poll)));
        table.remove_expired(next_poll + OFFLINE_AFTER_MAX);
        assert_eq!(table.disconnected_at(&key), None);
    }

    #[test]
    fn sessions_take_turns_on_a_link_with_capacity_for_one() {
        let mut table = Table::default();
        for (link, session, device) in [(1, 1, "a"), (1, 2, "b"), (2, 3, "c"), (1, 4, "d")] {
            table.insert(session_key(link, session), subscription(device, 10));
            table.get_mut(session_key(link, session)).unwrap().open_at(
                Useq::ZERO,
                Useq::ZERO,
                Useq::new(9),
                Vec::new(),
            );
        }
        let mut first = || table.behind(LinkId(1)).into_iter().find(|session_key| table.takes_turn(*session_key));
        assert_eq!([(); 4].map(|()| first().unwrap().1.0), [1, 2, 4, 1]);
    }

    #[test]
    fn an_earlier_hello_that_re_subscribes_last_loses() {
        let mut table = Table::default();
        table.insert(session_key(2, 1), subscription("phone", 20));
        let mut earlier = subscription("phone", 10);
        earlier.attempt = FIRST_ATTEMPT + 1;
        assert!(matches!(table.insert(session_key(1, 1), earlier), InsertOutcome::TooLate));
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn hellos_at_the_same_time_count_in_the_order_of_their_arrival() {
        let mut table = Table::default();
        table.insert(session_key(1, 1), subscription("phone", 1_000));
        let mut tied = subscription("phone", 1_000);
        (tied.order.1, tied.attempt) = (7, FIRST_ATTEMPT);
        table.insert(session_key(1, 2), tied);
        assert!(
            matches!(table.insert(session_key(1, 3), subscription("phone", 1_000)), InsertOutcome::Inserted { .. }),
            "a tie"
        );
        assert!(
            matches!(table.insert(session_key(2, 1), subscription("phone", 900)), InsertOutcome::Inserted { .. }),
            "a slow clock"
        );
        assert!(matches!(table.insert(session_key(3, 1), subscription("phone", 500)), InsertOutcome::TooLate));
        let mut again = subscription("phone", 890);
        again.attempt = FIRST_ATTEMPT + 1;
        assert!(
            matches!(table.insert(session_key(3, 2), again), InsertOutcome::TooLate),
            "it re-subscribes: it was there before"
        );
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn a_later_hello_at_the_same_gateway_wins_though_its_clock_has_jumped_back() {
        let mut table = Table::default();
        table.insert(session_key(1, 1), subscription("phone", 60_000));
        assert!(matches!(
            table.insert(session_key(1, 2), subscription("phone", 1_000)),
            InsertOutcome::Inserted { .. }
        ));
        let mut earlier = subscription("phone", 500);
        earlier.attempt = FIRST_ATTEMPT + 1;
        assert!(matches!(table.insert(session_key(1, 3), earlier), InsertOutcome::TooLate), "it only re-subscribes");
    }

    #[test]
    fn an_earlier_attempt_of_a_session_does_not_replace_a_later_one() {
        let mut table = Table::default();
        let opening = |attempt| {
            let mut subscription = subscription("phone", 10);
            subscription.attempt = attempt;
            subscription
        };
        table.insert(session_key(2, 1), opening(2));
        assert!(matches!(table.insert(session_key(1, 1), opening(1)), InsertOutcome::Outdated));
        assert!(table.get_mut(session_key(2, 1)).is_some());
        assert!(matches!(table.insert(session_key(3, 1), opening(3)), InsertOutcome::Inserted { .. }));
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn devices_of_a_user_are_independent() {
        let mut table = Table::default();
        table.insert(session_key(1, 1), subscription("phone", 10));
        table.insert(session_key(1, 2), subscription("laptop", 5));
        assert_eq!(table.len(), 2);
    }

    #[test]
    fn a_poll_replaces_no_connection_but_the_poll_before_it() {
        let mut table = Table::default();
        table.insert(session_key(1, 1), subscription("phone", 10));
        let poll = |hello_at| {
            let mut poll = subscription("phone", hello_at);
            poll.stay = SubscriptionKind::Poll;
            poll
        };
        let InsertOutcome::Inserted { replaced } = table.insert(session_key(1, 2), poll(1_000)) else {
            panic!("refused")
        };
        assert!(replaced.is_empty());
        let InsertOutcome::Inserted { replaced } = table.insert(session_key(1, 3), poll(2_000)) else {
            panic!("refused")
        };
        assert_eq!(replaced[0].0, session_key(1, 2));
        let key = subscription("phone", 0).key;
        assert_eq!(table.connection_of(&key, &"phone".parse().unwrap()).unwrap().0, session_key(1, 1));
    }

    #[test]
    fn a_polling_user_is_connected_until_the_next_poll_is_due() {
        let (mut table, key, now) = (Table::default(), subscription("phone", 0).key, Instant::now());
        table.record_poll(key, now + Duration::from_secs(25));
        table.remove_expired(now + Duration::from_secs(24));
        assert!(table.has(&key));
        table.remove_expired(now + Duration::from_secs(25));
        assert!(!table.has(&key));
    }

    #[test]
    fn connections_per_user_are_limited_and_a_reconnecting_device_counts_once() {
        let mut table = Table::new(Some(2));
        // The limit survives a drain, as on a replica that has led before.
        assert_eq!(table.drain().count(), 0);
        for (n, device) in ["phone", "laptop", "phone"].into_iter().enumerate() {
            let outcome = table.insert(session_key(1, n as u64), subscription(device, 1_000 * n as u64));
            assert!(matches!(outcome, InsertOutcome::Inserted { .. }), "{device}");
        }
        assert!(matches!(table.insert(session_key(1, 9), subscription("tablet", 9_000)), InsertOutcome::TooMany));
        assert_eq!(table.len(), 2);
    }

    #[test]
    fn a_range_has_the_sessions_of_its_users_only() {
        let (mut table, key) = (Table::default(), subscription("phone", 10).key.placement);
        table.insert(session_key(2, 1), subscription("phone", 10));
        table.insert(session_key(1, 1), subscription("laptop", 10));
        let own = KeyRange::new(key, u128::from(key.get()) + 1).unwrap();
        assert_eq!(table.sessions_in(&[own]), [session_key(2, 1), session_key(1, 1)]);
        assert_eq!(table.sessions_in(&KeyRange::ALL.without(own).collect::<Vec<_>>()), []);
        assert_eq!(table.keys().collect::<Vec<_>>(), [key; 2]);
    }

    #[test]
    fn a_broken_link_takes_its_sessions_along() {
        let mut table = Table::default();
        table.insert(session_key(1, 1), subscription("phone", 10));
        table.insert(session_key(2, 1), subscription("laptop", 10));
        table.close_link(LinkId(1)).into_iter().for_each(|key| drop(table.remove(key)));
        let mut remaining = Vec::new();
        table.for_user(&subscription("x", 0).key, |key, _| remaining.push(key));
        assert_eq!(remaining, [session_key(2, 1)]);
    }
}
