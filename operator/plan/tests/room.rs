//! No range moves to a cell with a volume that is nearly full, and whoever waits for one is told.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use operator_plan::asked::{ByHand, WantedMove};
use operator_plan::{Action, Observed, plan, rebalance};
use support::cluster::wish;
use support::example::{cell, observed, range, status};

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
    let why = "the volume of c0-0 is nearly full, so no cell takes what c2 has";
    assert_eq!(said, [format!("blocked at c0-0: {why}. Make room on that disk, or let the volume grow")]);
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
