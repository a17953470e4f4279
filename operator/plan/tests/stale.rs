//! Reports that must not be trusted: those of a deposed or newly started leader, and those of volumes that their peers
//! have not confirmed.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use cell_types::Lifecycle::{Empty, Failed, Joining};
use cell_types::{Epoch, KeyRange, ReplicaCount};
use operator_plan::asked::owners;
use operator_plan::{Observed, ObservedCell, Verb, cells, plan, rebalance};
use support::Seen;
use support::cluster::wish;
use support::example::{cell, observed, status};

const ALL: &str = "0-10000000000000000";
const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

/// A cell whose followers know of a later term than its leader.
fn deposed() -> Seen {
    let mut seen = Seen::serving(3);
    (1..3).for_each(|ordinal| seen.status(ordinal).raft_term = 2);
    seen
}

#[test]
fn where_a_move_came_from_is_not_taken_from_a_leader_that_does_not_serve() {
    let mut seen = observed(&[("c0", &[ALL]), ("c1", &[HIGH])]);
    status(&mut seen, "c1").ranges[0].1 = Epoch::new(2);
    status(&mut seen, "c0").serving = false;
    assert_eq!(owners(&seen, KeyRange::ALL), None);
}

#[test]
fn a_lost_cell_has_not_ended_because_an_old_leader_still_names_its_range() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[]), ("c2", &[HIGH])]);
    *status(&mut seen, "c1") = support::status(0, Empty);
    status(&mut seen, "c2").serving = false;
    seen.cells.get_mut(&cell("c2")).unwrap().end_confirmed = true;
    assert!(!plan(&wish(2, 1), &seen).iter().any(|action| matches!(action.verb, Verb::ConfirmEnd { .. })));
}

#[test]
fn a_rebalance_waits_for_a_cell_that_leaves_and_whose_leader_does_not_serve() {
    let mut seen = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    status(&mut seen, "c1").serving = false;
    assert_ne!(rebalance(&wish(1, 1), &seen), []);
}

#[test]
fn all_is_not_done_by_the_word_of_a_deposed_leader() {
    assert_eq!(deposed().planned(3), ["wait for c0"]);
}

/// c0 has no record, and c1 owns every key. The spec has one cell.
fn beside_forgotten(left: Seen) -> Observed {
    let mut seen = observed(&[("c0", &[]), ("c1", &[ALL])]);
    seen.cells.insert(cell("c0"), ObservedCell { forgotten: true, slots: left.0.slots, ..ObservedCell::default() });
    seen
}

fn verbs(seen: &Observed) -> Vec<String> {
    plan(&wish(1, 1), seen).iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn a_forgotten_cell_whose_volume_cannot_say_whether_it_has_ended_neither_counts_nor_is_cleared_away() {
    let mut unconfirmed = Seen::nothing().answering(0, Joining);
    (unconfirmed.status(0).node, unconfirmed.status(0).voters_wanted) =
        (Some(cell_types::NodeId::new(1)), Some(ReplicaCount::Three));
    let mut failed = Seen::nothing().answering(0, Failed);
    (failed.status(0).node, failed.status(0).voters_wanted) = (None, None);
    let mut starting = Seen::nothing().answering(0, Empty);
    (starting.status(0).node, starting.status(0).voters_wanted) = (None, Some(ReplicaCount::One));
    for seen in [unconfirmed, failed, starting].map(beside_forgotten) {
        assert_eq!((cells(&wish(1, 1), &seen), verbs(&seen)), (vec![cell("c1")], vec!["wait for c0".to_owned()]));
    }
}

#[test]
fn all_volumes_of_a_forgotten_cell_are_asked_at_once_and_it_counts_when_they_run() {
    let seen = beside_forgotten(Seen::nothing().silent(0).stopped(1).stopped(2));
    assert_eq!(verbs(&seen), ["wait for c0-0", "start c0-1", "start c0-2"]);
    assert_eq!(cells(&wish(1, 1), &beside_forgotten(Seen::serving(1))), [cell("c0")]);
}
