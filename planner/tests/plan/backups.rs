//! How backups show in the status, and what they change in scaling.

use crate::support::cluster::spec;
use crate::support::example::cell;
use crate::support::restoring::Restoring;
use cell_types::restore::{BackupProblem, BackupProgress, BackupStatus};
use cell_types::{Era, MovePhase, Timestamp};
use planner::{ConditionKind, assess, view};

const LOW: &str = "0-8000000000000000";
const HIGH: &str = "8000000000000000-10000000000000000";

fn backed_up(cells: &[(&str, &[&str])]) -> Restoring {
    let mut cluster = Restoring::new(cells);
    for ((name, _), seconds) in cells.iter().zip(1..) {
        let at = Some(Timestamp::from_millis(seconds * 1_000));
        let status = BackupStatus { base_at: at, restorable_from: at, last_verified: at, ..BackupStatus::default() };
        cluster.status(name).durability.backup = Some(status);
    }
    cluster
}

fn backup<'a>(cluster: &'a mut Restoring, name: &str) -> &'a mut BackupStatus {
    cluster.status(name).durability.backup.as_mut().unwrap()
}

fn reason(cluster: &Restoring) -> &'static str {
    let health = assess(&cluster.desired, &cluster.observed);
    let last = health.conditions.last().unwrap();
    assert!(health.is_ready() && last.kind == ConditionKind::BackedUp && last.holds == (last.reason == "Current"));
    last.reason
}

fn kinds(cluster: &Restoring) -> Vec<&'static str> {
    cluster.plan().iter().map(|action| action.verb.kind()).collect()
}

fn scale(cluster: &mut Restoring, cells: u32) {
    let backup = cluster.desired.backup.take();
    cluster.desired = spec(cells, 1);
    cluster.desired.backup = backup;
}

#[test]
fn backed_up_names_the_cause_and_does_not_affect_ready() {
    let mut cluster = backed_up(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    backup(&mut cluster, "c0").lag_ms = 11_999;
    assert_eq!(reason(&cluster), "Current");
    backup(&mut cluster, "c0").lag_ms = 12_000;
    assert_eq!(reason(&cluster), "Lagging");
    // A new leader knows nothing until it has read the store.
    *backup(&mut cluster, "c0") = BackupStatus::default();
    assert_eq!(reason(&cluster), "Lagging");
    backup(&mut cluster, "c0").progress = Some(BackupProgress { bytes_done: 0, bytes_total: 0 });
    assert_eq!(reason(&cluster), "NoBase");
    backup(&mut cluster, "c1").problem = Some((BackupProblem::StoreUnreachable, "status 503".to_owned()));
    assert_eq!(reason(&cluster), "StoreUnreachable");
    cluster.desired.backup = None;
    assert_eq!(reason(&cluster), "Off");
}

#[test]
fn the_cluster_shows_the_worst_of_its_cells() {
    let mut cluster = backed_up(&[("c0", &[LOW]), ("c1", &[HIGH])]);
    backup(&mut cluster, "c1").lag_ms = 3_400;
    assert_eq!(
        serde_json::to_value(view::backup(&cluster.desired, &cluster.observed)).unwrap(),
        serde_json::json!({"store": "cells", "restorableFrom": "1970-01-01T00:00:02.000Z", "lagS": 3,
            "lastVerified": "1970-01-01T00:00:01.000Z"})
    );
    assert_eq!(
        serde_json::to_value(view::cell_backup(&cluster.observed.cells[&cell("c1")])).unwrap(),
        serde_json::json!({"storedUntil": null, "lagS": 3, "baseAt": "1970-01-01T00:00:02.000Z", "code": null})
    );
}

#[test]
fn a_kept_copy_does_not_delay_the_next_move_but_delays_decommissioning() {
    let (third, fourth) = ("8000000000000000-c000000000000000", "c000000000000000-10000000000000000");
    let mut cluster = backed_up(&[("c0", &[LOW, third]), ("c1", &[fourth])]);
    scale(&mut cluster, 1);
    cluster.sends("c1", third, "c0", MovePhase::CleaningUp);
    assert!(kinds(&cluster).contains(&"Move"), "{:#?}", cluster.plan());

    let moved = cluster.status("c1").ranges.remove(0);
    cluster.status("c0").ranges.push(moved);
    assert!(!kinds(&cluster).contains(&"Retire"));
    cluster.status("c1").moves.clear();
    assert!(kinds(&cluster).contains(&"Retire"));
}

#[test]
fn a_decommissioned_cell_stays_while_a_backup_needs_its_pieces() {
    let mut cluster = backed_up(&[("c0", &[LOW]), ("c1", &[HIGH]), ("c2", &[])]);
    scale(&mut cluster, 2);
    cluster.observed.cells.get_mut(&cell("c2")).unwrap().decommission_confirmed = true;
    backup(&mut cluster, "c0").holders.insert("c2-0".parse().unwrap());
    assert_eq!(kinds(&cluster), ["Wait"]);
    backup(&mut cluster, "c0").holders.clear();
    assert_eq!(kinds(&cluster), ["SetVolumeAside"]);
}

#[test]
fn ranges_of_different_eras_are_not_merged() {
    let mut cluster = backed_up(&[("c0", &[LOW, HIGH])]);
    assert_eq!(kinds(&cluster), ["Merge"]);
    cluster.status("c0").ranges[1].1 = Era::new(1_800_000_000).epoch();
    assert_eq!(cluster.plan(), []);
}
