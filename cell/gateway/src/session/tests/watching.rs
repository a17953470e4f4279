//! Presence and typing: their routing to homes, and that a session never blocks on them.

use cell_protocol::PresenceView;

use super::*;
use crate::home::Outage;
use crate::session::limits::{
    FLEETING_BACKLOG_MAX, PRESENCE_BURST, PRESENCE_HELD_MS, PRESENCE_MS, STRANDED_LOOK_MS, TYPING_MS, WATCH_ANSWER_MS,
};

fn presence(id: &str, online: bool) -> FromHome {
    FromHome::Presence { session: ID, view: PresenceView { user: user(id), online, seen: None } }
}

/// The watches sent since the last call: the user, and whether the watch was added or removed.
fn asked(rig: &mut Rig) -> Vec<(String, bool)> {
    let asked = rig.home_messages().into_iter().filter_map(|(to, message)| match message {
        ToHome::Watch { session: ID, user, by } if to == user.placement() => Some((user.to_string(), by.is_some())),
        _ => None,
    });
    asked.collect()
}

#[test]
fn a_watch_is_answered_when_all_homes_have_said_how_it_is_and_changes_follow() {
    let mut rig = Rig::live_at(0);
    rig.text(r#"{"t":"watch","id":3,"users":["bob","carol","bob"]}"#);
    assert_eq!(asked(&mut rig), [("bob".into(), true), ("carol".into(), true)]);
    rig.home(presence("bob", true));
    assert!(rig.frames().is_empty());
    rig.home(presence("carol", false));
    let both = json!([{"user": "bob", "on": true}, {"user": "carol", "on": false}]);
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "id": 3, "users": both})]);
    rig.home(presence("bob", true));
    assert!(rig.frames().is_empty(), "a new leader says it again");
    rig.home(presence("bob", false));
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "users": [{"user": "bob", "on": false}]})]);
}

#[test]
fn many_who_come_and_go_are_told_of_together() {
    let mut rig = Rig::live_at(0);
    rig.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    rig.home(presence("bob", false));
    rig.home(presence("carol", false));
    rig.raw_frames();
    for turn in 0..PRESENCE_BURST {
        rig.home(presence("bob", turn % 2 == 0));
        assert_eq!(rig.raw_frames().len(), 1, "{turn}");
    }
    rig.home(presence("bob", true));
    rig.home(presence("carol", true));
    rig.home(presence("bob", false));
    assert!(rig.frames().is_empty());
    rig.pass(PRESENCE_MS);
    let carol = json!([{"user": "carol", "on": true}]);
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "users": carol})], "bob is away again");
    rig.home(presence("bob", true));
    rig.pass(PRESENCE_MS);
    assert_eq!(rig.raw_frames().len(), 1);
}

#[test]
fn a_home_that_says_nothing_is_not_waited_for() {
    let mut rig = Rig::live_at(0);
    rig.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    rig.home(presence("bob", true));
    rig.pass(WATCH_ANSWER_MS);
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "id": 3, "users": [{"user": "bob", "on": true}]})]);
    rig.home(presence("carol", true));
    assert_eq!(rig.raw_frames().len(), 1);
}

#[test]
fn a_home_that_is_down_has_only_a_moment_to_show_that_it_is_back() {
    let mut rig = Rig::live_at(0);
    rig.environment.outage = Arc::new(|home| (home == key("carol")).then_some(Outage(None)));
    rig.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    rig.home(presence("bob", true));
    rig.pass(STRANDED_LOOK_MS - 1);
    assert!(rig.frames().is_empty());
    rig.pass(1);
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "id": 3, "users": [{"user": "bob", "on": true}]})]);
}

#[test]
fn a_later_watch_replaces_the_set_and_the_end_ends_it() {
    let mut rig = Rig::live_at(0);
    rig.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    rig.home_messages();
    rig.text(r#"{"t":"watch","id":4,"users":["carol","dave"]}"#);
    assert_eq!(asked(&mut rig), [("bob".into(), false), ("dave".into(), true)]);
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "id": 3, "users": []})]);
    rig.reset(&[key("dave")]);
    assert_eq!(asked(&mut rig), [("dave".into(), true)]);
    rig.act(Session::gone);
    assert_eq!(asked(&mut rig), [("carol".into(), false), ("dave".into(), false)]);
}

#[test]
fn at_a_full_gateway_a_new_leader_hears_of_a_watch_in_its_turn_and_once() {
    let mut rig = Rig::live_at(0);
    rig.environment.entropy = Arc::new(|| 7_000);
    crate::counters::count(&rig.environment.counters.connections, 50_000);
    rig.text(r#"{"t":"watch","id":3,"users":["bob","carol"]}"#);
    rig.home_messages();
    rig.reset(&[key("bob")]);
    assert_eq!(asked(&mut rig), [("bob".into(), true)], "nothing is known of him yet");
    rig.home(presence("bob", true));
    rig.home(presence("carol", true));
    rig.raw_frames();

    // Within 20 s: 100,000 watches, if all sessions are like this one.
    rig.reset(&[key("bob")]);
    rig.pass(6_999);
    rig.reset(&[key("bob")]);
    rig.home(FromHome::AudienceChanged { session: ID, user: user("bob") });
    rig.home(presence("bob", false));
    assert_eq!((asked(&mut rig), rig.raw_frames()), (vec![], vec![]), "a former home's word does not count");
    rig.pass(1);
    assert_eq!(asked(&mut rig), [("bob".into(), true)]);
    rig.home(presence("bob", false));
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "users": [{"user": "bob", "on": false}]})]);
    rig.pass(10_000);
    assert_eq!(asked(&mut rig), []);
}

#[test]
fn typing_goes_by_the_conversations_home_to_those_of_its_members_and_not_too_often() {
    let mut rig = Rig::live_at(0);
    let typing = json!({"t": "typing", "conv": with_bob().to_string()}).to_string();
    rig.text(&typing);
    rig.text(&typing);
    let to_home = ToHome::Typing { session: ID, user: user("alice"), conversation: with_bob() };
    assert_eq!(rig.home_messages(), [(with_bob().home(), to_home)]);
    rig.pass(TYPING_MS);
    rig.text(&typing);
    assert_eq!(rig.home_messages().len(), 1);
    assert!(rig.frames().is_empty());
}

#[test]
fn a_client_that_has_much_to_read_is_not_told_who_types() {
    let mut rig = Rig::live_at(0);
    let typing = || FromHome::Typing { session: ID, conversation: with_bob(), from: user("bob") };
    rig.home(typing());
    assert_eq!(rig.raw_frames(), [json!({"t": "typing", "conv": with_bob().to_string(), "from": "bob"})]);
    rig.outputs.frames = vec![b' '; FLEETING_BACKLOG_MAX + 1];
    rig.home(typing());
    assert_eq!(rig.outputs.frames.len(), FLEETING_BACKLOG_MAX + 1);
}

#[test]
fn a_client_that_has_much_to_read_is_told_later_who_went() {
    let mut rig = Rig::live_at(0);
    rig.text(r#"{"t":"watch","id":3,"users":["bob"]}"#);
    rig.home(presence("bob", true));
    rig.outputs.frames = vec![b' '; FLEETING_BACKLOG_MAX + 1];
    rig.home(presence("bob", false));
    rig.pass(PRESENCE_HELD_MS);
    assert_eq!(std::mem::take(&mut rig.outputs.frames).len(), FLEETING_BACKLOG_MAX + 1);
    rig.pass(PRESENCE_HELD_MS);
    assert_eq!(rig.raw_frames(), [json!({"t": "pres", "users": [{"user": "bob", "on": false}]})]);
}
