//! No input makes a session panic or grow without bound, and an idle session is small.

use proptest::prelude::*;

use super::*;
use crate::session::limits::BACKLOG_MAX;

#[test]
fn an_idle_session_is_small() {
    let fixture = Fixture::live_at(0);
    assert!(std::mem::size_of::<Session>() <= 320, "{}", std::mem::size_of::<Session>());
    assert_eq!(fixture.session.pending.len(), 0);
}

/// Anything that can happen to a session.
#[derive(Debug, Clone)]
enum Input {
    Text(String),
    Binary,
    Home(FromHome),
    Reset,
    Pass(u64),
    Wrote,
    Drain,
    Taken,
}

fn line() -> impl Strategy<Value = String> {
    prop_oneof![
        Just(hello(&valid_token(), None)),
        Just(hello(&valid_token(), Some(("k1", 3)))),
        (0u32..5).prop_map(|id| send(id, "bob")),
        (0u32..5).prop_map(history),
        (0u64..30).prop_map(|u| format!("{{\"t\":\"ack\",\"u\":{u}}}")),
        Just("{\"t\":\"ping\",\"id\":1}".to_owned()),
        Just("{}".to_owned()),
        "[ -~]{0,30}",
    ]
}

fn input() -> impl Strategy<Value = Input> {
    let snapshot = |at| Snapshot {
        at: Useq::new(at),
        conversations: Vec::new(),
        next: None,
        shown_to: Default::default(),
        unread: None,
    };
    let from_home = prop_oneof![
        (0u32..4, 0u64..20, 0u64..20, any::<bool>()).prop_map(move |(attempt, at, head, is_fresh)| {
            opened(attempt, head, is_fresh.then(|| (WhyFresh::New, snapshot(at))))
        }),
        (0u64..30, 1u64..5)
            .prop_map(|(useq, covers)| FromHome::Events { session: ID, events: vec![event(useq, covers)] }),
        (0u64..30, 1u64..5).prop_map(|(from, count)| events(from..from + count)),
        (0u64..20).prop_map(done),
        (0u64..20, any::<bool>()).prop_map(|(request, is_misrouted)| failed(
            request,
            ErrorCode::Unavailable,
            is_misrouted
        )),
        Just(FromHome::RetryLater { session: ID }),
    ];
    prop_oneof![
        4 => proptest::collection::vec(line(), 1..6).prop_map(|lines| Input::Text(lines.join("\n"))),
        1 => Just(Input::Binary),
        5 => from_home.prop_map(Input::Home),
        1 => Just(Input::Reset),
        2 => (0u64..12_000).prop_map(Input::Pass),
        1 => Just(Input::Wrote),
        1 => Just(Input::Drain),
        2 => Just(Input::Taken),
    ]
}

proptest! {
    #[test]
    fn any_inputs_leave_the_session_sane(starts_live in any::<bool>(), inputs in proptest::collection::vec(input(), 1..80)) {
        let mut fixture = if starts_live { Fixture::live_at(3) } else { Fixture::connected() };
        let (mut sent, mut answers) = (None, 0_usize);
        for input in inputs {
            let was_closed = fixture.session.is_closed();
            match input {
                // As the transport does.
                Input::Text(text) if fixture.session.wants_input(fixture.outputs.frames.len()) => fixture.text(&text),
                Input::Binary if fixture.session.wants_input(fixture.outputs.frames.len()) => fixture.act(Session::binary),
                Input::Text(_) | Input::Binary => {}
                Input::Home(message) => fixture.home(message),
                Input::Reset => fixture.reset(&[key("alice"), with_bob().home()]),
                Input::Pass(ms) => fixture.advance(ms),
                Input::Wrote => fixture.act(|session, turn| session.wrote(turn, 0)),
                Input::Drain => fixture.act(|session, turn| session.drain(turn, Duration::from_secs(60), "drain")),
                Input::Taken => {
                    fixture.home_messages();
                }
            }
            prop_assert!(fixture.session.pending.len() <= 64);
            prop_assert!(fixture.outputs.frames.len() < BACKLOG_MAX);
            let frames = fixture.raw_frames();
            prop_assert!(!was_closed || frames.is_empty(), "nothing is said after the end");
            answers += frames.len();
            for frame in frames {
                match frame["t"].as_str() {
                    Some("snap") => sent = frame["at"].as_u64(),
                    Some("ev") => {
                        let (useq, covers) = (frame["u"].as_u64().unwrap(), frame["n"].as_u64().unwrap_or(1));
                        if let Some(sent) = sent {
                            prop_assert_eq!(useq - covers, sent, "events are contiguous");
                        }
                        sent = Some(useq);
                    }
                    _ => {}
                }
            }
        }
        prop_assert!(answers < 5_000);
        // A closed session needs no further wake-up.
        if fixture.session.is_closed() {
            prop_assert_eq!(fixture.session.next_wake_ms(fixture.now()), None);
        }
    }
}

#[test]
fn a_user_over_the_rate_limit_gets_a_retry_delay() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.user_rates = Some(crate::Rates::new(std::num::NonZeroU32::MIN));
    let ping = |fixture: &mut Fixture| {
        fixture.text("{\"t\":\"ping\",\"id\":1}");
        fixture.raw_frames().remove(0)
    };
    assert!((0..10).all(|_| ping(&mut fixture)["t"] == "pong"), "people act in bursts");
    let refused = ping(&mut fixture);
    assert_eq!((&refused["code"], &refused["retry_ms"], &refused["temp"]), (&429.into(), &1000.into(), &true.into()));
    fixture.advance(1000);
    assert_eq!(ping(&mut fixture)["t"], "pong");
}

#[test]
fn a_change_of_many_members_counts_as_many_commands_and_still_gets_through() {
    let mut fixture = Fixture::live_at(0);
    fixture.environment.user_rates = Some(crate::Rates::new(std::num::NonZeroU32::MIN));
    let group = ConversationId::group(&user("alice"), cell_types::MessageId::from_u128(1));
    let users: Vec<_> = (0..256).map(|number| format!("u{number}")).collect();
    let mid = "00000000-0000-4000-8000-000000000001";
    let add = json!({ "t": "add", "id": 1, "mid": mid, "conv": group.to_string(), "users": users }).to_string();
    fixture.text(&add);
    assert_eq!((fixture.raw_frames().len(), fixture.home_messages().len()), (0, 1));
    fixture.text(&add);
    let refused = fixture.raw_frames().remove(0);
    assert_eq!((&refused["code"], &refused["retry_ms"]), (&429.into(), &64_000.into()));
}

#[test]
fn a_message_of_many_short_bad_lines_gets_no_more_errors_than_may_wait() {
    let mut fixture = Fixture::live_at(0);
    // The valid line resets the count of malformed ones.
    fixture.text(&"1\n1\n1\n1\n1\n1\n1\n1\n1\n{}\n".repeat(6_000));
    assert_eq!(fixture.closed(), Some(CloseCode::Overload));
    assert!(fixture.raw_frames().len() < 10_000);
}

#[test]
fn changes_of_the_watch_list_are_rate_limited() {
    let mut fixture = Fixture::live_at(0);
    for round in 0..200 {
        let users: Vec<_> = (0..200).map(|number| format!("u{round}-{number}")).collect();
        fixture.text(&json!({ "t": "watch", "id": round + 1, "users": users }).to_string());
    }
    assert!(fixture.home_messages().len() <= 40_000);
    let refused = fixture.raw_frames().pop().unwrap();
    assert_eq!((&refused["code"], &refused["retry_ms"]), (&429.into(), &100.into()));

    // A list that changes by one at a time costs one.
    fixture.advance(1_000);
    for first in 0..300 {
        let users: Vec<_> = (first..first + 200).map(|number| format!("u{number}")).collect();
        fixture.text(&json!({ "t": "watch", "id": first + 1, "users": users }).to_string());
    }
    assert!(fixture.raw_frames().iter().all(|frame| frame["t"] != "err"));
}

#[test]
fn a_user_with_too_many_connections_gets_no_further_one() {
    let mut fixture = Fixture::opening();
    fixture.home(FromHome::TooManyConnections { session: ID });
    assert_eq!(fixture.frames(), ["err null slow_down"]);
    assert_eq!(fixture.closed(), Some(CloseCode::Overload));
}
