//! Clients without a WebSocket: polls, event streams, and standalone commands.

use cell_protocol::limits::SERVER_FRAME_LEN_MAX;
use cell_protocol::{Hello, Poll, parse_commands, parse_poll};

use super::stranded::lose_bobs_conversation;
use super::*;
use crate::home::Outage;
use crate::session::limits::{COMMAND_TIMEOUT_MS, POLL_EVENTS_MAX, STRANDED_CHECK_MS, UNREAD_MAX};

impl Fixture {
    /// A session that begins with this request.
    fn from_call(call: Call) -> Self {
        let mut fixture = Self::connected();
        fixture.act(|session, turn| *session = Session::from_call(ID, turn, call));
        fixture
    }

    /// Alice's phone polls.
    fn polling(useq: Option<u64>, commands: &str, wait_ms: u64) -> Self {
        Self::from_call(Call::Poll(poll(&valid_token(), useq, commands, wait_ms)))
    }

    /// Polls again over the same connection. Returns whether the session accepts the poll.
    fn continue_poll(&mut self, poll: Poll) -> bool {
        let mut taken = false;
        self.act(|session, turn| taken = session.continue_poll(turn, poll).is_ok());
        taken
    }

    fn is_suspended(&self) -> bool {
        matches!(&self.session.transport, Transport::Http(exchange) if exchange.suspended_at().is_some())
    }

    /// Like [`Self::posting`], after the home has accepted the token.
    fn admitted(commands: &str) -> Self {
        let mut fixture = Self::posting(commands);
        assert_eq!(fixture.requests(), [1]);
        fixture.home(done(1));
        fixture
    }

    /// Alice's phone posts commands without a subscription.
    fn posting(commands: &str) -> Self {
        let commands = parse_commands(&format!("{{\"cmds\":{commands}}}")).unwrap();
        Self::from_call(Call::Commands { token: valid_token(), device: "phone".parse().unwrap(), commands })
    }

    /// The HTTP response, if it is ready.
    fn reply(&mut self) -> Option<(u16, Vec<String>)> {
        let reply = self.outputs.reply.take()?;
        assert!(self.session.is_closed() || self.is_suspended());
        let body: Value = serde_json::from_slice(&reply.body).unwrap();
        let frames =
            body["frames"].as_array().map_or_else(|| vec![short(&body)], |all| all.iter().map(short).collect());
        Some((reply.status, frames))
    }
}

fn poll(token: &str, useq: Option<u64>, commands: &str, wait_ms: u64) -> Poll {
    let resume = useq.map(|useq| json!({"ep": "k1", "useq": useq}));
    let commands: Value = serde_json::from_str(commands).unwrap();
    let poll = json!({"tok": token, "dev": "phone", "resume": resume, "cmds": commands, "wait_ms": wait_ms});
    parse_poll(&poll.to_string()).unwrap()
}

fn frames(frames: &[&str]) -> Option<(u16, Vec<String>)> {
    Some((200, frames.iter().map(|frame| (*frame).to_owned()).collect()))
}

#[test]
fn a_first_poll_gets_the_welcome_and_the_snapshot() {
    let mut fixture = Fixture::polling(None, "[]", 25_000);
    assert!(matches!(&fixture.home_messages()[..], [(_, ToHome::Open(Open { kind: SubscriptionKind::Poll, .. }))]));
    fixture.home(fresh(1, 10, 11));
    assert_eq!(fixture.reply(), None, "one event is on its way");
    fixture.home(events([11]));
    assert_eq!(fixture.reply(), frames(&["welcome fresh=new", "snap 10", "ev 11", "live 11"]));
    fixture.act(Session::disconnected);
    assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Close { session: ID })]);
}

#[test]
fn consecutive_polls_keep_the_session_and_send_only_acks_to_the_home() {
    let mut fixture = Fixture::polling(Some(5), "[]", 20_000);
    fixture.home(resumed(1, 5));
    fixture.home(events([6]));
    assert_eq!(fixture.reply(), frames(&["ev 6", "live 6"]));
    fixture.home_messages();
    fixture.home(events([7]));
    assert_eq!(fixture.reply(), None, "nobody asks");

    assert!(fixture.continue_poll(poll(&valid_token(), Some(6), "[]", 20_000)));
    assert_eq!(fixture.reply(), frames(&["ev 7", "live 7"]));
    assert!(fixture.continue_poll(poll(&valid_token(), Some(7), "[]", 20_000)));
    assert_eq!(fixture.reply(), None);
    fixture.home(events([8]));
    assert_eq!(fixture.reply(), frames(&["ev 8", "live 8"]));
    let ack = |upto| (key("alice"), ToHome::Acknowledge { session: ID, upto: Useq::new(upto) });
    assert_eq!(fixture.home_messages(), [ack(7)], "of several the last counts");

    assert!(fixture.continue_poll(poll(&valid_token(), Some(8), &format!("[{}]", send(9, "bob")), 20_000)));
    fixture.home(done(1));
    assert_eq!(fixture.reply(), frames(&["ok 9", "live 8"]));
}

#[test]
fn a_poll_with_another_cursor_or_token_needs_another_session() {
    let mut fixture = Fixture::polling(Some(5), "[]", 0);
    fixture.home(resumed(1, 6));
    fixture.home(events([6]));
    fixture.reply();
    for (token, useq) in
        [(valid_token(), Some(5)), (valid_token(), None), ("x".into(), Some(6)), (valid_jwt("bob"), Some(6))]
    {
        assert!(!fixture.continue_poll(poll(&token, useq, "[]", 0)), "{token} {useq:?}");
    }
    assert!(fixture.continue_poll(poll(&valid_token(), Some(6), "[]", 0)));
}

#[test]
fn a_session_that_waits_for_a_poll_holds_no_more_than_one_answer() {
    let mut fixture = Fixture::polling(Some(0), "[]", 0);
    fixture.home(resumed(1, 0));
    fixture.reply();
    fixture.home(events(1..=POLL_EVENTS_MAX as u64));
    assert!(fixture.session.is_closed() && fixture.reply().is_none());
}

#[test]
fn a_poll_waits_for_events_until_its_timeout() {
    let waiting = || {
        let mut fixture = Fixture::polling(Some(5), "[]", 20_000);
        fixture.home(resumed(1, 5));
        fixture.advance(19_999);
        assert_eq!(fixture.reply(), None);
        fixture
    };
    let mut with_event = waiting();
    with_event.home(events([6]));
    assert_eq!(with_event.reply(), frames(&["ev 6", "live 6"]));
    let mut without_event = waiting();
    without_event.advance(1);
    assert_eq!(without_event.reply(), frames(&["live 5"]));
}

#[test]
fn a_poll_with_commands_answers_them_in_their_order_and_does_not_wait() {
    let commands = format!(
        "[{},{{\"t\":\"dance\",\"id\":7}},{{\"t\":\"ping\",\"id\":7}},{{\"t\":\"ack\",\"u\":5}}]",
        send(9, "bob")
    );
    let mut fixture = Fixture::polling(Some(5), &commands, 25_000);
    fixture.home(resumed(1, 5));
    assert_eq!(fixture.reply(), None);
    fixture.home(done(1));
    assert_eq!(fixture.reply(), frames(&["ok 9", "err 7 unknown_command", "pong 7", "live 5"]));
}

#[test]
fn a_poll_that_misses_much_is_answered_in_parts() {
    let mut fixture = Fixture::polling(Some(0), "[]", 0);
    fixture.home(resumed(1, 10_000));
    fixture.home(events(1..=POLL_EVENTS_MAX as u64));
    let (status, frames) = fixture.reply().unwrap();
    assert_eq!((status, frames.len(), frames.last().unwrap().as_str()), (200, POLL_EVENTS_MAX, "ev 384"));
}

#[test]
fn events_that_a_long_answer_leaves_no_room_for_come_with_the_next_poll() {
    let mut fixture = Fixture::polling(Some(0), &format!("[{}]", history(9)), 0);
    fixture.home(resumed(1, 300));
    fixture.home(events(1..=300));
    let message = "x".repeat(SERVER_FRAME_LEN_MAX - 5_000);
    let result = Err(Failure::new(ErrorCode::Denied, message));
    fixture.home(FromHome::Response { session: ID, request: RequestId(1), result });
    assert!(fixture.outputs.reply.as_ref().unwrap().body.len() <= SERVER_FRAME_LEN_MAX);
    let (_, frames) = fixture.reply().unwrap();
    let last = frames.len() as u64 - 1;
    assert!((1..300).contains(&last) && frames.last() == Some(&format!("ev {last}")), "{frames:?}");
    assert!(!fixture.continue_poll(poll(&valid_token(), Some(last), "[]", 0)), "another session begins there");
}

#[test]
fn a_newer_poll_ends_the_older_one_without_an_error() {
    let mut fixture = Fixture::polling(Some(5), "[]", 20_000);
    fixture.home(resumed(1, 5));
    fixture.home(FromHome::Replaced { session: ID });
    assert_eq!(fixture.reply(), frames(&["live 5"]));
}

#[test]
fn a_poll_that_is_ended_early_answers_each_of_its_commands() {
    for is_welcome in [false, true] {
        let mut fixture = Fixture::polling(Some(5), &format!("[{}]", send(9, "bob")), 0);
        if is_welcome {
            fixture.home(resumed(1, 6));
        }
        fixture.home(FromHome::Replaced { session: ID });
        assert_eq!(fixture.reply(), frames(&["err 9 unavailable"]));
    }
}

#[test]
fn a_stream_is_closed_if_its_client_acks_unread_events() {
    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: valid_token(), resume: None };
    let mut fixture = Fixture::from_call(Call::Listen(hello));
    fixture.home(fresh(1, 0, 0));
    let mut sent = 0;
    while fixture.closed().is_none() {
        assert!(fixture.outputs.frames.len() <= UNREAD_MAX, "it is sent ever more");
        fixture.home(events(sent + 1..=sent + 512));
        sent += 512;
        fixture.home(FromHome::Acknowledged { session: ID, upto: Useq::new(sent) });
    }
    assert_eq!(fixture.closed(), Some(CloseCode::Overload));
}

#[test]
fn a_stream_whose_ack_may_be_lost_behind_a_full_window_is_made_to_resume() {
    let closed = |sent, is_reset: bool, acked: Option<u64>| {
        let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: valid_token(), resume: None };
        let mut fixture = Fixture::from_call(Call::Listen(hello));
        fixture.home(fresh(1, 0, 0));
        fixture.home(events(1..=sent));
        if is_reset {
            fixture.reset(&[key("alice")]);
            fixture.home(resumed(2, sent));
        }
        acked.inspect(|upto| fixture.home(FromHome::Acknowledged { session: ID, upto: Useq::new(*upto) }));
        fixture.advance(200_000);
        fixture.closed()
    };
    assert_eq!(closed(512, true, None), Some(CloseCode::Idle));
    assert_eq!(closed(512, true, Some(0)), Some(CloseCode::Idle), "an older ack makes no room");
    assert_eq!([closed(512, true, Some(1)), closed(511, true, None), closed(512, false, None)], [None; 3]);
}

#[test]
fn without_a_session_the_answer_is_an_error_with_a_status() {
    let poll = json!({"tok": "nonsense", "dev": "phone"}).to_string();
    let mut unauthenticated = Fixture::from_call(Call::Poll(parse_poll(&poll).unwrap()));
    let verdict = &unauthenticated.outputs.reply.as_ref().unwrap().body;
    assert!(verdict.ends_with(b",\"close\":4403}"), "whoever has no WebSocket is told as well what to do");
    assert_eq!(unauthenticated.reply(), Some((401, vec!["err null token".to_owned()])));

    let mut timed_out = Fixture::polling(None, "[{\"t\":\"ping\",\"id\":1}]", 0);
    timed_out.advance(COMMAND_TIMEOUT_MS);
    assert_eq!(timed_out.reply(), Some((503, vec!["err null unavailable".to_owned()])));
}

#[test]
fn standalone_commands_open_no_subscription_and_the_home_checks_their_acks() {
    let mut fixture =
        Fixture::admitted(&format!("[{{\"t\":\"ack\",\"u\":5}},{},{{\"t\":\"ack\",\"u\":99}}]", send(9, "bob")));
    let sent: Vec<HomeCommand> = fixture
        .home_messages()
        .into_iter()
        .map(|(_, message)| match message {
            ToHome::Command { command, .. } => command,
            other => panic!("no command: {other:?}"),
        })
        .collect();
    let ack = |upto| HomeCommand::Acknowledge { device: "phone".parse().unwrap(), upto: Useq::new(upto) };
    assert!(sent.len() == 3 && sent[0] == ack(5) && sent[2] == ack(99));

    fixture.home(done(2));
    fixture.home(failed(4, ErrorCode::BadRequest, false));
    assert_eq!(fixture.reply(), None);
    fixture.home(done(3));
    assert_eq!(fixture.reply(), frames(&["ok 9", "err null bad_request"]));
    assert_eq!(fixture.home_messages(), []);
}

#[test]
fn a_watch_for_a_stream_is_resent_until_its_home_has_it() {
    let mut fixture = Fixture::admitted(r#"[{"t":"watch","id":1,"users":[]}]"#);
    assert_eq!(fixture.requests(), [2]);
    fixture.reset(&[key("alice")]);
    assert_eq!((fixture.requests(), fixture.reply()), (vec![2], None));
    fixture.home(done(2));
    assert!(fixture.reply().is_some());
}

#[test]
fn a_stream_gets_every_frame_as_an_event_with_its_cursor() {
    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: valid_token(), resume: None };
    let mut fixture = Fixture::from_call(Call::Listen(hello));
    assert!(matches!(
        &fixture.home_messages()[..],
        [(_, ToHome::Open(Open { kind: SubscriptionKind::Connection, .. }))]
    ));
    fixture.home(fresh(1, 10, 10));
    fixture.home(events([11]));
    let text = String::from_utf8(std::mem::take(&mut fixture.outputs.frames)).unwrap();
    let events: Vec<&str> = text.split_terminator("\n\n").collect();
    assert!(events[0].starts_with("data: {\"t\":\"welcome\""), "{text}");
    assert!(events[1].starts_with("id: k1:10\ndata: {\"t\":\"snap\""), "{text}");
    assert!(events[3].starts_with("id: k1:11\ndata: {\"t\":\"ev\""), "{text}");

    fixture.advance(200_000);
    fixture.assert_open();
    fixture.home(FromHome::Replaced { session: ID });
    let text = String::from_utf8(std::mem::take(&mut fixture.outputs.frames)).unwrap();
    assert!(
        text.starts_with("data: {}\n\n")
            && text.ends_with("event: close\ndata: {\"code\":4105,\"reason\":\"replaced\"}\n\n"),
        "{text}"
    );
}

#[test]
fn commands_wait_until_the_home_has_checked_their_token() {
    let mut fixture = Fixture::posting(&format!("[{}]", send(9, "bob")));
    let admit = HomeCommand::Admit { device: "phone".parse().unwrap(), issued_at: Timestamp::default() };
    assert!(
        matches!(&fixture.home_messages()[..], [(to, ToHome::Command { command, .. })] if *to == key("alice") && *command == admit)
    );
    fixture.home(failed(1, ErrorCode::Token, false));
    assert_eq!(fixture.reply(), Some((401, vec!["err null token".to_owned()])));
    assert_eq!(fixture.home_messages(), [], "nothing was carried out");

    let mut timed_out = Fixture::posting("[]");
    timed_out.advance(COMMAND_TIMEOUT_MS);
    assert_eq!(timed_out.reply(), Some((503, vec!["err null unavailable".to_owned()])));
}

#[test]
fn a_device_with_a_local_session_is_not_checked_again() {
    let mut fixture = Fixture::polling(Some(5), "[]", 0);
    fixture.home(resumed(1, 5));
    fixture.home_messages();
    let commands = || {
        let commands = parse_commands(&format!("{{\"cmds\":[{}]}}", send(9, "bob"))).unwrap();
        Call::Commands { token: valid_token(), device: "phone".parse().unwrap(), commands }
    };
    let is_send = |fixture: &mut Fixture| {
        let sent = fixture.home_messages();
        matches!(
            &sent[..],
            [(_, ToHome::Command { command: HomeCommand::Client(cell_protocol::Command::Send { .. }), .. })]
        )
    };
    let call = |fixture: &mut Fixture| fixture.act(|_, turn| drop(Session::from_call(SessionId(2), turn, commands())));
    call(&mut fixture);
    assert!(is_send(&mut fixture));
    fixture.act(Session::disconnected);
    fixture.home_messages();
    call(&mut fixture);
    assert!(!is_send(&mut fixture), "its home is asked first");
}

#[test]
fn a_poll_and_a_stream_are_notified_of_a_revoked_token() {
    let mut poll = Fixture::polling(Some(5), "[]", 20_000);
    poll.home(resumed(1, 5));
    poll.home(FromHome::Revoked { session: ID });
    assert_eq!(poll.reply(), Some((401, vec!["err null token".to_owned()])));

    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: valid_token(), resume: None };
    let mut stream = Fixture::from_call(Call::Listen(hello));
    stream.home(fresh(1, 10, 10));
    stream.home(FromHome::Revoked { session: ID });
    let text = String::from_utf8(std::mem::take(&mut stream.outputs.frames)).unwrap();
    assert!(text.ends_with("event: close\ndata: {\"code\":4403,\"reason\":\"token refused\"}\n\n"), "{text}");
}

#[test]
fn a_poll_a_stream_and_a_command_request_are_notified_of_a_ban() {
    let banned = Some((403, vec!["err null banned".to_owned()]));
    let mut poll = Fixture::polling(Some(5), "[]", 20_000);
    poll.home(resumed(1, 5));
    poll.home(FromHome::Banned { session: ID });
    assert_eq!(poll.reply(), banned);

    let mut commands = Fixture::posting(&format!("[{}]", send(9, "bob")));
    commands.home(failed(1, ErrorCode::Banned, false));
    assert_eq!(commands.reply(), banned);

    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: valid_token(), resume: None };
    let mut stream = Fixture::from_call(Call::Listen(hello));
    stream.home(FromHome::Banned { session: ID });
    let text = String::from_utf8(std::mem::take(&mut stream.outputs.frames)).unwrap();
    assert!(text.contains(r#""code":403,"name":"banned""#) && text.contains(r#"{"code":4403,"#), "{text}");
}

#[test]
fn a_command_for_a_cell_that_is_down_holds_no_request_up() {
    let commands = format!("[{}]", send(9, "bob"));
    let mut fixture = Fixture::admitted(&commands);
    fixture.advance(3_000);
    assert_eq!(fixture.reply(), None, "slow is not down");
    lose_bobs_conversation(&mut fixture);
    fixture.advance(STRANDED_CHECK_MS);
    assert_eq!(fixture.reply(), frames(&["err 9 unavailable"]));

    let mut fixture = Fixture::polling(Some(5), &commands, 0);
    lose_bobs_conversation(&mut fixture);
    fixture.home(resumed(1, 6));
    fixture.home(events([6]));
    fixture.advance(STRANDED_CHECK_MS - 1);
    assert_eq!((fixture.requests(), fixture.reply()), (vec![1], None), "it may be back");
    fixture.advance(1);
    assert_eq!(fixture.reply(), frames(&["err 9 unavailable", "ev 6", "live 6"]));
}

#[test]
fn a_request_is_refused_as_a_whole_if_its_users_home_is_down() {
    let mut fixture = Fixture::posting(&format!("[{}]", send(9, "bob")));
    fixture.environment.outage = Arc::new(|_| Some(Outage(None)));
    fixture.advance(STRANDED_CHECK_MS);
    assert_eq!(fixture.reply().map(|(status, _)| status), Some(503));
}
