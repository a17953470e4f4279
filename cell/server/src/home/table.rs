//! All subscriptions of this home, by session and by user.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use cell_gateway::home::{SessionId, Stay};
use cell_types::{DeviceId, KeyRange, PlacementKey, UserKey};
use tokio::time::Instant;

use super::outlet::LinkId;
use super::presence::{OFFLINE_AFTER_MAX, keys_of};
use super::subscription::{HelloOrder, Subscription};

/// Hellos that are closer together than this count in their order of arrival. Gateways' clocks are no more precise, and
/// a client that reconnects waits longer than the clocks of two gateways differ.
const SAME_TIME: Duration = Duration::from_millis(200);

/// The attempt number of the opening that a `hello` itself causes.
const FIRST_ATTEMPT: u32 = 1;

/// Identifies a session at this home. Gateways number their sessions independently.
pub(super) type Place = (LinkId, SessionId);

/// Subscriptions by session key, and session keys by user.
#[derive(Default)]
pub(super) struct Table {
    /// Both are ordered, so that a link or a range costs only its own sessions, and no growth rehashes them all under the home's lock.
    subscriptions: BTreeMap<Place, Subscription>,
    users: BTreeMap<UserKey, Vec<Place>>,
    /// Users who poll count as connected for a while after each poll.
    polled: BTreeMap<UserKey, Instant>,
    /// When a user's last session or poll ended, if that was recently.
    went: HashMap<UserKey, Instant>,
    /// For each link, the session that was caught up last after a congestion.
    turns: BTreeMap<LinkId, Place>,
    /// The most subscriptions of one user. `None` means unlimited.
    user_max: Option<usize>,
}

/// The outcome of inserting a subscription.
pub(super) enum Entered {
    /// It was inserted, and these older subscriptions of the same device were removed.
    In { replaced: Vec<(Place, Subscription)> },
    /// A later `hello` of the same device is already present.
    TooLate,
    /// The user has reached the connection limit.
    TooMany,
    /// A later attempt of the same session is already present. This one was still in flight on an earlier link.
    Outdated,
}

/// Another subscription of the same device.
struct Rival {
    place: Place,
    order: HelloOrder,
    attempt: u32,
}

impl Rival {
    /// One link delivers hellos in order, whatever its gateway's clock does.
    fn is_later_than(&self, link: LinkId, other: &Subscription) -> bool {
        let ((at, _), (other_at, _)) = (self.order, other.order);
        let comes_next = other.attempt == FIRST_ATTEMPT && (self.place.0 == link || at <= other_at.plus(SAME_TIME));
        !comes_next && self.order > other.order
    }
}

impl Table {
    pub(super) fn new(user_max: Option<usize>) -> Self {
        Self { user_max, ..Self::default() }
    }

    /// Inserts a subscription. Among two of one device the later `hello` wins, in whichever order they arrive.
    pub(super) fn enter(&mut self, place: Place, subscription: Subscription) -> Entered {
        // The same session is opening again: its gateway lost the answer, or chose to start over.
        self.remove(place);
        let rivals = self.rivals(&subscription);
        if rivals.iter().any(|rival| rival.is_later_than(place.0, &subscription)) {
            return Entered::TooLate;
        }
        if rivals.iter().any(|rival| rival.order == subscription.order && rival.attempt > subscription.attempt) {
            return Entered::Outdated;
        }
        let others = self.users.get(&subscription.key).map_or(0, Vec::len).saturating_sub(rivals.len());
        if self.user_max.is_some_and(|max| others >= max) {
            return Entered::TooMany;
        }
        let replaced =
            rivals.into_iter().filter_map(|rival| Some((rival.place, self.remove(rival.place)?))).collect::<Vec<_>>();
        self.users.entry(subscription.key).or_default().push(place);
        self.subscriptions.insert(place, subscription);
        Entered::In { replaced }
    }

    fn rivals(&self, new: &Subscription) -> Vec<Rival> {
        let places = self.users.get(&new.key).into_iter().flatten();
        places
            .filter_map(|place| Some((*place, self.subscriptions.get(place)?)))
            .filter(|(_, known)| known.device == new.device && known.stay == new.stay)
            .map(|(place, subscription)| Rival { place, order: subscription.order, attempt: subscription.attempt })
            .collect()
    }

    pub(super) fn get_mut(&mut self, place: Place) -> Option<&mut Subscription> {
        self.subscriptions.get_mut(&place)
    }

    pub(super) fn remove(&mut self, place: Place) -> Option<Subscription> {
        let subscription = self.subscriptions.remove(&place)?;
        if let Some(places) = self.users.get_mut(&subscription.key) {
            places.retain(|other| *other != place);
            if places.is_empty() {
                self.users.remove(&subscription.key);
                self.went.insert(subscription.key, Instant::now());
            }
        }
        Some(subscription)
    }

    /// Calls `each` for every subscription of a user.
    pub(super) fn for_user(&mut self, user: &UserKey, mut each: impl FnMut(Place, &mut Subscription)) {
        for place in self.users.get(user).into_iter().flatten() {
            if let Some(subscription) = self.subscriptions.get_mut(place) {
                each(*place, subscription);
            }
        }
    }

    /// The connection of a device.
    pub(super) fn connection_of(&mut self, user: &UserKey, device: &DeviceId) -> Option<(Place, &mut Subscription)> {
        let is_it = |known: &Subscription| known.device == *device && known.stay == Stay::Connection;
        let places = self.users.get(user)?;
        let place = *places.iter().find(|place| self.subscriptions.get(place).is_some_and(is_it))?;
        Some((place, self.subscriptions.get_mut(&place)?))
    }

    /// Whether this user has a session here, or has polled recently.
    pub(super) fn has(&self, user: &UserKey) -> bool {
        self.users.contains_key(user) || self.polled.contains_key(user)
    }

    /// When the user stopped being connected. `None` if that was long enough ago for any user to count as offline.
    pub(super) fn went_at(&self, user: &UserKey) -> Option<Instant> {
        self.went.get(user).copied()
    }

    /// Records that a poll of this user has ended. The next one is due by `next`.
    pub(super) fn note_polled(&mut self, user: UserKey, next: Instant) {
        self.polled.insert(user, next);
    }

    /// Expires old entries. A user who has not polled again counts as disconnected.
    pub(super) fn forget_old(&mut self, now: Instant) {
        self.went.retain(|_, at| now < *at + OFFLINE_AFTER_MAX);
        self.went.extend(self.polled.extract_if(.., |_, next| *next <= now).map(|(user, _)| (user, now)));
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Subscription> {
        self.subscriptions.values()
    }

    /// The placement key of each subscription.
    pub(super) fn keys(&self) -> impl Iterator<Item = PlacementKey> {
        self.users.iter().flat_map(|(user, places)| std::iter::repeat_n(user.placement, places.len()))
    }

    /// Handles a gateway's broken link. Returns the sessions that still have to be removed.
    pub(super) fn end_link(&mut self, link: LinkId) -> Vec<Place> {
        self.turns.remove(&link);
        self.of_link(link).map(|(place, _)| *place).collect()
    }

    fn of_link(&self, link: LinkId) -> impl Iterator<Item = (&Place, &Subscription)> {
        self.subscriptions.range((link, SessionId(0))..=(link, SessionId(u64::MAX)))
    }

    /// The sessions of a link that wait for events, starting after the last one that [had a turn](Self::takes_turn),
    /// because a few sessions can congest the link again.
    pub(super) fn behind(&self, link: LinkId) -> Vec<Place> {
        let behind = self.of_link(link).filter(|(_, subscription)| subscription.wants_more());
        let mut places: Vec<_> = behind.map(|(place, _)| *place).collect();
        let had_a_turn = places.partition_point(|place| Some(place) <= self.turns.get(&link));
        places.rotate_left(had_a_turn);
        places
    }

    /// Whether this session should be caught up now.
    pub(super) fn takes_turn(&mut self, place: Place) -> bool {
        let wants_more = self.subscriptions.get(&place).is_some_and(Subscription::wants_more);
        if wants_more {
            self.turns.insert(place.0, place);
        }
        wants_more
    }

    /// The subscriptions of the users in these ranges.
    pub(super) fn places_in(&self, ranges: &[KeyRange]) -> Vec<Place> {
        ranges
            .iter()
            .flat_map(|range| self.users.range(keys_of(*range)))
            .flat_map(|(_, places)| places)
            .copied()
            .collect()
    }

    /// Removes all subscriptions.
    pub(super) fn drain(&mut self) -> impl Iterator<Item = (Place, Subscription)> + use<> {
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
    use crate::home::subscription::tests::subscription;

    fn place(link: u64, session: u64) -> Place {
        (LinkId(link), SessionId(session))
    }

    #[test]
    fn the_later_hello_of_a_device_replaces_the_earlier_one() {
        let mut table = Table::default();
        table.enter(place(1, 1), subscription("phone", 10));
        let Entered::In { replaced } = table.enter(place(2, 1), subscription("phone", 20)) else { panic!("refused") };
        assert_eq!(replaced[0].0, place(1, 1));
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn when_the_last_session_or_poll_ended_is_known_for_a_while() {
        let (mut table, key) = (Table::default(), subscription("phone", 10).key);
        table.enter(place(1, 1), subscription("phone", 10));
        table.enter(place(1, 2), subscription("laptop", 10));
        table.remove(place(1, 1));
        assert_eq!(table.went_at(&key), None);
        table.remove(place(1, 2));
        let next_poll = table.went_at(&key).unwrap() + Duration::from_secs(25);
        table.note_polled(key, next_poll);
        table.forget_old(next_poll);
        assert_eq!((table.has(&key), table.went_at(&key)), (false, Some(next_poll)));
        table.forget_old(next_poll + OFFLINE_AFTER_MAX);
        assert_eq!(table.went_at(&key), None);
    }

    #[test]
    fn sessions_take_turns_on_a_link_that_has_room_for_one_at_a_time() {
        let mut table = Table::default();
        for (link, session, device) in [(1, 1, "a"), (1, 2, "b"), (2, 3, "c"), (1, 4, "d")] {
            table.enter(place(link, session), subscription(device, 10));
            table.get_mut(place(link, session)).unwrap().open_at(Useq::ZERO, Useq::ZERO, Useq::new(9), Vec::new());
        }
        let mut first = || table.behind(LinkId(1)).into_iter().find(|place| table.takes_turn(*place));
        assert_eq!([(); 4].map(|()| first().unwrap().1.0), [1, 2, 4, 1]);
    }

    #[test]
    fn an_earlier_hello_that_re_subscribes_last_loses() {
        let mut table = Table::default();
        table.enter(place(2, 1), subscription("phone", 20));
        let mut earlier = subscription("phone", 10);
        earlier.attempt = FIRST_ATTEMPT + 1;
        assert!(matches!(table.enter(place(1, 1), earlier), Entered::TooLate));
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn hellos_at_the_same_time_count_in_the_order_of_their_arrival() {
        let mut table = Table::default();
        table.enter(place(1, 1), subscription("phone", 1_000));
        let mut tied = subscription("phone", 1_000);
        (tied.order.1, tied.attempt) = (7, FIRST_ATTEMPT);
        table.enter(place(1, 2), tied);
        assert!(matches!(table.enter(place(1, 3), subscription("phone", 1_000)), Entered::In { .. }), "a tie");
        assert!(matches!(table.enter(place(2, 1), subscription("phone", 900)), Entered::In { .. }), "a slow clock");
        assert!(matches!(table.enter(place(3, 1), subscription("phone", 500)), Entered::TooLate));
        let mut again = subscription("phone", 890);
        again.attempt = FIRST_ATTEMPT + 1;
        assert!(matches!(table.enter(place(3, 2), again), Entered::TooLate), "it re-subscribes: it was there before");
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn a_later_hello_at_the_same_gateway_wins_though_its_clock_has_jumped_back() {
        let mut table = Table::default();
        table.enter(place(1, 1), subscription("phone", 60_000));
        assert!(matches!(table.enter(place(1, 2), subscription("phone", 1_000)), Entered::In { .. }));
        let mut earlier = subscription("phone", 500);
        earlier.attempt = FIRST_ATTEMPT + 1;
        assert!(matches!(table.enter(place(1, 3), earlier), Entered::TooLate), "it only re-subscribes");
    }

    #[test]
    fn what_a_session_asked_over_an_earlier_link_does_not_take_its_place_from_what_it_asked_since() {
        let mut table = Table::default();
        let asked = |attempt| {
            let mut subscription = subscription("phone", 10);
            subscription.attempt = attempt;
            subscription
        };
        table.enter(place(2, 1), asked(2));
        assert!(matches!(table.enter(place(1, 1), asked(1)), Entered::Outdated));
        assert!(table.get_mut(place(2, 1)).is_some());
        assert!(matches!(table.enter(place(3, 1), asked(3)), Entered::In { .. }));
        assert_eq!(table.len(), 1);
    }

    #[test]
    fn devices_of_a_user_are_independent() {
        let mut table = Table::default();
        table.enter(place(1, 1), subscription("phone", 10));
        table.enter(place(1, 2), subscription("laptop", 5));
        assert_eq!(table.len(), 2);
    }

    #[test]
    fn a_poll_replaces_no_connection_but_the_poll_before_it() {
        let mut table = Table::default();
        table.enter(place(1, 1), subscription("phone", 10));
        let poll = |hello_at| {
            let mut poll = subscription("phone", hello_at);
            poll.stay = Stay::Poll;
            poll
        };
        let Entered::In { replaced } = table.enter(place(1, 2), poll(1_000)) else { panic!("refused") };
        assert!(replaced.is_empty());
        let Entered::In { replaced } = table.enter(place(1, 3), poll(2_000)) else { panic!("refused") };
        assert_eq!(replaced[0].0, place(1, 2));
        let key = subscription("phone", 0).key;
        assert_eq!(table.connection_of(&key, &"phone".parse().unwrap()).unwrap().0, place(1, 1));
    }

    #[test]
    fn whoever_polls_is_there_until_the_next_poll_is_due() {
        let (mut table, key, now) = (Table::default(), subscription("phone", 0).key, Instant::now());
        table.note_polled(key, now + Duration::from_secs(25));
        table.forget_old(now + Duration::from_secs(24));
        assert!(table.has(&key));
        table.forget_old(now + Duration::from_secs(25));
        assert!(!table.has(&key));
    }

    #[test]
    fn a_user_has_so_many_connections_and_a_device_that_comes_again_is_no_further_one() {
        let mut table = Table::new(Some(2));
        // The limit survives a drain, as on a replica that has led before.
        assert_eq!(table.drain().count(), 0);
        for (n, device) in ["phone", "laptop", "phone"].into_iter().enumerate() {
            let entered = table.enter(place(1, n as u64), subscription(device, 1_000 * n as u64));
            assert!(matches!(entered, Entered::In { .. }), "{device}");
        }
        assert!(matches!(table.enter(place(1, 9), subscription("tablet", 9_000)), Entered::TooMany));
        assert_eq!(table.len(), 2);
    }

    #[test]
    fn a_range_has_the_sessions_of_its_users_only() {
        let (mut table, key) = (Table::default(), subscription("phone", 10).key.placement);
        table.enter(place(2, 1), subscription("phone", 10));
        table.enter(place(1, 1), subscription("laptop", 10));
        let own = KeyRange::new(key, u128::from(key.get()) + 1).unwrap();
        assert_eq!(table.places_in(&[own]), [place(2, 1), place(1, 1)]);
        assert_eq!(table.places_in(&KeyRange::ALL.without(own).collect::<Vec<_>>()), []);
        assert_eq!(table.keys().collect::<Vec<_>>(), [key; 2]);
    }

    #[test]
    fn a_broken_link_takes_its_sessions_along() {
        let mut table = Table::default();
        table.enter(place(1, 1), subscription("phone", 10));
        table.enter(place(2, 1), subscription("laptop", 10));
        table.end_link(LinkId(1)).into_iter().for_each(|place| drop(table.remove(place)));
        let mut left = Vec::new();
        table.for_user(&subscription("x", 0).key, |place, _| left.push(place));
        assert_eq!(left, [place(2, 1)]);
    }
}
