//! Malformed and unexpected frames.

use super::*;

#[test]
fn a_malformed_frame_is_answered_and_the_session_continues() {
    for message in ["x", "[]", "{\"t\":7}", "{\"t\":\"ping\"}", "{\"t\":\"ping\",\"id\":1,\"id\":1}"] {
        let mut fixture = Fixture::live_at(0);
        fixture.text(message);
        assert!(fixture.frames()[0].ends_with(" bad_request"), "{message}");
        fixture.assert_open();
    }
}

#[test]
fn the_tenth_malformed_frame_in_a_row_closes_the_session() {
    let mut fixture = Fixture::live_at(0);
    for _ in 0..8 {
        fixture.text("x");
    }
    fixture.act(Session::binary);
    fixture.assert_open();
    fixture.text("x");
    assert_eq!(fixture.frames(), ["err null bad_request"; 10]);
    assert_eq!(fixture.closed(), Some(CloseCode::BadProtocol));
}

#[test]
fn lines_after_the_one_that_closed_the_session_are_ignored() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&"x\n".repeat(20));
    assert_eq!(fixture.frames().len(), 10);
}

#[test]
fn a_valid_frame_or_an_unknown_command_resets_the_malformed_count() {
    for breaker in
        ["{}", "{\"t\":\"ping\",\"id\":1}", "{\"t\":\"dance\",\"id\":1}", "{\"t\":\"hist\",\"id\":1,\"conv\":\"!\"}"]
    {
        let mut fixture = Fixture::live_at(0);
        for _ in 0..3 {
            fixture.text(&"x\n".repeat(9));
            fixture.text(breaker);
        }
        fixture.assert_open();
    }
}

#[test]
fn an_unknown_command_gets_an_error_with_its_id() {
    let mut fixture = Fixture::live_at(0);
    fixture.text("{\"t\":\"dance\",\"id\":3}\n{\"t\":\"frobnicate\",\"conv\":\"x\"}");
    assert_eq!(fixture.frames(), ["err 3 unknown_command", "err null unknown_command"]);
}

#[test]
fn several_lines_make_a_message_and_keepalives_are_not_answered() {
    let mut fixture = Fixture::live_at(0);
    fixture.text("{}\n\n{\"t\":\"ping\",\"id\":1}\r\n{\"t\":\"ping\",\"id\":2}\n");
    assert_eq!(fixture.frames(), ["pong 1", "pong 2"]);
}

#[test]
fn bad_utf8_and_a_message_past_the_limit_close_at_once() {
    let mut fixture = Fixture::live_at(0);
    fixture.act(Session::not_utf8);
    assert_eq!(fixture.closed().unwrap().code(), 1007);
    let mut fixture = Fixture::connected();
    fixture.act(Session::oversize);
    assert_eq!(fixture.closed().unwrap().code(), 4413);
}
