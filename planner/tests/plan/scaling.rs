//! Scaling from any number of cells to any other, with spec changes halfway and with moves that fail.

use crate::support::cluster::{Cluster, Moving, name, spec};
use crate::support::example;
use crate::support::users::Users;
use cell_types::{KeyRange, Lifecycle, MovePhase, MoveStatus, VolumeId};
use planner::{Observed, Policy, Process, Slot, Verb, plan};
use proptest::prelude::*;

fn idle(cells: u32) -> Cluster {
    Cluster::settled(cells, Users::none())
}

fn busy(cells: u32) -> Cluster {
    Cluster::settled(cells, Users::of(1, 2_000, 4_000.0, |number| if number % 50 == 0 { 20.0 } else { 1.0 }))
}

/// Asserts that the cluster is as if it had never been scaled beyond one cell.
fn assert_untouched(cluster: &Cluster) {
    assert_eq!(cluster.cells.len(), 1, "{:?}", cluster.names());
    assert_eq!(cluster.cells.values().next().unwrap().ranges.keys().collect::<Vec<_>>(), [&KeyRange::ALL]);
}

#[test]
fn an_idle_cluster_spreads_the_key_space_evenly() {
    for cells in [2, 3, 4, 7, 16] {
        let mut cluster = idle(1);
        cluster.scale(cells).settle();
        let even_share = 1.0 / f64::from(cells);
        let parts = cluster.key_parts();
        assert_eq!(parts.len(), cells as usize);
        assert!(parts.iter().all(|part| (part / even_share - 1.0).abs() < 0.05), "{cells}: {parts:?}");
    }
}

#[test]
fn a_first_start_with_many_cells_assigns_the_key_space_once() {
    let mut cluster = Cluster::new(4, 3, Users::none());
    cluster.settle();
    assert_eq!(cluster.names(), ["c0", "c1", "c2", "c3"]);
    assert!(cluster.key_parts().iter().all(|part| (part - 0.25).abs() < 0.01));
    cluster.scale(1).settle();
    assert_untouched(&cluster);
}

#[test]
fn the_last_cells_leave_and_everything_comes_back_to_the_first() {
    for mut cluster in [idle(4), busy(4)] {
        cluster.scale(1).settle();
        assert_eq!(cluster.names(), ["c0"]);
        assert_untouched(&cluster);
    }
}

#[test]
fn a_scale_up_reverted_at_any_point_leaves_no_trace() {
    for rounds in 0..60 {
        let mut cluster = idle(1);
        cluster.scale(4).steps(rounds).scale(1).settle();
        assert_eq!(cluster.names(), ["c0"], "after {rounds} rounds");
        assert_untouched(&cluster);
    }
}

#[test]
fn a_reverted_scale_down_keeps_the_cells_that_are_not_decommissioned() {
    for rounds in 0..60 {
        let mut cluster = busy(4);
        cluster.scale(2).steps(rounds);
        let alive = cluster.cells.len();
        cluster.scale(4).settle();
        assert_eq!(cluster.cells.len(), 4, "after {rounds} rounds");
        let kept = cluster.names().iter().filter(|name| ["c0", "c1", "c2", "c3"].contains(&name.as_str())).count();
        assert!(kept >= 2 && kept <= alive, "after {rounds} rounds: {:?}", cluster.names());
        assert!(cluster.heaviest_by_mean() < 1.35, "{}", cluster.heaviest_by_mean());
    }
}

#[test]
fn the_name_of_a_decommissioned_cell_is_never_reused() {
    let mut cluster = idle(3);
    cluster.scale(1).settle().scale(3).settle();
    assert_eq!(cluster.names(), ["c0", "c3", "c4"]);
}

#[test]
fn an_offline_cell_is_drained_and_stays_empty_until_it_is_online_again() {
    let mut cluster = busy(4);
    cluster.desired.offline = [name(0)].into();
    cluster.settle();
    assert_eq!(cluster.names(), ["c0", "c1", "c2", "c3"]);
    assert!(cluster.owned(0).is_empty());
    cluster.desired.offline.clear();
    cluster.settle();
    assert!(!cluster.owned(0).is_empty());
}

#[test]
fn the_first_cell_can_be_drained_like_any_other() {
    let mut cluster = idle(2);
    cluster.desired.offline = [name(0)].into();
    cluster.settle();
    assert!(cluster.owned(0).is_empty() && cluster.owned(1) == [KeyRange::ALL]);
}

/// Two cells, one of which owns every key. The other is not recorded, and its replica reports `lifecycle`.
fn beside_unrecorded(unrecorded: u32, lifecycle: Option<Lifecycle>) -> Observed {
    let owned = |cell| if cell == unrecorded { &[][..] } else { &["0-10000000000000000"] };
    let mut observed = example::observed(&[("c0", owned(0)), ("c1", owned(1))]);
    let state = observed.cells.get_mut(&name(unrecorded)).unwrap();
    state.bootstrap_confirmed = false;
    state
        .slots
        .values_mut()
        .for_each(|slot| slot.status = lifecycle.map(|lifecycle| crate::support::status(0, lifecycle)));
    observed
}

fn planned_beside_unrecorded(unrecorded: u32, lifecycle: Option<Lifecycle>, cells: u32) -> Vec<Verb> {
    plan(&spec(cells, 1), &beside_unrecorded(unrecorded, lifecycle)).into_iter().map(|action| action.verb).collect()
}

#[test]
fn a_surplus_cell_whose_record_is_lost_keeps_its_volume_unless_that_is_empty() {
    let is_released = |lifecycle| {
        planned_beside_unrecorded(1, lifecycle, 1).iter().any(|verb| matches!(verb, Verb::ReleaseVolume { .. }))
    };
    assert_eq!([None, Some(Lifecycle::Running), Some(Lifecycle::Empty)].map(is_released), [false, false, true]);
}

/// The new cell's processes may hold resources that the unresponsive cell waits for.
#[test]
fn a_cell_that_was_never_created_is_removed_while_another_is_unresponsive() {
    let is_released = |lifecycle| {
        let mut observed = beside_unrecorded(1, lifecycle);
        observed.cells.get_mut(&name(0)).unwrap().slots.values_mut().for_each(|slot| slot.status = None);
        plan(&spec(1, 1), &observed).iter().any(|action| matches!(action.verb, Verb::ReleaseVolume { .. }))
    };
    assert_eq!([None, Some(Lifecycle::Running), Some(Lifecycle::Empty)].map(is_released), [false, false, true]);
}

#[test]
fn a_first_cell_that_is_bootstrapped_late_starts_without_ranges() {
    let planned = planned_beside_unrecorded(0, Some(Lifecycle::Empty), 2);
    let is_expected = |verb: &Verb| matches!(verb, Verb::RecordInitialMembers(record) if record.ranges.is_empty());
    assert!(planned.iter().any(is_expected), "{planned:?}");
}

#[test]
fn a_move_to_a_leaving_cell_is_aborted() {
    let mut cluster = idle(1);
    cluster.scale(2);
    while cluster.moves_begun == 0 {
        cluster.step();
    }
    let planned = cluster.scale(1).planned();
    assert!(
        planned[0].starts_with("abort the move of") && planned[0].contains("from c0: c1 is being drained"),
        "{planned:?}"
    );
    cluster.settle();
    assert_eq!(cluster.moves_begun, 1);
    assert_untouched(&cluster);
}

#[test]
fn a_move_out_of_a_cell_that_is_needed_again_is_aborted() {
    for (mut cluster, cells) in [(idle(2), 2), (busy(2), 2), (idle(4), 4), (busy(4), 4)] {
        let (before, parts) = (cluster.moves_begun, cluster.key_parts());
        cluster.scale(cells / 2);
        while cluster.moves_begun == before {
            cluster.step();
        }
        let planned = cluster.scale(cells).planned();
        assert!(planned[0].starts_with("abort the move of") && planned[0].contains("times the mean"), "{planned:?}");
        cluster.settle();
        assert_eq!((cluster.moves_begun, cluster.key_parts()), (before + 1, parts));
    }
}

#[test]
fn no_cell_is_drained_while_an_unresponsive_one_may_be_decommissioned() {
    let mut cluster = idle(3);
    cluster.scale(2).unresponsive = Some(name(1));
    assert!(cluster.planned().iter().all(|action| action.starts_with("wait for c1")), "{:?}", cluster.planned());
    cluster.unresponsive = None;
    assert!(
        cluster.planned().iter().any(|action| action.contains("c2 is being removed (desired cells: 2)")),
        "{:?}",
        cluster.planned()
    );
}

#[test]
fn a_move_delays_the_next_one_only_while_its_source_responds() {
    let mut cluster = idle(4);
    cluster.desired.offline = [name(0), name(1)].into();
    let source =
        |cluster: &Cluster| cluster.cells.iter().find(|(_, cell)| !cell.moves.is_empty()).map(|(name, _)| name.clone());
    let begins = |cluster: &mut Cluster| {
        cluster.plan().iter().any(|action| matches!(action.verb, Verb::Move { .. } | Verb::Split { .. }))
    };
    while source(&cluster).is_none() {
        assert!(!cluster.step().is_empty(), "nothing moves");
    }
    assert!(!begins(&mut cluster), "{:?}", cluster.planned());
    // The source may be down for an hour, and the other cell must be drained in the meantime.
    cluster.unresponsive = source(&cluster);
    assert!(begins(&mut cluster), "{:?}", cluster.planned());
}

#[test]
fn a_range_frozen_for_an_unresponsive_cell_delays_no_move_between_others() {
    let mut cluster = idle(4);
    let range = *cluster.cells[&name(0)].ranges.keys().next().unwrap();
    cluster.desired.offline = [name(2)].into();
    cluster.unresponsive = Some(name(1));
    let mut begins = |phase| {
        cluster.cells.get_mut(&name(0)).unwrap().moves = vec![Moving { range, to: name(1), rounds: 1, phase }];
        cluster.plan().iter().any(|action| matches!(action.verb, Verb::Move { .. } | Verb::Split { .. }))
    };
    assert_eq!([MovePhase::Copying, MovePhase::HandingOver].map(&mut begins), [false, true]);
    let health = cluster.health();
    assert!(health.conditions.iter().all(|condition| condition.reason != "Moving"), "{health:?}");
}

#[test]
fn volumes_are_released_after_decommissioning_and_uninformed_ones_first() {
    let mut cluster = Cluster::new(2, 3, Users::none());
    cluster.settle().scale(1);
    while !cluster.cells[&name(1)].decommissioned {
        assert!(!cluster.planned().iter().any(|action| action.starts_with("release the volume")));
        cluster.step();
    }
    let mut observed = cluster.observed();
    let behind = observed.cells.get_mut(&name(1)).unwrap().slots.get_mut(&"c1-1".parse().unwrap()).unwrap();
    behind.status.as_mut().unwrap().decommissioned = false;
    let verbs = |observed: &Observed| -> Vec<String> {
        plan(&cluster.desired, observed).iter().map(|action| action.verb.to_string()).collect()
    };
    assert_eq!(verbs(&observed), ["mark c1 as decommissioned"]);
    observed.cells.get_mut(&name(1)).unwrap().decommission_confirmed = true;
    assert_eq!(verbs(&observed), ["release the volume of c1-1"]);
    observed.cells.get_mut(&name(1)).unwrap().slots.remove(&"c1-1".parse().unwrap());
    assert_eq!(verbs(&observed), ["release the volume of c1-0", "release the volume of c1-2"]);
}

#[test]
fn a_decommissioned_cell_without_volumes_is_not_re_created_while_others_are_unresponsive() {
    let mut cluster = idle(2);
    cluster.settle().scale(1);
    while !cluster.cells[&name(1)].decommissioned {
        cluster.step();
    }
    cluster.scale(2);
    let mut observed = cluster.observed();
    let decommissioned = observed.cells.get_mut(&name(1)).unwrap();
    (decommissioned.decommission_confirmed, decommissioned.slots) = (true, Default::default());
    observed.cells.get_mut(&name(0)).unwrap().slots.values_mut().for_each(|slot| slot.status = None);
    let actions = plan(&cluster.desired, &observed);
    assert!(!actions.iter().any(|action| action.to_string().contains("c1-")), "{actions:?}");
}

#[test]
fn an_added_cell_that_loses_an_initial_member_is_replaced_if_the_remedy_is_followed() {
    let mut cluster = Cluster::new(1, 3, Users::none());
    cluster.settle().scale(2);
    while cluster.observed().cells.get(&name(1)).is_none_or(|cell| cell.bootstrap.is_none()) {
        cluster.step();
    }
    let mut planned_after_wiping = |count| {
        let mut observed = cluster.observed();
        for (volume, slot) in (1_000..).zip(observed.cells.get_mut(&name(1)).unwrap().slots.values_mut()).take(count) {
            slot.status.as_mut().unwrap().volume = VolumeId::new(volume);
        }
        plan(&cluster.desired, &observed).iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
    };
    let (one, all) = (planned_after_wiping(1), planned_after_wiping(3));
    assert!(one.contains("delete the volumes of all replicas of c1") && !one.contains("start over"), "{one}");
    assert!(all.contains("mark c1 as decommissioned") && all.contains("c2-0"), "{all}");
}

#[test]
fn a_wiped_cell_is_marked_decommissioned_once_serving_leaders_own_every_key() {
    let mut state = example::observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
    *example::status(&mut state, "c1") = crate::support::status(0, Lifecycle::Empty);
    let verbs = |state: &Observed| -> Vec<String> {
        plan(&spec(1, 1), state).iter().map(|action| action.verb.to_string()).collect()
    };
    assert_eq!(verbs(&state), ["mark c1 as decommissioned"]);
    example::status(&mut state, "c0").serving = false;
    assert_eq!(
        verbs(&state),
        ["wait for c0", "wait for c1"],
        "a leader that does not serve may not know what it has sent"
    );
}

#[test]
fn a_decommissioned_cell_keeps_running_while_a_source_needs_the_outcome_of_a_move() {
    let mut cluster = idle(2);
    cluster.scale(1);
    while !cluster.cells[&name(1)].decommissioned {
        cluster.step();
    }
    let mut observed = cluster.observed();
    let pending = MoveStatus { range: KeyRange::ALL, to: name(1), phase: MovePhase::HandingOver, permille: 1_000 };
    let source = observed.cells.get_mut(&name(0)).unwrap().slots.values_mut().next().unwrap();
    source.status.as_mut().unwrap().moves.push(pending);
    observed.cells.get_mut(&name(1)).unwrap().decommission_confirmed = true;
    let actions = plan(&cluster.desired, &observed);
    assert!(
        !actions.is_empty() && actions.iter().all(|action| action.verb.to_string().starts_with("wait")),
        "{actions:?}"
    );

    let slot = observed.cells.get_mut(&name(1)).unwrap().slots.values_mut().next().unwrap();
    (slot.process, slot.status) = (Process::Absent, None);
    let actions = plan(&cluster.desired, &observed);
    assert!(actions.iter().any(|action| action.verb.to_string() == "start c1-0"), "{actions:?}");
}

#[test]
fn removing_the_only_online_cell_is_blocked() {
    let mut cluster = idle(2);
    cluster.desired.offline = [name(0)].into();
    let planned = cluster.settle().scale(1).planned();
    let why = "c1 is being removed (highest-numbered cells first), every remaining cell is offline";
    assert!(planned.len() == 1 && planned[0].contains(why), "{planned:?}");
}

#[test]
fn taking_every_cell_offline_is_blocked() {
    let mut cluster = idle(2);
    cluster.desired.offline = [name(0), name(1)].into();
    let planned = cluster.planned();
    assert_eq!(planned.len(), 1, "{planned:?}");
    assert!(
        planned[0].contains("every cell is offline") && planned[0].contains("Remove a cell from `offline`"),
        "{planned:?}"
    );

    let mut alone = idle(1);
    (alone.desired.offline, alone.unresponsive) = ([name(0)].into(), Some(name(0)));
    let planned = alone.planned();
    assert!(planned.iter().any(|action| action.contains("no cell can take over the ranges of c0")), "{planned:?}");
}

#[test]
fn the_manual_policy_only_fills_new_cells_and_drains_leaving_ones() {
    let mut cluster = Cluster::new(1, 1, Users::of(1, 2_000, 4_000.0, |_| 1.0));
    cluster.desired.balance = Policy::Manual;
    cluster.settle().scale(3).settle();
    assert!(cluster.key_parts().iter().all(|part| *part > 0.1), "{:?}", cluster.key_parts());
    cluster.scale(1).settle();
    assert_eq!(cluster.names(), ["c0"]);
    assert_untouched(&cluster);
}

#[test]
fn a_cluster_stays_ready_while_ranges_move_and_reports_the_moves() {
    let mut cluster = busy(2);
    cluster.scale(4);
    let mut moving = 0;
    while !cluster.step().is_empty() {
        let health = cluster.health();
        assert!(health.is_ready(), "{health:#?}");
        moving += usize::from(health.conditions.iter().any(|condition| condition.reason == "Moving"));
    }
    let health = cluster.health();
    assert!(moving > 0 && health.conditions.iter().any(|condition| condition.reason == "Even"), "{health:#?}");
}

/// A spec, the number of rounds for which it stays unchanged, and the faults during that time.
#[derive(Debug, Clone)]
struct Episode {
    cells: u32,
    rounds: usize,
    offline: Option<u32>,
    unresponsive: u32,
    /// The new users: their number, and the relative rate of every seventh one.
    users: (usize, f64),
}

fn episode() -> impl Strategy<Value = Episode> {
    let users = (0usize..300, prop::sample::select(vec![1.0, 5.0, 100.0, 10_000.0]));
    (1u32..9, 0usize..40, prop::option::of(0u32..9), 0u32..12, users).prop_map(
        |(cells, rounds, offline, unresponsive, users)| Episode { cells, rounds, offline, unresponsive, users },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn any_sequence_of_specs_converges_to_the_last_one(
        episodes in prop::collection::vec(episode(), 1..6),
        fail_one_in in prop::sample::select(vec![0usize, 2, 5]),
    ) {
        let mut cluster = Cluster::new(1, 1, Users::none());
        cluster.fail_one_in = fail_one_in;
        for (seed, Episode { cells, rounds, offline, unresponsive, users: (count, heavy) }) in episodes.iter().enumerate() {
            let part = |number: usize| if number.is_multiple_of(7) { *heavy } else { 1.0 };
            cluster.users = Users::of(seed as u64, *count, *count as f64 * 20.0, part);
            // Only one of several cells goes offline, so that another can accept its ranges.
            cluster.desired.offline = offline.filter(|_| *cells > 1).map(name).into_iter().collect();
            cluster.scale(*cells).unresponsive = Some(name(*unresponsive));
            cluster.steps(*rounds);
        }
        cluster.unresponsive = None;
        cluster.settle();
        let last = episodes.last().unwrap();
        prop_assert_eq!(cluster.cells.len(), last.cells as usize);
        for offline in cluster.desired.offline.iter().filter_map(|name| cluster.cells.get(name)) {
            prop_assert!(offline.ranges.is_empty());
        }
        if last.cells == 1 {
            assert_untouched(&cluster);
        }
    }
}

#[test]
fn a_cell_added_with_a_bad_image_is_updated_so_that_it_can_be_removed() {
    let planned = |outdated, volume_deleting| {
        let mut observed = example::observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
        let added = observed.cells.get_mut(&example::cell("c1")).unwrap();
        added.bootstrap_confirmed = false;
        let broken =
            Slot { volume_exists: true, process: Process::BackingOff, outdated, volume_deleting, ..Slot::default() };
        added.slots.values_mut().for_each(|slot| *slot = broken.clone());
        plan(&crate::support::desired(1), &observed).iter().map(|action| action.verb.to_string()).collect::<Vec<_>>()
    };
    assert_eq!(planned(true, false), ["restart c1-0"]);
    assert!(!planned(true, true).contains(&"restart c1-0".to_owned()), "nobody knows yet what its volume holds");
    assert_eq!(planned(false, false), ["wait for c1-0"], "it would come back as it is");
}

#[test]
fn a_new_cell_that_starts_late_still_gets_its_share() {
    let mut state = example::observed(&[("c0", &["0-10000000000000000"]), ("c1", &[]), ("c2", &[])]);
    let splits = |state: &Observed| -> Vec<_> {
        let split = |verb| if let Verb::Split { at, .. } = verb { Some(at) } else { None };
        plan(&spec(3, 1), state).into_iter().filter_map(|action| split(action.verb)).collect()
    };
    let for_three = splits(&state);
    example::status(&mut state, "c1").serving = false;
    assert_eq!((splits(&state), 1), (for_three.clone(), for_three.len()));
}
