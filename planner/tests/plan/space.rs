//! No range moves to a cell with a nearly full volume, and the plan reports what waits for it.

use cell_types::{Lifecycle, MovePhase, ReplicaStatus};
use planner::manual_moves::{ManualMoves, RequestedMove};
use planner::{Action, Observed, Process, Slot, Verb, plan, rebalance};

use crate::support::cluster::spec;
use crate::support::example::{cell, in_flight, observed, range, status};

const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

fn with_full(mut state: Observed, name: &str) -> Observed {
    status(&mut state, name).space = Some(crate::support::FULL);
    state
}

fn verbs(actions: &[Action]) -> Vec<String> {
    actions.iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn a_leaving_cell_drains_to_one_with_room_or_is_blocked() {
    let state = with_full(observed(&[("c0", &["0-10"]), ("c1", &["20-10000000000000000"]), ("c2", &["10-20"])]), "c0");
    assert_eq!(verbs(&plan(&spec(2, 1), &state)), [format!("move {} from c2 to c1", range("10-20"))]);
    let messages: Vec<_> = plan(&spec(2, 1), &with_full(state, "c1")).iter().map(Action::to_string).collect();
    let why = "the volume of c0-0 is nearly full, so no cell can accept the ranges of c2";
    assert_eq!(messages, [format!("blocked at c0-0: {why}. Free up space on that disk, or expand the volume")]);
}

#[test]
fn a_new_cell_without_room_is_filled_neither_automatically_nor_on_request() {
    let state = with_full(observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]), "c1");
    assert_eq!(verbs(&plan(&spec(2, 1), &state)), ["blocked at c1-0"]);
    assert_eq!(verbs(&RequestedMove { range: range(HIGH), to: cell("c1") }.next(&state)), ["blocked at c1-0"]);
    assert_eq!(rebalance(&spec(2, 1), &state), [], "that request ends");
}

#[test]
fn a_requested_move_that_waits_for_room_does_not_block_a_drain() {
    let state = with_full(observed(&[("c0", &["0-10"]), ("c1", &["20-10000000000000000"]), ("c2", &["10-20"])]), "c0");
    let mut manual = ManualMoves::default();
    manual.add(&[RequestedMove { range: range("10-20"), to: cell("c0") }], &state);
    let moves = format!("move {} from c2 to c1", range("10-20"));
    assert_eq!(verbs(&manual.merge_into(plan(&spec(2, 1), &state))), [moves.as_str(), "blocked at c0-0"]);
}

#[test]
fn a_copy_that_fills_a_follower_is_aborted_and_one_that_fills_a_leader_waits() {
    let space = |is_full: bool| is_full.then_some(crate::support::FULL);
    let is_aborted = |leader_lacks_room, lacks_room| {
        let mut state = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
        status(&mut state, "c0").moves = vec![in_flight(HIGH, "c1", MovePhase::Copying, 100)];
        status(&mut state, "c1").space = space(leader_lacks_room);
        let follower = ReplicaStatus { space: space(lacks_room), ..crate::support::status(1, Lifecycle::Running) };
        let slot = Slot { volume_exists: true, process: Process::Running, status: Some(follower), ..Slot::default() };
        state.cells.get_mut(&cell("c1")).unwrap().slots.insert("c1-1".parse().unwrap(), slot);
        let mut manual = ManualMoves::default();
        manual.add(&[RequestedMove { range: range(HIGH), to: cell("c1") }], &state);
        let planned = plan(&spec(2, 1), &state);
        [manual.merge_into(planned.clone()), planned]
            .map(|all| all.iter().any(|action| matches!(action.verb, Verb::AbortMove { .. })))
    };
    assert_eq!(
        [is_aborted(false, true), is_aborted(false, false), is_aborted(true, true)],
        [[true; 2], [false; 2], [false; 2]]
    );
}

#[test]
fn nothing_moves_to_a_cell_whose_only_volume_is_being_deleted() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    state.cells.get_mut(&cell("c0")).unwrap().slots.values_mut().for_each(|slot| slot.volume_deleting = true);
    assert_eq!(verbs(&plan(&spec(1, 1), &state)), ["blocked at c0-0"]);
    assert_eq!(verbs(&RequestedMove { range: range(HIGH), to: cell("c0") }.next(&state)), ["blocked at c0-0"]);
    status(&mut state, "c1").moves = vec![in_flight(HIGH, "c0", MovePhase::Copying, 100)];
    assert!(plan(&spec(1, 1), &state).iter().any(|action| matches!(action.verb, Verb::AbortMove { .. })));
}

#[test]
fn a_copy_is_aborted_even_if_it_is_held_or_a_later_part_of_its_move() {
    let mut state = observed(&[("c0", &["0-10", "10-20", "20-10000000000000000"]), ("c1", &[])]);
    status(&mut state, "c0").moves = vec![in_flight("10-20", "c1", MovePhase::Copying, 100)];
    state.cells.get_mut(&cell("c1")).unwrap().slots.values_mut().for_each(|slot| slot.volume_deleting = true);
    let (requested, [mut added, mut held]) =
        (RequestedMove { range: range("0-20"), to: cell("c1") }, [(); 2].map(|()| ManualMoves::default()));
    held.hold(&requested, &state);
    added.add(&[requested], &state);
    let aborts = |manual: ManualMoves| {
        manual
            .merge_into(plan(&spec(2, 1), &state))
            .iter()
            .filter(|one| matches!(one.verb, Verb::AbortMove { .. }))
            .count()
    };
    assert_eq!([added, held].map(aborts), [1, 1]);
}
