//! Tests of mailbox events: order, gaps and duplicates.

use super::*;
use crate::session::feed::FEED_LEN_MAX;

#[test]
fn events_are_emitted_in_order_and_duplicates_are_dropped() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event(11), event(10), event(11), event(12)]);
    assert_eq!(messages(&rig.take_all()), [10, 11, 12]);
}

#[test]
fn nothing_is_emitted_across_a_gap_and_the_session_resumes_before_it() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event(12), event(13)]);
    assert_eq!(messages(&rig.take_all()), [10]);
    assert_eq!(rig.disconnects, 1);
    rig.connect();
    assert_eq!(rig.hello().resume, Some(cursor("k1", 10)));
    rig.server([welcome("k1", None), event(11), event(12), event(13), live(13)]);
    assert_eq!(messages(&rig.take_all()), [11, 12, 13]);
}

#[test]
fn an_event_with_n_covers_the_superseded_numbers() {
    let mut rig = Rig::live(9);
    let read = EventKind::Read { conversation: conversation("bob"), user: user("bob"), upto: Cseq::new(4) };
    rig.server([event_of(14, 5, read.clone()), event_of(20, 5, read)]);
    assert_eq!(rig.take_all().len(), 2, "10 to 14, then the gap at 15");
    assert_eq!(rig.disconnects, 1);
}

#[test]
fn emitted_but_untaken_events_are_replayed_but_not_emitted_twice() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event(11), event(12)]);
    assert_eq!(messages(&rig.emit_all()), [10, 11, 12]);
    rig.take(1);
    rig.close(None);
    rig.clear();
    rig.connect();
    assert_eq!(rig.hello().resume, Some(cursor("k1", 10)), "a resume acks, so it names only what was taken");
    rig.server([welcome("k1", None), event(11), event(12), event(13), live(13)]);
    assert_eq!(messages(&rig.emit_all()), [13]);
}

#[test]
fn a_snapshot_counts_as_acked_and_later_events_only_when_taken() {
    let mut rig = Rig::new();
    rig.connect();
    rig.server([welcome("k1", Some(WhyFresh::New)), snapshot(9), event(10), live(10)]);
    rig.emit_all();
    rig.close(None);
    rig.connect();
    assert_eq!(rig.hello().resume, Some(cursor("k1", 9)));
    assert!(!rig.records.iter().any(|record| matches!(record, Record::Cursor(_))), "nothing was taken yet");
}

#[test]
fn the_session_is_not_live_before_all_events_have_arrived() {
    let mut rig = Rig::live(9);
    rig.close(None);
    rig.connect();
    rig.server([welcome("k1", None), event(10), live(11)]);
    assert_eq!(rig.disconnects, 1);
    assert!(!rig.take_all().contains(&Update::Live));
}

#[test]
fn events_before_the_snapshot_are_rejected() {
    let mut rig = Rig::new();
    rig.connect();
    rig.server([welcome("k1", Some(WhyFresh::New)), event(1), snapshot(1)]);
    assert_eq!(rig.disconnects, 1);
    assert_eq!(messages(&rig.take_all()), Vec::<u64>::new());
}

#[test]
fn unknown_kinds_are_skipped_and_acked() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event_of(11, 1, EventKind::Unknown)]);
    assert_eq!(messages(&rig.take_all()), [10]);
    rig.advance(Duration::from_millis(200));
    assert_eq!(rig.acks(), [11]);
}

#[test]
fn a_slow_application_pauses_reading_without_a_disconnect() {
    let mut rig = Rig::live(0);
    rig.server((1..=FEED_LEN_MAX as u64).map(event));
    assert!(!rig.session.wants_text());
    rig.advance(Duration::from_secs(300));
    assert_eq!(rig.disconnects, 0, "what is not read says nothing about the server");
    rig.take_all();
    assert!(rig.session.wants_text());
}

#[test]
fn typing_and_presence_displace_neither_live_nor_each_users_last_state() {
    let mut rig = Rig::new();
    rig.connect();
    rig.go_live_from_snapshot(9);
    let seen = |name: &str, online| cell_protocol::PresenceView { user: user(name), online, seen: None };
    rig.server([ServerFrame::Presence { users: vec![seen("carol", false)] }]);
    for round in 0..100 {
        rig.server([ServerFrame::Typing { conversation: conversation("bob"), from: user("bob") }]);
        rig.server([ServerFrame::Presence { users: vec![seen("bob", round % 2 == 1)] }]);
    }
    let mut events = rig.take_all();
    events.retain(|event| !matches!(event, Update::Typing { .. }));
    let users = vec![seen("carol", false), seen("bob", true)];
    assert_eq!(events[2..], [Update::Live, Update::Presence { users }]);
}
