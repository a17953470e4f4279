//! Tests which notifications watchers receive, and when.

use std::sync::Mutex;

use cell_gateway::home::SessionId;

use super::*;

/// The notifications that watchers received, such as `bob on`.
#[derive(Default)]
struct Heard(Mutex<Vec<String>>);

impl Outlet for Heard {
    fn push(&self, message: FromHome) {
        let said = match message {
            FromHome::Presence { view, .. } => {
                let seen = if view.seen.is_some() { ", seen before" } else { "" };
                format!("{} {}{seen}", view.user, if view.online { "on" } else { "off" })
            }
            FromHome::AudienceChanged { session, user } => format!("{} asks for {user} again", session.0),
            _ => panic!("no presence: {message:?}"),
        };
        self.0.lock().unwrap().push(said);
    }
}

struct World {
    presence: Presence,
    heard: Arc<Heard>,
    now: Moment,
}

impl World {
    fn new() -> Self {
        let now = Moment { instant: Instant::now(), wall: Timestamp::from_millis(1_000) };
        Self { presence: Presence::default(), heard: Arc::default(), now }
    }

    /// Watches at a home that has just taken over.
    fn watch(&mut self, session: u64, is_connected: bool) -> Vec<String> {
        self.watch_one_who_was(session, if is_connected { Connected::Now } else { Connected::Until(self.now.instant) })
    }

    fn watch_one_who_was(&mut self, session: u64, connected: Connected) -> Vec<String> {
        let watcher = ((LinkId(1), SessionId(session)), self.heard.clone() as Arc<dyn Outlet>);
        self.presence.watch(watcher, "bob".parse().unwrap(), (connected, None), self.now);
        self.heard()
    }

    fn pass(&mut self, secs: u64, is_connected: bool) -> Vec<String> {
        self.now.instant += Duration::from_secs(secs);
        self.parts_of_pass(true, is_connected);
        self.heard()
    }

    fn parts_of_pass(&mut self, is_here: bool, is_connected: bool) -> usize {
        let (mut parts, mut next) = (0, Some(UserKey::FIRST));
        while let Some(from) = next {
            (parts, next) = (parts + 1, self.presence.pass(from, |_| is_here, |_| is_connected, self.now));
        }
        parts
    }

    /// Watches `users` users over this link.
    fn watch_many(&mut self, users: usize, link: u64) {
        for number in 0..users {
            let watcher = ((LinkId(link), SessionId(1)), self.heard.clone() as Arc<dyn Outlet>);
            self.presence.watch(watcher, format!("u{number}").parse().unwrap(), (Connected::Now, None), self.now);
        }
        self.heard();
    }

    fn heard(&self) -> Vec<String> {
        std::mem::take(&mut *self.heard.0.lock().unwrap())
    }
}

#[test]
fn whoever_is_connected_is_online_at_once_and_offline_only_after_a_while() {
    let mut world = World::new();
    assert_eq!(world.watch(1, true), ["bob on"]);
    assert!(world.pass(1, false).is_empty());
    assert!(world.pass(29, false).is_empty());
    assert_eq!(world.pass(11, false), ["bob off, seen before"]);
    assert!(world.pass(60, false).is_empty(), "once");
    assert_eq!(world.pass(1, true), ["bob on"]);
}

#[test]
fn a_reconnect_in_between_says_nothing() {
    let mut world = World::new();
    world.watch(1, true);
    world.pass(1, false);
    assert!(world.pass(20, true).is_empty());
    assert!(world.pass(1, false).is_empty() && world.pass(25, false).is_empty());
}

#[test]
fn a_new_leader_does_not_call_those_offline_who_are_on_their_way_to_it() {
    let mut world = World::new();
    assert!(world.watch(1, false).is_empty());
    assert!(world.pass(5, false).is_empty());
    assert_eq!(world.pass(1, true), ["bob on"]);
}

#[test]
fn the_time_counts_from_when_somebody_went_and_not_from_when_somebody_asks() {
    let mut world = World::new();
    assert_eq!(world.watch_one_who_was(1, Connected::LongAgo), ["bob off"]);
    let mut world = World::new();
    let went = Connected::Until(world.now.instant);
    world.pass(29, false);
    assert!(world.watch_one_who_was(1, went).is_empty());
    assert_eq!(world.pass(11, false), ["bob off"]);
}

#[test]
fn nobody_hears_when_an_erased_user_was_there() {
    let mut world = World::new();
    world.watch(1, true);
    world.pass(1, false);
    world.presence.forget_seen(&"bob".parse::<UserId>().unwrap().key());
    assert_eq!(world.pass(60, false), ["bob off"]);
}

#[test]
fn a_former_home_calls_nobody_offline_and_has_late_watchers_ask_again() {
    let mut world = World::new();
    world.watch(1, false);
    world.parts_of_pass(true, false);
    assert!(world.heard().is_empty());
    world.parts_of_pass(false, false);
    assert_eq!(world.heard(), ["1 asks for bob again"]);
    assert!(world.pass(60, false).is_empty());
}

#[test]
fn whoever_is_not_known_to_be_allowed_hears_nothing_but_when_to_ask_again() {
    let (mut world, bob) = (World::new(), "bob".parse::<UserId>().unwrap());
    world.watch(1, true);
    world.presence.hold(((LinkId(1), SessionId(1)), world.heard.clone()), bob.clone());
    assert!(world.pass(1, false).is_empty() && world.pass(60, false).is_empty() && world.pass(1, true).is_empty());
    world.presence.audience_changed(&bob.key());
    world.parts_of_pass(false, true);
    assert_eq!(world.heard(), ["1 asks for bob again"; 2]);
}

#[test]
fn the_watchers_of_a_large_range_are_sent_away_some_at_a_time() {
    let mut world = World::new();
    for number in 0..SENT_AWAY_MAX + 3 {
        let stranger = ((LinkId(1), SessionId(1)), world.heard.clone() as Arc<dyn Outlet>);
        world.presence.turn_away(stranger, format!("u{number}").parse().unwrap());
    }
    world.heard();
    let sent_away = [true, false, true, true].map(|is_here| {
        world.parts_of_pass(is_here, true);
        world.heard().len()
    });
    assert_eq!(sent_away, [0, SENT_AWAY_MAX, 3, 0], "also if the range is back");
}

#[test]
fn only_the_watchers_of_a_range_that_has_come_ask_again() {
    let mut world = World::new();
    world.watch_many(3, 1);
    world.watch(1, true);
    world.presence.send_away(KeyRange::of_slice("bob".parse::<UserId>().unwrap().placement().slice()));
    assert_eq!(world.heard(), ["1 asks for bob again"]);
}

#[test]
fn a_pass_over_many_has_parts_and_leaves_nobody_out() {
    let mut world = World::new();
    world.watch_many(3 * PASSED_AT_A_TIME, 1);
    assert_eq!(world.parts_of_pass(true, false), 3);
    assert_eq!(world.pass(60, false).len(), 3 * PASSED_AT_A_TIME);
}

#[test]
fn a_link_that_ends_in_the_middle_of_a_pass_is_gone_after_the_next_one() {
    let mut world = World::new();
    [1, 2].into_iter().for_each(|link| world.watch_many(2 * PASSED_AT_A_TIME, link));
    let middle = world.presence.pass(UserKey::FIRST, |_| true, |_| true, world.now).unwrap();
    world.presence.forget_link(LinkId(1));
    assert_eq!(world.presence.pass(middle, |_| true, |_| true, world.now), None);
    assert!(world.parts_of_pass(true, false) > 2, "watchers are work as well");
    assert_eq!(world.pass(60, false).len(), 2 * PASSED_AT_A_TIME, "those of the other link");
}

#[test]
fn whoever_watches_later_hears_what_is_known_and_whoever_left_hears_nothing() {
    let mut world = World::new();
    world.watch(1, true);
    assert_eq!(world.watch(2, true), ["bob on"]);
    world.presence.forget((LinkId(1), SessionId(1)), &"bob".parse::<UserId>().unwrap().key());
    world.pass(1, false);
    assert_eq!(world.pass(60, false), ["bob off, seen before"]);
    world.presence.forget_link(LinkId(1));
    world.pass(1, true);
    assert!(world.presence.watched.is_empty());
}

#[test]
fn whoever_may_not_know_hears_the_same_whatever_the_user_does() {
    let mut world = World::new();
    world.watch(1, true);
    let watcher = |world: &World, session| ((LinkId(1), SessionId(session)), world.heard.clone() as Arc<dyn Outlet>);
    let bob: UserId = "bob".parse().unwrap();
    world.presence.turn_away(watcher(&world, 2), bob.clone());
    assert_eq!(world.heard(), ["bob off"]);
    assert!(world.pass(1, false).is_empty());
    assert_eq!(world.pass(60, false), ["bob off, seen before"], "one who may");
    world.presence.audience_changed(&bob.key());
    assert_eq!(world.heard(), ["1 asks for bob again", "2 asks for bob again"]);
    world.presence.turn_away(watcher(&world, 1), bob);
    assert_eq!(world.heard(), ["bob off"]);
    assert!(world.pass(1, true).is_empty());
    assert_eq!(world.watch(2, true), ["bob on"]);
    world.presence.forget_link(LinkId(1));
    world.pass(1, true);
    assert!(world.presence.watched.is_empty());
}
