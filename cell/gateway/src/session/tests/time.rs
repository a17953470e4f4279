//! Timeouts, heartbeats and drains.

use super::*;
use crate::session::limits::{HEARTBEAT_MS, IDLE_MS};

#[test]
fn a_client_that_sends_no_hello_is_closed_after_five_seconds() {
    let mut fixture = Fixture::connected();
    fixture.advance(4_999);
    fixture.assert_open();
    fixture.advance(1);
    assert_eq!(fixture.closed(), Some(CloseCode::NoHello));
}

#[test]
fn an_idle_session_sends_a_keep_alive_every_heartbeat() {
    let mut fixture = Fixture::live_at(0);
    fixture.advance(HEARTBEAT_MS - 1);
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(1);
    assert_eq!(fixture.frames(), ["{}"]);
    fixture.text("{\"t\":\"ping\",\"id\":1}");
    fixture.frames();
    fixture.advance(HEARTBEAT_MS - 1);
    assert_eq!(fixture.frames(), [""; 0]);
}

#[test]
fn the_first_heartbeat_comes_a_little_sooner_so_that_not_all_are_due_together() {
    let mut fixture = Fixture::connected();
    fixture.now_ms = 100_000;
    fixture.text(&hello(&valid_token(), None));
    fixture.home(fresh(1, 0, 0));
    fixture.frames();
    fixture.advance(HEARTBEAT_MS - 8);
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(1);
    assert_eq!(fixture.frames(), ["{}"]);
    fixture.advance(HEARTBEAT_MS - 1);
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(1);
    assert_eq!(fixture.frames(), ["{}"]);
}

#[test]
fn a_client_that_does_not_read_gets_no_heartbeats_on_top() {
    let mut fixture = Fixture::live_at(0);
    fixture.home(events([1]));
    fixture.advance(HEARTBEAT_MS);
    assert_eq!(fixture.frames(), ["ev 1"]);
}

#[test]
fn a_client_silent_for_two_heartbeats_is_closed_and_any_frame_counts_as_activity() {
    let mut fixture = Fixture::live_at(0);
    fixture.advance(IDLE_MS - 1);
    fixture.text("{}");
    fixture.advance(IDLE_MS - 1);
    fixture.assert_open();
    fixture.advance(1);
    assert_eq!(fixture.closed(), Some(CloseCode::Idle));
}

#[test]
fn a_slow_client_is_alive_while_it_reads_its_backlog() {
    let mut fixture = Fixture::live_at(0);
    let backlog = 2 << 20;
    assert!(!fixture.session.wants_input(backlog));
    for _ in 0..5 {
        fixture.advance(IDLE_MS - 1);
        fixture.outputs.frames.clear();
        fixture.act(|session, turn| session.wrote(turn, backlog));
    }
    fixture.assert_open();
    fixture.act(|session, turn| session.wrote(turn, 0));
    fixture.advance(IDLE_MS);
    assert_eq!(fixture.closed(), Some(CloseCode::Idle), "what it takes is no traffic once it is read from again");
}

#[test]
fn a_command_times_out_after_ten_seconds() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&send(1, "bob"));
    fixture.advance(5_000);
    fixture.text(&send(2, "bob"));
    fixture.advance(4_999);
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(1);
    let frames = fixture.raw_frames();
    assert_eq!((&frames[0]["id"], &frames[0]["code"], &frames[0]["temp"]), (&json!(1), &json!(503), &json!(true)));
    assert!(frames[0]["retry_ms"].is_number());
    fixture.home(done(1));
    fixture.home(done(2));
    assert_eq!(fixture.frames(), ["ok 2"], "a late answer is dropped");
}

#[test]
fn a_command_that_stays_misrouted_times_out() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&send(1, "bob"));
    for _ in 0..100 {
        fixture.home(failed(1, ErrorCode::Unavailable, true));
        fixture.advance(100);
    }
    assert_eq!(fixture.frames(), ["err 1 unavailable"]);
    assert!(fixture.requests().len() > 90);
}

#[test]
fn a_session_ends_with_its_token_and_the_grace() {
    let mut fixture = Fixture::live_at(0);
    let life = TOKEN_LIFE_MS + 24 * 3_600_000;
    while fixture.now_ms + 20_000 < life {
        fixture.advance(20_000);
        fixture.text("{}");
    }
    fixture.assert_open();
    fixture.advance(20_000);
    assert_eq!(fixture.closed(), Some(CloseCode::TokenExpired));
}

#[test]
fn resuming_does_not_extend_a_sessions_life() {
    let mut token = valid_token();
    let end = START.plus(Duration::from_millis(TOKEN_LIFE_MS)).plus(GRACE_DEFAULT);
    for hours in 0..3 {
        let mut fixture = Fixture::connected();
        fixture.now_ms = hours * 3_600_000 / 2;
        fixture.text(&hello(&token, None));
        fixture.home(fresh(1, 0, 0));
        assert_eq!(fixture.session.peer.as_ref().unwrap().bearer.ends_at, end);
        token = fixture.raw_frames()[0]["rt"].as_str().unwrap().to_owned();
    }
}

#[test]
fn a_drain_announces_a_random_moment_and_closes_then() {
    let mut fixture = Fixture::live_at(0);
    fixture.act(|session, turn| session.drain(turn, Duration::from_secs(5), "drain"));
    fixture.act(|session, turn| session.drain(turn, Duration::from_secs(5), "drain"));
    assert_eq!(fixture.raw_frames(), [json!({"t": "goaway", "after_ms": 7, "why": "drain"})]);
    fixture.advance(6);
    fixture.assert_open();
    fixture.advance(1);
    assert_eq!(fixture.closed(), Some(CloseCode::GoAway));
    assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Close { session: ID })]);
}

#[test]
fn a_drain_before_the_welcome_only_closes() {
    let mut fixture = Fixture::opening();
    fixture.act(|session, turn| session.drain(turn, Duration::ZERO, "drain"));
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(1);
    assert_eq!(fixture.closed(), Some(CloseCode::GoAway));
}
