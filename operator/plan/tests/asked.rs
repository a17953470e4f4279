//! Requested moves, and how they combine with the planner's own.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use cell_types::{ArrivedMove, CellName, Epoch, MovePhase, PlacementKey, ReplicaName};
use operator_plan::asked::{self, ByHand, WantedMove, arrivals, has_owners, have_two_owners, owners};
use operator_plan::{Action, Observed, Verb};
use support::cluster::wish;
use support::example::{cell, observed, range, status, under_way};

const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

fn wanted(text: &str, to: &str) -> WantedMove {
    WantedMove { range: range(text), to: cell(to) }
}

fn next(wanted: &WantedMove, observed: &Observed) -> Vec<String> {
    verbs(&wanted.next(observed))
}

fn verbs(actions: &[Action]) -> Vec<String> {
    actions.iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn a_range_that_is_owned_as_a_whole_moves_at_once() {
    let observed = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    assert_eq!(next(&wanted(HIGH, "c1"), &observed), [format!("move {} from c0 to c1", range(HIGH))]);
}

#[test]
fn a_range_is_cut_out_at_both_ends_before_it_moves() {
    let seen = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
    let splits = ["10", "20"].map(|at| format!("split the range of c0 at {at:0>16}"));
    assert_eq!(next(&wanted("10-20", "c1"), &seen), splits);
    let cut = observed(&[("c0", &["0-10", "10-20", "20-10000000000000000"]), ("c1", &[])]);
    assert_eq!(next(&wanted("10-20", "c1"), &cut), [format!("move {} from c0 to c1", range("10-20"))]);
}

#[test]
fn a_cell_with_all_the_ranges_that_it_may_have_says_so() {
    let mut seen = observed(&[("c0", &[HIGH]), ("c1", &[])]);
    let small = (0..1_022).map(|place| (range(&format!("{:x}-{:x}", 2 * place, 2 * place + 1)), Epoch::new(1)));
    status(&mut seen, "c0").ranges.splice(..0, small);
    let one_cut = next(&wanted("8000000000000000-9000000000000000", "c1"), &seen);
    assert_eq!(one_cut, ["split the range of c0 at 9000000000000000"]);
    let two_cuts = wanted("9000000000000000-a000000000000000", "c1").next(&seen);
    assert!(matches!(&two_cuts[..], [only] if only.why.contains("no more than 1024 ranges")), "{two_cuts:?}");
}

#[test]
fn pieces_leave_a_cell_and_come_to_one_after_the_other() {
    let mut seen = observed(&[("c0", &["0-10", "10-20"]), ("c1", &["20-30"]), ("c2", &["30-10000000000000000"])]);
    let wanted = wanted("0-30", "c2");
    let expected = [
        format!("move {} from c0 to c2", range("0-10")),
        format!("wait for {}", range("10-20")),
        format!("wait for {}", range("20-30")),
    ];
    assert_eq!(next(&wanted, &seen), expected);
    status(&mut seen, "c0").moves = vec![under_way("0-10", "c2", MovePhase::Copying, 500)];
    assert_eq!(next(&wanted, &seen)[..2], [range("0-10"), range("10-20")].map(|range| format!("wait for {range}")));
    let whys: Vec<String> = wanted.next(&seen).into_iter().map(|action| action.why).collect();
    assert_eq!(
        whys,
        ["the range is moving from c0 to c2", "c0 sends one range at a time", "c2 receives one range at a time"]
    );
    assert_eq!(wanted.permille(&seen), 166, "half of one of three");
}

#[test]
fn who_waits_for_a_target_that_is_down_hears_whether_users_wait_too() {
    let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    status(&mut seen, "c1").serving = false;
    for (phase, said) in [(MovePhase::Copying, "cannot move yet"), (MovePhase::HandingOver, "its users are not served")]
    {
        status(&mut seen, "c0").moves = vec![under_way(LOW, "c1", phase, 1_000)];
        let waits = wanted(LOW, "c1").next(&seen);
        assert!(matches!(&waits[..], [only] if only.why.ends_with(said)), "{waits:?}");
    }
}

#[test]
fn the_planner_leaves_both_cells_alone_between_which_a_move_waits_and_no_others() {
    let last = "40-10000000000000000";
    let mut seen = observed(&[("c0", &["0-10", "10-20"]), ("c1", &["20-30"]), ("c2", &["30-40"]), ("c3", &[last])]);
    let planned = [("10-20", "c3"), ("30-40", "c1"), (last, "c0")].map(|(text, to)| wanted(text, to).next(&seen));
    for busy in [("c0", "10-20", "c2"), ("c2", "30-40", "c1")] {
        status(&mut seen, busy.0).moves = vec![under_way(busy.1, busy.2, MovePhase::Copying, 500)];
        let mut by_hand = ByHand::default();
        by_hand.add(&[wanted("0-10", "c1")], &seen);
        let verbs: Vec<String> = by_hand.over(planned.concat()).iter().map(|action| action.verb.to_string()).collect();
        assert_eq!(verbs, [format!("move {} from c3 to c0", range(last)), format!("wait for {}", range("0-10"))]);
        status(&mut seen, busy.0).moves[0].phase = MovePhase::CleaningUp;
        assert_eq!(next(&wanted("0-10", "c1"), &seen), [format!("move {} from c0 to c1", range("0-10"))]);
    }
}

#[test]
fn a_move_is_done_when_the_cell_owns_everything_and_may_be_asked_for_again() {
    let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[HIGH])]);
    // The source reports the range until it learns that the target owns it.
    status(&mut seen, "c1").ranges[0].1 = Epoch::new(2);
    assert_eq!(next(&wanted(HIGH, "c1"), &seen), [""; 0]);
    assert!(have_two_owners(&[wanted(HIGH, "c1")], &seen) && !have_two_owners(&[wanted(LOW, "c0")], &seen));
    assert_eq!((wanted(HIGH, "c1").permille(&seen), wanted("0-10000000000000000", "c1").permille(&seen)), (1000, 500));
}

#[test]
fn what_is_about_to_leave_the_cell_that_is_to_have_it_stays() {
    let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    let expected = [
        (MovePhase::Copying, vec![format!("abort the move of {} from c0", range(LOW))]),
        (MovePhase::HandingOver, vec![format!("wait for {}", range(LOW))]),
        (MovePhase::CleaningUp, vec![]),
    ];
    for (phase, actions) in expected {
        status(&mut seen, "c0").moves = vec![under_way(LOW, "c1", phase, 500)];
        assert_eq!(next(&wanted("0-10", "c0"), &seen), actions);
    }
}

#[test]
fn a_range_goes_back_only_when_the_cell_has_removed_what_it_had_of_it() {
    let mut seen = observed(&[("c0", &[]), ("c1", &[LOW, HIGH])]);
    status(&mut seen, "c0").moves = vec![under_way("0-10", "c1", MovePhase::CleaningUp, 1_000)];
    assert_eq!(next(&wanted(LOW, "c0"), &seen), [format!("wait for {}", range(LOW))]);
    assert_eq!(next(&wanted(HIGH, "c0"), &seen), [format!("move {} from c1 to c0", range(HIGH))]);
}

#[test]
fn moves_that_belong_together_leave_a_cell_one_after_the_other() {
    let seen = observed(&[("c0", &[]), ("c1", &[LOW, HIGH])]);
    let back = [wanted(LOW, "c0"), wanted(HIGH, "c0")];
    let verbs: Vec<String> = asked::next(&back, &seen).iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(verbs, [format!("move {} from c1 to c0", range(LOW)), format!("wait for {}", range(HIGH))]);
}

#[test]
fn what_people_ask_for_comes_before_the_plan_and_one_range_at_a_time() {
    let seen = observed(&[("c0", &["0-10", "10-20", "20-30", "30-10000000000000000"]), ("c1", &[]), ("c2", &[])]);
    let mut by_hand = ByHand::default();
    by_hand.add(&[wanted("0-10", "c1")], &seen);
    by_hand.add(&[wanted("10-20", "c2")], &seen);
    let planned = ["20-30", "0-10"].into_iter().flat_map(|text| wanted(text, "c2").next(&seen));
    let idle = wanted("0-10", "c1").next(&observed(&[("c1", &[]), ("c2", &["0-10000000000000000"])]));
    let all = by_hand.over(planned.chain(idle).collect());
    let verbs: Vec<String> = all.iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(verbs, [format!("move {} from c0 to c1", range("0-10")), format!("wait for {}", range("10-20"))]);
}

#[test]
fn who_has_which_part_is_known_when_all_of_them_answer() {
    let seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    let all = "7000000000000000-9000000000000000";
    let parts = [("7000000000000000-8000000000000000", "c0"), ("8000000000000000-9000000000000000", "c1")];
    assert_eq!(owners(&seen, range(all)), Some(parts.map(|(part, cell)| wanted(part, cell)).to_vec()));
    assert_eq!(owners(&observed(&[("c0", &[LOW])]), range(all)), None);
}

#[test]
fn a_range_whose_owner_does_not_answer_has_not_arrived() {
    let seen = observed(&[("c1", &[LOW])]);
    assert!(!has_owners(&seen, range("0-10000000000000000")));
    assert_eq!(next(&wanted("0-8000000000000001", "c1"), &seen).len(), 1);
    assert_eq!(next(&wanted("0-10", "c1"), &seen), [""; 0]);
}

#[test]
fn a_planner_does_not_undo_what_a_person_is_moving() {
    let (leader, wanted) = ("c0-0".parse::<ReplicaName>().unwrap(), wanted("10-20", "c1"));
    let merge = |at| Verb::Merge { cell: cell("c0"), leader: leader.clone(), at: PlacementKey::new(at) };
    assert!([0x10, 0x18, 0x20].into_iter().all(|at| wanted.minds(&merge(at))));
    assert!(!wanted.minds(&merge(0x8)) && !wanted.minds(&merge(0x21)));
    let take_back = |text| Verb::TakeBack { cell: cell("c0"), leader: leader.clone(), range: range(text) };
    assert!(wanted.minds(&take_back("0-11")) && !wanted.minds(&take_back("20-30")));
    assert!(!wanted.minds(&Verb::StartReplica { replica: leader.clone() }));
}

#[test]
fn what_a_move_cost_is_known_of_the_last_one_only() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    let arrival =
        |seen: &Observed, range, to: &CellName| arrivals(seen, to).into_iter().find(|arrived| arrived.range == range);
    let arrived = |epoch| ArrivedMove { range: range(HIGH), epoch: Epoch::new(epoch), bytes: 1 << 20, pause_ms: 12 };
    status(&mut seen, "c0").arrived = vec![arrived(5), arrived(3)];
    assert_eq!(arrival(&seen, range(HIGH), &cell("c1")), None, "it came another way since");
    status(&mut seen, "c1").ranges[0].1 = Epoch::new(5);
    assert_eq!(arrival(&seen, range(HIGH), &cell("c1")), Some(arrived(5)));
    assert_eq!(arrival(&seen, range(LOW), &cell("c0")), None);
}

#[test]
fn what_could_not_be_handed_over_in_time_goes_in_two_parts() {
    let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    status(&mut seen, "c0").took_too_long = vec![range(LOW)];
    assert_eq!(next(&wanted(LOW, "c1"), &seen), ["split the range of c0 at 4000000000000000"]);
    assert_eq!(next(&wanted(HIGH, "c1"), &seen), [format!("move {} from c0 to c1", range(HIGH))]);
}

#[test]
fn a_cell_that_may_have_no_more_ranges_tries_the_whole_one_again() {
    let all: Vec<_> = (0..cell_types::moves::RANGES_MAX).map(|n| format!("{:x}-{:x}", n * 16, n * 16 + 16)).collect();
    let mut seen = observed(&[("c0", &all.iter().map(String::as_str).collect::<Vec<_>>()), ("c1", &[])]);
    status(&mut seen, "c0").took_too_long = vec![range("0-10")];
    assert_eq!(next(&wanted("0-10", "c1"), &seen), [format!("move {} from c0 to c1", range("0-10"))]);
}

#[test]
fn a_move_to_a_cell_that_is_down_waits_for_it_and_holds_up_no_other() {
    let mut seen = observed(&[("c0", &[]), ("c1", &[LOW, HIGH]), ("c2", &[])]);
    seen.cells.get_mut(&cell("c2")).unwrap().slots.values_mut().for_each(|slot| slot.status = None);
    let mut by_hand = ByHand::default();
    by_hand.add(&[wanted(LOW, "c2")], &seen);
    by_hand.add(&[wanted(HIGH, "c0")], &seen);
    let verbs: Vec<String> = by_hand.over(Vec::new()).iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(verbs, ["wait for c2".to_owned(), format!("move {} from c1 to c0", range(HIGH))]);
}

#[test]
fn a_move_that_waits_keeps_its_place_unless_its_source_is_down() {
    let mut seen = observed(&[("c0", &["0-10", "10-20"]), ("c1", &[]), ("c2", &[]), ("c3", &["20-10000000000000000"])]);
    status(&mut seen, "c0").moves = vec![under_way("10-20", "c2", MovePhase::Copying, 500)];
    let later_one_begins = |seen: &Observed, to| {
        let mut by_hand = ByHand::default();
        by_hand.add(&[wanted("0-10", "c1")], seen);
        matches!(by_hand.add(&[wanted("20-10000000000000000", to)], seen)[0].verb, Verb::Move { .. })
    };
    assert_eq!(["c1", "c2"].map(|to| later_one_begins(&seen, to)), [false; 2]);
    status(&mut seen, "c0").serving = false;
    assert_eq!(["c1", "c2"].map(|to| later_one_begins(&seen, to)), [true; 2]);
}

#[test]
fn it_is_known_which_cells_a_move_leaves_empty_and_to_be_filled_again() {
    let seen = observed(&[("c0", &["0-10", "20-30"]), ("c1", &["10-20", "30-10000000000000000"]), ("c2", &[])]);
    let mut desired = wish(3, 1);
    assert_eq!(wanted("0-30", "c2").refilled(&desired, &seen), [cell("c0")]);
    assert_eq!(wanted("0-10000000000000000", "c1").refilled(&desired, &seen), [cell("c0")]);
    assert_eq!(wanted("0-2f", "c2").refilled(&desired, &seen), []);
    desired.offline.insert(cell("c0"));
    assert_eq!(wanted("0-30", "c2").refilled(&desired, &seen), []);
}

#[test]
fn a_wish_for_the_same_keys_in_another_cell_waits_for_an_earlier_one() {
    let mut by_hand = ByHand::default();
    by_hand.add(&[wanted("0-20", "c1")], &observed(&[("c0", &[LOW]), ("c1", &[HIGH])]));
    let later = [("10-30", "c1"), ("20-30", "c0"), ("10-30", "c0"), ("20-30", "c1")];
    assert_eq!(later.map(|(text, to)| by_hand.must_wait(&[wanted(text, to)])), [false, false, true, true]);
}

#[test]
fn nobody_is_told_that_all_is_done_while_a_cell_is_to_be_emptied() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    assert_ne!(operator_plan::rebalance(&wish(1, 1), &seen), []);
    status(&mut seen, "c1").role = cell_types::Role::Follower;
    assert_eq!(verbs(&operator_plan::rebalance(&wish(1, 1), &seen)), ["wait for c1"]);
    seen = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
    status(&mut seen, "c1").receives = vec![range(HIGH)];
    let planned: Vec<_> =
        operator_plan::plan(&wish(1, 1), &seen).iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(planned, ["wait for c1"]);
}

#[test]
fn nobody_is_told_that_all_is_done_while_the_only_taker_still_has_a_copy_that_was_taken_back() {
    let (mut seen, mut desired) = (observed(&[("c0", &[LOW]), ("c1", &[HIGH])]), wish(2, 1));
    desired.offline.insert(cell("c0"));
    status(&mut seen, "c1").receives = vec![range(LOW)];
    assert_eq!(verbs(&operator_plan::plan(&desired, &seen)), ["wait for c1"]);
}

#[test]
fn a_rebalance_is_not_over_while_a_new_leader_measures() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    assert_eq!(operator_plan::rebalance(&wish(2, 1), &seen), []);
    status(&mut seen, "c0").measuring = true;
    assert_eq!(verbs(&operator_plan::rebalance(&wish(2, 1), &seen)), ["wait for c0"]);
}

#[test]
fn a_copy_for_another_cell_is_not_finished_first() {
    let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[]), ("c2", &[])]);
    for (phase, verb) in [(MovePhase::Copying, "abort the move of"), (MovePhase::HandingOver, "wait for")] {
        status(&mut seen, "c0").moves = vec![under_way(LOW, "c1", phase, 10)];
        let next = next(&wanted("0-10", "c2"), &seen);
        assert!(next.len() == 1 && next[0].starts_with(&format!("{verb} {}", range(LOW))), "{next:?}");
    }
}

#[test]
fn a_move_by_hand_goes_on_though_it_makes_the_load_uneven_also_when_it_is_held() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    status(&mut seen, "c0").moves = vec![under_way(LOW, "c1", MovePhase::Copying, 10)];
    let planned = operator_plan::plan(&wish(2, 1), &seen);
    let keeps = |by_hand: ByHand| {
        verbs(&by_hand.over(planned.clone())).iter().any(|verb| verb.starts_with("abort the move of"))
    };
    let [nobody, mut asked, mut held, mut elsewhere, mut filling] = [(); 5].map(|()| ByHand::default());
    asked.add(&[wanted(LOW, "c1")], &seen);
    held.hold(&wanted(LOW, "c1"), &seen);
    assert!(held.must_wait(&[wanted(LOW, "c2")]));
    elsewhere.hold(&wanted(LOW, "c2"), &seen);
    // This very copy fills the volume. If it were aborted, it would start again.
    status(&mut seen, "c1").lacks_room = true;
    filling.add(&[wanted(LOW, "c1")], &seen);
    assert_eq!([nobody, asked, held, elsewhere, filling].map(keeps), [true, false, false, true, false]);
    let health = operator_plan::assess(&wish(2, 1), &seen);
    assert!(
        health.conditions.iter().all(|condition| !condition.message.contains("would overload the target")),
        "{health:?}"
    );
}

#[test]
fn a_range_has_not_arrived_by_the_word_of_a_leader_that_does_not_serve() {
    // A leader that has just restarted knows only its last checkpoint, and its log may contain a move of this range.
    let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    status(&mut seen, "c0").serving = false;
    assert_eq!(next(&wanted(LOW, "c0"), &seen), ["wait for c0"]);
}

#[test]
fn a_move_that_waits_behind_a_range_frozen_for_a_cell_that_is_down_leaves_its_target_to_others() {
    let source = ["0-10", "10-20", "30-10000000000000000"];
    let mut seen = observed(&[("c0", &source), ("c1", &[]), ("c2", &[]), ("c3", &["20-30"])]);
    status(&mut seen, "c0").moves = vec![under_way("10-20", "c2", MovePhase::HandingOver, 1_000)];
    let second = |seen: &Observed| verbs(&asked::next(&[wanted("0-10", "c1"), wanted("20-30", "c1")], seen));
    assert_eq!(second(&seen), ["0-10", "20-30"].map(|text| format!("wait for {}", range(text))));
    status(&mut seen, "c2").serving = false;
    assert_eq!(
        second(&seen),
        [format!("wait for {}", range("0-10")), format!("move {} from c3 to c1", range("20-30"))]
    );
}
