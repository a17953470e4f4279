//! The planner's rules, one sentence each.

use crate::support::{CellFixture, desired, record, replica};
use cell_types::Lifecycle::{Bootstrapping, Empty, Failed, Joining, Removed, Running};
use cell_types::{Level, Role};
use planner::action::Gate;
use planner::{Restart, Verb, assess};

fn no_actions() -> Vec<String> {
    Vec::new()
}

/// The gates at which a plan is blocked.
fn gates(state: &CellFixture, replicas: u32) -> Vec<Gate> {
    let gate = |verb| if let Verb::Blocked { gate, .. } = verb { Some(gate) } else { None };
    state.actions(replicas).into_iter().filter_map(|action| gate(action.verb)).collect()
}

#[test]
fn a_new_cluster_starts_every_replica_and_bootstraps_nothing_yet() {
    assert_eq!(
        CellFixture::nothing().planned(3),
        ["start c0-0", "start c0-1", "start c0-2", "wait for c0-0"],
        "volumes are asked before a cell is founded"
    );
}

#[test]
fn initial_members_are_recorded_when_all_volumes_report_empty() {
    let actions = CellFixture::empty(3).actions(3);
    assert_eq!(actions.len(), 1);
    assert_eq!(actions[0].verb, Verb::RecordInitialMembers(record(3)));
}

#[test]
fn no_member_is_recorded_on_a_volume_that_is_being_deleted() {
    let mut state = CellFixture::empty(3);
    state.0.slots.get_mut(&replica(1)).unwrap().volume_deleting = true;
    assert_eq!(state.planned(3), ["restart c0-1"]);
}

#[test]
fn an_outdated_replica_is_restarted_before_members_are_recorded() {
    let mut state = CellFixture::empty(3);
    state.0.slots.get_mut(&replica(0)).unwrap().outdated = true;
    let verbs: Vec<_> = state.actions(3).into_iter().map(|action| action.verb).collect();
    assert_eq!(verbs, [Verb::RestartReplica { replica: replica(0), restart: Restart::Now }]);
}

#[test]
fn no_member_is_recorded_while_one_volume_is_uninspected() {
    assert_eq!(CellFixture::empty(2).unresponsive(2).planned(3), ["wait for c0-2", "wait for c0-2"]);
    assert_eq!(CellFixture::empty(2).backing_off(2).planned(3), ["wait for c0-2", "wait for c0-2"]);
}

#[test]
fn a_surplus_volume_is_inspected_too() {
    assert_eq!(CellFixture::empty(1).stopped(1).planned(1), ["start c0-1", "wait for c0-1"]);
}

#[test]
fn initial_members_receive_only_the_stored_record() {
    let actions = CellFixture::empty(3).recorded(3).actions(3);
    let expected: Vec<_> =
        (0..3).map(|n| Verb::Bootstrap { replica: replica(n), record: record(3), level: Level::NEWEST }).collect();
    assert_eq!(actions.into_iter().map(|action| action.verb).collect::<Vec<_>>(), expected);
}

#[test]
fn an_initialized_member_is_not_called_again() {
    let state = CellFixture::empty(3).answering(1, Bootstrapping).recorded(3);
    assert_eq!(state.planned(3), ["bootstrap c0-0", "bootstrap c0-2"]);
}

#[test]
fn initial_members_are_called_only_when_all_respond() {
    assert_eq!(CellFixture::empty(2).unresponsive(2).recorded(3).planned(3), ["wait for c0-2", "wait for c0-2"]);
}

#[test]
fn a_bootstrap_that_all_members_accepted_is_awaited() {
    let state = CellFixture::nothing().answering(0, Bootstrapping).recorded(1);
    assert_eq!(state.planned(1), ["wait for c0"]);
}

#[test]
fn a_changed_spec_does_not_change_a_recorded_bootstrap() {
    let actions = CellFixture::empty(3).recorded(1).actions(3);
    assert_eq!(actions[0].verb, Verb::Bootstrap { replica: replica(0), record: record(1), level: Level::NEWEST });
}

#[test]
fn losing_a_members_volume_before_confirmation_blocks_and_names_the_remedy() {
    let state = CellFixture::empty(3).wiped(1, Empty).recorded(3);
    assert_eq!(gates(&state, 3), [Gate::BootstrapOnce]);
    let text = state.actions(3)[0].to_string();
    assert!(text.contains("initial member c0-1 is missing") && text.contains("Restore the volume of c0-1"), "{text}");
}

#[test]
fn a_bootstrapping_volume_without_a_record_blocks() {
    assert_eq!(gates(&CellFixture::empty(3).answering(2, Bootstrapping), 3), [Gate::BootstrapOnce]);
}

#[test]
fn a_bootstrap_is_confirmed_when_one_replica_reports_it() {
    let mut state = CellFixture::serving(3);
    state.0.bootstrap_confirmed = false;
    assert_eq!(state.planned(3), ["mark c0 as bootstrapped"]);
}

#[test]
fn a_bootstrapped_cell_whose_record_is_lost_is_only_confirmed() {
    let mut state = CellFixture::serving(3);
    state.0.bootstrap = None;
    assert_eq!(state.planned(3), no_actions());
    state.0.bootstrap_confirmed = false;
    assert!(matches!(&state.actions(3)[..], [action] if matches!(action.verb, Verb::ConfirmBootstrap { .. })));
}

#[test]
fn a_bootstrapped_cell_on_wiped_volumes_is_never_bootstrapped_again() {
    let state = CellFixture::nothing().wiped(0, Empty).wiped(1, Empty).wiped(2, Empty).recorded(3).confirmed();
    assert_eq!(gates(&state, 3), [Gate::QuorumLost]);
    assert!(
        state
            .actions(3)
            .iter()
            .all(|action| !matches!(action.verb, Verb::Bootstrap { .. } | Verb::RecordInitialMembers(_)))
    );
}

#[test]
fn a_cell_of_one_that_lost_its_volume_reports_a_lost_quorum() {
    let state = CellFixture::nothing().wiped(0, Empty).recorded(1).confirmed();
    assert_eq!(gates(&state, 1), [Gate::QuorumLost]);
    let health = assess(&desired(1), &state.observed());
    assert!(!health.is_ready());
    assert!(health.conditions.iter().any(|c| c.reason == "QuorumLost" && c.message.contains("c0-0")), "{health:?}");
}

#[test]
fn losing_two_of_three_volumes_loses_the_quorum_and_losing_one_does_not() {
    let two = CellFixture::serving(3).wiped(1, Joining).wiped(2, Joining);
    assert_eq!(gates(&two, 3), [Gate::QuorumLost], "the leader of before goes on calling itself one");
    let mut leaderless = two.clone();
    leaderless.status(0).role = Role::Follower;
    assert_eq!(gates(&leaderless, 3), [Gate::QuorumLost]);
    let mut one = CellFixture::serving(3).wiped(2, Joining);
    one.status(0).role = Role::Follower;
    assert_eq!(one.planned(3), ["wait for c0", "wait for c0-2"]);
}

#[test]
fn unresponsive_replicas_are_not_counted_as_lost() {
    let mut state = CellFixture::serving(3).unresponsive(1).unresponsive(2);
    state.status(0).role = Role::Follower;
    assert_eq!(gates(&state, 3), []);
}

#[test]
fn a_running_initial_member_does_not_keep_the_others_from_being_called() {
    let state = CellFixture::empty(3).answering(0, Running).recorded(3);
    assert_eq!(state.planned(3), ["bootstrap c0-1", "bootstrap c0-2"]);
}

#[test]
fn replicas_that_come_back_after_a_restart_are_not_called_lost() {
    let mut state = CellFixture::empty(3).recorded(3).confirmed();
    for ordinal in 0..3 {
        state.status(ordinal).lifecycle = Joining;
        state.status(ordinal).node = Some(cell_types::NodeId::new(u64::from(ordinal) + 1));
    }
    assert_eq!(gates(&state, 3), []);
}

#[test]
fn nothing_counts_as_lost_while_one_replica_is_unresponsive() {
    let state = CellFixture::nothing().unresponsive(0).wiped(1, Joining).wiped(2, Joining).recorded(3).confirmed();
    assert_eq!(gates(&state, 3), []);
}

#[test]
fn a_converged_cell_plans_nothing() {
    for replicas in [1, 3, 5] {
        assert_eq!(CellFixture::serving(replicas).planned(replicas), no_actions());
    }
}

#[test]
fn a_replica_that_exited_is_started_after_its_backoff() {
    assert_eq!(CellFixture::serving(3).stopped(2).planned(3), ["start c0-2"]);
    assert_eq!(CellFixture::serving(3).backing_off(2).planned(3), ["wait for c0-2"]);
}

#[test]
fn a_replica_without_a_volume_is_started_to_join() {
    let mut state = CellFixture::serving(3);
    state.0.slots.remove(&replica(2));
    let actions = state.actions(3);
    assert_eq!(actions.len(), 1);
    assert!(actions[0].to_string().contains("joins its cell"), "{}", actions[0]);
}

#[test]
fn a_replica_that_is_joining_is_waited_for() {
    assert_eq!(CellFixture::serving(3).wiped(2, Joining).planned(3), ["wait for c0-2"]);
}

#[test]
fn a_failed_replica_blocks_with_its_own_message_and_nothing_else_stops() {
    let mut state = CellFixture::serving(3).answering(2, Failed);
    state.status(2).messages = vec!["state.redb belongs to another cluster".into()];
    assert_eq!(gates(&state, 3), [Gate::ReplicaFailed]);
    assert!(state.actions(3)[0].to_string().contains("another cluster"));
    assert!(assess(&desired(3), &state.observed()).is_ready());
}

#[test]
fn the_volume_of_a_permanently_removed_replica_is_released() {
    assert_eq!(CellFixture::serving(3).answering(2, Removed).planned(3), ["release the volume of c0-2"]);
}

#[test]
fn a_removed_volume_stays_while_its_cell_has_no_leader() {
    let mut state = CellFixture::serving(3).answering(2, Removed);
    state.status(0).role = Role::Follower;
    assert!(!state.planned(3).contains(&"release the volume of c0-2".to_owned()));
}

#[test]
fn growing_starts_the_new_slots_and_raises_the_number_of_voters() {
    assert_eq!(CellFixture::serving(1).planned(3), ["start c0-1", "start c0-2", "set the voters of c0 to 3"]);
}

#[test]
fn growing_from_one_to_five_goes_by_three() {
    assert!(CellFixture::serving(1).planned(5).contains(&"set the voters of c0 to 3".to_owned()));
    let half_way = CellFixture::serving(3).answering(3, Joining).answering(4, Joining);
    assert!(half_way.planned(5).contains(&"set the voters of c0 to 5".to_owned()));
}

#[test]
fn the_next_step_waits_until_the_voters_are_those_of_the_last() {
    let state = CellFixture::serving(3).led(0, 0..2, 3);
    assert_eq!(state.planned(5), ["start c0-3", "start c0-4", "wait for c0"]);
}

#[test]
fn shrinking_first_lowers_the_number_of_voters_and_stops_nothing() {
    assert_eq!(CellFixture::serving(5).planned(3), ["set the voters of c0 to 3"]);
    assert_eq!(CellFixture::serving(3).planned(1), ["set the voters of c0 to 1"]);
}

#[test]
fn shrinking_from_five_to_one_goes_by_three() {
    assert_eq!(CellFixture::serving(5).planned(1), ["set the voters of c0 to 3"]);
}

#[test]
fn shrinking_waits_until_the_remaining_replicas_are_healthy() {
    let state = CellFixture::serving(5).unresponsive(1);
    assert_eq!(state.planned(3), ["wait for c0-1", "wait for c0-1"]);
    let mut behind = CellFixture::serving(5).led(4, 0..5, 5);
    behind.status(0).serving = false;
    assert_eq!(behind.planned(3), ["wait for c0-0"], "it would be asked to lead");
}

#[test]
fn a_leaving_leader_transfers_leadership_first() {
    assert_eq!(CellFixture::serving(3).led(2, 0..3, 3).planned(1), ["transfer leadership from c0-2 to c0-0"]);
    assert_eq!(CellFixture::serving(5).led(1, 0..5, 5).planned(1), ["transfer leadership from c0-1 to c0-0"]);
}

#[test]
fn a_slot_that_lost_its_place_to_a_later_one_gets_it_back() {
    let displaced = CellFixture::serving(3).answering(1, Joining).answering(3, Running).led(0, [0, 2, 3], 3);
    assert_eq!(displaced.planned(3), ["set the voters of c0 to 5", "wait for c0-1"]);
    let both = CellFixture::serving(3).answering(3, Running).led(0, 0..4, 5);
    assert_eq!(both.planned(3), ["set the voters of c0 to 3"]);
}

#[test]
fn a_replica_that_still_votes_is_never_stopped() {
    let state = CellFixture::serving(5).led(0, 0..4, 3);
    assert_eq!(state.planned(3), ["wait for c0", "stop c0-4"], "c0-3 votes");
}

#[test]
fn the_highest_ordinal_leaves_first_and_only_one_at_a_time() {
    let state = CellFixture::serving(5).led(0, 0..3, 3);
    assert_eq!(state.planned(3), ["stop c0-4"]);
    assert_eq!(state.clone().stopped(4).planned(3), ["release the volume of c0-4"]);
    let mut removed = state;
    removed.0.slots.remove(&replica(4));
    assert_eq!(removed.planned(3), ["stop c0-3"]);
}

#[test]
fn a_leader_that_is_to_leave_is_not_stopped_while_it_leads() {
    let state = CellFixture::serving(3).led(2, 0..2, 1);
    assert!(!state.planned(1).contains(&"stop c0-2".to_owned()));
}

#[test]
fn a_slot_is_stopped_only_when_the_leader_reports_that_it_left() {
    let mut state = CellFixture::serving(5).led(0, 0..3, 3);
    state.status(0).role = Role::Follower;
    assert_eq!(state.planned(3), ["wait for c0"]);
}

#[test]
fn no_voter_is_stopped_on_the_report_of_a_deposed_leader() {
    // The cell has grown to five without this leader, and its successor does not respond.
    let mut state = CellFixture::serving(5).unresponsive(1);
    (2..5).for_each(|ordinal| state.status(ordinal).raft_term = 2);
    let deposed = state.status(0);
    (deposed.voters, deposed.desired_voters) = ((0..3).map(replica).collect(), Some(crate::support::count(3)));
    let planned = state.planned(3);
    assert!(planned.iter().all(|verb| verb.starts_with("wait")), "{planned:?}");
}

#[test]
fn of_two_leaders_of_one_term_the_one_with_the_higher_node_id_is_believed() {
    let mut state = CellFixture::serving(3);
    state.status(2).role = Role::Leader;
    state.status(0).node = Some(cell_types::NodeId::new(4));
    assert_eq!(state.0.leader().map(|(leader, _)| leader), Some(&replica(0)));
}

#[test]
fn of_two_leaders_the_one_with_the_higher_term_is_believed() {
    let mut state = CellFixture::serving(3);
    state.status(2).role = Role::Leader;
    state.status(2).raft_term = 2;
    state.status(2).desired_voters = Some(crate::support::count(1));
    assert_eq!(state.planned(3), ["wait for c0"], "the newer leader is to have one voter and has three");
}

#[test]
fn every_action_has_a_reason() {
    for state in [
        CellFixture::nothing(),
        CellFixture::empty(3),
        CellFixture::serving(1),
        CellFixture::serving(3).unresponsive(1),
        CellFixture::empty(3).recorded(3),
    ] {
        for action in state.actions(3) {
            assert!(action.why.len() > 10, "{action:?}");
        }
    }
}

#[test]
fn ready_means_a_leader_that_serves_and_an_owner_of_every_key() {
    let ready = |state: &CellFixture| assess(&desired(3), &state.observed()).is_ready();
    assert!(ready(&CellFixture::serving(3)));
    assert!(ready(&CellFixture::serving(3).unresponsive(1)), "one of three may be down");
    assert!(!ready(&CellFixture::serving(3).unresponsive(1).unresponsive(2)), "a leader alone can do nothing");
    assert!(!ready(&CellFixture::serving(3).unresponsive(1).wiped(2, Empty)), "a wiped voter confirms nothing");
    let mut no_range = CellFixture::serving(3);
    no_range.status(0).ranges.clear();
    assert!(!ready(&no_range));
    let mut no_leader = CellFixture::serving(3);
    no_leader.status(0).role = Role::Follower;
    assert!(!ready(&no_leader));
    let mut half = CellFixture::serving(3);
    let upper = cell_types::KeyRange::new(cell_types::PlacementKey::new(1 << 63), 1 << 64).unwrap();
    half.status(0).ranges = vec![(upper, cell_types::Epoch::new(1))];
    assert!(!ready(&half));
    half.status(0).serving = false;
    assert!(!ready(&half));
}

#[test]
fn a_replica_that_is_down_degrades_a_ready_cell() {
    let health = assess(&desired(3), &CellFixture::serving(3).stopped(2).observed());
    let degraded = health.conditions.iter().find(|condition| condition.reason == "ReplicasDown").unwrap();
    assert!(health.is_ready() && degraded.holds && degraded.message.contains("c0-2"));
}

#[test]
fn one_replica_that_applied_the_bootstrap_overrides_the_record() {
    let mut state = CellFixture::empty(2).answering(2, Running).recorded(3);
    state.status(2).desired_voters = Some(crate::support::count(3));
    assert!(state.actions(3).iter().all(|action| !matches!(action.verb, Verb::Bootstrap { .. })));
}
