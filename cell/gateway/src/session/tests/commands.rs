//! Commands: their routing, which ones the gateway answers itself, and their limits.

use cell_protocol::limits::INFLIGHT_MAX;
use cell_types::{Body, Eseq, Level, MessageId, Ttl};

use super::*;
use crate::session::limits::PAGE_BACKLOG_MAX;

fn commands(fixture: &mut Fixture) -> Vec<(PlacementKey, HomeCommand)> {
    let commands = fixture.home_messages().into_iter().map(|(to, message)| match message {
        ToHome::Command { session: ID, user: sender, command, .. } if sender == user("alice") => (to, command),
        other => panic!("{other:?}"),
    });
    commands.collect()
}

#[test]
fn a_send_goes_to_the_conversations_home_and_its_answer_comes_back_with_the_clients_id() {
    let mut fixture = Fixture::live_at(0);
    let (mid, after) = (MessageId::from_u128(1), MessageId::from_u128(2));
    let command = format!(
        "{{\"t\":\"send\",\"id\":7,\"to\":{{\"user\":\"bob\"}},\"mid\":\"{mid}\",\"after\":\"{after}\",\"body\":{{\"a\": 1}}}}"
    );
    fixture.text(&command);
    let body = Body::from_checked("{\"a\": 1}".into());
    let sent = HomeCommand::Client(cell_protocol::Command::Send {
        to: cell_protocol::Target::User(user("bob")),
        mid,
        body,
        after: Some(after),
        re: None,
        files: Vec::new(),
    });
    assert_eq!(commands(&mut fixture), [(with_bob().home(), sent)]);

    let answer = Answer::Sent { conversation: with_bob(), cseq: Cseq::new(4), ts: START, again: false };
    fixture.home(FromHome::Response { session: ID, request: RequestId(1), result: Ok(answer) });
    assert_eq!(
        fixture.raw_frames(),
        [json!({"t": "ok", "id": 7, "conv": with_bob().to_string(), "cseq": 4, "ts": START.as_millis()})]
    );
}

#[test]
fn a_gateway_that_does_not_know_the_level_yet_offers_the_features_of_the_oldest() {
    let mut fixture = Fixture::opening();
    fixture.environment.level = Arc::new(Level::default);
    fixture.home(fresh(1, 0, 0));
    assert_eq!(
        fixture.raw_frames()[0]["features"],
        json!(["apps", "clear", "pins", "profiles", "rename", "reports", "search", "views"])
    );

    fixture.text(&json!({"t": "pin", "id": 7, "conv": with_bob().to_string(), "cseq": 1, "on": true}).to_string());
    assert!(matches!(&commands(&mut fixture)[..], [(to, HomeCommand::Client(_))] if *to == with_bob().home()));
}

#[test]
fn pages_and_reads_go_to_their_homes() {
    let conv = with_bob().to_string();
    let history = |page, limit| {
        HomeCommand::Client(cell_protocol::Command::History { conversation: Ok(with_bob()), page, limit })
    };
    let at = (with_bob().home(), key("alice"));
    for (command, to, expected) in [
        (json!({"t": "hist", "conv": conv}), at.0, history(cell_protocol::Page::Newest, None)),
        (
            json!({"t": "hist", "conv": conv, "before": 9, "limit": 0}),
            at.0,
            history(cell_protocol::Page::Before(Cseq::new(9)), Some(0)),
        ),
        (
            json!({"t": "hist", "conv": conv, "after": 9, "limit": 101}),
            at.0,
            history(cell_protocol::Page::After(Cseq::new(9)), Some(101)),
        ),
        (
            json!({"t": "hist", "conv": conv, "around": 9, "limit": 7}),
            at.0,
            history(cell_protocol::Page::Around(Cseq::new(9)), Some(7)),
        ),
        (json!({"t": "hist", "conv": conv, "since": 0}), at.0, history(cell_protocol::Page::Since(Eseq::ZERO), None)),
        (
            json!({"t": "convs"}),
            at.1,
            HomeCommand::Client(cell_protocol::Command::Conversations {
                cursor: None,
                limit: None,
                filter: Default::default(),
            }),
        ),
        (
            json!({"t": "convs", "cursor": "17", "limit": 1_000_000_000_000_u64}),
            at.1,
            HomeCommand::Client(cell_protocol::Command::Conversations {
                cursor: Some("17".into()),
                limit: Some(1_000_000_000_000),
                filter: Default::default(),
            }),
        ),
        (
            json!({"t": "read", "conv": conv, "upto": 3}),
            at.0,
            HomeCommand::Client(cell_protocol::Command::Read { conversation: Ok(with_bob()), upto: Cseq::new(3) }),
        ),
    ] {
        let mut fixture = Fixture::live_at(0);
        let mut command = command;
        command["id"] = json!(1);
        fixture.text(&command.to_string());
        assert_eq!(commands(&mut fixture), [(to, expected)], "{command}");
    }
}

#[test]
fn invalid_commands_are_answered_by_the_gateway() {
    let conv = with_bob().to_string();
    for (command, name) in [
        (json!({"t": "hist", "conv": conv, "before": 1, "after": 1}), "bad_request"),
        (json!({"t": "hist", "conv": conv, "before": -1}), "bad_request"),
        (json!({"t": "hist", "conv": "no-such"}), "not_found"),
        (json!({"t": "read", "conv": "no-such", "upto": 1}), "not_found"),
        (
            json!({"t": "send", "to": {"conv": "no-such"}, "mid": MessageId::from_u128(1).to_string(), "body": 1}),
            "not_found",
        ),
        (
            json!({"t": "send", "to": {"user": "bob"}, "mid": MessageId::from_u128(1).to_string(), "body": "x".repeat(65_536)}),
            "too_large",
        ),
        (json!({"t": "convs", "cursor": "yesterday"}), "bad_request"),
        (json!({"t": "convs", "cursor": ""}), "bad_request"),
    ] {
        let mut fixture = Fixture::live_at(0);
        let mut command = command;
        command["id"] = json!(5);
        fixture.text(&command.to_string());
        assert_eq!(fixture.frames(), [format!("err 5 {name}")]);
        assert_eq!(fixture.home_messages(), []);
        fixture.assert_open();
    }
}

#[test]
fn a_ping_is_answered_at_once_with_the_time() {
    let mut fixture = Fixture::live_at(0);
    fixture.text("{\"t\":\"ping\",\"id\":16}");
    assert_eq!(fixture.raw_frames(), [json!({"t": "pong", "id": 16, "now": START.as_millis()})]);
}

#[test]
fn a_homes_refusal_is_passed_on() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&send(7, "bob"));
    fixture.home(failed(1, ErrorCode::SlowDown, false));
    assert_eq!(
        fixture.raw_frames(),
        [
            json!({"t": "err", "id": 7, "code": 429, "name": "slow_down", "temp": true, "retry_ms": 40, "msg": "because"})
        ]
    );
}

#[test]
fn answers_come_in_any_order_and_each_once() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(7, "bob"), send(8, "carol"), send(9, "bob")].join("\n"));
    for request in [3, 1, 1, 2, 3] {
        fixture.home(done(request));
    }
    assert_eq!(fixture.frames(), ["ok 9", "ok 7", "ok 8"]);
}

#[test]
fn past_the_inflight_limit_commands_are_refused_for_now() {
    let mut fixture = Fixture::live_at(0);
    for id in 0..=64 {
        fixture.text(&send(id, "bob"));
    }
    assert_eq!(fixture.requests().len(), INFLIGHT_MAX);
    let frames = fixture.raw_frames();
    assert_eq!((frames.len(), &frames[0]["id"], &frames[0]["code"]), (1, &json!(64), &json!(429)));
    assert!(frames[0]["retry_ms"].is_number());

    fixture.text("{\"t\":\"ping\",\"id\":1}");
    assert_eq!(fixture.frames(), ["pong 1"]);
    fixture.home(done(1));
    fixture.text(&send(65, "bob"));
    assert_eq!(fixture.requests(), [65]);
}

#[test]
fn at_most_two_pages_are_asked_for_at_a_time_and_sends_do_not_wait_for_them() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[history(1), history(2), history(3), "{\"t\":\"convs\",\"id\":4}".into(), send(5, "bob")].join("\n"));
    assert_eq!(fixture.requests(), [1, 2, 5]);
    fixture.home(done(2));
    assert_eq!(fixture.requests(), [3]);
    fixture.home(done(1));
    assert_eq!(fixture.requests(), [4]);
}

#[test]
fn pages_that_get_no_answer_make_room_for_others_up_to_sixteen() {
    let mut fixture = Fixture::live_at(0);
    (1..=20).for_each(|id| fixture.text(&json!({"t": "convs", "id": id}).to_string()));
    fixture.advance(249);
    assert_eq!(fixture.requests(), [1, 2]);
    fixture.advance(1);
    assert_eq!(fixture.requests(), [3, 4]);
    (0..20).for_each(|_| fixture.advance(250));
    assert_eq!(fixture.requests(), (5..=16).collect::<Vec<_>>());
}

#[test]
fn no_page_is_requested_while_the_client_has_a_backlog() {
    let mut fixture = Fixture::live_at(0);
    fixture.outputs.frames = vec![b'\n'; PAGE_BACKLOG_MAX + 1];
    fixture.text(&history(1));
    assert_eq!(fixture.requests(), [] as [u64; 0]);
    fixture.outputs.frames.clear();
    fixture.act(|session, turn| session.wrote(turn, 0));
    assert_eq!(fixture.requests(), [1]);
}

#[test]
fn commands_are_counted_by_kind_and_outcome() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send(2, "bob"), "{\"t\":\"ping\",\"id\":3}".into(), "x".into()].join("\n"));
    fixture.home(done(1));
    fixture.home(failed(2, ErrorCode::MidReuse, false));
    assert_eq!(
        fixture.environment.counters.snapshot().commands,
        [("send", "ok", 1), ("send", "mid_reuse", 1), ("ping", "ok", 1), ("other", "bad_request", 1)]
    );
}

#[test]
fn a_timer_goes_to_the_conversations_home_and_zero_disables_it() {
    for (millis, ttl) in [(5_000, Ttl::try_from(5_000).ok()), (0, None)] {
        let mut fixture = Fixture::live_at(0);
        fixture.text(&json!({"t": "timer", "id": 1, "conv": with_bob().to_string(), "ttl_ms": millis}).to_string());
        let set =
            HomeCommand::Client(cell_protocol::Command::SetTimer { conversation: Ok(with_bob()), ttl, mid: None });
        assert_eq!(commands(&mut fixture), [(with_bob().home(), set)]);
        fixture.home(FromHome::Response { session: ID, request: RequestId(1), result: Ok(Answer::Done) });
        assert_eq!(fixture.raw_frames(), [json!({"t": "ok", "id": 1})]);
    }
}
