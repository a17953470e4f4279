//! Requested moves, and how they combine with the planner's own.

use cell_types::{CellName, CompletedMove, Epoch, MovePhase, PlacementKey, ReplicaName};
use planner::manual_moves::{self, ManualMoves, RequestedMove, arrivals, has_owners, have_two_owners, owners};
use planner::{Action, Observed, Verb};

use crate::support::cluster::spec;
use crate::support::example::{cell, in_flight, observed, range, status};

const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

fn requested(text: &str, to: &str) -> RequestedMove {
    RequestedMove { range: range(text), to: cell(to) }
}

fn next(requested: &RequestedMove, observed: &Observed) -> Vec<String> {
    verbs(&requested.next(observed))
}

fn verbs(actions: &[Action]) -> Vec<String> {
    actions.iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn a_range_that_is_owned_as_a_whole_moves_at_once() {
    let observed = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    assert_eq!(next(&requested(HIGH, "c1"), &observed), [format!("move {} from c0 to c1", range(HIGH))]);
}

#[test]
fn a_range_is_split_at_both_ends_before_it_moves() {
    let state = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
    let splits = ["10", "20"].map(|at| format!("split the range of c0 at {at:0>16}"));
    assert_eq!(next(&requested("10-20", "c1"), &state), splits);
    let cut = observed(&[("c0", &["0-10", "10-20", "20-10000000000000000"]), ("c1", &[])]);
    assert_eq!(next(&requested("10-20", "c1"), &cut), [format!("move {} from c0 to c1", range("10-20"))]);
}

#[test]
fn a_cell_at_its_range_limit_reports_that_it_cannot_split() {
    let mut state = observed(&[("c0", &[HIGH]), ("c1", &[])]);
    let small = (0..1_022).map(|place| (range(&format!("{:x}-{:x}", 2 * place, 2 * place + 1)), Epoch::new(1)));
    status(&mut state, "c0").ranges.splice(..0, small);
    let one_cut = next(&requested("8000000000000000-9000000000000000", "c1"), &state);
    assert_eq!(one_cut, ["split the range of c0 at 9000000000000000"]);
    let two_cuts = requested("9000000000000000-a000000000000000", "c1").next(&state);
    assert!(matches!(&two_cuts[..], [only] if only.why.contains("no more than 1024 ranges")), "{two_cuts:?}");
}

#[test]
fn a_cell_sends_and_receives_one_part_at_a_time() {
    let mut state = observed(&[("c0", &["0-10", "10-20"]), ("c1", &["20-30"]), ("c2", &["30-10000000000000000"])]);
    let requested = requested("0-30", "c2");
    let expected = [
        format!("move {} from c0 to c2", range("0-10")),
        format!("wait for {}", range("10-20")),
        format!("wait for {}", range("20-30")),
    ];
    assert_eq!(next(&requested, &state), expected);
    status(&mut state, "c0").moves = vec![in_flight("0-10", "c2", MovePhase::Copying, 500)];
    assert_eq!(next(&requested, &state)[..2], [range("0-10"), range("10-20")].map(|range| format!("wait for {range}")));
    let reasons: Vec<String> = requested.next(&state).into_iter().map(|action| action.why).collect();
    assert_eq!(
        reasons,
        ["the range is moving from c0 to c2", "c0 sends one range at a time", "c2 receives one range at a time"]
    );
    assert_eq!(requested.permille(&state), 166, "half of one of three");
}

#[test]
fn the_wait_for_a_down_target_reports_whether_users_are_affected() {
    let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    status(&mut state, "c1").serving = false;
    for (phase, expected) in
        [(MovePhase::Copying, "cannot move yet"), (MovePhase::HandingOver, "its users are not served")]
    {
        status(&mut state, "c0").moves = vec![in_flight(LOW, "c1", phase, 1_000)];
        let waits = requested(LOW, "c1").next(&state);
        assert!(matches!(&waits[..], [only] if only.why.ends_with(expected)), "{waits:?}");
    }
}

#[test]
fn a_queued_move_reserves_its_source_and_target_and_no_other_cell() {
    let last = "40-10000000000000000";
    let mut state = observed(&[("c0", &["0-10", "10-20"]), ("c1", &["20-30"]), ("c2", &["30-40"]), ("c3", &[last])]);
    let planned = [("10-20", "c3"), ("30-40", "c1"), (last, "c0")].map(|(text, to)| requested(text, to).next(&state));
    for busy in [("c0", "10-20", "c2"), ("c2", "30-40", "c1")] {
        status(&mut state, busy.0).moves = vec![in_flight(busy.1, busy.2, MovePhase::Copying, 500)];
        let mut manual = ManualMoves::default();
        manual.add(&[requested("0-10", "c1")], &state);
        let verbs: Vec<String> =
            manual.merge_into(planned.concat()).iter().map(|action| action.verb.to_string()).collect();
        assert_eq!(verbs, [format!("move {} from c3 to c0", range(last)), format!("wait for {}", range("0-10"))]);
        status(&mut state, busy.0).moves[0].phase = MovePhase::CleaningUp;
        assert_eq!(next(&requested("0-10", "c1"), &state), [format!("move {} from c0 to c1", range("0-10"))]);
    }
}

#[test]
fn a_move_is_done_when_the_target_owns_everything_and_is_idempotent() {
    let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[HIGH])]);
    // The source reports the range until it learns that the target owns it.
    status(&mut state, "c1").ranges[0].1 = Epoch::new(2);
    assert_eq!(next(&requested(HIGH, "c1"), &state), [""; 0]);
    assert!(have_two_owners(&[requested(HIGH, "c1")], &state) && !have_two_owners(&[requested(LOW, "c0")], &state));
    assert_eq!(
        (requested(HIGH, "c1").permille(&state), requested("0-10000000000000000", "c1").permille(&state)),
        (1000, 500)
    );
}

#[test]
fn a_move_away_from_the_requested_cell_is_aborted() {
    let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    let expected = [
        (MovePhase::Copying, vec![format!("abort the move of {} from c0", range(LOW))]),
        (MovePhase::HandingOver, vec![format!("wait for {}", range(LOW))]),
        (MovePhase::CleaningUp, vec![]),
    ];
    for (phase, actions) in expected {
        status(&mut state, "c0").moves = vec![in_flight(LOW, "c1", phase, 500)];
        assert_eq!(next(&requested("0-10", "c0"), &state), actions);
    }
}

#[test]
fn a_range_moves_back_only_after_the_old_copy_is_deleted() {
    let mut state = observed(&[("c0", &[]), ("c1", &[LOW, HIGH])]);
    status(&mut state, "c0").moves = vec![in_flight("0-10", "c1", MovePhase::CleaningUp, 1_000)];
    assert_eq!(next(&requested(LOW, "c0"), &state), [format!("wait for {}", range(LOW))]);
    assert_eq!(next(&requested(HIGH, "c0"), &state), [format!("move {} from c1 to c0", range(HIGH))]);
}

#[test]
fn moves_that_belong_together_leave_a_cell_one_after_the_other() {
    let state = observed(&[("c0", &[]), ("c1", &[LOW, HIGH])]);
    let back = [requested(LOW, "c0"), requested(HIGH, "c0")];
    let verbs: Vec<String> = manual_moves::next(&back, &state).iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(verbs, [format!("move {} from c1 to c0", range(LOW)), format!("wait for {}", range(HIGH))]);
}

#[test]
fn requested_moves_override_the_plan_and_run_one_at_a_time() {
    let state = observed(&[("c0", &["0-10", "10-20", "20-30", "30-10000000000000000"]), ("c1", &[]), ("c2", &[])]);
    let mut manual = ManualMoves::default();
    manual.add(&[requested("0-10", "c1")], &state);
    manual.add(&[requested("10-20", "c2")], &state);
    let planned = ["20-30", "0-10"].into_iter().flat_map(|text| requested(text, "c2").next(&state));
    let idle = requested("0-10", "c1").next(&observed(&[("c1", &[]), ("c2", &["0-10000000000000000"])]));
    let all = manual.merge_into(planned.chain(idle).collect());
    let verbs: Vec<String> = all.iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(verbs, [format!("move {} from c0 to c1", range("0-10")), format!("wait for {}", range("10-20"))]);
}

#[test]
fn the_owners_of_a_range_are_known_only_when_all_respond() {
    let state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    let all = "7000000000000000-9000000000000000";
    let parts = [("7000000000000000-8000000000000000", "c0"), ("8000000000000000-9000000000000000", "c1")];
    assert_eq!(owners(&state, range(all)), Some(parts.map(|(part, cell)| requested(part, cell)).to_vec()));
    assert_eq!(owners(&observed(&[("c0", &[LOW])]), range(all)), None);
}

#[test]
fn a_range_whose_owner_does_not_answer_has_not_arrived() {
    let state = observed(&[("c1", &[LOW])]);
    assert!(!has_owners(&state, range("0-10000000000000000")));
    assert_eq!(next(&requested("0-8000000000000001", "c1"), &state).len(), 1);
    assert_eq!(next(&requested("0-10", "c1"), &state), [""; 0]);
}

#[test]
fn the_planner_does_not_undo_a_requested_move() {
    let (leader, requested) = ("c0-0".parse::<ReplicaName>().unwrap(), requested("10-20", "c1"));
    let merge = |at| Verb::Merge { cell: cell("c0"), leader: leader.clone(), at: PlacementKey::new(at) };
    assert!([0x10, 0x18, 0x20].into_iter().all(|at| requested.conflicts_with(&merge(at))));
    assert!(!requested.conflicts_with(&merge(0x8)) && !requested.conflicts_with(&merge(0x21)));
    let abort = |text| Verb::AbortMove { cell: cell("c0"), leader: leader.clone(), range: range(text) };
    assert!(requested.conflicts_with(&abort("0-11")) && !requested.conflicts_with(&abort("20-30")));
    assert!(!requested.conflicts_with(&Verb::StartReplica { replica: leader.clone() }));
}

#[test]
fn only_the_latest_move_of_a_range_has_statistics() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    let arrival =
        |state: &Observed, range, to: &CellName| arrivals(state, to).into_iter().find(|arrived| arrived.range == range);
    let arrived = |epoch| CompletedMove { range: range(HIGH), epoch: Epoch::new(epoch), bytes: 1 << 20, pause_ms: 12 };
    status(&mut state, "c0").arrived = vec![arrived(5), arrived(3)];
    assert_eq!(arrival(&state, range(HIGH), &cell("c1")), None, "it came another way since");
    status(&mut state, "c1").ranges[0].1 = Epoch::new(5);
    assert_eq!(arrival(&state, range(HIGH), &cell("c1")), Some(arrived(5)));
    assert_eq!(arrival(&state, range(LOW), &cell("c0")), None);
}

#[test]
fn a_range_whose_cutover_timed_out_moves_in_two_parts() {
    let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    status(&mut state, "c0").cutover_timeouts = vec![range(LOW)];
    assert_eq!(next(&requested(LOW, "c1"), &state), ["split the range of c0 at 4000000000000000"]);
    assert_eq!(next(&requested(HIGH, "c1"), &state), [format!("move {} from c0 to c1", range(HIGH))]);
}

#[test]
fn a_cell_that_may_have_no_more_ranges_tries_the_whole_one_again() {
    let all: Vec<_> = (0..cell_types::moves::RANGES_MAX).map(|n| format!("{:x}-{:x}", n * 16, n * 16 + 16)).collect();
    let mut state = observed(&[("c0", &all.iter().map(String::as_str).collect::<Vec<_>>()), ("c1", &[])]);
    status(&mut state, "c0").cutover_timeouts = vec![range("0-10")];
    assert_eq!(next(&requested("0-10", "c1"), &state), [format!("move {} from c0 to c1", range("0-10"))]);
}

#[test]
fn a_move_to_a_cell_that_is_down_waits_for_it_and_holds_up_no_other() {
    let mut state = observed(&[("c0", &[]), ("c1", &[LOW, HIGH]), ("c2", &[])]);
    state.cells.get_mut(&cell("c2")).unwrap().slots.values_mut().for_each(|slot| slot.status = None);
    let mut manual = ManualMoves::default();
    manual.add(&[requested(LOW, "c2")], &state);
    manual.add(&[requested(HIGH, "c0")], &state);
    let verbs: Vec<String> = manual.merge_into(Vec::new()).iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(verbs, ["wait for c2".to_owned(), format!("move {} from c1 to c0", range(HIGH))]);
}

#[test]
fn a_move_that_waits_keeps_its_place_unless_its_source_is_down() {
    let mut state =
        observed(&[("c0", &["0-10", "10-20"]), ("c1", &[]), ("c2", &[]), ("c3", &["20-10000000000000000"])]);
    status(&mut state, "c0").moves = vec![in_flight("10-20", "c2", MovePhase::Copying, 500)];
    let later_one_begins = |state: &Observed, to| {
        let mut manual = ManualMoves::default();
        manual.add(&[requested("0-10", "c1")], state);
        matches!(manual.add(&[requested("20-10000000000000000", to)], state)[0].verb, Verb::Move { .. })
    };
    assert_eq!(["c1", "c2"].map(|to| later_one_begins(&state, to)), [false; 2]);
    status(&mut state, "c0").serving = false;
    assert_eq!(["c1", "c2"].map(|to| later_one_begins(&state, to)), [true; 2]);
}

#[test]
fn a_move_reports_the_emptied_cells_that_will_be_refilled() {
    let state = observed(&[("c0", &["0-10", "20-30"]), ("c1", &["10-20", "30-10000000000000000"]), ("c2", &[])]);
    let mut desired = spec(3, 1);
    assert_eq!(requested("0-30", "c2").refilled(&desired, &state), [cell("c0")]);
    assert_eq!(requested("0-10000000000000000", "c1").refilled(&desired, &state), [cell("c0")]);
    assert_eq!(requested("0-2f", "c2").refilled(&desired, &state), []);
    desired.offline.insert(cell("c0"));
    assert_eq!(requested("0-30", "c2").refilled(&desired, &state), []);
}

#[test]
fn a_conflicting_request_waits_for_the_earlier_one() {
    let mut manual = ManualMoves::default();
    manual.add(&[requested("0-20", "c1")], &observed(&[("c0", &[LOW]), ("c1", &[HIGH])]));
    let later = [("10-30", "c1"), ("20-30", "c0"), ("10-30", "c0"), ("20-30", "c1")];
    assert_eq!(later.map(|(text, to)| manual.must_wait(&[requested(text, to)])), [false, false, true, true]);
}

#[test]
fn the_plan_is_not_empty_while_a_cell_must_be_drained() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    assert_ne!(planner::rebalance(&spec(1, 1), &state), []);
    status(&mut state, "c1").role = cell_types::Role::Follower;
    assert_eq!(verbs(&planner::rebalance(&spec(1, 1), &state)), ["wait for c1"]);
    state = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
    status(&mut state, "c1").incoming = vec![range(HIGH)];
    let planned: Vec<_> = planner::plan(&spec(1, 1), &state).iter().map(|action| action.verb.to_string()).collect();
    assert_eq!(planned, ["wait for c1"]);
}

#[test]
fn the_plan_is_not_empty_while_the_only_target_holds_an_aborted_copy() {
    let (mut state, mut desired) = (observed(&[("c0", &[LOW]), ("c1", &[HIGH])]), spec(2, 1));
    desired.offline.insert(cell("c0"));
    status(&mut state, "c1").incoming = vec![range(LOW)];
    assert_eq!(verbs(&planner::plan(&desired, &state)), ["wait for c1"]);
}

#[test]
fn a_rebalance_is_not_over_while_a_new_leader_measures() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    assert_eq!(planner::rebalance(&spec(2, 1), &state), []);
    status(&mut state, "c0").measuring = true;
    assert_eq!(verbs(&planner::rebalance(&spec(2, 1), &state)), ["wait for c0"]);
}

#[test]
fn a_copy_for_another_cell_is_not_finished_first() {
    let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[]), ("c2", &[])]);
    for (phase, verb) in [(MovePhase::Copying, "abort the move of"), (MovePhase::HandingOver, "wait for")] {
        status(&mut state, "c0").moves = vec![in_flight(LOW, "c1", phase, 10)];
        let next = next(&requested("0-10", "c2"), &state);
        assert!(next.len() == 1 && next[0].starts_with(&format!("{verb} {}", range(LOW))), "{next:?}");
    }
}

#[test]
fn a_requested_move_that_unbalances_the_load_continues_even_when_held() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    status(&mut state, "c0").moves = vec![in_flight(LOW, "c1", MovePhase::Copying, 10)];
    let planned = planner::plan(&spec(2, 1), &state);
    let keeps = |manual: ManualMoves| {
        verbs(&manual.merge_into(planned.clone())).iter().any(|verb| verb.starts_with("abort the move of"))
    };
    let [unrequested, mut added, mut held, mut elsewhere, mut filling] = [(); 5].map(|()| ManualMoves::default());
    added.add(&[requested(LOW, "c1")], &state);
    held.hold(&requested(LOW, "c1"), &state);
    assert!(held.must_wait(&[requested(LOW, "c2")]));
    elsewhere.hold(&requested(LOW, "c2"), &state);
    // This very copy fills the volume. If it were aborted, it would start again.
    status(&mut state, "c1").space = Some(crate::support::FULL);
    filling.add(&[requested(LOW, "c1")], &state);
    assert_eq!([unrequested, added, held, elsewhere, filling].map(keeps), [true, false, false, true, false]);
    let health = planner::assess(&spec(2, 1), &state);
    assert!(
        health.conditions.iter().all(|condition| !condition.message.contains("would overload the target")),
        "{health:?}"
    );
}

#[test]
fn only_a_serving_leader_confirms_that_a_range_has_arrived() {
    // A leader that has just restarted knows only its last checkpoint, and its log may contain a move of this range.
    let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
    status(&mut state, "c0").serving = false;
    assert_eq!(next(&requested(LOW, "c0"), &state), ["wait for c0"]);
}

#[test]
fn a_move_that_waits_behind_a_range_frozen_for_a_cell_that_is_down_leaves_its_target_to_others() {
    let source = ["0-10", "10-20", "30-10000000000000000"];
    let mut state = observed(&[("c0", &source), ("c1", &[]), ("c2", &[]), ("c3", &["20-30"])]);
    status(&mut state, "c0").moves = vec![in_flight("10-20", "c2", MovePhase::HandingOver, 1_000)];
    let second =
        |state: &Observed| verbs(&manual_moves::next(&[requested("0-10", "c1"), requested("20-30", "c1")], state));
    assert_eq!(second(&state), ["0-10", "20-30"].map(|text| format!("wait for {}", range(text))));
    status(&mut state, "c2").serving = false;
    assert_eq!(
        second(&state),
        [format!("wait for {}", range("0-10")), format!("move {} from c3 to c1", range("20-30"))]
    );
}
