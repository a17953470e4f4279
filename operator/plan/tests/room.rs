//! No range moves to a cell with a nearly full volume, and the plan reports what waits for it.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use cell_types::{Lifecycle, MovePhase};
use operator_plan::asked::{ByHand, WantedMove};
use operator_plan::{Action, Observed, Process, ReplicaStatus, Slot, Verb, plan, rebalance};
use support::cluster::wish;
use support::example::{cell, observed, range, status, under_way};

const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

fn with_full(mut seen: Observed, name: &str) -> Observed {
    status(&mut seen, name).lacks_room = true;
    seen
}

fn verbs(actions: &[Action]) -> Vec<String> {
    actions.iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn a_cell_that_leaves_gives_to_one_with_room_or_waits_for_a_person() {
    let seen = with_full(observed(&[("c0", &["0-10"]), ("c1", &["20-10000000000000000"]), ("c2", &["10-20"])]), "c0");
    assert_eq!(verbs(&plan(&wish(2, 1), &seen)), [format!("move {} from c2 to c1", range("10-20"))]);
    let said: Vec<_> = plan(&wish(2, 1), &with_full(seen, "c1")).iter().map(Action::to_string).collect();
    let why = "the volume of c0-0 is nearly full, so no cell can accept the ranges of c2";
    assert_eq!(said, [format!("blocked at c0-0: {why}. Free up space on that disk, or expand the volume")]);
}

#[test]
fn a_new_cell_without_room_is_filled_neither_by_itself_nor_by_hand() {
    let seen = with_full(observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]), "c1");
    assert_eq!(verbs(&plan(&wish(2, 1), &seen)), ["blocked at c1-0"]);
    assert_eq!(verbs(&WantedMove { range: range(HIGH), to: cell("c1") }.next(&seen)), ["blocked at c1-0"]);
    assert_eq!(rebalance(&wish(2, 1), &seen), [], "that request ends");
}

#[test]
fn a_move_by_hand_that_waits_for_room_does_not_keep_a_cell_from_being_emptied() {
    let seen = with_full(observed(&[("c0", &["0-10"]), ("c1", &["20-10000000000000000"]), ("c2", &["10-20"])]), "c0");
    let mut by_hand = ByHand::default();
    by_hand.add(&[WantedMove { range: range("10-20"), to: cell("c0") }], &seen);
    let moves = format!("move {} from c2 to c1", range("10-20"));
    assert_eq!(verbs(&by_hand.over(plan(&wish(2, 1), &seen))), [moves.as_str(), "blocked at c0-0"]);
}

#[test]
fn a_copy_is_taken_back_before_it_fills_a_follower_and_waits_for_a_leader() {
    let is_taken_back = |leader_lacks_room, lacks_room| {
        let mut seen = observed(&[("c0", &[LOW, HIGH]), ("c1", &[])]);
        status(&mut seen, "c0").moves = vec![under_way(HIGH, "c1", MovePhase::Copying, 100)];
        status(&mut seen, "c1").lacks_room = leader_lacks_room;
        let follower = ReplicaStatus { lacks_room, ..support::status(1, Lifecycle::Running) };
        let slot = Slot { volume_exists: true, process: Process::Running, status: Some(follower), ..Slot::default() };
        seen.cells.get_mut(&cell("c1")).unwrap().slots.insert("c1-1".parse().unwrap(), slot);
        let mut by_hand = ByHand::default();
        by_hand.add(&[WantedMove { range: range(HIGH), to: cell("c1") }], &seen);
        let planned = plan(&wish(2, 1), &seen);
        [by_hand.over(planned.clone()), planned]
            .map(|all| all.iter().any(|action| matches!(action.verb, Verb::TakeBack { .. })))
    };
    assert_eq!(
        [is_taken_back(false, true), is_taken_back(false, false), is_taken_back(true, true)],
        [[true; 2], [false; 2], [false; 2]]
    );
}

#[test]
fn nothing_moves_to_a_cell_whose_only_volume_is_being_deleted() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    seen.cells.get_mut(&cell("c0")).unwrap().slots.values_mut().for_each(|slot| slot.volume_ending = true);
    assert_eq!(verbs(&plan(&wish(1, 1), &seen)), ["blocked at c0-0"]);
    assert_eq!(verbs(&WantedMove { range: range(HIGH), to: cell("c0") }.next(&seen)), ["blocked at c0-0"]);
    status(&mut seen, "c1").moves = vec![under_way(HIGH, "c0", MovePhase::Copying, 100)];
    assert!(plan(&wish(1, 1), &seen).iter().any(|action| matches!(action.verb, Verb::TakeBack { .. })));
}

#[test]
fn a_copy_is_taken_back_also_if_it_is_held_or_a_later_piece_of_its_move() {
    let mut seen = observed(&[("c0", &["0-10", "10-20", "20-10000000000000000"]), ("c1", &[])]);
    status(&mut seen, "c0").moves = vec![under_way("10-20", "c1", MovePhase::Copying, 100)];
    seen.cells.get_mut(&cell("c1")).unwrap().slots.values_mut().for_each(|slot| slot.volume_ending = true);
    let (wanted, [mut asked, mut held]) =
        (WantedMove { range: range("0-20"), to: cell("c1") }, [(); 2].map(|()| ByHand::default()));
    held.hold(&wanted, &seen);
    asked.add(&[wanted], &seen);
    let take_backs = |by_hand: ByHand| {
        by_hand.over(plan(&wish(2, 1), &seen)).iter().filter(|one| matches!(one.verb, Verb::TakeBack { .. })).count()
    };
    assert_eq!([asked, held].map(take_backs), [1, 1]);
}
