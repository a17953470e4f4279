//! The encodings of the session link. `golden/` has the frames of level 6, whose lines never change.

use std::fmt::Debug;

use cell_gateway::home::{FromHome, RequestId, SessionId, ToHome};
use cell_protocol::{ErrorCode, Failure, ServerFrame, parse_server};
use cell_types::Level;

use super::downstream::Downstream;
use crate::cluster::compat::Encoded;
use crate::released_frames::recorded;

#[test]
fn messages_to_the_home_keep_the_bytes_of_level_6() {
    golden(include_str!("golden/to_home.txt"))
        .chain(recorded("sessions > data"))
        .for_each(|frame| check::<ToHome>(&frame));
}

#[test]
fn messages_from_the_home_keep_the_bytes_of_level_6() {
    golden(include_str!("golden/from_home.txt"))
        .chain(recorded("sessions < data"))
        .for_each(|frame| check::<Downstream>(&frame));
}

#[test]
fn every_event_and_answer_of_the_protocol_crosses_both_kinds_of_link() {
    let (session, request) = (SessionId(1), RequestId(2));
    let lines = include_str!("../../../../../protocol/golden/server_valid.jsonl").lines();
    let example = |line| {
        let example: serde_json::Value = serde_json::from_str(line).unwrap();
        match parse_server(example["frame"].as_str().unwrap()).unwrap() {
            ServerFrame::Event(event) => Some(FromHome::Events { session, events: vec![event] }),
            ServerFrame::Answer { answer, .. } => Some(FromHome::Response { session, request, result: Ok(answer) }),
            _ => None,
        }
    };
    let errors =
        ErrorCode::ALL.map(|code| FromHome::Response { session, request, result: Err(Failure::new(code, "why")) });

    // The later lines need level 7, which a cluster does not reach while it has an older peer.
    for (peer, count) in [(Level::OLDEST, 90), (Level::NEWEST, usize::MAX)] {
        let examples = lines.clone().take(count).filter_map(example);
        for message in examples.chain(errors.clone()).map(Downstream::Session) {
            assert_eq!(
                Downstream::take(&message.clone().append(Vec::new(), peer), peer).unwrap(),
                (message.clone(), &[][..])
            );
        }
    }
}

#[test]
fn a_ban_reaches_level_6_as_a_denial_with_its_name_in_the_message() {
    let answered = |code, text| FromHome::Response {
        session: SessionId(1),
        request: RequestId(2),
        result: Err(Failure::new(code, text)),
    };
    let bytes = |message| Downstream::Session(message).append(Vec::new(), Level::OLDEST);

    assert_eq!(bytes(answered(ErrorCode::Banned, "no")), bytes(answered(ErrorCode::Denied, "[banned] no")));
}

/// Each message of a level 6 frame converts to the current form and back without loss, and survives the current encoding.
fn check<T: Encoded + Clone + PartialEq + Debug>(frame: &[u8]) {
    let (mut rest, mut written) = (frame, Vec::new());
    while !rest.is_empty() {
        let message;
        (message, rest) = T::take(rest, Level::OLDEST).unwrap();
        let current = message.clone().append(Vec::new(), Level::NEWEST);
        assert_eq!(T::take(&current, Level::NEWEST).unwrap(), (message.clone(), &[][..]));
        written = message.append(written, Level::OLDEST);
    }
    assert_eq!(written, frame);
}

fn golden(lines: &str) -> impl Iterator<Item = Vec<u8>> {
    lines.lines().map(|line| data_encoding::HEXLOWER.decode(line.as_bytes()).unwrap())
}
