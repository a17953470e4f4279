//! Changes to a cluster's objects by administrators and other programs, and specs that the nodes cannot satisfy.

use e2e_operator::api::has_condition;
use e2e_operator::controllers::{is_deleting, names};
use serde_json::{Value, json};

use crate::fault::Server;
use crate::lifecycle::{Operator, with_paused_time};
use crate::pairs::{Operation, destroy};

const PODS: [&str; 3] = ["demo-c0-0", "demo-c0-1", "demo-c0-2"];

async fn assert_settles_unharmed(operator: &mut Operator) {
    operator.settle().await.unwrap();
    operator.check().await.unwrap();
    assert_eq!(operator.server.state().kubernetes.cells.violations, [""; 0]);
}

fn cluster(operator: &Operator) -> Value {
    operator.server.state().kubernetes.api.get("chatclusters", "demo").cloned().unwrap()
}

#[test]
fn a_deleted_cluster_state_is_recreated_and_no_name_is_reused() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":2}"#).await;
        operator.apply_spec(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        operator.server.state().kubernetes.api.remove("configmaps", "demo-cells");
        // No watch event reports this deletion.
        operator.restart();
        operator.apply_spec(r#"{"cells":2}"#);
        assert_settles_unharmed(&mut operator).await;
        assert_eq!(names(&operator.server.state().kubernetes.api, "statefulsets", |_| true), ["demo-c0", "demo-c1001"]);
    });
}

#[test]
fn the_cluster_state_is_not_recreated_after_a_recovery() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        {
            let api = &mut operator.server.state().kubernetes.api;
            let relabel = |set: &mut Value| {
                set["spec"]["template"]["metadata"]["labels"]["chatcells.dev/incarnation"] = json!("2")
            };
            api.change("statefulsets", "demo-c0", relabel);
            api.remove("configmaps", "demo-cells");
        }
        operator.restart();
        operator.reconcile_times(5).await;
        assert!(operator.server.state().kubernetes.api.get("configmaps", "demo-cells").is_none());
        assert!(cluster(&operator)["status"].to_string().contains("RecordDamaged"));
    });
}

#[test]
fn replicas_with_a_failing_sidecar_are_updated_one_by_one() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let state = json!({ "waiting": { "reason": "CrashLoopBackOff" } });
        let failing =
            json!([{ "name": "proxy", "image": "", "imageID": "", "ready": false, "restartCount": 9, "state": state }]);
        for pod in PODS {
            let api = &mut operator.server.state().kubernetes.api;
            api.change("pods", pod, |pod| pod["status"]["containerStatuses"] = failing.clone());
        }
        operator.apply_spec(r#"{"cells":1,"image":"next"}"#);
        assert_settles_unharmed(&mut operator).await;
    });
}

#[test]
fn a_set_that_is_deleted_without_its_pods_comes_back_with_all_of_them() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        {
            let api = &mut operator.server.state().kubernetes.api;
            PODS.iter().for_each(|pod| api.change("pods", pod, |pod| pod["metadata"]["ownerReferences"] = json!([])));
            api.remove("statefulsets", "demo-c0");
            api.remove("pods", PODS[0]);
        }
        operator.reconcile().await;
        assert_eq!(names(&operator.server.state().kubernetes.api, "pods", is_deleting), [""; 0]);
        assert_settles_unharmed(&mut operator).await;
    });
}

#[test]
fn adding_an_unschedulable_cell_can_be_reverted() {
    with_paused_time(async {
        let spec = |cells| json!({ "cells": cells, "placement": { "spread": "Required" } }).to_string();
        let mut operator = Operator::settled(&spec(1)).await;
        operator.server.state().kubernetes.api.nodes = Some(0);
        operator.apply_spec(&spec(2));
        operator.reconcile_times(5).await;
        for ordinal in 0..3 {
            let (api, claim) = (&mut operator.server.state().kubernetes.api, format!("data-demo-c1-{ordinal}"));
            api.change("persistentvolumeclaims", &claim, |claim| claim["status"] = json!({ "phase": "Pending" }));
        }
        operator.apply_spec(&spec(1));
        assert_settles_unharmed(&mut operator).await;
    });
}

#[test]
fn a_cell_grows_though_a_node_is_lost_at_that_moment() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator.apply_spec(r#"{"cells":1,"replicas":5}"#);
        operator.reconcile_times(2).await;
        destroy(&operator, Operation::NodeLoss);
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

#[test]
fn fewer_replicas_are_not_ready_before_the_others_have_left() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1,"replicas":5}"#).await;
        operator.apply_spec(r#"{"cells":1}"#);
        operator.reconcile().await;
        assert!(has_condition(&cluster(&operator), "Ready", "False"));
    });
}

#[test]
fn a_quota_refusal_is_reported_and_the_cluster_is_not_ready() {
    for kind in ["secrets", "configmaps", "poddisruptionbudgets"] {
        with_paused_time(async {
            let mut operator = Operator::start(&Server::default());
            operator.server.state().kubernetes.api.quota_used_up = Some(kind);
            operator.apply_spec(r#"{"cells":1}"#);
            operator.reconcile_times(20).await;
            let conditions = cluster(&operator)["status"]["conditions"].as_array().cloned().unwrap_or_default();
            let ready = conditions.into_iter().find(|one| one["type"] == "Ready").unwrap_or_default();
            assert_eq!((&ready["status"], &ready["reason"]), (&json!("False"), &json!("Failing")), "{kind}");
            assert!(ready["message"].to_string().contains("exceeded quota"), "{ready}");
            operator.server.state().kubernetes.api.quota_used_up = None;
            assert_settles_unharmed(&mut operator).await;
        });
    }
}

/// Such objects can return from a backup, or through the late write of a deposed process.
#[test]
fn objects_of_a_forgotten_cell_that_come_back_take_no_other_cells_place() {
    for (kind, name) in [("statefulsets", "demo-c1"), ("persistentvolumeclaims", "data-demo-c1-0")] {
        with_paused_time(async {
            let mut operator = Operator::settled(r#"{"cells":2}"#).await;
            let saved = operator.server.state().kubernetes.api.get(kind, name).cloned().unwrap();
            for spec in [r#"{"cells":1}"#, r#"{"cells":2}"#] {
                operator.apply_spec(spec);
                operator.settle().await.unwrap();
            }
            operator.server.state().kubernetes.api.put(kind, name, saved);
            operator.reconcile().await;
            assert_settles_unharmed(&mut operator).await;
            let sets = names(&operator.server.state().kubernetes.api, "statefulsets", |_| true);
            assert_eq!(sets, ["demo-c0", "demo-c2"], "{kind}");
        });
    }
}

#[test]
fn a_cell_is_rebuilt_from_its_volumes_without_the_cluster_state() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":3}"#).await;
        {
            let api = &mut operator.server.state().kubernetes.api;
            api.remove("configmaps", "demo-cells");
            api.remove("statefulsets", "demo-c1");
            (0..3).for_each(|ordinal| api.remove("pods", &format!("demo-c1-{ordinal}")));
        }
        operator.restart();
        operator.reconcile().await;
        assert_settles_unharmed(&mut operator).await;
        let sets = names(&operator.server.state().kubernetes.api, "statefulsets", |_| true);
        assert_eq!(sets, ["demo-c0", "demo-c1", "demo-c2"]);
    });
}
