//! Sends keep their order, transparently to the client, whichever of them a home receives or accepts first.

use super::*;

fn mid(id: u32) -> String {
    format!("00000000-0000-4000-8000-{id:012}")
}

fn send_after(id: u32, after: u32) -> String {
    json!({"t": "send", "id": id, "to": {"user": "bob"}, "mid": mid(id), "after": mid(after), "body": id}).to_string()
}

/// The sends dispatched since the last call, each with the predecessor that it names.
fn sends(fixture: &mut Fixture) -> Vec<(u64, Option<u32>)> {
    let sends = fixture.home_messages().into_iter().filter_map(|(_, message)| match message {
        ToHome::Command {
            request, command: HomeCommand::Client(cell_protocol::Command::Send { after, .. }), ..
        } => Some((request.0, after.map(|after| (0..100).find(|id| mid(*id) == after.to_string()).unwrap()))),
        // Alice has the same home as her chat with Bob, so a reset also reopens her mailbox.
        ToHome::Open { .. } => None,
        other => panic!("{other:?}"),
    });
    sends.collect()
}

fn early(request: u64) -> FromHome {
    failed(request, ErrorCode::OutOfOrder, false)
}

#[test]
fn a_send_names_the_unanswered_one_before_it_in_its_conversation() {
    let mut fixture = Fixture::live_at(0);
    let by_id = json!({"t": "send", "id": 3, "to": {"conv": with_bob().to_string()}, "mid": mid(3), "body": 3});
    fixture.text(&[send(1, "bob"), send(2, "carol"), by_id.to_string(), send(4, "bob")].join("\n"));
    assert_eq!(sends(&mut fixture), [(1, None), (2, None), (3, Some(1)), (4, Some(3))]);
    [1, 3, 4].into_iter().for_each(|request| fixture.home(done(request)));
    fixture.text(&send(5, "bob"));
    assert_eq!(sends(&mut fixture), [(5, None)]);
}

#[test]
fn sends_that_arrived_before_a_refused_one_are_resent_after_it() {
    for second in [send(2, "bob"), send_after(2, 1)] {
        for is_refusal_first in [true, false] {
            let mut fixture = Fixture::live_at(0);
            fixture.text(&[send(1, "bob"), second.clone(), send_after(3, 2)].join("\n"));
            let first_time = sends(&mut fixture);
            let mut answers = vec![failed(1, ErrorCode::Unavailable, true), early(2), early(3)];
            answers.rotate_left(usize::from(!is_refusal_first));
            answers.into_iter().for_each(|answer| fixture.home(answer));
            assert_eq!(sends(&mut fixture), []);
            fixture.advance(100);
            assert_eq!(sends(&mut fixture), first_time);
            assert_eq!(fixture.frames(), [""; 0]);
        }
    }
}

#[test]
fn sends_refused_by_a_frozen_range_are_resent_as_soon_as_its_move_is_aborted() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send(2, "bob"), send(3, "carol")].join("\n"));
    fixture.home_messages();
    [1, 2].into_iter().for_each(|request| fixture.home(failed(request, ErrorCode::Unavailable, true)));
    fixture.act(Session::retry_misrouted);
    assert_eq!(sends(&mut fixture), [(1, None), (2, Some(1))]);
    fixture.advance(100);
    assert_eq!(sends(&mut fixture), []);
}

#[test]
fn a_send_that_took_a_new_route_before_the_reset_is_resent_with_the_others() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send(2, "bob")].join("\n"));
    let first_time = sends(&mut fixture);
    assert_eq!(first_time, [(1, None), (2, Some(1))]);
    fixture.reset(&[with_bob().home()]);
    assert_eq!(sends(&mut fixture), first_time);
    [early(2), done(1), done(2)].into_iter().for_each(|answer| fixture.home(answer));
    assert_eq!(fixture.frames(), ["ok 1", "ok 2"]);
    assert_eq!(sends(&mut fixture), []);
}

#[test]
fn a_permanent_refusal_fails_only_the_sends_that_the_client_chained_to_it() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send_after(2, 1), send(3, "bob"), send(4, "bob")].join("\n"));
    fixture.home_messages();
    let answers = [failed(1, ErrorCode::NotFound, false), early(2), early(3), early(4)];
    answers.into_iter().for_each(|answer| fixture.home(answer));
    assert_eq!(fixture.frames(), ["err 1 not_found", "err 2 out_of_order"]);
    assert_eq!(sends(&mut fixture), [(3, None), (4, Some(3))]);
}

#[test]
fn a_send_that_names_another_one_waits_for_the_answer_to_the_one_before_it() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send_after(2, 99), send(3, "bob")].join("\n"));
    assert_eq!(sends(&mut fixture), [(1, None)]);
    fixture.home(done(1));
    assert_eq!(sends(&mut fixture), [(2, Some(99)), (3, Some(2))]);
}

#[test]
fn a_refused_send_is_resent_after_a_duplicate_but_never_after_a_later_message() {
    let stored = |request, again| {
        let answer =
            Answer::Sent { conversation: with_bob(), cseq: Cseq::new(1), ts: Timestamp::from_millis(1), again };
        FromHome::Response { session: ID, request: RequestId(request), result: Ok(answer) }
    };
    for is_third_stored in [false, true] {
        let mut fixture = Fixture::live_at(0);
        fixture.text(&[send(1, "bob"), send(2, "bob"), send(3, "bob")].join("\n"));
        fixture.home_messages();
        fixture.home(failed(1, ErrorCode::Unavailable, true));
        fixture.home(stored(2, true));
        fixture.advance(500);
        assert_eq!(fixture.frames(), ["ok 2"]);
        assert_eq!(sends(&mut fixture), [], "the third may be stored still");
        if is_third_stored {
            fixture.home(stored(3, false));
            assert_eq!(fixture.frames(), ["err 1 unavailable", "ok 3"]);
            assert_eq!(sends(&mut fixture), []);
        } else {
            fixture.home(failed(3, ErrorCode::Unavailable, true));
            fixture.advance(100);
            assert_eq!(sends(&mut fixture), [(1, None), (3, Some(1))]);
        }
    }
}

#[test]
fn no_send_is_dispatched_more_than_three_times_though_one_after_the_other_is_refused() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&(1..=10).map(|id| send(id, "bob")).collect::<Vec<_>>().join("\n"));
    let mut times = 0;
    for id in 1..=10 {
        for (request, after) in sends(&mut fixture) {
            times += 1;
            fixture.home(if after.is_some() { early(request) } else { failed(request, ErrorCode::SlowDown, false) });
        }
        assert_eq!(fixture.frames(), [format!("err {id} slow_down")]);
    }
    assert_eq!(times, 10 + 9 + 8);
}

#[test]
fn sends_that_their_client_has_chained_are_refused_together_however_often_they_were_early() {
    let mut fixture = Fixture::live_at(0);
    fixture.text(&[send(1, "bob"), send_after(2, 1), send_after(3, 2)].join("\n"));
    let first_time = sends(&mut fixture);
    for _ in 0..2 {
        [failed(1, ErrorCode::Unavailable, true), early(2), early(3)]
            .into_iter()
            .for_each(|answer| fixture.home(answer));
        fixture.advance(100);
        assert_eq!(sends(&mut fixture), first_time);
    }
    [failed(1, ErrorCode::SlowDown, false), early(2), early(3)].into_iter().for_each(|answer| fixture.home(answer));
    assert_eq!(fixture.frames(), ["err 1 slow_down", "err 2 out_of_order", "err 3 out_of_order"]);
    assert_eq!(sends(&mut fixture), []);
}

#[test]
fn a_read_does_not_wait_for_changes() {
    let mut fixture = Fixture::live_at(0);
    let conv = with_bob().to_string();
    let delete = |id: u32| json!({"t": "del", "id": id, "conv": conv, "cseq": id}).to_string();
    fixture
        .text(&[delete(1), delete(2), json!({"t": "read", "id": 3, "conv": conv, "upto": 2}).to_string()].join("\n"));
    assert_eq!(fixture.requests(), [1, 3]);
}
