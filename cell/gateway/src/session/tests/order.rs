//! Sends keep their order, transparently to the client, whichever of them a home receives or accepts first.

use super::*;

fn mid(id: u32) -> String {
    format!("00000000-0000-4000-8000-{id:012}")
}

fn send_after(id: u32, after: u32) -> String {
    json!({"t": "send", "id": id, "to": {"user": "bob"}, "mid": mid(id), "after": mid(after), "body": id}).to_string()
}

/// The sends dispatched since the last call, each with the predecessor that it names.
fn sends(rig: &mut Rig) -> Vec<(u64, Option<u32>)> {
    let sends = rig.home_messages().into_iter().filter_map(|(_, message)| match message {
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
    let mut rig = Rig::live_at(0);
    let by_id = json!({"t": "send", "id": 3, "to": {"conv": with_bob().to_string()}, "mid": mid(3), "body": 3});
    rig.text(&[send(1, "bob"), send(2, "carol"), by_id.to_string(), send(4, "bob")].join("\n"));
    assert_eq!(sends(&mut rig), [(1, None), (2, None), (3, Some(1)), (4, Some(3))]);
    [1, 3, 4].into_iter().for_each(|request| rig.home(done(request)));
    rig.text(&send(5, "bob"));
    assert_eq!(sends(&mut rig), [(5, None)]);
}

#[test]
fn sends_that_came_before_a_refused_one_was_taken_go_again_behind_it() {
    for second in [send(2, "bob"), send_after(2, 1)] {
        for is_refusal_first in [true, false] {
            let mut rig = Rig::live_at(0);
            rig.text(&[send(1, "bob"), second.clone(), send_after(3, 2)].join("\n"));
            let first_time = sends(&mut rig);
            let mut answers = vec![failed(1, ErrorCode::Unavailable, true), early(2), early(3)];
            answers.rotate_left(usize::from(!is_refusal_first));
            answers.into_iter().for_each(|answer| rig.home(answer));
            assert_eq!(sends(&mut rig), []);
            rig.pass(100);
            assert_eq!(sends(&mut rig), first_time);
            assert_eq!(rig.frames(), [""; 0]);
        }
    }
}

#[test]
fn what_a_frozen_range_has_turned_away_goes_again_as_soon_as_it_has_stayed() {
    let mut rig = Rig::live_at(0);
    rig.text(&[send(1, "bob"), send(2, "bob"), send(3, "carol")].join("\n"));
    rig.home_messages();
    [1, 2].into_iter().for_each(|request| rig.home(failed(request, ErrorCode::Unavailable, true)));
    rig.act(Session::ask_again);
    assert_eq!(sends(&mut rig), [(1, None), (2, Some(1))]);
    rig.pass(100);
    assert_eq!(sends(&mut rig), []);
}

#[test]
fn a_send_that_took_a_new_way_before_the_session_heard_of_it_goes_again_with_the_others() {
    let mut rig = Rig::live_at(0);
    rig.text(&[send(1, "bob"), send(2, "bob")].join("\n"));
    let first_time = sends(&mut rig);
    assert_eq!(first_time, [(1, None), (2, Some(1))]);
    rig.reset(&[with_bob().home()]);
    assert_eq!(sends(&mut rig), first_time);
    [early(2), done(1), done(2)].into_iter().for_each(|answer| rig.home(answer));
    assert_eq!(rig.frames(), ["ok 1", "ok 2"]);
    assert_eq!(sends(&mut rig), []);
}

#[test]
fn a_refusal_for_good_holds_back_only_sends_whose_client_said_so() {
    let mut rig = Rig::live_at(0);
    rig.text(&[send(1, "bob"), send_after(2, 1), send(3, "bob"), send(4, "bob")].join("\n"));
    rig.home_messages();
    let answers = [failed(1, ErrorCode::NotFound, false), early(2), early(3), early(4)];
    answers.into_iter().for_each(|answer| rig.home(answer));
    assert_eq!(rig.frames(), ["err 1 not_found", "err 2 out_of_order"]);
    assert_eq!(sends(&mut rig), [(3, None), (4, Some(3))]);
}

#[test]
fn a_send_that_names_another_one_waits_for_the_answer_to_the_one_before_it() {
    let mut rig = Rig::live_at(0);
    rig.text(&[send(1, "bob"), send_after(2, 99), send(3, "bob")].join("\n"));
    assert_eq!(sends(&mut rig), [(1, None)]);
    rig.home(done(1));
    assert_eq!(sends(&mut rig), [(2, Some(99)), (3, Some(2))]);
}

#[test]
fn a_refused_send_goes_again_after_a_repeat_but_never_after_a_later_message() {
    let stored = |request, again| {
        let answer =
            Answer::Sent { conversation: with_bob(), cseq: Cseq::new(1), ts: Timestamp::from_millis(1), again };
        FromHome::Answered { session: ID, request: RequestId(request), result: Ok(answer) }
    };
    for is_third_stored in [false, true] {
        let mut rig = Rig::live_at(0);
        rig.text(&[send(1, "bob"), send(2, "bob"), send(3, "bob")].join("\n"));
        rig.home_messages();
        rig.home(failed(1, ErrorCode::Unavailable, true));
        rig.home(stored(2, true));
        rig.pass(500);
        assert_eq!(rig.frames(), ["ok 2"]);
        assert_eq!(sends(&mut rig), [], "the third may be stored still");
        if is_third_stored {
            rig.home(stored(3, false));
            assert_eq!(rig.frames(), ["err 1 unavailable", "ok 3"]);
            assert_eq!(sends(&mut rig), []);
        } else {
            rig.home(failed(3, ErrorCode::Unavailable, true));
            rig.pass(100);
            assert_eq!(sends(&mut rig), [(1, None), (3, Some(1))]);
        }
    }
}

#[test]
fn no_send_goes_more_than_three_times_though_one_after_the_other_is_refused() {
    let mut rig = Rig::live_at(0);
    rig.text(&(1..=10).map(|id| send(id, "bob")).collect::<Vec<_>>().join("\n"));
    let mut times = 0;
    for id in 1..=10 {
        for (request, after) in sends(&mut rig) {
            times += 1;
            rig.home(if after.is_some() { early(request) } else { failed(request, ErrorCode::SlowDown, false) });
        }
        assert_eq!(rig.frames(), [format!("err {id} slow_down")]);
    }
    assert_eq!(times, 10 + 9 + 8);
}

#[test]
fn sends_that_their_client_has_chained_are_refused_together_however_often_they_were_early() {
    let mut rig = Rig::live_at(0);
    rig.text(&[send(1, "bob"), send_after(2, 1), send_after(3, 2)].join("\n"));
    let first_time = sends(&mut rig);
    for _ in 0..2 {
        [failed(1, ErrorCode::Unavailable, true), early(2), early(3)].into_iter().for_each(|answer| rig.home(answer));
        rig.pass(100);
        assert_eq!(sends(&mut rig), first_time);
    }
    [failed(1, ErrorCode::SlowDown, false), early(2), early(3)].into_iter().for_each(|answer| rig.home(answer));
    assert_eq!(rig.frames(), ["err 1 slow_down", "err 2 out_of_order", "err 3 out_of_order"]);
    assert_eq!(sends(&mut rig), []);
}

#[test]
fn a_read_does_not_wait_for_changes() {
    let mut rig = Rig::live_at(0);
    let conv = with_bob().to_string();
    let delete = |id: u32| json!({"t": "del", "id": id, "conv": conv, "cseq": id}).to_string();
    rig.text(&[delete(1), delete(2), json!({"t": "read", "id": 3, "conv": conv, "upto": 2}).to_string()].join("\n"));
    assert_eq!(rig.requests(), [1, 3]);
}
