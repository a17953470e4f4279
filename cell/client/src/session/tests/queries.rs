//! Tests of queries, which are retried until they complete or time out.

use super::*;
use crate::session::QUERIES_MAX;

fn ping(rig: &mut Rig, request: RequestId) {
    rig.input(Input::Query { request, command: Command::Ping });
}

fn ids(rig: &mut Rig) -> Vec<u32> {
    let frames = std::mem::take(&mut rig.frames);
    let id = |frame: &ClientFrame| match frame.message {
        ClientMessage::Command { id, command: Command::Ping } => Some(id),
        _ => None,
    };
    frames.iter().filter_map(id).collect()
}

fn pong(id: u32) -> ServerFrame {
    ServerFrame::Answer { id, answer: Answer::Pong { now: Timestamp::from_millis(id.into()) } }
}

#[test]
fn responses_are_matched_to_queries_in_any_order() {
    let mut rig = Rig::live(9);
    ping(&mut rig, 10);
    ping(&mut rig, 11);
    assert_eq!(ids(&mut rig), [1, 2]);
    rig.server([pong(2), pong(1), pong(3)]);
    let answer = |ms| Answer::Pong { now: Timestamp::from_millis(ms) };
    let [(11, Ok(first)), (10, Ok(second))] = &rig.answers[..] else { panic!("{:?}", rig.answers) };
    assert_eq!((first, second), (&answer(2), &answer(1)));
}

#[test]
fn queries_are_sent_before_live_and_retried_on_the_next_connection() {
    let mut rig = Rig::live(9);
    ping(&mut rig, 10);
    ping(&mut rig, 11);
    rig.server([pong(1)]);
    rig.close(None);
    ping(&mut rig, 12);
    rig.connect();
    rig.clear();
    rig.server([welcome("k1", None)]);
    assert_eq!(ids(&mut rig), [1, 2]);
    rig.server([pong(1), pong(2)]);
    let requests: Vec<_> = rig.answers.iter().map(|(request, _)| *request).collect();
    assert_eq!(requests, [10, 11, 12]);
}

#[test]
fn a_refused_query_is_answered_with_the_refusal() {
    let mut rig = Rig::live(9);
    ping(&mut rig, 10);
    rig.refuse(1, ErrorCode::NotFound, None);
    assert!(matches!(&rig.answers[..], [(10, Err(Error::Refused(frame)))] if frame.code == ErrorCode::NotFound));
}

#[test]
fn a_query_times_out_whether_connected_or_not() {
    let mut rig = Rig::new();
    ping(&mut rig, 10);
    rig.advance(Duration::from_secs(30));
    assert!(matches!(rig.answers[..], [(10, Err(Error::TimedOut))]));

    let mut rig = Rig::live(9);
    ping(&mut rig, 10);
    rig.advance(Duration::from_secs(30));
    assert!(matches!(rig.answers[..], [(10, Err(Error::TimedOut))]));
    rig.server([pong(1)]);
    assert_eq!(rig.answers.len(), 1, "a late answer is nobody's");
}

#[test]
fn queries_beyond_the_limit_are_refused_immediately() {
    let mut rig = Rig::new();
    for request in 0..=QUERIES_MAX as u64 {
        ping(&mut rig, request);
    }
    assert!(matches!(rig.answers[..], [(request, Err(Error::Busy))] if request == QUERIES_MAX as u64));
}

#[test]
fn a_query_too_large_for_this_server_fails_instead_of_closing_the_connection() {
    let mut rig = Rig::new();
    rig.connect();
    let limits = Limits { frame: 200, body: 100, inflight: 64, window: 512 };
    rig.server([welcome_with("k1", Some(WhyFresh::New), limits), snapshot(0), live(0)]);
    let command = Command::Conversations { cursor: Some("x".repeat(300)), limit: None, filter: Default::default() };
    rig.input(Input::Query { request: 1, command });
    assert!(matches!(rig.answers[..], [(1, Err(Error::TooLarge))]));
    ping(&mut rig, 2);
    assert_eq!((rig.frames.len(), ids(&mut rig).len()), (2, 1), "the hello and the ping");
}

#[test]
fn typing_is_sent_immediately_or_never() {
    let (mut rig, typing) = (Rig::live(9), Input::Typing { conversation: conversation("bob") });
    rig.input(typing.clone());
    rig.close(None);
    rig.input(typing);
    rig.connect();
    rig.server([welcome("k1", None), live(9)]);
    assert_eq!(rig.frames.iter().filter(|frame| matches!(frame.message, ClientMessage::Typing { .. })).count(), 1);
}

#[test]
fn a_refusal_has_the_name_that_the_server_sent_even_if_the_client_does_not_know_it() {
    for (name, message) in [("denied", "no"), ("moderated", "no links"), ("denied", "[team] is read-only")] {
        let mut rig = Rig::live(9);
        ping(&mut rig, 10);
        rig.send(11, "bob");
        for id in [1, 2] {
            let frame = serde_json::json!({"t": "err", "id": id, "code": 403, "name": name, "msg": message});
            rig.input(Input::Text(frame.to_string()));
        }
        let ([(10, Err(query))], [(11, Err(send))]) = (&rig.answers[..], &rig.sent[..]) else {
            panic!("{:?} {:?}", rig.answers, rig.sent)
        };
        assert!(matches!(query, Error::Refused(frame) if frame.code == ErrorCode::Denied));
        for refusal in [query.refusal().unwrap(), send.refusal().unwrap()] {
            assert_eq!((refusal.name.as_str(), refusal.message.as_str()), (name, message));
        }
    }
}
