//! Changes to a cluster's objects by administrators and other programs, and specs that the nodes cannot satisfy.

use e2e_operator::api::says;
use e2e_operator::controllers::{is_going, names};
use serde_json::{Value, json};

use crate::fault::Server;
use crate::life::{Operator, in_its_time};
use crate::pairs::{Operation, destroy};

const PODS: [&str; 3] = ["demo-c0-0", "demo-c0-1", "demo-c0-2"];

async fn assert_settles_unharmed(operator: &mut Operator) {
    operator.settle().await.unwrap();
    operator.check().await.unwrap();
    assert_eq!(operator.server.way().kubernetes.cells.broken, [""; 0]);
}

fn cluster(operator: &Operator) -> Value {
    operator.server.way().kubernetes.api.get("chatclusters", "demo").cloned().unwrap()
}

#[test]
fn a_record_that_is_deleted_is_written_anew_and_no_name_is_used_twice() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":2}"#).await;
        operator.wish(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        operator.server.way().kubernetes.api.remove("configmaps", "demo-cells");
        // No watch event reports this deletion.
        operator.restart();
        operator.wish(r#"{"cells":2}"#);
        assert_settles_unharmed(&mut operator).await;
        assert_eq!(names(&operator.server.way().kubernetes.api, "statefulsets", |_| true), ["demo-c0", "demo-c1001"]);
    });
}

#[test]
fn the_record_of_a_recovery_is_not_made_up() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        {
            let api = &mut operator.server.way().kubernetes.api;
            let told = |set: &mut Value| {
                set["spec"]["template"]["metadata"]["labels"]["chatcells.dev/incarnation"] = json!("2")
            };
            api.change("statefulsets", "demo-c0", told);
            api.remove("configmaps", "demo-cells");
        }
        operator.restart();
        operator.look_often(5).await;
        assert!(operator.server.way().kubernetes.api.get("configmaps", "demo-cells").is_none());
        assert!(cluster(&operator)["status"].to_string().contains("RecordDamaged"));
    });
}

#[test]
fn replicas_beside_a_container_that_fails_are_renewed_one_by_one() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let state = json!({ "waiting": { "reason": "CrashLoopBackOff" } });
        let failing =
            json!([{ "name": "proxy", "image": "", "imageID": "", "ready": false, "restartCount": 9, "state": state }]);
        for pod in PODS {
            let api = &mut operator.server.way().kubernetes.api;
            api.change("pods", pod, |pod| pod["status"]["containerStatuses"] = failing.clone());
        }
        operator.wish(r#"{"cells":1,"image":"next"}"#);
        assert_settles_unharmed(&mut operator).await;
    });
}

#[test]
fn a_set_that_is_deleted_without_its_pods_comes_back_with_all_of_them() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        {
            let api = &mut operator.server.way().kubernetes.api;
            PODS.iter().for_each(|pod| api.change("pods", pod, |pod| pod["metadata"]["ownerReferences"] = json!([])));
            api.remove("statefulsets", "demo-c0");
            api.remove("pods", PODS[0]);
        }
        operator.look().await;
        assert_eq!(names(&operator.server.way().kubernetes.api, "pods", is_going), [""; 0]);
        assert_settles_unharmed(&mut operator).await;
    });
}

#[test]
fn a_cell_for_which_there_is_no_room_can_be_taken_back() {
    in_its_time(async {
        let spec = |cells| json!({ "cells": cells, "placement": { "spread": "Required" } }).to_string();
        let mut operator = Operator::settled(&spec(1)).await;
        operator.server.way().kubernetes.api.nodes = Some(0);
        operator.wish(&spec(2));
        operator.look_often(5).await;
        for ordinal in 0..3 {
            let (api, claim) = (&mut operator.server.way().kubernetes.api, format!("data-demo-c1-{ordinal}"));
            api.change("persistentvolumeclaims", &claim, |claim| claim["status"] = json!({ "phase": "Pending" }));
        }
        operator.wish(&spec(1));
        assert_settles_unharmed(&mut operator).await;
    });
}

#[test]
fn a_cell_grows_though_a_node_is_lost_at_that_moment() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator.wish(r#"{"cells":1,"replicas":5}"#);
        operator.look_often(2).await;
        destroy(&operator, Operation::NodeLoss);
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

#[test]
fn fewer_replicas_are_not_ready_before_the_others_have_left() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1,"replicas":5}"#).await;
        operator.wish(r#"{"cells":1}"#);
        operator.look().await;
        assert!(says(&cluster(&operator), "Ready", "False"));
    });
}

#[test]
fn whatever_a_quota_refuses_the_cluster_says_so_and_is_not_ready() {
    for kind in ["secrets", "configmaps", "poddisruptionbudgets"] {
        in_its_time(async {
            let mut operator = Operator::start(&Server::default());
            operator.server.way().kubernetes.api.quota_used_up = Some(kind);
            operator.wish(r#"{"cells":1}"#);
            operator.look_often(20).await;
            let conditions = cluster(&operator)["status"]["conditions"].as_array().cloned().unwrap_or_default();
            let ready = conditions.into_iter().find(|one| one["type"] == "Ready").unwrap_or_default();
            assert_eq!((&ready["status"], &ready["reason"]), (&json!("False"), &json!("Failing")), "{kind}");
            assert!(ready["message"].to_string().contains("exceeded quota"), "{ready}");
            operator.server.way().kubernetes.api.quota_used_up = None;
            assert_settles_unharmed(&mut operator).await;
        });
    }
}

/// Such objects can return from a backup, or through the late write of a deposed process.
#[test]
fn objects_of_a_forgotten_cell_that_come_back_take_no_other_cells_place() {
    for (kind, name) in [("statefulsets", "demo-c1"), ("persistentvolumeclaims", "data-demo-c1-0")] {
        in_its_time(async {
            let mut operator = Operator::settled(r#"{"cells":2}"#).await;
            let saved = operator.server.way().kubernetes.api.get(kind, name).cloned().unwrap();
            for spec in [r#"{"cells":1}"#, r#"{"cells":2}"#] {
                operator.wish(spec);
                operator.settle().await.unwrap();
            }
            operator.server.way().kubernetes.api.put(kind, name, saved);
            operator.look().await;
            assert_settles_unharmed(&mut operator).await;
            let sets = names(&operator.server.way().kubernetes.api, "statefulsets", |_| true);
            assert_eq!(sets, ["demo-c0", "demo-c2"], "{kind}");
        });
    }
}

#[test]
fn a_cell_of_which_only_volumes_are_left_comes_back_though_the_record_is_lost() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":3}"#).await;
        {
            let api = &mut operator.server.way().kubernetes.api;
            api.remove("configmaps", "demo-cells");
            api.remove("statefulsets", "demo-c1");
            (0..3).for_each(|ordinal| api.remove("pods", &format!("demo-c1-{ordinal}")));
        }
        operator.restart();
        operator.look().await;
        assert_settles_unharmed(&mut operator).await;
        let sets = names(&operator.server.way().kubernetes.api, "statefulsets", |_| true);
        assert_eq!(sets, ["demo-c0", "demo-c1", "demo-c2"]);
    });
}
