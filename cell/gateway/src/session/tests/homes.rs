//! A home that moves, fails or recovers, transparently to the client.

use super::*;

fn opens(fixture: &mut Fixture) -> Vec<(u32, OpenFrom)> {
    let opens = fixture.home_messages().into_iter().filter_map(|(_, message)| match message {
        ToHome::Open(open) => Some((open.attempt, open.from)),
        _ => None,
    });
    opens.collect()
}

fn sent(sent: u64, acked: u64) -> OpenFrom {
    OpenFrom::Sent { ep: HistoryEpoch::new(1), sent: Useq::new(sent), acked: Useq::new(acked) }
}

#[test]
fn after_a_reset_the_session_resumes_from_the_last_sent_event() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(events([6, 7]));
    fixture.text("{\"a\":6}");
    fixture.home_messages();
    fixture.frames();

    fixture.reset(&[key("alice")]);
    assert_eq!(opens(&mut fixture), [(2, sent(7, 6))]);
    fixture.home(resumed(2, 9));
    fixture.home(events([8, 9]));
    assert_eq!(fixture.frames(), ["ev 8", "ev 9"], "no second welcome, no second live");
}

#[test]
fn at_a_full_gateway_a_quiet_session_subscribes_in_its_turn_or_when_its_client_speaks() {
    let after_reset = |quiet_ms| {
        let mut fixture = Fixture::live_at(5);
        fixture.environment.entropy = Arc::new(|| 7_000);
        crate::counters::count(&fixture.environment.counters.connections, 50_000);
        fixture.advance(quiet_ms);
        fixture.reset(&[key("alice")]);
        fixture
    };
    assert_eq!(opens(&mut after_reset(1_999)).len(), 1);

    let mut fixture = after_reset(2_000);
    fixture.advance(500);
    fixture.act(Session::retry_open);
    fixture.reset(&[key("alice")]);
    fixture.advance(499);
    assert_eq!(opens(&mut fixture), []);
    fixture.advance(1);
    assert_eq!(opens(&mut fixture), [(2, sent(5, 5))]);

    let mut fixture = after_reset(2_000);
    (0..2).for_each(|_| fixture.text(r#"{"t":"convs","id":1}"#));
    fixture.advance(3_000);
    assert!(matches!(fixture.home_messages()[..], [(_, ToHome::Open(_))]), "its token is judged first");
    fixture.home(resumed(2, 5));
    assert!(matches!(fixture.home_messages()[..], [(_, ToHome::Command { .. }), (_, ToHome::Command { .. })]));
}

#[test]
fn an_ack_that_the_old_home_passes_on_reaches_the_new_one() {
    let upto = Useq::new(7);
    let passed_on = || FromHome::Acknowledged { session: ID, upto };
    for from_homes in [[passed_on(), resumed(2, 9)], [resumed(2, 9), passed_on()]] {
        let mut fixture = Fixture::live_at(5);
        fixture.home(events([6, 7]));
        fixture.reset(&[key("alice")]);
        assert_eq!(opens(&mut fixture), [(2, sent(7, 5))]);
        from_homes.into_iter().for_each(|message| fixture.home(message));
        assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Acknowledge { session: ID, upto })]);
    }
}

#[test]
fn a_session_that_was_not_welcomed_yet_is_opened_as_at_first() {
    let mut fixture = Fixture::connected();
    fixture.text(&hello(&valid_token(), Some(("k1", 5))));
    let first = opens(&mut fixture);
    fixture.reset(&[key("alice")]);
    let second = opens(&mut fixture);
    assert_eq!((first[0].0, second[0].0), (1, 2));
    assert_eq!(first[0].1, second[0].1);
}

#[test]
fn an_answer_to_an_earlier_open_is_ignored() {
    let mut fixture = Fixture::opening();
    fixture.reset(&[key("alice")]);
    fixture.home(fresh(1, 5, 5));
    fixture.home(events([6]));
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.home(fresh(2, 7, 7));
    assert_eq!(fixture.frames(), ["welcome fresh=new", "snap 7", "live 7"]);
    fixture.home(fresh(2, 7, 7));
    assert_eq!(fixture.frames(), [""; 0]);
}

#[test]
fn events_that_come_twice_are_sent_once() {
    let mut fixture = Fixture::live_at(5);
    fixture.reset(&[key("alice")]);
    // This event is from the old home, and was still in flight.
    fixture.home(events([6]));
    fixture.home(resumed(2, 7));
    fixture.home(events([6, 7]));
    assert_eq!(fixture.frames(), ["ev 6", "ev 7"]);
}

#[test]
fn an_event_that_stands_for_several_is_cut_to_what_is_new() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(FromHome::Events { session: ID, events: vec![event(8, 3)] });
    fixture.home(FromHome::Events { session: ID, events: vec![event(8, 3), event(10, 4)] });
    assert_eq!(fixture.frames(), ["ev 8 n=3", "ev 10 n=2"]);
}

#[test]
fn a_gap_is_never_passed_on_but_asked_about() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(events([7]));
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(100);
    assert_eq!(opens(&mut fixture), [(2, sent(5, 5))]);
    fixture.home(resumed(2, 7));
    fixture.home(events([6, 7]));
    assert_eq!(fixture.frames(), ["ev 6", "ev 7"]);
}

#[test]
fn acks_during_a_reset_are_forwarded_once_the_session_is_reopened() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(events([6, 7]));
    fixture.reset(&[key("alice")]);
    fixture.home_messages();
    fixture.text("{\"a\":7}");
    assert_eq!(fixture.home_messages(), []);
    fixture.home(resumed(2, 7));
    assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Acknowledge { session: ID, upto: Useq::new(7) })]);
}

#[test]
fn a_new_home_that_cannot_resume_makes_the_client_start_over() {
    let other_epoch =
        FromHome::Opened(Opened { session: ID, attempt: 2, ep: HistoryEpoch::new(2), head: Useq::new(5), fresh: None });
    for answer in [fresh(2, 9, 9), other_epoch] {
        let mut fixture = Fixture::live_at(5);
        fixture.reset(&[key("alice")]);
        fixture.home(answer);
        assert_eq!(fixture.closed(), Some(CloseCode::CursorTrimmed));
    }
}

#[test]
fn after_a_reset_unanswered_commands_are_sent_again_in_their_order() {
    let mut fixture = Fixture::live_at(5);
    fixture.text(&[send(1, "bob"), send(2, "bob"), history(3), send(4, "bob")].join("\n"));
    fixture.home(done(2));
    fixture.home_messages();
    fixture.reset(&[with_bob().home()]);
    assert_eq!(fixture.requests(), [1, 3, 4]);
}

#[test]
fn only_a_send_that_the_client_repeated_is_answered_as_a_duplicate() {
    let is_dup = |is_reset: bool, age_ms: u64| {
        let mut fixture = Fixture::live_at(5);
        let ts = cell_types::Timestamp::from_millis(fixture.now().wall.as_millis() - age_ms);
        fixture.text(&send(1, "bob"));
        if is_reset {
            fixture.reset(&[with_bob().home()]);
        }
        let FromHome::Response { session, request, .. } = done(1) else { unreachable!() };
        let sent =
            cell_protocol::Answer::Sent { conversation: with_bob(), cseq: cell_types::Cseq::new(1), ts, again: true };
        fixture.home(FromHome::Response { session, request, result: Ok(sent) });
        fixture.raw_frames().pop().unwrap()["dup"] == true
    };
    assert_eq!([is_dup(true, 0), is_dup(true, 200), is_dup(false, 0)], [false, true, true]);
}

#[test]
fn a_reset_of_other_homes_changes_nothing() {
    let mut fixture = Fixture::live_at(5);
    fixture.text(&send(1, "bob"));
    fixture.home_messages();
    fixture.reset(&[PlacementKey::new(1)]);
    assert_eq!(fixture.home_messages(), []);
}

#[test]
fn a_misrouted_command_is_resent_shortly() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&send(1, "bob"));
    fixture.home_messages();
    fixture.home(failed(1, ErrorCode::Unavailable, true));
    assert_eq!(fixture.frames(), [""; 0]);
    fixture.advance(99);
    assert_eq!(fixture.requests(), [] as [u64; 0]);
    fixture.advance(1);
    assert_eq!(fixture.requests(), [1]);
    fixture.home(done(1));
    assert_eq!(fixture.frames(), ["ok 1"]);
}

#[test]
fn later_sends_to_that_home_do_not_overtake_a_refused_one() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&send(1, "bob"));
    fixture.home_messages();
    fixture.home(failed(1, ErrorCode::Unavailable, true));
    fixture.text(&[send(2, "bob"), history(3)].join("\n"));
    assert_eq!(fixture.requests(), [3], "a page overtakes nobody");
    fixture.reset(&[with_bob().home()]);
    assert_eq!(fixture.requests(), [1, 2, 3]);
}

#[test]
fn commands_refused_one_after_the_other_are_resent_in_order() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send(2, "bob"), history(3), history(4), history(5)].join("\n"));
    assert_eq!(fixture.requests(), [1, 2, 3, 4]);
    fixture.home(failed(2, ErrorCode::Unavailable, true));
    fixture.home(failed(3, ErrorCode::Unavailable, true));
    fixture.text("{}");
    fixture.advance(50);
    fixture.home(failed(1, ErrorCode::Unavailable, true));
    fixture.home(done(4));
    assert_eq!(fixture.requests(), [5]);
    fixture.advance(50);
    assert_eq!(fixture.requests(), [3]);
    fixture.advance(50);
    assert_eq!(fixture.requests(), [1, 2]);
}

#[test]
fn a_home_that_is_busy_is_asked_again_shortly() {
    let mut fixture = Fixture::opening();
    fixture.home(FromHome::RetryLater { session: ID });
    assert_eq!(opens(&mut fixture), []);
    fixture.advance(100);
    assert_eq!(opens(&mut fixture), [(2, OpenFrom::Nothing)]);
}

#[test]
fn an_open_session_that_its_home_dropped_subscribes_again() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(events([6]));
    fixture.home(FromHome::RetryLater { session: ID });
    fixture.advance(100);
    assert_eq!(opens(&mut fixture), [(2, sent(6, 5))]);
    fixture.home(resumed(2, 7));
    fixture.home(events([7]));
    assert_eq!(fixture.frames(), ["ev 6", "ev 7"]);
}

#[test]
fn a_dropped_subscription_is_retried_unless_its_home_has_moved() {
    for (home, again) in [("alice", vec![(2, sent(5, 5))]), ("bob", vec![])] {
        let mut fixture = Fixture::live_at(5);
        fixture.act(|session, turn| session.subscription_dropped(turn, &|candidate| candidate == key(home)));
        fixture.advance(100);
        assert_eq!(opens(&mut fixture), again);
    }
}

#[test]
fn a_home_that_never_opens_the_session_costs_the_client_ten_seconds() {
    let mut fixture = Fixture::opening();
    fixture.advance(9_999);
    fixture.assert_open();
    fixture.advance(1);
    assert_eq!(fixture.frames(), ["err null unavailable"]);
    assert_eq!(fixture.closed(), Some(CloseCode::Overload));
}

#[test]
fn sends_that_were_refused_together_are_sent_again_together() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send(2, "bob")].join("\n"));
    fixture.home_messages();
    fixture.home(failed(1, ErrorCode::Unavailable, true));
    fixture.home(failed(2, ErrorCode::Unavailable, true));
    fixture.advance(200);
    assert_eq!(fixture.requests(), [1, 2]);
}

#[test]
fn the_next_home_receives_the_sizes_of_unacked_events() {
    let mut fixture = Fixture::live_at(5);
    fixture.home(FromHome::Events { session: ID, events: vec![event(6, 1), event(9, 3)] });
    fixture.text("{\"a\":6}");
    let len = fixture.raw_frames()[1].to_string().len() as u32;
    fixture.home_messages();
    fixture.reset(&[key("alice")]);
    let [(_, ToHome::Open(Open { unacked, .. }))] = &fixture.home_messages()[..] else { panic!("not opened") };
    assert!(matches!(unacked[..], [0, 0, last] if (len..len + 8).contains(&last)), "{unacked:?} for {len} bytes");
}

#[test]
fn an_ack_of_a_late_event_from_the_old_home_is_repeated_when_the_new_one_sends_it() {
    let mut fixture = Fixture::live_at(5);
    fixture.reset(&[key("alice")]);
    fixture.home(events([6]));
    fixture.text("{\"a\":6}");
    fixture.home(resumed(2, 6));
    fixture.home_messages();
    fixture.home(events([6]));
    assert_eq!(fixture.home_messages(), [(key("alice"), ToHome::Acknowledge { session: ID, upto: Useq::new(6) })]);
}

#[test]
fn a_client_that_disconnects_between_two_homes_has_its_ack_forwarded() {
    for is_between in [true, false] {
        let mut fixture = Fixture::live_at(5);
        fixture.home(events([6]));
        if is_between {
            fixture.reset(&[key("alice")]);
        }
        fixture.text("{\"a\":6}");
        fixture.home_messages();
        fixture.act(Session::disconnected);
        let ack = HomeCommand::Acknowledge { device: "phone".parse().unwrap(), upto: Useq::new(6) };
        match &fixture.home_messages()[..] {
            [(_, ToHome::Close { .. }), (_, ToHome::Command { command, .. })] => assert!(is_between && *command == ack),
            [(_, ToHome::Close { .. })] => assert!(!is_between),
            other => panic!("{other:?}"),
        }
    }
}
