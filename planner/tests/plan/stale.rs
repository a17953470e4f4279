//! Reports that must not be trusted: those of a deposed or newly started leader, and those of volumes that their peers
//! have not confirmed.

use crate::support::CellFixture;
use crate::support::cluster::spec;
use crate::support::example::{cell, observed, status};
use cell_types::Lifecycle::{Empty, Failed, Joining};
use cell_types::{Epoch, KeyRange, ReplicaCount};
use planner::manual_moves::owners;
use planner::{Observed, ObservedCell, Verb, cells, plan, rebalance};

const ALL: &str = "0-10000000000000000";
const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

/// A cell whose followers know of a later term than its leader.
fn deposed() -> CellFixture {
    let mut state = CellFixture::serving(3);
    (1..3).for_each(|ordinal| state.status(ordinal).raft_term = 2);
    state
}

#[test]
fn the_origin_of_a_move_is_read_only_from_serving_leaders() {
    let mut state = observed(&[("c0", &[ALL]), ("c1", &[HIGH])]);
    status(&mut state, "c1").ranges[0].1 = Epoch::new(2);
    status(&mut state, "c0").serving = false;
    assert_eq!(owners(&state, KeyRange::ALL), None);
}

#[test]
fn a_stale_leaders_claim_does_not_decommission_a_lost_cell() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[]), ("c2", &[HIGH])]);
    *status(&mut state, "c1") = crate::support::status(0, Empty);
    status(&mut state, "c2").serving = false;
    state.cells.get_mut(&cell("c2")).unwrap().decommission_confirmed = true;
    assert!(!plan(&spec(2, 1), &state).iter().any(|action| matches!(action.verb, Verb::ConfirmDecommission { .. })));
}

#[test]
fn a_rebalance_waits_for_a_cell_that_leaves_and_whose_leader_does_not_serve() {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    status(&mut state, "c1").serving = false;
    assert_ne!(rebalance(&spec(1, 1), &state), []);
}

#[test]
fn a_deposed_leaders_report_does_not_mean_convergence() {
    assert_eq!(deposed().planned(3), ["wait for c0"]);
}

/// c0 has no record, and c1 owns every key. The spec has one cell.
fn beside_forgotten(left: CellFixture) -> Observed {
    let mut state = observed(&[("c0", &[]), ("c1", &[ALL])]);
    state.cells.insert(cell("c0"), ObservedCell { forgotten: true, slots: left.0.slots, ..ObservedCell::default() });
    state
}

fn verbs(state: &Observed) -> Vec<String> {
    plan(&spec(1, 1), state).iter().map(|action| action.verb.to_string()).collect()
}

#[test]
fn a_forgotten_cell_of_unknown_state_neither_counts_nor_is_cleaned_up() {
    let mut unconfirmed = CellFixture::nothing().answering(0, Joining);
    (unconfirmed.status(0).node, unconfirmed.status(0).desired_voters) =
        (Some(cell_types::NodeId::new(1)), Some(ReplicaCount::Three));
    let mut failed = CellFixture::nothing().answering(0, Failed);
    (failed.status(0).node, failed.status(0).desired_voters) = (None, None);
    let mut starting = CellFixture::nothing().answering(0, Empty);
    (starting.status(0).node, starting.status(0).desired_voters) = (None, Some(ReplicaCount::One));
    for state in [unconfirmed, failed, starting].map(beside_forgotten) {
        assert_eq!((cells(&spec(1, 1), &state), verbs(&state)), (vec![cell("c1")], vec!["wait for c0".to_owned()]));
    }
}

#[test]
fn all_volumes_of_a_forgotten_cell_are_inspected_at_once_and_it_counts_when_they_run() {
    let state = beside_forgotten(CellFixture::nothing().unresponsive(0).stopped(1).stopped(2));
    assert_eq!(verbs(&state), ["wait for c0-0", "start c0-1", "start c0-2"]);
    assert_eq!(cells(&spec(1, 1), &beside_forgotten(CellFixture::serving(1))), [cell("c0")]);
}
