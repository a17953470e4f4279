//! Feature levels: when an upgrade is finalized, at which level a cell starts, and where ranges may move meanwhile.

use crate::support::cluster::{Cluster, name, spec};
use crate::support::example::{cell, observed, range, status};
use crate::support::users::Users;
use crate::support::{CellFixture, desired, replica};
use cell_types::{Level, Lifecycle};
use planner::manual_moves::RequestedMove;
use planner::{ConditionKind, Desired, Levels, Observed, Policy, Slot, Verb, assess, levels, plan};

const OLD: Level = Level::OLDEST;
const NEW: Level = Level::NEWEST;

const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

const RAISE_C0: &str = "raise c0 to feature level 8";
const RAISE_C1: &str = "raise c1 to feature level 8";

/// A cell of three replicas at the old level, all of which run the new program.
fn upgraded() -> CellFixture {
    let mut state = CellFixture::serving(3);
    for ordinal in 0..3 {
        let status = state.status(ordinal);
        (status.level, status.level_supported) = (OLD, NEW);
    }
    state
}

/// Two cells that run the new program, at these levels.
fn two_cells(first: Level, second: Level) -> Observed {
    let mut state = observed(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    for (name, level) in [("c0", first), ("c1", second)] {
        let status = status(&mut state, name);
        (status.level, status.level_supported) = (level, NEW);
    }
    state
}

fn manual(mut desired: Desired) -> Desired {
    desired.finalize = Policy::Manual;
    desired
}

fn activations(desired: &Desired, state: &Observed) -> Vec<String> {
    let verbs = plan(desired, state).into_iter().map(|action| action.verb);
    verbs.filter(|verb| matches!(verb, Verb::Activate { .. })).map(|verb| verb.to_string()).collect()
}

/// A settled cluster with manual finalization, bootstrapped by a program that supports this level.
fn cluster_of(cells: u32, level_supported: Level) -> Cluster {
    let mut cluster = Cluster::new(cells, 1, Users::none());
    (cluster.level_supported, cluster.desired.finalize) = (level_supported, Policy::Manual);
    cluster.settle();
    cluster
}

fn upgrade(cluster: &mut Cluster) {
    cluster.level_supported = NEW;
    cluster.cells.values_mut().for_each(|cell| cell.level_supported = NEW);
}

fn levels_of(cluster: &Cluster) -> Vec<Level> {
    cluster.cells.values().map(|cell| cell.level).collect()
}

#[test]
fn the_leader_of_every_cell_is_asked_once_every_replica_supports_a_higher_level() {
    let state = upgraded();
    assert_eq!(levels(&state.observed()), Levels { active: Some(OLD), supported: Some(NEW) });
    let verbs: Vec<Verb> = state.actions(3).into_iter().map(|action| action.verb).collect();
    assert_eq!(verbs, [Verb::Activate { cell: cell("c0"), leader: replica(0), level: NEW }]);
    assert_eq!(activations(&spec(2, 1), &two_cells(OLD, OLD)), [RAISE_C0, RAISE_C1]);
    assert_eq!(activations(&spec(2, 1), &two_cells(NEW, NEW)), [""; 0]);
}

#[test]
fn one_old_replica_keeps_every_cell_at_the_old_level() {
    let mut state = two_cells(OLD, OLD);
    status(&mut state, "c1").level_supported = OLD;
    assert_eq!(levels(&state).supported, Some(OLD));
    assert_eq!(activations(&spec(2, 1), &state), [""; 0]);

    let mut with_learner = upgraded().answering(3, Lifecycle::Joining);
    with_learner.status(3).level_supported = OLD;
    assert_eq!(activations(&desired(5), &with_learner.observed()), [""; 0]);
}

#[test]
fn support_is_unknown_while_a_replica_may_come_back_as_an_older_program() {
    let changes: [fn(&mut Slot); 4] = [
        |slot| slot.status = None,
        |slot| slot.outdated = true,
        |slot| slot.terminating = true,
        |slot| *slot = Slot::default(),
    ];
    for change in changes {
        let mut state = upgraded();
        change(state.0.slots.get_mut(&replica(2)).unwrap());
        assert_eq!(levels(&state.observed()), Levels { active: Some(OLD), supported: None });
        assert_eq!(activations(&desired(3), &state.observed()), [""; 0]);
    }
}

#[test]
fn unused_slots_and_decommissioned_cells_do_not_delay_finalization() {
    let mut shrunk = upgraded();
    shrunk.0.slots.insert(replica(4), Slot::default());
    assert_eq!(shrunk.planned(3), [RAISE_C0]);

    let mut state = two_cells(OLD, OLD);
    let decommissioned = status(&mut state, "c1");
    (decommissioned.decommissioned, decommissioned.level_supported) = (true, OLD);
    assert_eq!(activations(&spec(1, 1), &state), [RAISE_C0]);
}

#[test]
fn a_cluster_that_only_waits_for_finalization_is_ready_and_not_progressing() {
    let deferred = Observed { is_finalize_deferred: true, ..upgraded().observed() };
    for (desired, state) in [(manual(desired(3)), upgraded().observed()), (desired(3), deferred)] {
        assert_eq!(plan(&desired, &state), []);
        let health = assess(&desired, &state);
        let progressing = health.conditions.iter().find(|one| one.kind == ConditionKind::Progressing).unwrap();
        assert_eq!((health.is_ready(), progressing.holds, progressing.reason), (true, false, "Converged"));
    }
}

#[test]
fn a_cell_follows_a_higher_one_under_any_policy_as_soon_as_its_own_replicas_can() {
    let mut state = Observed { is_finalize_deferred: true, ..two_cells(NEW, OLD) };
    state.cells.get_mut(&cell("c0")).unwrap().slots.values_mut().for_each(|slot| slot.outdated = true);
    assert_eq!(levels(&state), Levels { active: Some(NEW), supported: None });
    assert_eq!(activations(&manual(spec(2, 1)), &state), [RAISE_C1]);

    status(&mut state, "c1").level_supported = OLD;
    assert_eq!(activations(&spec(2, 1), &state), [""; 0]);
}

#[test]
fn the_first_cell_starts_at_the_level_that_all_its_initial_members_support() {
    let initial = |state: &CellFixture| -> Vec<Level> {
        let verbs = plan(&manual(desired(3)), &state.observed()).into_iter().map(|action| action.verb);
        verbs.filter_map(|verb| if let Verb::Bootstrap { level, .. } = verb { Some(level) } else { None }).collect()
    };
    let mut state = CellFixture::empty(3).recorded(3);
    assert_eq!(levels(&state.observed()).active, None);
    assert_eq!(initial(&state), [Level::NEWEST; 3]);
    state.status(1).level_supported = OLD;
    assert_eq!(initial(&state), [OLD; 3]);
}

#[test]
fn a_new_cluster_reaches_the_newest_level_even_with_manual_finalization() {
    assert_eq!(levels_of(&cluster_of(3, NEW)), [NEW; 3]);
}

#[test]
fn an_added_cell_starts_at_the_level_of_the_cluster_and_is_finalized_with_it() {
    let mut cluster = cluster_of(2, OLD);
    upgrade(&mut cluster);
    cluster.scale(3).settle();
    assert_eq!(levels_of(&cluster), [OLD; 3]);

    cluster.desired.finalize = Policy::Automatic;
    cluster.settle();
    assert_eq!(levels_of(&cluster), [NEW; 3]);

    cluster.scale(4);
    let verbs: Vec<Verb> = (0..10).flat_map(|_| cluster.step()).map(|action| action.verb).collect();
    assert!(verbs.iter().all(|verb| !matches!(verb, Verb::Activate { .. })), "{verbs:?}");
    assert_eq!(levels_of(&cluster), [NEW; 4]);
}

#[test]
fn a_cell_that_is_added_while_no_other_responds_does_not_finalize_an_upgrade() {
    let mut cluster = cluster_of(1, OLD);
    upgrade(&mut cluster);
    cluster.unresponsive = Some(name(0));
    cluster.scale(2).steps(10);
    assert!(cluster.observed().serves(&name(1)));
    assert_eq!(levels_of(&cluster), [OLD; 2]);
}

#[test]
fn an_added_cell_with_an_old_program_stays_empty_until_it_is_upgraded() {
    let mut cluster = cluster_of(1, NEW);
    cluster.level_supported = OLD;
    cluster.scale(2).steps(30);
    assert_eq!((levels_of(&cluster), cluster.moves_begun), (vec![NEW, OLD], 0));

    upgrade(&mut cluster);
    cluster.settle();
    assert_eq!(levels_of(&cluster), [NEW; 2]);
    assert!(!cluster.owned(1).is_empty());
}

#[test]
fn a_requested_move_waits_for_a_target_at_a_lower_level_but_not_for_one_at_a_higher_level() {
    let requested = RequestedMove { range: range(LOW), to: cell("c1") };
    let next = |state: &Observed| requested.next(state).iter().map(ToString::to_string).collect::<Vec<_>>();
    let why = "the target c1 is at feature level 7, and must first reach level 8 like c0";
    assert_eq!(next(&two_cells(NEW, OLD)), [format!("wait for {}: {why}", range(LOW))]);
    assert_eq!(next(&two_cells(OLD, NEW)), [format!("move {} from c0 to c1: requested manually", range(LOW))]);
}

#[test]
fn a_cluster_that_is_older_than_the_previous_release_is_not_updated() {
    for (level, level_supported) in [(Level::new(1), Level::new(1)), (Level::new(5), OLD)] {
        let mut state = CellFixture::serving(3);
        for ordinal in 0..3 {
            let status = state.status(ordinal);
            (status.level, status.level_supported) = (level, level_supported);
        }
        state.0.slots.values_mut().for_each(|slot| slot.outdated = true);

        let verbs: Vec<Verb> = state.actions(3).into_iter().map(|action| action.verb).collect();

        assert!(
            matches!(&verbs[..], [Verb::Blocked { remedy: clears, .. }] if clears.contains("release 0.3.0")),
            "{verbs:?}"
        );
    }
}
