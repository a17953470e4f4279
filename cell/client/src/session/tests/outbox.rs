//! Tests of the outbox: a send is persisted before it is transmitted, and retried until it completes.

use super::*;
use crate::error::SendFailure;
use crate::session::{OUTBOX_LEN_MAX, SENDS_IN_FLIGHT_MAX};

#[test]
fn a_send_is_persisted_before_it_is_transmitted() {
    let mut rig = Rig::live(9);
    rig.session
        .handle(rig.now, Input::Send { request: 1, to: user("bob").into(), body: to_body("hi").unwrap(), re: None });
    let outputs = rig.session.take_outputs(rig.now);
    let [Output::Persist { records, synced: true }, Output::Transmit(_), Output::InOutbox { request: 1, mid }] =
        &outputs[..]
    else {
        panic!("{outputs:?}")
    };
    let tried = Some(rig.now.unix);
    let send = SavedSend { mid: *mid, to: user("bob").into(), body: to_body("hi").unwrap(), re: None, tried };
    assert_eq!(records[..], [Record::Send(send)]);
}

#[test]
fn sends_that_arrive_together_share_one_write() {
    let mut rig = Rig::live(9);
    for request in 1..=10 {
        rig.session
            .handle(rig.now, Input::Send { request, to: user("bob").into(), body: to_body("hi").unwrap(), re: None });
    }
    let outputs = rig.session.take_outputs(rig.now);
    let persists = outputs.iter().filter(|output| matches!(output, Output::Persist { .. })).count();
    let messages = outputs.iter().filter(|output| matches!(output, Output::Transmit(_))).count();
    assert_eq!((persists, messages), (1, 1));
}

#[test]
fn an_answered_send_leaves_the_outbox() {
    let mut rig = Rig::live(9);
    rig.send(1, "bob");
    let id = rig.sends()[0].0;
    rig.clear();
    rig.ok(id, 5);
    let mid = rig.mid(1);
    assert!(matches!(rig.records[..], [Record::Write(_), Record::Done(done)] if done == mid), "its copy comes first");
    let sent = Sent { mid, conversation: conversation("bob"), cseq: Cseq::new(5), ts: Timestamp::from_millis(1) };
    assert!(matches!(rig.sent[..], [(1, Ok(got))] if got == sent));
    rig.close(None);
    rig.reconnect(9);
    assert_eq!(rig.sends(), []);
}

#[test]
fn sends_wait_for_live() {
    let mut rig = Rig::new();
    rig.send(1, "bob");
    assert_eq!(rig.in_outbox.len(), 1, "durable without a connection");
    assert!(matches!(&rig.records[..], [Record::Send(send)] if send.tried.is_none()));
    rig.connect();
    rig.server([welcome("k1", Some(WhyFresh::New)), snapshot(0)]);
    assert_eq!(rig.sends(), []);
    rig.clear();
    rig.server([live(0)]);
    assert_eq!(rig.sends(), [(1, 1, None)]);
    assert_eq!(rig.records, [Record::Tried { mid: rig.mid(1), at: rig.now.unix }], "kept before it goes out");
}

#[test]
fn unacknowledged_sends_are_retried_with_the_same_mid_after_live() {
    let mut rig = Rig::live(9);
    rig.send(1, "bob");
    rig.send(2, "bob");
    assert_eq!(rig.sends(), [(1, 1, None), (2, 2, Some(1))]);
    rig.ok(1, 5);
    rig.close(None);
    rig.connect();
    rig.server([welcome("k1", None)]);
    assert_eq!(rig.sends(), []);
    rig.server([live(9)]);
    assert_eq!(rig.sends(), [(1, 2, None)]);
}

#[test]
fn sends_from_a_crashed_process_are_transmitted_in_order() {
    let tried = Some(Timestamp::from_millis(1_790_000_000_000 - 5));
    let saved = Saved { sends: [saved_send(2, tried), saved_send(1, None)].into(), ..Saved::default() };
    let mut rig = Rig::with(saved, |_| {});
    rig.in_outbox = vec![(20, MessageId::from_u128(2)), (10, MessageId::from_u128(1))];
    rig.connect();
    rig.go_live_from_snapshot(0);
    assert_eq!(rig.sends(), [(1, 20, None), (2, 10, Some(20))]);
}

#[test]
fn an_own_message_in_the_mailbox_completes_its_send_even_if_the_ok_was_lost() {
    let mut rig = Rig::live(9);
    rig.send(1, "bob");
    rig.close(None);
    rig.connect();
    let own = message("alice", 5, rig.mid(1).as_u128());
    rig.clear();
    rig.server([welcome("k1", None), event_of(10, 1, EventKind::Message(own)), live(10)]);
    assert!(matches!(rig.sent[..], [(1, Ok(Sent { cseq, .. }))] if cseq.get() == 5));
    assert_eq!(rig.sends(), []);
}

#[test]
fn another_users_message_with_the_same_mid_completes_no_send() {
    let mut rig = Rig::live(9);
    rig.send(1, "bob");
    let theirs = message("bob", 5, rig.mid(1).as_u128());
    rig.server([event_of(10, 1, EventKind::Message(theirs))]);
    assert!(rig.sent.is_empty());
}

#[test]
fn final_refusals_leave_the_outbox_and_are_reported_with_their_code() {
    let codes = [
        ErrorCode::MidReuse,
        ErrorCode::Denied,
        ErrorCode::Blocked,
        ErrorCode::NotFound,
        ErrorCode::TooLarge,
        ErrorCode::BadRequest,
    ];
    for code in codes {
        let mut rig = Rig::live(9);
        rig.send(1, "bob");
        rig.clear();
        rig.refuse(1, code, None);
        let why = SendFailure::Refused { code, message: "no".into(), name: code.name().into() };
        assert!(matches!(&rig.sent[..], [(1, Err(Error::Send(failure)))] if *failure == why));
        let mid = rig.mid(1);
        assert_eq!(rig.take_all(), [Update::SendFailed { mid, to: user("bob").into(), why }]);
        assert_eq!(rig.records, [Record::Done(mid)]);
    }
}

#[test]
fn a_send_first_tried_more_than_30_days_ago_is_reported_as_unknown_and_never_sent_again() {
    let now = Timestamp::from_millis(1_790_000_000_000);
    let old = saved_send(1, Some(now.minus(30 * DAY + Duration::from_secs(1))));
    let young = saved_send(2, Some(now.minus(29 * DAY)));
    let unsent = saved_send(3, None);
    let mut rig = Rig::with(Saved { sends: [old, young, unsent].into(), ..Saved::default() }, |_| {});
    rig.in_outbox = (1..=3).map(|n| (n, MessageId::from_u128(n.into()))).collect();
    rig.input(Input::Tick);
    let failed = Update::SendFailed { mid: rig.mid(1), to: user("bob").into(), why: SendFailure::Unknown };
    assert_eq!(rig.take_all(), [failed], "said without a connection");
    assert_eq!(rig.records, [Record::Done(rig.mid(1))]);
    rig.connect();
    rig.go_live_from_snapshot(0);
    assert_eq!(rig.sends(), [(1, 2, None), (2, 3, Some(2))]);
}

#[test]
fn sends_in_flight_are_limited_by_the_client_and_by_the_server() {
    for (inflight, expected) in [(64, SENDS_IN_FLIGHT_MAX), (10, 10), (0, 1)] {
        let mut rig = Rig::new();
        rig.connect();
        let limits = Limits { frame: 131_072, body: 65_536, inflight, window: 512 };
        rig.server([welcome_with("k1", Some(WhyFresh::New), limits), snapshot(0), live(0)]);
        for request in 1..=50 {
            rig.send(request, "bob");
        }
        assert_eq!(rig.sends().len(), expected);
        rig.ok(1, 1);
        assert_eq!(rig.sends().len(), 1, "an answer makes room for the next");
    }
}

#[test]
fn a_message_too_large_for_this_server_fails_instead_of_closing_the_connection() {
    let mut rig = Rig::new();
    rig.connect();
    let limits = Limits { frame: 200, body: 100, inflight: 64, window: 512 };
    rig.server([welcome_with("k1", Some(WhyFresh::New), limits), snapshot(0), live(0)]);
    rig.input(Input::Send { request: 1, to: user("bob").into(), body: to_body(&"x".repeat(300)).unwrap(), re: None });
    assert!(matches!(rig.sent[..], [(1, Err(Error::Send(SendFailure::TooLarge)))]));
    assert_eq!(rig.sends(), []);
}

#[test]
fn a_full_outbox_refuses_further_sends() {
    let mut rig = Rig::with(
        Saved { sends: (2..=OUTBOX_LEN_MAX as u128).map(|n| saved_send(n, None)).collect(), ..Saved::default() },
        |_| {},
    );
    rig.send(1, "bob");
    rig.send(2, "bob");
    assert_eq!(rig.in_outbox.len(), 1);
    assert!(matches!(rig.sent[..], [(2, Err(Error::OutboxFull))]));
}

#[test]
fn a_send_without_a_response_makes_the_session_reconnect() {
    let mut rig = Rig::live(9);
    rig.send(1, "bob");
    for _ in 0..30 {
        rig.advance(Duration::from_secs(1));
        rig.server([ServerFrame::KeepAlive]);
    }
    assert_eq!(rig.disconnects, 1);
}

#[test]
fn a_send_just_before_closing_is_reported_as_in_the_outbox() {
    let mut rig = Rig::live(9);
    let send = Input::Send { request: 1, to: user("bob").into(), body: to_body("bye").unwrap(), re: None };
    rig.session.handle(rig.now, send);
    rig.input(Input::Close);
    assert!(matches!(&rig.records[..], [Record::Send(kept)] if kept.mid == rig.mid(1)));
}

#[test]
fn a_completed_send_from_an_earlier_run_is_reported_as_an_event() {
    let mut rig = Rig::with(Saved { sends: vec![saved_send(5, None)].into(), ..Saved::default() }, |_| {});
    rig.connect();
    rig.go_live_from_snapshot(9);
    rig.ok(1, 3);
    assert!(matches!(rig.take_all().pop(), Some(Update::Sent(sent)) if sent.mid == MessageId::from_u128(5)));
}
