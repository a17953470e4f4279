//! Ranges leave a cell whose volume is nearly full, as far as they fit elsewhere, and do not come back.

use cell_types::Space;
use planner::{Condition, ConditionKind, Policy};

use crate::support::cluster::{Cluster, name};
use crate::support::users::Users;

const GB: u64 = 1_000_000_000;

/// Balanced cells with about 4 GB each, on volumes of these sizes in tenths of a GB.
fn cluster(sizes: &[u64]) -> Cluster {
    let cells = u32::try_from(sizes.len()).unwrap();
    let mut cluster = Cluster::settled(cells, Users::of(1, 3_000, 4_000.0 * f64::from(cells), |_| 1.0));
    for (cell, size) in cluster.cells.values_mut().zip(sizes) {
        cell.disk = Some(Space { used_bytes: 0, size_bytes: size * GB / 10 });
    }
    cluster.moves_begun = 0;
    cluster
}

fn set_other_files(cluster: &mut Cluster, cell: u32, bytes: u64) {
    cluster.cells.get_mut(&name(cell)).unwrap().disk.as_mut().unwrap().used_bytes = bytes;
}

fn storage(cluster: &mut Cluster) -> Condition {
    let health = cluster.health();
    assert!(health.is_ready());
    health.conditions.into_iter().find(|one| one.kind == ConditionKind::StorageLow).unwrap()
}

/// Runs until nothing is planned. No cell becomes nearly full on the way.
#[track_caller]
fn settle(cluster: &mut Cluster) {
    let full = |cluster: &mut Cluster| -> Vec<bool> {
        cluster.observed().cells.values().map(|cell| cell.statuses().any(|(_, status)| status.lacks_room())).collect()
    };
    for _ in 0..400 {
        let before = full(cluster);
        if cluster.step().is_empty() {
            return;
        }
        assert!(before.iter().zip(full(cluster)).all(|(was, is)| *was || !is), "a move filled a cell");
    }
    panic!("does not settle: {:#?}", cluster.planned());
}

#[test]
fn a_nearly_full_cell_sheds_its_excess_under_either_policy() {
    for policy in [Policy::Automatic, Policy::Manual] {
        let mut cluster = cluster(&[42, 200, 200]);
        cluster.desired.balance = policy;
        let raised = storage(&mut cluster);
        assert!(raised.holds && raised.reason == "MovingRanges" && raised.message.contains("c0-0"), "{raised:?}");
        settle(&mut cluster);
        assert!(!storage(&mut cluster).holds);
        assert!(cluster.moves_begun <= 4 && cluster.key_parts()[0] > 0.2, "{:?}", cluster.key_parts());
    }
}

#[test]
fn rebalancing_does_not_refill_a_small_cell() {
    let mut cluster = cluster(&[15, 200]);
    settle(&mut cluster);
    assert_eq!(storage(&mut cluster).reason, "EnoughSpace");
    assert!(cluster.key_parts()[0] < 0.2, "{:?}", cluster.key_parts());
}

#[test]
fn a_target_gets_only_what_fits_and_a_new_cell_gets_the_rest() {
    let mut cluster = cluster(&[20, 70]);
    settle(&mut cluster);
    let stuck = storage(&mut cluster);
    assert!(cluster.moves_begun > 0 && stuck.reason == "NeedsCapacity", "{stuck:?}");
    assert!(stuck.message.contains("Add a cell") && stuck.message.contains("expand the volume"));
    cluster.scale(3).step();
    cluster.cells.get_mut(&name(2)).unwrap().disk = Some(Space { used_bytes: 0, size_bytes: 20 * GB });
    settle(&mut cluster);
    assert!(!storage(&mut cluster).holds);
}

#[test]
fn nothing_moves_between_cells_on_one_disk() {
    // They measure it at different moments, so one may still seem to have room.
    for percents_used in [&[90][..], &[90, 90], &[86, 84]] {
        let mut cluster = cluster(&vec![60; percents_used.len()]);
        for (number, percent) in (0..).zip(percents_used) {
            let own = cluster.observed().cells[&name(number)].leader().unwrap().1.space.unwrap().used_bytes;
            set_other_files(&mut cluster, number, 6 * GB * percent / 100 - own);
        }
        assert_eq!(cluster.planned(), [""; 0]);
        assert_eq!(storage(&mut cluster).reason, "NeedsCapacity");
    }
}

#[test]
fn a_cell_whose_disk_stays_full_is_not_emptied_and_is_refilled_once_it_has_room() {
    let mut cluster = cluster(&[1_000, 1_000]);
    set_other_files(&mut cluster, 0, 100 * GB);
    settle(&mut cluster);
    assert!((1.0 / 32.0..0.1).contains(&cluster.key_parts()[0]), "{:?}", cluster.key_parts());
    assert_eq!(storage(&mut cluster).reason, "NeedsCapacity");
    set_other_files(&mut cluster, 0, 0);
    settle(&mut cluster);
    assert!(cluster.key_parts()[0] > 0.3, "{:?}", cluster.key_parts());
}

#[test]
fn a_large_group_moves_if_it_fits_and_otherwise_its_neighbours_do() {
    for (target_size, fits) in [(400, true), (80, false)] {
        let mut cluster = cluster(&[100, target_size]);
        let key = cluster.owned(0)[0].start();
        cluster.desired.balance = Policy::Manual;
        cluster.users = Users::none().with_bytes_at(key, 95 * GB / 10);
        settle(&mut cluster);
        assert_eq!(cluster.owned(1).iter().any(|range| range.contains(key)), fits);
        assert_eq!((storage(&mut cluster).holds, cluster.key_parts()[0] < 0.1), (!fits, !fits));
    }
}
