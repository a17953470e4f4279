//! Tests of how connections end: close codes, backoff and `goaway`.

use super::*;
use crate::error::StopReason;
use crate::session::{BACKOFF_FIRST, BACKOFF_MAX};

/// How long the session waits after this close.
fn wait_after(rig: &mut Rig, code: Option<u16>) -> Duration {
    rig.take_all();
    rig.close(code);
    match &rig.take_all()[..] {
        [Update::Reconnecting { after, .. }] => *after,
        other => panic!("{code:?}: {other:?}"),
    }
}

#[test]
fn unclassified_closes_and_4000_to_4099_reconnect_and_resume() {
    for code in [None, Some(1006), Some(4000), Some(4001), Some(4099), Some(4500), Some(3000)] {
        let mut rig = Rig::live(9);
        assert!(wait_after(&mut rig, code) <= BACKOFF_FIRST, "{code:?}");
        rig.connect();
        assert_eq!(rig.hello().resume, Some(cursor("k1", 9)), "{code:?}");
        assert_eq!(rig.hello().token, "rt");
    }
}

#[test]
fn class_41_reconnects_elsewhere_after_a_delay() {
    let urls = |config: &mut Config| config.urls = vec!["ws://a".into(), "ws://b".into()];
    let mut rig = Rig::with(Saved::default(), urls);
    rig.connect();
    rig.go_live_from_snapshot(0);
    assert!(wait_after(&mut rig, Some(4100)) >= Duration::from_secs(1));
    rig.connect();
    assert_ne!(rig.connects[0], rig.connects[1]);
}

#[test]
fn nine_dead_servers_of_twelve_are_skipped_in_seconds_but_an_outage_still_backs_off() {
    let urls = |config: &mut Config| config.urls = (0..12).map(|number| format!("ws://{number}")).collect();
    let mut rig = Rig::with(Saved::default(), urls);
    rig.connect();
    rig.go_live_from_snapshot(0);
    let mut waits = vec![wait_after(&mut rig, None)];
    for _ in 0..60 {
        rig.advance_to_deadline();
        waits.push(wait_after(&mut rig, None));
    }
    assert_eq!(rig.connects.len(), 61);
    assert!(waits[..10].iter().sum::<Duration>() < Duration::from_secs(8), "{waits:?}");
    assert!(waits[40..].iter().sum::<Duration>() > BACKOFF_MAX * 5, "{waits:?}");
}

#[test]
fn code_4105_stops_the_session_and_reports_it() {
    let mut rig = Rig::live(9);
    rig.close(4105);
    assert_eq!(rig.take_all(), [Update::Replaced]);
    rig.advance(DAY);
    assert_eq!(rig.connects.len(), 1);
}

#[test]
fn class_42_asks_the_provider_for_a_fresh_token_and_resumes() {
    let mut rig = Rig::live(9);
    rig.close(4201);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.token_fetches, 2);
    rig.input(Input::Token(Ok("jwt 2".into())));
    rig.input(Input::Connected);
    assert_eq!((rig.hello().token.as_str(), rig.hello().resume.clone()), ("jwt 2", Some(cursor("k1", 9))));
}

#[test]
fn class_43_drops_the_cursor_and_starts_from_a_snapshot() {
    let mut rig = Rig::live(9);
    rig.close(4301);
    rig.connect();
    assert_eq!(rig.hello().resume, None);
    rig.server([welcome("k1", Some(WhyFresh::New)), snapshot(2000), live(2000)]);
    let events = rig.take_all();
    assert!(events.iter().any(|event| matches!(event, Update::Reset { why: WhyFresh::Trimmed, .. })), "{events:?}");
}

#[test]
fn class_44_is_terminal_and_fails_all_pending_requests() {
    let mut rig = Rig::live(9);
    rig.send(1, "bob");
    rig.input(Input::Query { request: 2, command: Command::Ping });
    rig.close(4413);
    let why = StopReason::Refused { code: 4413 };
    assert_eq!(rig.take_all(), [Update::Stopped { why }]);
    assert!(matches!(rig.sent[..], [(1, Err(Error::Stopped(_)))]));
    assert!(matches!(rig.answers[..], [(2, Err(Error::Stopped(_)))]));
    assert!(!rig.records.iter().any(|record| matches!(record, Record::Done(_))), "the send stays in the outbox");
    rig.send(3, "bob");
    assert!(matches!(rig.sent[1..], [(3, Err(Error::Stopped(_)))]));
    rig.advance(DAY);
    assert_eq!(rig.connects.len(), 1);
}

fn refuse_token(rig: &mut Rig, code: u16) {
    let frame = ErrorFrame::new(None, ErrorCode::Token, None, "bad".into());
    rig.server([ServerFrame::Error(frame)]);
    rig.close(code);
}

#[test]
fn a_refused_resume_token_is_replaced_by_a_fresh_jwt_and_a_refused_fresh_jwt_is_terminal() {
    let mut rig = Rig::live(9);
    rig.close(None);
    rig.connect();
    refuse_token(&mut rig, 4403);
    rig.connect();
    assert_eq!((rig.token_fetches, rig.hello().token.as_str()), (2, "jwt"));
    rig.take_all();
    refuse_token(&mut rig, 4403);
    let why = StopReason::TokenRefused { message: "bad".into() };
    assert_eq!(rig.take_all(), [Update::Stopped { why }]);
}

#[test]
fn an_expired_token_is_terminal_if_there_is_no_other() {
    for has_one_token in [false, true] {
        let mut rig = Rig::with(Saved::default(), |config| config.has_one_token = has_one_token);
        rig.connect();
        refuse_token(&mut rig, 4201);
        assert_eq!(rig.session.is_stopped(), has_one_token);
    }
}

#[test]
fn a_jwt_that_has_waited_long_for_a_connection_is_replaced_when_it_is_refused() {
    let mut rig = Rig::new();
    while rig.token_fetches == 0 {
        rig.advance_to_deadline();
    }
    rig.input(Input::Token(Ok("old".into())));
    while rig.connects.len() < 100 {
        rig.advance_to_deadline();
    }
    rig.connect();
    assert_eq!(rig.hello().token, "old");
    refuse_token(&mut rig, 4403);
    rig.connect();
    assert_eq!((rig.token_fetches, rig.hello().token.as_str()), (2, "jwt"));
}

#[test]
fn a_refused_token_is_not_reused_however_the_connection_closes() {
    let mut rig = Rig::live(9);
    rig.close(None);
    rig.connect();
    let frame = ErrorFrame::new(None, ErrorCode::Token, None, "expired".into());
    rig.server([ServerFrame::Error(frame)]);
    rig.close(None);
    rig.connect();
    assert_eq!(rig.token_fetches, 2);
}

#[test]
fn consecutive_failures_double_the_backoff_up_to_30_s_and_live_resets_it() {
    let mut rig = Rig::live(9);
    let mut longest = Duration::ZERO;
    for failures in 0..30_u32 {
        let after = wait_after(&mut rig, None);
        assert!(after <= BACKOFF_MAX.min(BACKOFF_FIRST * (1 << failures.min(10))));
        longest = longest.max(after);
        rig.connect();
        rig.server([welcome("k1", None)]);
    }
    assert!(longest > Duration::from_secs(10), "a welcome alone resets nothing");
    rig.server([live(9)]);
    assert!(wait_after(&mut rig, None) <= BACKOFF_FIRST);
}

#[test]
fn a_goaway_moves_the_session_at_its_time_to_the_hint_which_is_used_once() {
    let mut rig = Rig::live(9);
    rig.server([ServerFrame::GoAway { after_ms: 700, url: Some("ws://hint".into()), why: Some("drain".into()) }]);
    rig.advance(Duration::from_millis(699));
    assert_eq!(rig.disconnects, 0);
    rig.advance(Duration::from_millis(1));
    assert_eq!((rig.disconnects, rig.connects.last().unwrap().as_str()), (1, "ws://hint"));
    rig.close(None);
    rig.advance(Duration::from_secs(1));
    assert_eq!(rig.connects.last().unwrap(), "ws://a");
}

#[test]
fn an_immediate_goaway_does_not_cause_a_tight_reconnect_loop() {
    let mut rig = Rig::live(9);
    let goaway = || ServerFrame::GoAway { after_ms: 0, url: None, why: None };
    let start = rig.now.elapsed;
    for _ in 0..20 {
        rig.server([goaway()]);
        rig.advance(Duration::ZERO);
        rig.connect();
        rig.server([welcome("k1", None)]);
    }
    assert!(rig.now.elapsed - start > Duration::from_secs(30));
}

#[test]
fn a_store_that_fails_stops_the_session() {
    let mut rig = Rig::live(9);
    rig.session.handle(rig.now, Input::StoreFailed { message: "disk full".into() });
    rig.perform();
    let why = StopReason::Store { message: "disk full".into() };
    assert_eq!(rig.take_all(), [Update::Stopped { why }]);
    assert_eq!(rig.disconnects, 1);
}
