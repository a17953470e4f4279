//! Tests which notifications watchers receive, and when.

use std::sync::Mutex;

use cell_gateway::home::SessionId;

use super::*;

/// The notifications that watchers received, such as `bob on`.
#[derive(Default)]
struct Recorder(Mutex<Vec<String>>);

impl ReplySink for Recorder {
    fn push(&self, message: FromHome) {
        let line = match message {
            FromHome::Presence { view, .. } => {
                let seen = if view.seen.is_some() { ", seen before" } else { "" };
                format!("{} {}{seen}", view.user, if view.online { "on" } else { "off" })
            }
            FromHome::AudienceChanged { session, user } => format!("{} asks for {user} again", session.0),
            _ => panic!("no presence: {message:?}"),
        };
        self.0.lock().unwrap().push(line);
    }
}

struct Fixture {
    presence: Presence,
    received: Arc<Recorder>,
    now: Moment,
}

impl Fixture {
    fn new() -> Self {
        let now = Moment { instant: Instant::now(), wall: Timestamp::from_millis(1_000) };
        Self { presence: Presence::default(), received: Arc::default(), now }
    }

    /// Watches at a home that has just taken over.
    fn watch(&mut self, session: u64, is_connected: bool) -> Vec<String> {
        self.watch_with_state(session, if is_connected { Connected::Now } else { Connected::Until(self.now.instant) })
    }

    fn watch_with_state(&mut self, session: u64, connected: Connected) -> Vec<String> {
        let watcher = ((LinkId(1), SessionId(session)), self.received.clone() as Arc<dyn ReplySink>);
        self.presence.watch(watcher, "bob".parse().unwrap(), (connected, None), self.now);
        self.received()
    }

    fn pass(&mut self, secs: u64, is_connected: bool) -> Vec<String> {
        self.now.instant += Duration::from_secs(secs);
        self.parts_of_pass(true, is_connected);
        self.received()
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
            let watcher = ((LinkId(link), SessionId(1)), self.received.clone() as Arc<dyn ReplySink>);
            self.presence.watch(watcher, format!("u{number}").parse().unwrap(), (Connected::Now, None), self.now);
        }
        self.received();
    }

    fn received(&self) -> Vec<String> {
        std::mem::take(&mut *self.received.0.lock().unwrap())
    }
}

#[test]
fn a_user_is_online_at_once_and_offline_only_after_a_delay() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.watch(1, true), ["bob on"]);
    assert!(fixture.pass(1, false).is_empty());
    assert!(fixture.pass(29, false).is_empty());
    assert_eq!(fixture.pass(11, false), ["bob off, seen before"]);
    assert!(fixture.pass(60, false).is_empty(), "once");
    assert_eq!(fixture.pass(1, true), ["bob on"]);
}

#[test]
fn a_quick_reconnect_causes_no_notification() {
    let mut fixture = Fixture::new();
    fixture.watch(1, true);
    fixture.pass(1, false);
    assert!(fixture.pass(20, true).is_empty());
    assert!(fixture.pass(1, false).is_empty() && fixture.pass(25, false).is_empty());
}

#[test]
fn a_new_leader_does_not_report_reconnecting_users_as_offline() {
    let mut fixture = Fixture::new();
    assert!(fixture.watch(1, false).is_empty());
    assert!(fixture.pass(5, false).is_empty());
    assert_eq!(fixture.pass(1, true), ["bob on"]);
}

#[test]
fn the_delay_counts_from_the_disconnect_and_not_from_the_watch() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.watch_with_state(1, Connected::LongAgo), ["bob off"]);
    let mut fixture = Fixture::new();
    let disconnected = Connected::Until(fixture.now.instant);
    fixture.pass(29, false);
    assert!(fixture.watch_with_state(1, disconnected).is_empty());
    assert_eq!(fixture.pass(11, false), ["bob off"]);
}

#[test]
fn an_erased_users_last_seen_time_is_not_sent() {
    let mut fixture = Fixture::new();
    fixture.watch(1, true);
    fixture.pass(1, false);
    fixture.presence.forget_seen(&"bob".parse::<UserId>().unwrap().key());
    assert_eq!(fixture.pass(60, false), ["bob off"]);
}

#[test]
fn a_former_home_reports_no_user_as_offline_and_redirects_late_watchers() {
    let mut fixture = Fixture::new();
    fixture.watch(1, false);
    fixture.parts_of_pass(true, false);
    assert!(fixture.received().is_empty());
    fixture.parts_of_pass(false, false);
    assert_eq!(fixture.received(), ["1 asks for bob again"]);
    assert!(fixture.pass(60, false).is_empty());
}

#[test]
fn a_held_watcher_receives_only_requests_to_watch_again() {
    let (mut fixture, bob) = (Fixture::new(), "bob".parse::<UserId>().unwrap());
    fixture.watch(1, true);
    fixture.presence.hold(((LinkId(1), SessionId(1)), fixture.received.clone()), bob.clone());
    assert!(
        fixture.pass(1, false).is_empty() && fixture.pass(60, false).is_empty() && fixture.pass(1, true).is_empty()
    );
    fixture.presence.audience_changed(&bob.key());
    fixture.parts_of_pass(false, true);
    assert_eq!(fixture.received(), ["1 asks for bob again"; 2]);
}

#[test]
fn the_watchers_of_a_large_range_are_redirected_in_batches() {
    let mut fixture = Fixture::new();
    for number in 0..REDIRECTS_MAX + 3 {
        let unauthorized = ((LinkId(1), SessionId(1)), fixture.received.clone() as Arc<dyn ReplySink>);
        fixture.presence.deny(unauthorized, format!("u{number}").parse().unwrap());
    }
    fixture.received();
    let redirected = [true, false, true, true].map(|is_here| {
        fixture.parts_of_pass(is_here, true);
        fixture.received().len()
    });
    assert_eq!(redirected, [0, REDIRECTS_MAX, 3, 0], "also if the range is back");
}

#[test]
fn only_the_watchers_of_an_incoming_range_watch_again() {
    let mut fixture = Fixture::new();
    fixture.watch_many(3, 1);
    fixture.watch(1, true);
    fixture.presence.redirect(KeyRange::of_slice("bob".parse::<UserId>().unwrap().placement().slice()));
    assert_eq!(fixture.received(), ["1 asks for bob again"]);
}

#[test]
fn a_large_pass_runs_in_batches_and_skips_no_user() {
    let mut fixture = Fixture::new();
    fixture.watch_many(3 * PASS_BATCH_LEN, 1);
    assert_eq!(fixture.parts_of_pass(true, false), 3);
    assert_eq!(fixture.pass(60, false).len(), 3 * PASS_BATCH_LEN);
}

#[test]
fn a_link_that_closes_during_a_pass_is_removed_by_the_next_one() {
    let mut fixture = Fixture::new();
    [1, 2].into_iter().for_each(|link| fixture.watch_many(2 * PASS_BATCH_LEN, link));
    let middle = fixture.presence.pass(UserKey::FIRST, |_| true, |_| true, fixture.now).unwrap();
    fixture.presence.forget_link(LinkId(1));
    assert_eq!(fixture.presence.pass(middle, |_| true, |_| true, fixture.now), None);
    assert!(fixture.parts_of_pass(true, false) > 2, "watchers are work as well");
    assert_eq!(fixture.pass(60, false).len(), 2 * PASS_BATCH_LEN, "those of the other link");
}

#[test]
fn a_later_watcher_gets_the_current_state_and_a_removed_one_gets_nothing() {
    let mut fixture = Fixture::new();
    fixture.watch(1, true);
    assert_eq!(fixture.watch(2, true), ["bob on"]);
    fixture.presence.forget((LinkId(1), SessionId(1)), &"bob".parse::<UserId>().unwrap().key());
    fixture.pass(1, false);
    assert_eq!(fixture.pass(60, false), ["bob off, seen before"]);
    fixture.presence.forget_link(LinkId(1));
    fixture.pass(1, true);
    assert!(fixture.presence.watched.is_empty());
}

#[test]
fn an_unauthorized_watcher_sees_the_same_whatever_the_user_does() {
    let mut fixture = Fixture::new();
    fixture.watch(1, true);
    let watcher =
        |fixture: &Fixture, session| ((LinkId(1), SessionId(session)), fixture.received.clone() as Arc<dyn ReplySink>);
    let bob: UserId = "bob".parse().unwrap();
    fixture.presence.deny(watcher(&fixture, 2), bob.clone());
    assert_eq!(fixture.received(), ["bob off"]);
    assert!(fixture.pass(1, false).is_empty());
    assert_eq!(fixture.pass(60, false), ["bob off, seen before"], "one who may");
    fixture.presence.audience_changed(&bob.key());
    assert_eq!(fixture.received(), ["1 asks for bob again", "2 asks for bob again"]);
    fixture.presence.deny(watcher(&fixture, 1), bob);
    assert_eq!(fixture.received(), ["bob off"]);
    assert!(fixture.pass(1, true).is_empty());
    assert_eq!(fixture.watch(2, true), ["bob on"]);
    fixture.presence.forget_link(LinkId(1));
    fixture.pass(1, true);
    assert!(fixture.presence.watched.is_empty());
}
