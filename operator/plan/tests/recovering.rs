//! Cells that lost most of their volumes for good, and what has to be so before they go on without them.
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod support;

use cell_types::Lifecycle::Empty;
use cell_types::{Epoch, Incarnation, KeyRange, MovePhase, ReplicaName};
use operator_plan::recovery::Refusal;
use operator_plan::{Observed, Recovery, recover};
use support::example::{cell, observed, range, status, under_way};
use support::{Seen, replica, volume};

/// Replica 1 is left of three.
fn lost() -> Seen {
    let mut seen = Seen::serving(3).wiped(0, Empty).wiped(2, Empty);
    seen.status(1).ranges = vec![(KeyRange::ALL, Epoch::new(1))];
    seen
}

fn alone(seen: Seen) -> Observed {
    Observed { cells: [(cell("c0"), seen.0)].into(), next_cell: 1 }
}

fn recovered(seen: Seen, from: Option<ReplicaName>) -> Result<Recovery, Refusal> {
    recover(&alone(seen), &cell("c0"), None, from.as_ref())
}

#[test]
fn the_volume_that_is_left_is_gone_on_from_as_the_next_incarnation() {
    let first = Recovery { incarnation: Incarnation::new(2), from: volume(1) };
    assert_eq!(recovered(lost(), None), Ok(first));
    assert_eq!(recovered(lost(), Some(replica(1))), Ok(first));
    let next = recover(&alone(lost()), &cell("c0"), Some(first), None);
    assert_eq!(next.unwrap().incarnation, Incarnation::new(3));
}

#[test]
fn a_cell_that_has_most_of_its_replicas_is_left_alone() {
    let refused = recovered(Seen::serving(3).wiped(2, Empty), None);
    assert_eq!(refused, Err(Refusal::Serves { cell: cell("c0"), leader: replica(0) }));
}

#[test]
fn a_silent_replica_may_have_more_so_a_person_has_to_choose() {
    let silent = || lost().silent(2);
    assert_eq!(recovered(silent(), None), Err(Refusal::Silent { silent: replica(2) }));
    assert!(recovered(silent(), Some(replica(1))).is_ok());
    assert_eq!(recovered(silent(), Some(replica(2))), Err(Refusal::NotLeft(replica(2))));
    assert_eq!(recovered(lost().wiped(1, Empty), None), Err(Refusal::NothingIsLeft(cell("c0"))));
}

#[test]
fn a_range_that_has_had_another_owner_since_is_no_two_cells() {
    let mut seen = observed(&[("c0", &["0-10000000000000000"]), ("c1", &[])]);
    let c0 = seen.cells.get_mut(&cell("c0")).unwrap();
    *c0 = lost().0;
    assert!(recover(&seen, &cell("c0"), None, None).is_ok());
    status(&mut seen, "c1").ranges = vec![(range("0-80"), Epoch::new(2))];
    let moved = Refusal::MovedAway { range: range("0-80"), owner: cell("c1") };
    assert_eq!(recover(&seen, &cell("c0"), None, None), Err(moved));
    status(&mut seen, "c1").ranges = Vec::new();
    seen.cells.get_mut(&cell("c0")).unwrap().slots.get_mut(&replica(1)).unwrap().status.as_mut().unwrap().ranges =
        vec![(range("80-10000000000000000"), Epoch::new(1))];
    assert_eq!(recover(&seen, &cell("c0"), None, None), Err(Refusal::NeverHad(range("0-80").start())));
    status(&mut seen, "c1").moves = vec![under_way("0-80", "c0", MovePhase::CleaningUp, 1_000)];
    assert_eq!(recover(&seen, &cell("c0"), None, None), Err(Refusal::NeverHad(range("0-80").start())));
    status(&mut seen, "c1").role = cell_types::Role::Follower;
    assert_eq!(recover(&seen, &cell("c0"), None, None), Err(Refusal::Unheard(cell("c1"))));
}

#[test]
fn processes_that_do_not_know_of_the_recovery_are_restarted_all_at_once() {
    let mut seen = lost();
    seen.0.slots.values_mut().for_each(|slot| slot.of_earlier_incarnation = true);
    let planned = seen.planned(3);
    assert_eq!(planned[..3], ["restart c0-0", "restart c0-1", "restart c0-2"]);
}

#[test]
fn cells_that_have_lost_most_volumes_together_go_by_what_is_left_of_each_other() {
    let both = |other: Seen, owned: &str| {
        let (mut first, mut other) = (lost(), other);
        first.status(1).ranges = vec![(range("0-80"), Epoch::new(1))];
        other.status(1).ranges = vec![(range(owned), Epoch::new(2))];
        let seen = Observed { cells: [(cell("c0"), first.0), (cell("c1"), other.0)].into(), next_cell: 2 };
        recover(&seen, &cell("c0"), None, None).map(drop)
    };
    assert_eq!(both(lost(), "80-10000000000000000"), Ok(()));
    let moved = Refusal::MovedAway { range: range("40-80"), owner: cell("c1") };
    assert_eq!(both(lost(), "40-10000000000000000"), Err(moved));
    let (mut growing, mut receiving) = (lost(), lost());
    growing.status(1).voters = [replica(1)].into();
    for other in [lost().silent(2), growing, lost().wiped(1, Empty)] {
        assert_eq!(both(other, "80-10000000000000000"), Err(Refusal::Unheard(cell("c1"))));
    }
    receiving.status(1).receives = vec![range("0-40")];
    let first = Refusal::MayHaveMoved { range: range("0-40"), to: cell("c1") };
    assert_eq!(both(receiving, "80-10000000000000000"), Err(first));
}

#[test]
fn a_range_that_is_frozen_for_its_new_owner_is_no_obstacle() {
    let (mut seen, half) = (observed(&[("c0", &[]), ("c1", &[])]), "0-8000000000000000");
    status(&mut seen, "c1").ranges = vec![(range(half), Epoch::new(2))];
    for (phase, goes) in [(MovePhase::Copying, false), (MovePhase::HandingOver, true)] {
        let mut source = lost();
        source.status(1).ranges =
            [half, "8000000000000000-10000000000000000"].map(|text| (range(text), Epoch::new(1))).into();
        source.status(1).moves = vec![under_way(half, "c1", phase, 1_000)];
        seen.cells.insert(cell("c0"), source.0);
        assert_eq!(recover(&seen, &cell("c0"), None, None).is_ok(), goes);
    }
    status(&mut seen, "c1").ranges = vec![(range("80-8000000000000000"), Epoch::new(2))];
    assert!(recover(&seen, &cell("c0"), None, None).is_err(), "a part has come back in the entries that are lost");
}
