//! Presence and typing: their routing to homes, and that a session never blocks on them.

use cell_protocol::PresenceView;

use super::*;
use crate::home::Outage;
use crate::session::limits::{
    EPHEMERAL_BACKLOG_MAX, PRESENCE_BURST, PRESENCE_HELD_MS, PRESENCE_MS, STRANDED_CHECK_MS, TYPING_MS,
    WATCH_TIMEOUT_MS,
};

fn presence(id: &str, online: bool) -> FromHome {
    FromHome::Presence { session: ID, view: PresenceView { user: user(id), online, seen: None } }
}

/// The watches sent since the last call: the user, and whether the watch was added or removed.
fn watches(fixture: &mut Fixture) -> Vec<(String, bool)> {
    let watches = fixture.home_messages().into_iter().filter_map(|(to, message)| match message {
        ToHome::Watch { session: ID, user, by } if to == user.placement() => Some((user.to_string(), by.is_some())),
        _ => None,
    });
    watches.collect()
}

#[test]
fn a_watch_is_answered_when_all_homes_have_responded_and_changes_follow() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(r#"{"t":"watch","id":3,"users":["bob","carol","bob"]}"#);
    assert_eq!(watches(&mut fixture), [("bob".into(), true), ("carol".into(), true)]);
    fixture.home(presence("bob", true));
    assert!(fixture.frames().is_empty());
    fixture.home(presence("carol", false));
    let both = json!([{"user": "bob", "on": true}, {"user": "carol", "on": false}]);
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "id": 3, "users": both})]);
    fixture.home(presence("bob", true));
    assert!(fixture.frames().is_empty(), "a new leader says it again");
    fixture.home(presence("bob", false));
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "users": [{"user": "bob", "on": false}]})]);
}

#[test]
fn frequent_presence_changes_are_batched() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    fixture.home(presence("bob", false));
    fixture.home(presence("carol", false));
    fixture.raw_frames();
    for turn in 0..PRESENCE_BURST {
        fixture.home(presence("bob", turn % 2 == 0));
        assert_eq!(fixture.raw_frames().len(), 1, "{turn}");
    }
    fixture.home(presence("bob", true));
    fixture.home(presence("carol", true));
    fixture.home(presence("bob", false));
    assert!(fixture.frames().is_empty());
    fixture.advance(PRESENCE_MS);
    let carol = json!([{"user": "carol", "on": true}]);
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "users": carol})], "bob is away again");
    fixture.home(presence("bob", true));
    fixture.advance(PRESENCE_MS);
    assert_eq!(fixture.raw_frames().len(), 1);
}

#[test]
fn a_silent_home_is_not_waited_for() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    fixture.home(presence("bob", true));
    fixture.advance(WATCH_TIMEOUT_MS);
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "id": 3, "users": [{"user": "bob", "on": true}]})]);
    fixture.home(presence("carol", true));
    assert_eq!(fixture.raw_frames().len(), 1);
}

#[test]
fn a_home_that_is_down_has_only_a_moment_to_show_that_it_is_back() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.outage = Arc::new(|home| (home == key("carol")).then_some(Outage(None)));
    fixture.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    fixture.home(presence("bob", true));
    fixture.advance(STRANDED_CHECK_MS - 1);
    assert!(fixture.frames().is_empty());
    fixture.advance(1);
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "id": 3, "users": [{"user": "bob", "on": true}]})]);
}

#[test]
fn a_later_watch_replaces_the_set_and_a_disconnect_clears_it() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    fixture.home_messages();
    fixture.text(r#"{"t":"watch","id":4,"users":["carol","dave"]}"#);
    assert_eq!(watches(&mut fixture), [("bob".into(), false), ("dave".into(), true)]);
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "id": 3, "users": []})]);
    fixture.reset(&[key("dave")]);
    assert_eq!(watches(&mut fixture), [("dave".into(), true)]);
    fixture.act(Session::disconnected);
    assert_eq!(watches(&mut fixture), [("carol".into(), false), ("dave".into(), false)]);
}

#[test]
fn a_full_gateway_repeats_a_watch_to_a_new_leader_once_after_a_delay() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.entropy = Arc::new(|| 7_000);
    crate::counters::count(&fixture.environment.counters.connections, 50_000);
    fixture.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    fixture.home_messages();
    fixture.reset(&[key("bob")]);
    assert_eq!(watches(&mut fixture), [("bob".into(), true)], "nothing is known of him yet");
    fixture.home(presence("bob", true));
    fixture.home(presence("carol", true));
    fixture.raw_frames();

    // Within 20 s: 100,000 watches, if all sessions are like this one.
    fixture.reset(&[key("bob")]);
    fixture.advance(6_999);
    fixture.reset(&[key("bob")]);
    fixture.home(FromHome::AudienceChanged { session: ID, user: user("bob") });
    fixture.home(presence("bob", false));
    assert_eq!((watches(&mut fixture), fixture.raw_frames()), (vec![], vec![]), "a former home's word does not count");
    fixture.advance(1);
    assert_eq!(watches(&mut fixture), [("bob".into(), true)]);
    fixture.home(presence("bob", false));
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "users": [{"user": "bob", "on": false}]})]);
    fixture.advance(10_000);
    assert_eq!(watches(&mut fixture), []);
}

#[test]
fn typing_goes_by_the_conversations_home_to_those_of_its_members_and_not_too_often() {
    let mut fixture = Fixture::live_at(0);
    let typing = json!({"t": "typing", "conv": with_bob().to_string()}).to_string();
    fixture.text(&typing);
    fixture.text(&typing);
    let to_home = ToHome::Typing { session: ID, user: user("alice"), conversation: with_bob() };
    assert_eq!(fixture.home_messages(), [(with_bob().home(), to_home)]);
    fixture.advance(TYPING_MS);
    fixture.text(&typing);
    assert_eq!(fixture.home_messages().len(), 1);
    assert!(fixture.frames().is_empty());
}

#[test]
fn a_client_with_a_backlog_gets_no_typing_notifications() {
    let mut fixture = Fixture::live_at(0);
    let typing = || FromHome::Typing { session: ID, conversation: with_bob(), from: user("bob") };
    fixture.home(typing());
    assert_eq!(fixture.raw_frames(), [json!({"t": "typing", "conv": with_bob().to_string(), "from": "bob"})]);
    fixture.outputs.frames = vec![b' '; EPHEMERAL_BACKLOG_MAX + 1];
    fixture.home(typing());
    assert_eq!(fixture.outputs.frames.len(), EPHEMERAL_BACKLOG_MAX + 1);
}

#[test]
fn a_client_with_a_backlog_gets_presence_changes_later() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(r#"{"t":"watch","id":3,"users":["bob"]}"#);
    fixture.home(presence("bob", true));
    fixture.outputs.frames = vec![b' '; EPHEMERAL_BACKLOG_MAX + 1];
    fixture.home(presence("bob", false));
    fixture.advance(PRESENCE_HELD_MS);
    assert_eq!(std::mem::take(&mut fixture.outputs.frames).len(), EPHEMERAL_BACKLOG_MAX + 1);
    fixture.advance(PRESENCE_HELD_MS);
    assert_eq!(fixture.raw_frames(), [json!({"t": "pres", "users": [{"user": "bob", "on": false}]})]);
}
