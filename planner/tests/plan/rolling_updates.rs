//! Rolling updates and replacements of replicas: their order, and when they must not happen.

use std::collections::BTreeMap;

use crate::support::{CellFixture, desired, replica};
use cell_types::Lifecycle::{Empty, Failed, Joining, Running};
use cell_types::{CellName, ReplicaName};
use planner::{Action, ConditionKind, Desired, Observed, ObservedCell, Policy, Restart, Slot, Verb, assess, plan};

/// A healthy cell in which these slots are outdated.
fn healthy_cell(replicas: u32, outdated: &[u32]) -> CellFixture {
    let mut state = CellFixture::serving(replicas);
    for ordinal in 0..replicas {
        slot(&mut state, ordinal).outdated = outdated.contains(&ordinal);
    }
    state
}

fn slot(state: &mut CellFixture, ordinal: u32) -> &mut Slot {
    state.0.slots.get_mut(&replica(ordinal)).unwrap()
}

#[test]
fn followers_are_updated_first_and_one_at_a_time() {
    assert_eq!(healthy_cell(3, &[0, 1, 2]).planned(3), ["restart c0-1"]);
    assert_eq!(healthy_cell(3, &[0, 2]).planned(3), ["restart c0-2"]);
    assert_eq!(
        healthy_cell(3, &[0, 2]).unresponsive(1).planned(3),
        ["wait for c0-1"],
        "the one before is not back yet"
    );
    let mut joining = healthy_cell(3, &[0, 2]);
    joining.status(1).lifecycle = Joining;
    assert_eq!(joining.planned(3), ["wait for c0-1"]);
}

#[test]
fn the_leader_transfers_leadership_before_it_is_updated() {
    assert_eq!(healthy_cell(3, &[0]).planned(3), ["transfer leadership from c0-0 to c0-1"]);
    assert_eq!(healthy_cell(3, &[0]).led(1, 0..3, 3).planned(3), ["restart c0-0"]);
    assert_eq!(healthy_cell(1, &[0]).planned(1), ["restart c0-0"], "nobody to hand over to");
}

#[test]
fn leadership_is_transferred_to_a_voter() {
    let planned = healthy_cell(5, &[0]).backing_off(1).led(0, [0, 2, 3, 4], 5).planned(5);
    assert!(planned.contains(&"transfer leadership from c0-0 to c0-2".to_owned()), "{planned:?}");
}

#[test]
fn a_replica_that_is_not_running_is_updated_at_once() {
    let mut broken = healthy_cell(3, &[0, 1, 2]).backing_off(2);
    slot(&mut broken, 2).outdated = true;
    assert_eq!(broken.planned(3), ["wait for c0-2", "restart c0-2"]);
    let mut unresponsive = healthy_cell(3, &[0, 1, 2]).unresponsive(2);
    slot(&mut unresponsive, 2).outdated = true;
    assert_eq!(unresponsive.planned(3), ["wait for c0-2"], "it may be well, and only out of reach");
}

#[test]
fn an_upgrade_is_rolled_back_on_a_replica_that_responds_but_never_serves() {
    let restarts = |outdated: &[u32], idle: &[u32]| {
        let mut state = healthy_cell(5, outdated);
        idle.iter().for_each(|ordinal| state.status(*ordinal).serving = false);
        state.planned(5).into_iter().filter(|verb| verb.starts_with("restart")).collect::<Vec<_>>()
    };
    assert_eq!(restarts(&[2], &[2]), ["restart c0-2"]);
    assert_eq!(restarts(&[1, 2], &[2]), ["restart c0-2"], "the first one that was upgraded serves");
    assert_eq!(restarts(&[1], &[2]), [""; 0], "it is as wished");
    assert_eq!(restarts(&[2], &[1, 2]), [""; 0], "another one is missing too");
    assert_eq!(restarts(&[0, 1, 2, 3, 4], &[2]), [""; 0], "it may only be catching up, and the newer image worse");
}

#[test]
fn settings_that_break_sign_in_reach_one_replica_and_can_be_rolled_back() {
    let planned = |outdated: &[u32], keyless: &[u32]| {
        let mut state = healthy_cell(3, outdated);
        keyless.iter().for_each(|ordinal| state.status(*ordinal).lacks_token_keys = true);
        state.planned(3)
    };
    assert_eq!(planned(&[0, 1], &[2]), ["wait for c0-2"]);
    assert_eq!(planned(&[0, 1, 2], &[2]), ["restart c0-2"]);
    assert_eq!(planned(&[0, 1, 2], &[0, 1, 2]), ["restart c0-1"], "they were wrong from the beginning");
    assert_eq!(planned(&[0, 1, 2], &[0]), ["transfer leadership from c0-0 to c0-1"]);
    assert_eq!(planned(&[0, 1], &[0, 1, 2]), ["restart c0-1"], "it has no keys to lose");
    assert_eq!(planned(&[], &[0, 1, 2]), [""; 0]);
}

#[test]
fn a_terminating_replica_counts_as_missing_while_it_still_responds() {
    let mut terminating = healthy_cell(3, &[0, 2]);
    slot(&mut terminating, 1).terminating = true;
    assert_eq!(terminating.planned(3), ["wait for c0-1"]);
}

#[test]
fn voters_that_do_not_know_the_joining_replicas_are_updated_at_once() {
    let mut growing = healthy_cell(3, &[0, 1, 2]).answering(3, Joining).answering(4, Joining);
    for ordinal in 0..3 {
        growing.status(ordinal).desired_voters = Some(crate::support::count(5));
    }
    let planned = plan(&desired(5), &growing.observed());
    // A disruption budget counts the joining replicas as missing, and would allow no eviction.
    let restart = Verb::RestartReplica { replica: replica(1), restart: Restart::Now };
    assert!(planned.iter().any(|action| action.verb == restart), "{planned:?}");
}

#[test]
fn the_only_voter_keeps_running_until_a_peer_has_started_with_the_new_settings() {
    let is_disturbed = |state: CellFixture| state.planned(3).iter().any(|verb| verb.contains("c0-0"));
    assert!(!is_disturbed(healthy_cell(1, &[0])));
    assert!(!is_disturbed(healthy_cell(1, &[0]).answering(1, Joining).backing_off(1)));
    let mut older = healthy_cell(1, &[0]).answering(1, Joining);
    slot(&mut older, 1).outdated = true;
    assert!(!is_disturbed(older), "that one says nothing of them");
    let mut terminating = healthy_cell(1, &[0]).answering(1, Joining);
    slot(&mut terminating, 1).terminating = true;
    assert!(!is_disturbed(terminating), "nor does that one");
    assert!(is_disturbed(healthy_cell(1, &[0]).answering(1, Joining)));
    let mut keyless = healthy_cell(1, &[0]).answering(1, Joining);
    keyless.status(1).lacks_token_keys = true;
    assert!(!is_disturbed(keyless.clone()), "nobody could sign in afterwards");
    keyless.status(0).lacks_token_keys = true;
    assert!(is_disturbed(keyless), "it has no keys to lose");
}

#[test]
fn with_manual_updates_only_stopped_or_awaited_replicas_are_updated() {
    let mut spec = desired(3);
    spec.updates = Policy::Manual;
    let planned = |spec: &Desired, state: &CellFixture| -> Vec<String> {
        plan(spec, &state.observed()).iter().map(|action| action.verb.to_string()).collect()
    };
    assert_eq!(planned(&spec, &healthy_cell(3, &[0, 1, 2])), Vec::<String>::new());
    let mut catching_up = healthy_cell(3, &[0, 1]);
    catching_up.status(0).serving = false;
    assert!(!planned(&spec, &catching_up.led(2, 0..3, 3)).iter().any(|verb| verb.starts_with("restart")));
    let health = assess(&spec, &healthy_cell(3, &[0, 1]).observed());
    let progressing = health.conditions.iter().find(|one| one.kind == ConditionKind::Progressing).unwrap();
    assert_eq!((progressing.holds, progressing.reason), (false, "UpdatesWait"));
    let mut broken = healthy_cell(3, &[0, 1, 2]).backing_off(2);
    slot(&mut broken, 2).outdated = true;
    assert_eq!(planned(&spec, &broken), ["wait for c0-2", "restart c0-2"]);
    let growing = healthy_cell(1, &[0]).answering(1, Joining).answering(2, Joining);
    assert!(planned(&spec, &growing).contains(&"restart c0-0".to_owned()), "{:?}", planned(&spec, &growing));
}

/// Cells of one replica that differ only in their names.
fn many(cells: u32, is_outdated: impl Fn(u32) -> bool, is_unresponsive: impl Fn(u32) -> bool) -> Observed {
    let one = |number: u32| {
        let name: CellName = format!("c{number}").parse().unwrap();
        let slot_name = ReplicaName::in_cell(&name, 0);
        let mut cell = healthy_cell(1, &[]).0;
        let mut slot = cell.slots.remove(&replica(0)).unwrap();
        let status = slot.status.as_mut().unwrap();
        status.voters = [slot_name.clone()].into();
        if number > 0 {
            status.ranges = Vec::new();
        }
        slot.outdated = is_outdated(number);
        if is_unresponsive(number) {
            slot.status = None;
        }
        let slots = BTreeMap::from([(slot_name, slot)]);
        (name, ObservedCell { bootstrap: None, bootstrap_confirmed: true, slots, ..cell })
    };
    Observed { cells: (0..cells).map(one).collect(), next_cell: cells, ..Observed::default() }
}

fn restarts(observed: &Observed) -> Vec<String> {
    let mut spec = desired(1);
    spec.balance = Policy::Manual;
    let cells = u32::try_from(observed.cells.len()).unwrap();
    let spec = planner::Desired::new(spec.cluster, cells, spec.replicas, spec.tokens, spec.limits).unwrap();
    let actions = plan(&spec, observed).into_iter().filter(|action| matches!(action.verb, Verb::RestartReplica { .. }));
    actions.map(|action| action.verb.to_string()).collect()
}

#[test]
fn one_cell_is_updated_first_and_the_others_follow_once_it_is_healthy() {
    assert_eq!(restarts(&many(20, |_| true, |_| false)), ["restart c0-0"]);
    for cells in [9, 20, 200] {
        assert_eq!(
            restarts(&many(cells, |cell| cell > 0, |cell| cell == 0)),
            [""; 0],
            "the canary of {cells} is not well"
        );
    }
    assert_eq!(restarts(&many(20, |cell| cell > 1, |cell| cell == 1)), ["restart c2-0"], "one of two at once");
    assert_eq!(restarts(&many(20, |cell| cell > 0, |_| false)), ["restart c1-0", "restart c2-0"]);
}

#[test]
fn an_unschedulable_new_cell_does_not_delay_an_upgrade() {
    let restarts_beside = |bootstrap_confirmed, unschedulable: Option<&str>| {
        let mut observed = many(2, |cell| cell == 0, |cell| cell == 1);
        let second = observed.cells.values_mut().last().unwrap();
        second.bootstrap_confirmed = bootstrap_confirmed;
        second.slots.values_mut().for_each(|slot| slot.unschedulable = unschedulable.map(str::to_owned));
        restarts(&observed)
    };
    assert_eq!(restarts_beside(false, Some("no node has room")), ["restart c0-0"]);
    assert_eq!(restarts_beside(false, None), [""; 0], "it has a node, and the newer image may be why it is silent");
    assert_eq!(restarts_beside(true, Some("no node has room")), [""; 0], "it may have users");
}

#[test]
fn an_unreachable_replica_is_replaced_when_all_others_run() {
    let mut lost = healthy_cell(3, &[]).unresponsive(2);
    assert_eq!(lost.planned(3), ["wait for c0-2"], "it may come back");
    slot(&mut lost, 2).lost = true;
    assert_eq!(lost.planned(3), ["replace c0-2", "wait for c0-2"]);
    let mut two = lost.unresponsive(1);
    slot(&mut two, 2).lost = true;
    assert!(!two.planned(3).iter().any(|verb| verb.starts_with("replace")), "{:?}", two.planned(3));
    let mut alone = healthy_cell(1, &[]);
    alone.status(0).lifecycle = Running;
    slot(&mut alone, 0).lost = true;
    assert_eq!(alone.planned(1), Vec::<String>::new(), "it runs");
}

#[test]
fn a_lost_replica_that_a_shrinking_cell_waits_for_is_replaced() {
    let replaced = |mut state: CellFixture, lost| {
        slot(&mut state, lost).lost = true;
        state.planned(1).contains(&format!("replace c0-{lost}"))
    };
    assert!(replaced(healthy_cell(3, &[]).unresponsive(0).led(1, 0..3, 3), 0));
    assert!(replaced(healthy_cell(5, &[]).unresponsive(1), 1));
    assert!(
        !replaced(healthy_cell(3, &[]).unresponsive(0).unresponsive(2).led(1, 0..3, 3), 0),
        "another one is missing too"
    );
    assert!(!replaced(healthy_cell(3, &[]).unresponsive(2), 2), "it leaves");
    assert!(!replaced(healthy_cell(1, &[]).unresponsive(0), 0), "it is all there is");
}

#[test]
fn neither_of_two_voters_is_updated() {
    let planned = healthy_cell(3, &[0, 1]).answering(2, Joining).led(0, 0..2, 3).planned(3);
    assert!(!planned.iter().any(|verb| verb.starts_with("restart")), "{planned:?}");
}

#[test]
fn a_third_replica_that_two_voters_wait_for_is_updated() {
    let mut state = healthy_cell(3, &[]).answering(2, Joining).led(0, 0..2, 3);
    slot(&mut state, 2).outdated = true;
    assert!(state.planned(3).contains(&"restart c0-2".to_owned()), "{:?}", state.planned(3));
}

#[test]
fn two_lost_replicas_of_five_are_replaced_one_after_the_other() {
    let replaced = |mut state: CellFixture, lost: &[u32]| {
        lost.iter().for_each(|ordinal| slot(&mut state, *ordinal).lost = true);
        state.planned(5).into_iter().filter(|verb| verb.starts_with("replace")).collect::<Vec<_>>()
    };
    let two_unresponsive = || healthy_cell(5, &[]).unresponsive(1).unresponsive(2);
    assert_eq!(replaced(two_unresponsive(), &[1, 2]), ["replace c0-1"]);
    assert_eq!(replaced(two_unresponsive().wiped(1, Joining), &[2]), [""; 0], "the first successor does not vote yet");
    assert_eq!(replaced(two_unresponsive().unresponsive(3), &[1, 2, 3]), [""; 0], "they may hold what no other has");
}

#[test]
fn an_upgrade_is_rolled_back_in_a_growing_cell_too() {
    let mut growing = healthy_cell(3, &[0, 1, 2]).answering(3, Empty).answering(4, Empty).led(0, 0..3, 5);
    growing.status(1).serving = false;
    let is_expected =
        |action: &Action| action.verb == Verb::RestartReplica { replica: replica(1), restart: Restart::Now };
    assert!(growing.actions(5).iter().any(is_expected), "{:?}", growing.planned(5));
}

#[test]
fn a_new_cell_is_bootstrapped_without_unschedulable_replicas_that_left_the_spec() {
    let is_recorded = |volume_unreadable, replicas| {
        let mut new = CellFixture::empty(3).backing_off(3).backing_off(4);
        (3..5).for_each(|ordinal| slot(&mut new, ordinal).volume_unreadable = volume_unreadable);
        new.actions(replicas).iter().any(|action| matches!(action.verb, Verb::RecordInitialMembers(_)))
    };
    assert_eq!([is_recorded(true, 3), is_recorded(false, 3), is_recorded(true, 5)], [true, false, false]);
}

#[test]
fn empty_replicas_are_updated_to_leave_room_for_another_initial_member() {
    let mut new = CellFixture::empty(2).backing_off(2);
    slot(&mut new, 0).outdated = true;
    assert!(!new.planned(3).contains(&"restart c0-0".to_owned()), "the third one has a node");
    slot(&mut new, 2).unschedulable = Some("no node has room".to_owned());
    assert!(new.planned(3).contains(&"restart c0-0".to_owned()), "{:?}", new.planned(3));
}

#[test]
fn a_new_cell_whose_node_is_lost_is_blocked_and_does_not_delay_an_upgrade() {
    let mut observed = many(2, |cell| cell == 0, |cell| cell == 1);
    let second = observed.cells.values_mut().last().unwrap();
    second.bootstrap_confirmed = false;
    second.slots.values_mut().for_each(|slot| slot.lost = true);
    assert_eq!(restarts(&observed), ["restart c0-0"]);
    for mut new in [CellFixture::empty(2).unresponsive(2), CellFixture::empty(2).unresponsive(2).recorded(3)] {
        slot(&mut new, 2).lost = true;
        let verbs: Vec<Verb> = new.actions(3).into_iter().map(|action| action.verb).collect();
        assert!(matches!(verbs[0], Verb::Blocked { .. }), "{verbs:?}");
        assert!(!verbs.iter().any(|verb| matches!(verb, Verb::ReplaceReplica { .. })), "it may hold the cell");
    }
}

#[test]
fn a_cell_does_not_shrink_to_a_volume_that_is_being_deleted_and_is_not_restarted_on_its_last() {
    let deleting = |mut state: CellFixture| {
        slot(&mut state, 0).volume_deleting = true;
        state
    };
    assert_eq!(deleting(healthy_cell(3, &[])).planned(1), ["restart c0-0"]);
    assert_eq!(deleting(healthy_cell(3, &[]).unresponsive(2)).planned(1), ["wait for c0-0", "wait for c0-2"]);
    assert_eq!(deleting(healthy_cell(1, &[0])).planned(1), ["blocked at c0-0"]);
    assert_eq!(deleting(healthy_cell(5, &[]).unresponsive(4)).planned(3), ["restart c0-0", "wait for c0-4"]);
    assert_eq!(
        deleting(healthy_cell(3, &[0]).unresponsive(2)).planned(3),
        ["wait for c0-2", "wait for c0-0"],
        "no person is needed"
    );
    let mut broken = deleting(healthy_cell(3, &[]).backing_off(0).backing_off(1).backing_off(2));
    (0..3).for_each(|ordinal| slot(&mut broken, ordinal).outdated = true);
    assert!(broken.planned(3).contains(&"restart c0-1".to_owned()), "{:?}", broken.planned(3));
    let mut two_cells = many(2, |_| true, |_| false);
    two_cells.cells.values_mut().next().unwrap().slots.values_mut().for_each(|slot| slot.volume_deleting = true);
    assert_eq!(restarts(&two_cells), ["restart c1-0"]);
    assert_eq!(deleting(healthy_cell(3, &[0]).led(1, 0..3, 3)).planned(3), ["restart c0-0"], "the others rebuild it");
}

#[test]
fn a_cell_shrinks_before_it_is_updated() {
    assert_eq!(healthy_cell(3, &[0]).planned(1), healthy_cell(3, &[]).planned(1));
}

#[test]
fn a_single_voter_is_updated_only_when_nothing_is_left_of_the_others() {
    let mut state = healthy_cell(3, &[0]).led(0, 0..1, 1).stopped(1);
    state.0.slots.remove(&replica(2));
    let planned = state.planned(1);
    assert!(planned.len() == 1 && planned[0].contains("c0-1"), "{planned:?}");
    state.0.slots.remove(&replica(1));
    assert_eq!(state.planned(1), ["restart c0-0"]);
}

#[test]
fn an_awaited_replica_without_a_volume_is_started_although_the_spec_has_fewer() {
    for mut state in [CellFixture::serving(5), CellFixture::empty(3).recorded(3)] {
        state.0.slots.remove(&replica(1));
        assert!(state.planned(1).contains(&"start c0-1".to_owned()), "{:?}", state.planned(1));
    }
}

#[test]
fn replicas_on_deleted_volumes_are_not_restarted_while_no_majority_serves() {
    let mut state = healthy_cell(3, &[]).backing_off(0).backing_off(1);
    for ordinal in 0..2 {
        (slot(&mut state, ordinal).outdated, slot(&mut state, ordinal).volume_deleting) = (true, true);
    }
    assert!(!state.planned(3).iter().any(|verb| verb.starts_with("restart")), "{:?}", state.planned(3));
}

#[test]
fn a_cell_does_not_shrink_to_a_damaged_replica() {
    let mut state = healthy_cell(3, &[]);
    state.status(0).damaged = true;
    assert_eq!(state.planned(1), ["wait for c0-0"]);
}

#[test]
fn a_deleted_volume_is_kept_while_the_others_are_damaged() {
    let mut state = healthy_cell(3, &[]);
    slot(&mut state, 0).volume_deleting = true;
    (1..3).for_each(|ordinal| state.status(ordinal).damaged = true);
    assert_eq!(state.planned(1), ["wait for c0-0"]);
    let mut idle = state.led(1, 0..3, 3);
    (slot(&mut idle, 0).outdated, idle.status(0).serving) = (true, false);
    assert!(!idle.planned(3).contains(&"restart c0-0".to_owned()), "{:?}", idle.planned(3));
}

#[test]
fn a_cell_that_cannot_grow_without_losing_its_only_volume_is_blocked() {
    let mut growing = healthy_cell(1, &[0]).answering(1, Empty).answering(2, Empty);
    slot(&mut growing, 0).volume_deleting = true;
    assert!(growing.planned(3).contains(&"blocked at c0-0".to_owned()), "{:?}", growing.planned(3));
    let mut healing = healthy_cell(3, &[0]).wiped(2, Joining);
    slot(&mut healing, 0).volume_deleting = true;
    assert!(!healing.planned(3).contains(&"blocked at c0-0".to_owned()), "{:?}", healing.planned(3));
}

#[test]
fn a_cell_that_can_neither_shrink_to_a_replica_nor_rebuild_it_is_blocked() {
    let is_blocked = |replicas: u32, desired_count| {
        let mut state = healthy_cell(replicas, &[]).unresponsive(replicas - 1);
        slot(&mut state, replicas - 1).lost = true;
        state.status(0).damaged = true;
        state.planned(desired_count).contains(&"blocked at c0-0".to_owned())
    };
    assert_eq!([is_blocked(3, 1), is_blocked(3, 3), is_blocked(5, 3)], [true, false, false]);
}

#[test]
fn a_cell_that_has_lost_most_replicas_advises_recovery() {
    let advises = |lost: &[u32]| {
        let mut state = healthy_cell(3, &[]).unresponsive(1).unresponsive(2);
        lost.iter().for_each(|ordinal| slot(&mut state, *ordinal).lost = true);
        assess(&desired(3), &state.observed()).conditions[0].message.contains("`restore c0 --accept-loss")
    };
    assert_eq!([advises(&[1, 2]), advises(&[2])], [true, false]);
}

#[test]
fn no_replica_is_stopped_before_a_voter_with_a_higher_number() {
    let planned = CellFixture::serving(3).answering(0, Joining).answering(1, Joining).led(2, [2], 1).planned(1);
    assert!(!planned.iter().any(|verb| verb.starts_with("stop")), "{planned:?}");
}

#[test]
fn a_pod_with_an_unready_sidecar_is_updated_first_or_pauses_the_update() {
    let with_sidecar = |outdated: &[u32]| {
        let mut state = healthy_cell(3, outdated);
        slot(&mut state, 2).unready_sidecar = Some("proxy".to_owned());
        state.actions(3).remove(0).verb
    };
    assert_eq!(with_sidecar(&[0, 1, 2]), Verb::RestartReplica { replica: replica(2), restart: Restart::Now });
    assert_eq!(with_sidecar(&[0, 1]).to_string(), "wait for c0-2");
}

#[test]
fn a_replica_that_is_shutting_down_has_not_failed() {
    let mut state = healthy_cell(3, &[]);
    state.status(1).lifecycle = Failed;
    assert_eq!(state.planned(3), ["blocked at c0-1"]);
    slot(&mut state, 1).terminating = true;
    assert_eq!(state.planned(3), ["wait for c0-1"]);
}
