//! Tests of acks, keepalives and pings.

use super::*;

#[test]
fn taken_events_are_acked_together_after_200_ms() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event(11), event(12)]);
    rig.take_all();
    rig.advance(Duration::from_millis(199));
    assert_eq!(rig.acks(), Vec::<u64>::new());
    rig.advance(Duration::from_millis(1));
    assert_eq!(rig.acks(), [12]);
    rig.advance(Duration::from_secs(10));
    assert_eq!(rig.acks(), Vec::<u64>::new(), "once");
}

#[test]
fn what_was_not_taken_is_not_acked() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event(11)]);
    rig.emit_all();
    rig.take(1);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), [10]);
}

#[test]
fn many_taken_events_are_acked_at_once() {
    let mut rig = Rig::live(0);
    rig.server((1..=64).map(event));
    rig.take_all();
    assert_eq!(rig.acks(), [64]);
}

#[test]
fn an_ack_is_piggybacked_on_a_command() {
    let mut rig = Rig::live(9);
    rig.server([event(10)]);
    rig.take_all();
    rig.send(1, "bob");
    assert!(
        matches!(&rig.frames[..], [ClientFrame { ack: Some(u), message: ClientMessage::Command { .. } }] if u.get() == 10)
    );
    rig.clear();
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.acks(), Vec::<u64>::new());
}

#[test]
fn entries_of_an_earlier_connection_are_acked_only_when_this_one_sent_them_too() {
    let mut rig = Rig::live(9);
    rig.server([event(10), event(11)]);
    rig.emit_all();
    rig.close(None);
    rig.connect();
    rig.server([welcome("k1", None), event(10)]);
    rig.emit_all();
    rig.take(4);
    rig.clear();
    rig.advance(Duration::from_millis(200));
    assert_eq!(rig.acks(), [10], "the server refuses an ack above what it sent on this connection");
    rig.server([event(11), live(11)]);
    rig.advance(Duration::from_millis(200));
    assert_eq!(rig.acks(), [11]);
}

#[test]
fn acks_are_sent_during_replay_because_the_window_applies_there_too() {
    let mut rig = Rig::live(0);
    rig.close(None);
    rig.connect();
    rig.clear();
    rig.server(std::iter::once(welcome("k1", None)).chain((1..=64).map(event)));
    rig.take_all();
    assert_eq!(rig.acks(), [64]);
}

#[test]
fn the_cursor_is_stored_before_the_ack_is_sent() {
    let mut rig = Rig::live(9);
    rig.server([event(10)]);
    rig.take_all();
    rig.advance(Duration::from_millis(200));
    assert_eq!(rig.records, [Record::Cursor(cursor("k1", 10))]);
}

#[test]
fn an_idle_session_sends_a_keepalive_within_two_heartbeats() {
    let mut rig = Rig::live(9);
    for _ in 0..3 {
        rig.advance(Duration::from_millis(HEARTBEAT_MS));
        rig.server([ServerFrame::KeepAlive]);
        assert_eq!(rig.frames, [ClientFrame { ack: None, message: ClientMessage::KeepAlive }]);
        rig.clear();
    }
}

#[test]
fn the_client_disconnects_after_two_silent_heartbeats() {
    let mut rig = Rig::live(9);
    rig.advance(Duration::from_millis(2 * HEARTBEAT_MS - 1));
    assert_eq!(rig.disconnects, 0);
    rig.advance(Duration::from_millis(1));
    assert_eq!(rig.disconnects, 1);
}

#[test]
fn an_unresponsive_server_is_pinged_and_then_disconnected() {
    let mut rig = Rig::live(9);
    let pings = |rig: &mut Rig| {
        let ping = |frame: &ClientFrame| match frame.message {
            ClientMessage::Command { id, command: Command::Ping } => Some(id),
            _ => None,
        };
        std::mem::take(&mut rig.frames).iter().filter_map(ping).collect::<Vec<_>>()
    };
    rig.input(Input::Send { request: 1, to: SendTarget::User(user("bob")), body: to_body("hi").unwrap(), re: None });
    rig.advance(Duration::from_millis(999));
    assert_eq!(pings(&mut rig), Vec::<u32>::new());
    rig.advance(Duration::from_millis(1));
    assert_eq!(pings(&mut rig), [2]);
    // A cell without a leader responds slowly, but its gateway is alive.
    rig.advance(Duration::from_millis(2_900));
    rig.server([ServerFrame::Answer { id: 2, answer: Answer::Pong { now: rig.now.unix } }]);
    rig.advance(Duration::from_secs(1));
    assert_eq!((pings(&mut rig), rig.disconnects), (vec![3], 0));
    rig.advance(Duration::from_secs(3));
    assert_eq!(rig.disconnects, 1);
}

#[test]
fn closing_acks_what_was_taken() {
    let mut rig = Rig::live(9);
    rig.server([event(10)]);
    rig.take_all();
    rig.input(Input::Close);
    assert_eq!((rig.acks(), rig.disconnects), (vec![10], 1));
    assert_eq!(rig.records, [Record::Cursor(cursor("k1", 10))]);
}

#[test]
fn a_cursor_that_no_ack_will_name_is_stored_too() {
    let mut rig = Rig::new();
    rig.connect();
    rig.go_live_from_snapshot(9);
    rig.clear();
    rig.take_all();
    assert_eq!(rig.records, [Record::Cursor(cursor("k1", 9))], "a snapshot counts as acked");
    rig.server([event(10)]);
    rig.take_all();
    rig.clear();
    rig.close(None);
    assert_eq!(rig.records, [Record::Cursor(cursor("k1", 10))], "and so does what the next hello names");
    rig.reconnect(10);
    rig.take_all();
    assert_eq!(rig.records, [], "once");
}
