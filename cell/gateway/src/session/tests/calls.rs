//! Clients without a WebSocket: polls, event streams, and standalone commands.

use cell_protocol::limits::SERVER_FRAME_LEN_MAX;
use cell_protocol::{Hello, Poll, parse_commands, parse_poll};

use super::stranded::lose_bobs_conversation;
use super::*;
use crate::home::Outage;
use crate::session::limits::{ANSWER_MS, STRANDED_LOOK_MS, UNREAD_MAX, VISIT_EVENTS_MAX};

impl Rig {
    /// A session that begins with this request.
    fn called(call: Call) -> Self {
        let mut rig = Self::connected();
        rig.act(|session, turn| *session = Session::called(ID, turn, call));
        rig
    }

    /// Alice's phone polls.
    fn polling(useq: Option<u64>, commands: &str, wait_ms: u64) -> Self {
        Self::called(Call::Poll(poll(&good_token(), useq, commands, wait_ms)))
    }

    /// Polls again over the same connection. Returns whether the session accepts the poll.
    fn polls_on(&mut self, poll: Poll) -> bool {
        let mut taken = false;
        self.act(|session, turn| taken = session.polls_on(turn, poll).is_ok());
        taken
    }

    fn rests(&self) -> bool {
        matches!(&self.session.manner, Manner::Visits(visit) if visit.rests_at().is_some())
    }

    /// Like [`Self::posting`], after the home has accepted the token.
    fn admitted(commands: &str) -> Self {
        let mut rig = Self::visiting(commands);
        assert_eq!(rig.requests(), [1]);
        rig.home(done(1));
        rig
    }

    /// Alice's phone posts commands without a subscription.
    fn visiting(commands: &str) -> Self {
        let commands = parse_commands(&format!("{{\"cmds\":{commands}}}")).unwrap();
        Self::called(Call::Commands { token: good_token(), device: "phone".parse().unwrap(), commands })
    }

    /// The HTTP response, if it is ready.
    fn reply(&mut self) -> Option<(u16, Vec<String>)> {
        let reply = self.outputs.reply.take()?;
        assert!(self.session.is_closed() || self.rests());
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
fn a_first_poll_is_welcome_and_gets_the_snapshot() {
    let mut rig = Rig::polling(None, "[]", 25_000);
    assert!(matches!(&rig.home_messages()[..], [(_, ToHome::Open(Open { stay: Stay::Poll, .. }))]));
    rig.home(fresh(1, 10, 11));
    assert_eq!(rig.reply(), None, "one event is on its way");
    rig.home(events([11]));
    assert_eq!(rig.reply(), frames(&["welcome fresh=new", "snap 10", "ev 11", "live 11"]));
    rig.act(Session::gone);
    assert_eq!(rig.home_messages(), [(key("alice"), ToHome::Close { session: ID })]);
}

#[test]
fn whoever_polls_on_keeps_the_session_and_the_home_hears_acks_only() {
    let mut rig = Rig::polling(Some(5), "[]", 20_000);
    rig.home(resumed(1, 5));
    rig.home(events([6]));
    assert_eq!(rig.reply(), frames(&["ev 6", "live 6"]));
    rig.home_messages();
    rig.home(events([7]));
    assert_eq!(rig.reply(), None, "nobody asks");

    assert!(rig.polls_on(poll(&good_token(), Some(6), "[]", 20_000)));
    assert_eq!(rig.reply(), frames(&["ev 7", "live 7"]));
    assert!(rig.polls_on(poll(&good_token(), Some(7), "[]", 20_000)));
    assert_eq!(rig.reply(), None);
    rig.home(events([8]));
    assert_eq!(rig.reply(), frames(&["ev 8", "live 8"]));
    let ack = |upto| (key("alice"), ToHome::Acknowledge { session: ID, upto: Useq::new(upto) });
    assert_eq!(rig.home_messages(), [ack(7)], "of several the last counts");

    assert!(rig.polls_on(poll(&good_token(), Some(8), &format!("[{}]", send(9, "bob")), 20_000)));
    rig.home(done(1));
    assert_eq!(rig.reply(), frames(&["ok 9", "live 8"]));
}

#[test]
fn a_poll_from_another_place_or_with_another_token_is_for_another_session() {
    let mut rig = Rig::polling(Some(5), "[]", 0);
    rig.home(resumed(1, 6));
    rig.home(events([6]));
    rig.reply();
    for (token, useq) in
        [(good_token(), Some(5)), (good_token(), None), ("x".into(), Some(6)), (good_jwt("bob"), Some(6))]
    {
        assert!(!rig.polls_on(poll(&token, useq, "[]", 0)), "{token} {useq:?}");
    }
    assert!(rig.polls_on(poll(&good_token(), Some(6), "[]", 0)));
}

#[test]
fn a_session_that_waits_for_a_poll_holds_no_more_than_one_answer() {
    let mut rig = Rig::polling(Some(0), "[]", 0);
    rig.home(resumed(1, 0));
    rig.reply();
    rig.home(events(1..=VISIT_EVENTS_MAX as u64));
    assert!(rig.session.is_closed() && rig.reply().is_none());
}

#[test]
fn a_poll_waits_for_news_and_no_longer_than_it_says() {
    let waiting = || {
        let mut rig = Rig::polling(Some(5), "[]", 20_000);
        rig.home(resumed(1, 5));
        rig.pass(19_999);
        assert_eq!(rig.reply(), None);
        rig
    };
    let mut lucky = waiting();
    lucky.home(events([6]));
    assert_eq!(lucky.reply(), frames(&["ev 6", "live 6"]));
    let mut patient = waiting();
    patient.pass(1);
    assert_eq!(patient.reply(), frames(&["live 5"]));
}

#[test]
fn a_poll_with_commands_answers_them_in_their_order_and_does_not_wait() {
    let commands = format!(
        "[{},{{\"t\":\"dance\",\"id\":7}},{{\"t\":\"ping\",\"id\":7}},{{\"t\":\"ack\",\"u\":5}}]",
        send(9, "bob")
    );
    let mut rig = Rig::polling(Some(5), &commands, 25_000);
    rig.home(resumed(1, 5));
    assert_eq!(rig.reply(), None);
    rig.home(done(1));
    assert_eq!(rig.reply(), frames(&["ok 9", "err 7 unknown_command", "pong 7", "live 5"]));
}

#[test]
fn a_poll_that_misses_much_is_answered_in_parts() {
    let mut rig = Rig::polling(Some(0), "[]", 0);
    rig.home(resumed(1, 10_000));
    rig.home(events(1..=VISIT_EVENTS_MAX as u64));
    let (status, frames) = rig.reply().unwrap();
    assert_eq!((status, frames.len(), frames.last().unwrap().as_str()), (200, VISIT_EVENTS_MAX, "ev 384"));
}

#[test]
fn events_that_a_long_answer_leaves_no_room_for_come_with_the_next_poll() {
    let mut rig = Rig::polling(Some(0), &format!("[{}]", history(9)), 0);
    rig.home(resumed(1, 300));
    rig.home(events(1..=300));
    let message = "x".repeat(SERVER_FRAME_LEN_MAX - 5_000);
    let result = Err(HomeError { code: ErrorCode::Denied, retry_ms: None, message, elsewhere: false });
    rig.home(FromHome::Answered { session: ID, request: RequestId(1), result });
    assert!(rig.outputs.reply.as_ref().unwrap().body.len() <= SERVER_FRAME_LEN_MAX);
    let (_, frames) = rig.reply().unwrap();
    let last = frames.len() as u64 - 1;
    assert!((1..300).contains(&last) && frames.last() == Some(&format!("ev {last}")), "{frames:?}");
    assert!(!rig.polls_on(poll(&good_token(), Some(last), "[]", 0)), "another session begins there");
}

#[test]
fn a_newer_poll_ends_the_older_one_without_an_error() {
    let mut rig = Rig::polling(Some(5), "[]", 20_000);
    rig.home(resumed(1, 5));
    rig.home(FromHome::Replaced { session: ID });
    assert_eq!(rig.reply(), frames(&["live 5"]));
}

#[test]
fn a_poll_that_is_ended_early_answers_each_of_its_commands() {
    for is_welcome in [false, true] {
        let mut rig = Rig::polling(Some(5), &format!("[{}]", send(9, "bob")), 0);
        if is_welcome {
            rig.home(resumed(1, 6));
        }
        rig.home(FromHome::Replaced { session: ID });
        assert_eq!(rig.reply(), frames(&["err 9 unavailable"]));
    }
}

#[test]
fn a_stream_is_ended_whose_client_acks_what_it_has_not_read() {
    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: good_token(), resume: None };
    let mut rig = Rig::called(Call::Listen(hello));
    rig.home(fresh(1, 0, 0));
    let mut sent = 0;
    while rig.closed().is_none() {
        assert!(rig.outputs.frames.len() <= UNREAD_MAX, "it is sent ever more");
        rig.home(events(sent + 1..=sent + 512));
        sent += 512;
        rig.home(FromHome::Acknowledged { session: ID, upto: Useq::new(sent) });
    }
    assert_eq!(rig.closed(), Some(CloseCode::Overload));
}

#[test]
fn a_stream_whose_ack_may_be_lost_behind_a_full_window_is_made_to_resume() {
    let closed = |sent, is_reset: bool, acked: Option<u64>| {
        let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: good_token(), resume: None };
        let mut rig = Rig::called(Call::Listen(hello));
        rig.home(fresh(1, 0, 0));
        rig.home(events(1..=sent));
        if is_reset {
            rig.reset(&[key("alice")]);
            rig.home(resumed(2, sent));
        }
        acked.inspect(|upto| rig.home(FromHome::Acknowledged { session: ID, upto: Useq::new(*upto) }));
        rig.pass(200_000);
        rig.closed()
    };
    assert_eq!(closed(512, true, None), Some(CloseCode::Idle));
    assert_eq!(closed(512, true, Some(0)), Some(CloseCode::Idle), "an older ack makes no room");
    assert_eq!([closed(512, true, Some(1)), closed(511, true, None), closed(512, false, None)], [None; 3]);
}

#[test]
fn without_a_session_the_answer_is_an_error_with_a_status() {
    let poll = json!({"tok": "nonsense", "dev": "phone"}).to_string();
    let mut stranger = Rig::called(Call::Poll(parse_poll(&poll).unwrap()));
    let verdict = &stranger.outputs.reply.as_ref().unwrap().body;
    assert!(verdict.ends_with(b",\"close\":4403}"), "whoever has no WebSocket is told as well what to do");
    assert_eq!(stranger.reply(), Some((401, vec!["err null token".to_owned()])));

    let mut unlucky = Rig::polling(None, "[{\"t\":\"ping\",\"id\":1}]", 0);
    unlucky.pass(ANSWER_MS);
    assert_eq!(unlucky.reply(), Some((503, vec!["err null unavailable".to_owned()])));
}

#[test]
fn commands_alone_open_nothing_and_their_acks_are_judged_by_the_home() {
    let mut rig = Rig::admitted(&format!("[{{\"t\":\"ack\",\"u\":5}},{},{{\"t\":\"ack\",\"u\":99}}]", send(9, "bob")));
    let sent: Vec<HomeCommand> = rig
        .home_messages()
        .into_iter()
        .map(|(_, message)| match message {
            ToHome::Command { command, .. } => command,
            other => panic!("no command: {other:?}"),
        })
        .collect();
    let ack = |upto| HomeCommand::Acknowledge { device: "phone".parse().unwrap(), upto: Useq::new(upto) };
    assert!(sent.len() == 3 && sent[0] == ack(5) && sent[2] == ack(99));

    rig.home(done(2));
    rig.home(failed(4, ErrorCode::BadRequest, false));
    assert_eq!(rig.reply(), None);
    rig.home(done(3));
    assert_eq!(rig.reply(), frames(&["ok 9", "err null bad_request"]));
    assert_eq!(rig.home_messages(), []);
}

#[test]
fn a_watch_for_a_stream_is_brought_until_its_home_has_it() {
    let mut rig = Rig::admitted(r#"[{"t":"watch","id":1,"users":[]}]"#);
    assert_eq!(rig.requests(), [2]);
    rig.reset(&[key("alice")]);
    assert_eq!((rig.requests(), rig.reply()), (vec![2], None));
    rig.home(done(2));
    assert!(rig.reply().is_some());
}

#[test]
fn a_stream_gets_every_frame_as_an_event_with_its_cursor() {
    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: good_token(), resume: None };
    let mut rig = Rig::called(Call::Listen(hello));
    assert!(matches!(&rig.home_messages()[..], [(_, ToHome::Open(Open { stay: Stay::Connection, .. }))]));
    rig.home(fresh(1, 10, 10));
    rig.home(events([11]));
    let text = String::from_utf8(std::mem::take(&mut rig.outputs.frames)).unwrap();
    let events: Vec<&str> = text.split_terminator("\n\n").collect();
    assert!(events[0].starts_with("data: {\"t\":\"welcome\""), "{text}");
    assert!(events[1].starts_with("id: k1:10\ndata: {\"t\":\"snap\""), "{text}");
    assert!(events[3].starts_with("id: k1:11\ndata: {\"t\":\"ev\""), "{text}");

    rig.pass(200_000);
    rig.assert_goes_on();
    rig.home(FromHome::Replaced { session: ID });
    let text = String::from_utf8(std::mem::take(&mut rig.outputs.frames)).unwrap();
    assert!(
        text.starts_with("data: {}\n\n")
            && text.ends_with("event: close\ndata: {\"code\":4105,\"reason\":\"replaced\"}\n\n"),
        "{text}"
    );
}

#[test]
fn commands_wait_until_the_home_has_judged_their_token() {
    let mut rig = Rig::visiting(&format!("[{}]", send(9, "bob")));
    let admit = HomeCommand::Admit { device: "phone".parse().unwrap(), issued_at: Timestamp::default() };
    assert!(
        matches!(&rig.home_messages()[..], [(to, ToHome::Command { command, .. })] if *to == key("alice") && *command == admit)
    );
    rig.home(failed(1, ErrorCode::Token, false));
    assert_eq!(rig.reply(), Some((401, vec!["err null token".to_owned()])));
    assert_eq!(rig.home_messages(), [], "nothing was carried out");

    let mut unlucky = Rig::visiting("[]");
    unlucky.pass(ANSWER_MS);
    assert_eq!(unlucky.reply(), Some((503, vec!["err null unavailable".to_owned()])));
}

#[test]
fn whose_device_has_a_session_here_is_not_judged_again() {
    let mut rig = Rig::polling(Some(5), "[]", 0);
    rig.home(resumed(1, 5));
    rig.home_messages();
    let commands = || {
        let commands = parse_commands(&format!("{{\"cmds\":[{}]}}", send(9, "bob"))).unwrap();
        Call::Commands { token: good_token(), device: "phone".parse().unwrap(), commands }
    };
    let is_send = |rig: &mut Rig| {
        let sent = rig.home_messages();
        matches!(
            &sent[..],
            [(_, ToHome::Command { command: HomeCommand::Client(cell_protocol::Command::Send { .. }), .. })]
        )
    };
    let call = |rig: &mut Rig| rig.act(|_, turn| drop(Session::called(SessionId(2), turn, commands())));
    call(&mut rig);
    assert!(is_send(&mut rig));
    rig.act(Session::gone);
    rig.home_messages();
    call(&mut rig);
    assert!(!is_send(&mut rig), "its home is asked first");
}

#[test]
fn a_poll_and_a_stream_hear_that_their_token_was_revoked() {
    let mut poll = Rig::polling(Some(5), "[]", 20_000);
    poll.home(resumed(1, 5));
    poll.home(FromHome::Revoked { session: ID });
    assert_eq!(poll.reply(), Some((401, vec!["err null token".to_owned()])));

    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: good_token(), resume: None };
    let mut stream = Rig::called(Call::Listen(hello));
    stream.home(fresh(1, 10, 10));
    stream.home(FromHome::Revoked { session: ID });
    let text = String::from_utf8(std::mem::take(&mut stream.outputs.frames)).unwrap();
    assert!(text.ends_with("event: close\ndata: {\"code\":4403,\"reason\":\"token refused\"}\n\n"), "{text}");
}

#[test]
fn a_poll_a_stream_and_a_request_for_commands_hear_of_a_ban() {
    let banned = Some((403, vec!["err null banned".to_owned()]));
    let mut poll = Rig::polling(Some(5), "[]", 20_000);
    poll.home(resumed(1, 5));
    poll.home(FromHome::Banned { session: ID });
    assert_eq!(poll.reply(), banned);

    let mut commands = Rig::visiting(&format!("[{}]", send(9, "bob")));
    commands.home(failed(1, ErrorCode::Denied, false));
    assert_eq!(commands.reply(), banned);

    let hello = Hello { version: 1, device: "phone".parse().unwrap(), token: good_token(), resume: None };
    let mut stream = Rig::called(Call::Listen(hello));
    stream.home(FromHome::Banned { session: ID });
    let text = String::from_utf8(std::mem::take(&mut stream.outputs.frames)).unwrap();
    assert!(text.contains(r#""code":403,"name":"banned""#) && text.contains(r#"{"code":4403,"#), "{text}");
}

#[test]
fn a_command_for_a_cell_that_is_down_holds_no_request_up() {
    let commands = format!("[{}]", send(9, "bob"));
    let mut rig = Rig::admitted(&commands);
    rig.pass(3_000);
    assert_eq!(rig.reply(), None, "slow is not down");
    lose_bobs_conversation(&mut rig);
    rig.pass(STRANDED_LOOK_MS);
    assert_eq!(rig.reply(), frames(&["err 9 unavailable"]));

    let mut rig = Rig::polling(Some(5), &commands, 0);
    lose_bobs_conversation(&mut rig);
    rig.home(resumed(1, 6));
    rig.home(events([6]));
    rig.pass(STRANDED_LOOK_MS - 1);
    assert_eq!((rig.requests(), rig.reply()), (vec![1], None), "it may be back");
    rig.pass(1);
    assert_eq!(rig.reply(), frames(&["err 9 unavailable", "ev 6", "live 6"]));
}

#[test]
fn whose_own_home_is_down_is_refused_as_a_whole() {
    let mut rig = Rig::visiting(&format!("[{}]", send(9, "bob")));
    rig.environment.outage = Arc::new(|_| Some(Outage(None)));
    rig.pass(STRANDED_LOOK_MS);
    assert_eq!(rig.reply().map(|(status, _)| status), Some(503));
}
