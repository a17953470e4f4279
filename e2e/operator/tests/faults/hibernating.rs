//! Hibernation stops the pods, keeps the data, and waits for work that must finish first.

use cell_types::{KeyRange, MovePhase, MoveStatus};
use serde_json::json;

use crate::deleted_volumes::{condition, delete_all_volumes, volumes};
use crate::fault::{Fault, Mode};
use crate::lifecycle::{Operator, with_paused_time};

const AWAKE: &str = r#"{"cells":2,"backup":{"store":"cells"}}"#;
const ASLEEP: &str = r#"{"cells":2,"backup":{"store":"cells"},"hibernate":true}"#;

/// Enough reconciliations to remove all pods.
const ROUNDS: usize = 20;

fn pods(operator: &Operator) -> usize {
    operator.server.state().kubernetes.api.all("pods").len()
}

async fn hibernated() -> Operator {
    let mut operator = Operator::settled(AWAKE).await;
    operator.apply_spec(ASLEEP);
    operator.reconcile_times(ROUNDS).await;
    operator
}

#[test]
fn a_hibernated_cluster_has_no_pods_reports_no_fault_and_causes_no_writes() {
    with_paused_time(async {
        let mut operator = hibernated().await;
        assert_eq!((pods(&operator), volumes(&operator).len()), (0, 6));
        assert_eq!(condition(&operator, "Hibernated"), "True Hibernated");
        for kind in ["Ready", "Available", "Progressing", "Degraded"] {
            assert_eq!(condition(&operator, kind), "False Hibernated", "{kind}");
        }
        let writes = operator.server.state().writes.len();
        operator.reconcile_times(ROUNDS).await;
        assert_eq!(operator.server.state().writes.len(), writes);
        operator.apply_spec(AWAKE);
        operator.reconcile().await;
        assert_eq!(condition(&operator, "Degraded"), "False WakingUp");
    });
}

#[test]
#[ignore = "long"]
fn the_cluster_wakes_up_on_the_same_volumes_whichever_write_fails() {
    let sleep_and_wake = |fault: Option<usize>| {
        with_paused_time(async {
            let mut operator = Operator::settled(AWAKE).await;
            let (before, calls) = (volumes(&operator), operator.server.state().calls);
            operator.server.state().fault = fault.map(|at| Fault { at, mode: Mode::ServerError });
            operator.apply_spec(ASLEEP);
            operator.reconcile_times(ROUNDS).await;
            assert_eq!(pods(&operator), 0, "call {fault:?} failed");
            operator.apply_spec(AWAKE);
            operator.settle().await.unwrap();
            operator.check().await.unwrap();
            assert_eq!(volumes(&operator), before, "call {fault:?} failed");
            assert_eq!(condition(&operator, "Hibernated"), "False Awake");
            operator.server.state().writes.iter().copied().filter(|call| *call > calls).collect::<Vec<_>>()
        })
    };
    for call in sleep_and_wake(None).into_iter().step_by(3) {
        sleep_and_wake(Some(call));
    }
}

#[test]
fn hibernation_waits_for_a_move() {
    with_paused_time(async {
        let mut operator = Operator::settled(AWAKE).await;
        let server = operator.server.clone();
        let report = |moves| server.state().kubernetes.cells.cells.values_mut().next().unwrap().moves = moves;
        let to = "c1".parse().unwrap();
        report(vec![MoveStatus { range: KeyRange::ALL, to, phase: MovePhase::Copying, permille: 10 }]);
        operator.apply_spec(ASLEEP);
        operator.reconcile_times(ROUNDS).await;
        assert_eq!((pods(&operator), &*condition(&operator, "Hibernated")), (6, "False HibernationPending"));
        report(Vec::new());
        operator.reconcile_times(ROUNDS).await;
        assert_eq!(pods(&operator), 0);
    });
}

#[test]
fn a_range_move_finishes_first_and_a_later_one_waits_for_the_cluster_to_wake_up() {
    with_paused_time(async {
        let mut operator = Operator::settled(AWAKE).await;
        let server = operator.server.clone();
        let phase = |name| server.state().kubernetes.api.get("rangemoves", name).unwrap()["status"]["phase"].clone();
        let owner = server.state().kubernetes.cells.owner_of_the_first_key().unwrap().to_string();
        operator.request_move("early", if owner == "c0" { "c1" } else { "c0" });
        operator.apply_spec(ASLEEP);
        operator.reconcile_times(2 * ROUNDS).await;
        assert_eq!((phase("early"), pods(&operator)), (json!("Done"), 0));
        operator.request_move("late", &owner);
        operator.reconcile_times(ROUNDS).await;
        assert_eq!((phase("late"), pods(&operator)), (json!("Moving"), 0));
        operator.apply_spec(AWAKE);
        operator.settle().await.unwrap();
        assert_eq!(phase("late"), "Done");
    });
}

#[test]
fn hibernation_waits_for_a_restore() {
    with_paused_time(async {
        let mut operator = Operator::settled(AWAKE).await;
        let server = operator.server.clone();
        let phase =
            || server.state().kubernetes.api.get("chatclusters", "demo").unwrap()["status"]["restore"]["phase"].clone();
        operator.lose(3).await;
        operator.request("restore", &crate::restoring::from_backup());
        operator.reconcile_times(2).await;
        operator.apply_spec(ASLEEP);
        operator.reconcile().await;
        assert_eq!(condition(&operator, "Hibernated"), "False HibernationPending", "{}", phase());
        operator.reconcile_times(5 * ROUNDS).await;
        assert_eq!((phase(), pods(&operator)), (json!("Done"), 0));
    });
}

#[test]
fn a_restore_is_refused_while_the_cluster_is_hibernated() {
    with_paused_time(async {
        let mut operator = hibernated().await;
        operator.request("restore", &crate::restoring::from_backup());
        operator.reconcile_times(ROUNDS).await;
        let cell = operator.server.state().kubernetes.api.get("chatcells", "demo-c1").cloned().unwrap();
        assert!(cell["status"].to_string().contains("hibernated") && cell["spec"]["restore"].is_null(), "{cell}");
        assert_eq!(pods(&operator), 0);
    });
}

#[test]
fn no_pod_is_stopped_on_a_volume_that_is_being_deleted() {
    for replicas in [1, 3] {
        with_paused_time(async {
            let mut operator = Operator::settled(&format!(r#"{{"cells":1,"replicas":{replicas}}}"#)).await;
            let old = delete_all_volumes(&operator);
            operator.apply_spec(&format!(r#"{{"cells":1,"replicas":{replicas},"hibernate":true}}"#));
            operator.reconcile_times(5 * ROUNDS).await;
            assert_eq!((pods(&operator), &*condition(&operator, "Degraded")), (0, "False Hibernated"), "{replicas}");
            assert!(volumes(&operator).is_disjoint(&old));
            operator.apply_spec(&format!(r#"{{"cells":1,"replicas":{replicas}}}"#));
            operator.settle().await.unwrap();
            operator.check().await.unwrap();
        });
    }
}

#[test]
fn a_volume_that_is_deleted_during_hibernation_is_reported() {
    with_paused_time(async {
        let mut operator = hibernated().await;
        operator.server.state().kubernetes.api.remove("persistentvolumeclaims", "data-demo-c1-2");
        operator.reconcile_times(2).await;
        assert_eq!(condition(&operator, "Degraded"), "True VolumeMissing");
    });
}

#[test]
fn when_deleted_takes_effect_during_hibernation() {
    for (first, then, left) in [("Delete", "Retain", 3), ("Retain", "Delete", 0)] {
        with_paused_time(async {
            let spec =
                |when, hibernate| json!({ "cells": 1, "storage": { "whenDeleted": when }, "hibernate": hibernate });
            let mut operator = Operator::settled(&spec(first, false).to_string()).await;
            for when in [first, then] {
                operator.apply_spec(&spec(when, true).to_string());
                operator.reconcile_times(ROUNDS).await;
            }
            operator.server.state().kubernetes.api.remove("chatclusters", "demo");
            operator.reconcile_times(ROUNDS).await;
            assert_eq!(volumes(&operator).len(), left, "{first}, then {then}");
        });
    }
}
