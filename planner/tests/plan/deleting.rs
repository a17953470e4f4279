//! Volumes that are deleted under running replicas.

use crate::support::example::{cell, observed, status};
use crate::support::{CellFixture, desired, replica};
use cell_types::Lifecycle::Joining;
use planner::{ConditionKind, Desired, Observed, Policy, Slot, assess, plan};

const ALL: &str = "0-10000000000000000";

fn slot(state: &mut CellFixture, ordinal: u32) -> &mut Slot {
    state.0.slots.get_mut(&replica(ordinal)).unwrap()
}

fn delete(slot: &mut Slot) {
    (slot.volume_deleting, slot.needs_new_volume) = (true, true);
}

fn deleted(mut state: CellFixture, ordinals: &[u32]) -> CellFixture {
    ordinals.iter().for_each(|ordinal| delete(slot(&mut state, *ordinal)));
    state
}

fn verbs(desired: &Desired, observed: &Observed) -> Vec<String> {
    plan(desired, observed).iter().map(|action| action.verb.to_string()).collect()
}

fn only_waits(planned: &[String]) -> bool {
    !planned.is_empty() && planned.iter().all(|verb| verb.starts_with("wait for"))
}

#[test]
fn followers_are_rebuilt_one_at_a_time_and_the_leader_last() {
    assert_eq!(deleted(CellFixture::serving(3), &[0, 1, 2]).planned(3), ["restart c0-1"]);
    assert_eq!(deleted(CellFixture::serving(3), &[0, 2]).planned(3), ["restart c0-2"]);
    assert_eq!(deleted(CellFixture::serving(3), &[0]).planned(3), ["transfer leadership from c0-0 to c0-1"]);
    assert_eq!(deleted(CellFixture::serving(3).led(1, 0..3, 3), &[0]).planned(3), ["restart c0-0"]);
}

#[test]
fn the_next_replica_waits_until_its_predecessor_is_a_healthy_voter() {
    let with = |change: fn(&mut CellFixture)| {
        let mut state = CellFixture::serving(3);
        change(&mut state);
        state
    };
    let stages = [
        with(|state| slot(state, 1).terminating = true),
        CellFixture::serving(3).unresponsive(1),
        CellFixture::serving(3).wiped(1, Joining),
        with(|state| state.status(1).serving = false),
        with(|state| state.status(1).damaged = true),
        // The cell is changing its membership from the old volume to the new one.
        CellFixture::serving(3).led(0, [0, 2], 3),
    ];
    for (stage, state) in stages.into_iter().enumerate() {
        for is_outdated in [false, true] {
            let mut state = deleted(state.clone(), &[0, 2]);
            (slot(&mut state, 0).outdated, slot(&mut state, 2).outdated) = (is_outdated, is_outdated);
            assert!(only_waits(&state.planned(3)), "stage {stage}: {:?}", state.planned(3));
        }
    }
}

#[test]
fn a_rebuild_waits_for_no_maintenance_window_and_is_the_only_restart_in_its_cell() {
    let mut state = deleted(CellFixture::serving(3), &[2]);
    slot(&mut state, 1).outdated = true;
    let mut manual = desired(3);
    manual.updates = Policy::Manual;
    assert_eq!([verbs(&desired(3), &state.observed()), verbs(&manual, &state.observed())], [["restart c0-2"]; 2]);
}

#[test]
fn a_single_replica_is_never_restarted_and_its_ranges_move_to_a_new_cell() {
    let with_deleted_volumes = |cells: &[(&str, &[&str])]| {
        let mut state = observed(cells);
        for slot in state.cells.get_mut(&cell("c0")).unwrap().slots.values_mut() {
            delete(slot);
            slot.outdated = true;
        }
        state
    };
    let first = verbs(&desired(1), &with_deleted_volumes(&[("c0", &[ALL])]));
    assert_eq!(first, ["start c1-0", "wait for c1-0", "wait for c0-0"]);
    let mut both = with_deleted_volumes(&[("c0", &[ALL]), ("c1", &[])]);
    let second = verbs(&desired(1), &both);
    assert!(second[0].starts_with("move") && second[0].ends_with("from c0 to c1"), "{second:?}");
    status(&mut both, "c1").ranges = std::mem::take(&mut status(&mut both, "c0").ranges);
    assert_eq!(verbs(&desired(1), &both)[0], "decommission c0");
}

#[test]
fn degraded_names_the_volumes_before_anything_is_restarted() {
    let mut state = CellFixture::serving(3);
    (slot(&mut state, 0).volume_deleting, slot(&mut state, 2).volume_deleting) = (true, true);
    let conditions = assess(&desired(3), &state.observed()).conditions;
    let degraded = conditions.iter().find(|condition| condition.kind == ConditionKind::Degraded).unwrap();
    assert_eq!((degraded.holds, degraded.reason), (true, "VolumeDeleting"));
    assert!(degraded.message.contains("c0-0, c0-2"), "{}", degraded.message);
    assert_eq!(state.planned(3), [""; 0]);
}
