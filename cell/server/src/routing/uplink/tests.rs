//! The encoding of the session link.

use cell_gateway::home::{FromHome, RequestId, SessionId, ToHome};
use cell_protocol::{ErrorCode, Failure, ServerFrame, parse_server};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::downstream::Downstream;
use crate::released_frames::{after, assert_all};

#[test]
fn the_frames_of_the_last_release_are_understood() {
    fn has_only<T: Serialize + DeserializeOwned>(frame: &[u8]) -> bool {
        frame.is_empty() || after::<T>(frame).is_some_and(has_only::<T>)
    }
    assert_all("sessions > data", has_only::<ToHome>);
    assert_all("sessions < data", has_only::<Downstream>);
}

#[test]
fn every_event_and_answer_of_the_protocol_crosses_the_link() {
    let (session, request) = (SessionId(1), RequestId(2));
    let lines = include_str!("../../../../protocol/golden/server_valid.jsonl").lines();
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

    for message in lines.filter_map(example).chain(errors).map(Downstream::Session) {
        assert_eq!(postcard::take_from_bytes(&postcard::to_vec(&message).unwrap()), Ok((message, &[][..])));
    }
}
