//! How a `ChatCluster` configures and manages its pods and their volumes.

use e2e_operator::controllers::names;
use serde_json::json;

use crate::fault::Server;
use crate::lifecycle::{Operator, with_paused_time};

#[test]
fn a_pod_has_time_to_drain_all_its_clients() {
    with_paused_time(async {
        let mut operator = Operator::start(&Server::default());
        for (spec, rate, grace) in [
            ("{}", "--rate=2000", 45),
            (r#"{"limits":{"connectionsMax":10001},"gateway":{"drainRate":100}}"#, "--rate=100", 121),
        ] {
            operator.apply_spec(spec);
            operator.settle().await.unwrap();
            let pod = operator.server.state().kubernetes.api.get("pods", "demo-c0-0").unwrap()["spec"].clone();
            let hook = pod["containers"][0]["lifecycle"]["preStop"]["exec"]["command"].as_array().unwrap();
            assert_eq!((hook.last(), &pod["terminationGracePeriodSeconds"]), (Some(&json!(rate)), &json!(grace)));
        }
    });
}

#[test]
fn retained_volumes_of_a_decommissioned_cell_are_kept_and_never_reused() {
    with_paused_time(async {
        let mut operator = Operator::start(&Server::default());
        for (cells, policy) in [(2, "Retain"), (1, "Retain"), (2, "Delete"), (1, "Delete")] {
            operator.apply_spec(&json!({ "cells": cells, "storage": { "whenScaled": policy } }).to_string());
            operator.settle().await.unwrap();
        }
        let api = &operator.server.state().kubernetes.api;
        let retained = names(api, "persistentvolumeclaims", |claim| {
            claim["metadata"]["labels"]["chatcells.dev/retained"] == "true"
        });
        assert_eq!(retained, ["data-demo-c1-0", "data-demo-c1-1", "data-demo-c1-2"]);
        assert_eq!((api.all("persistentvolumeclaims").len(), api.all("statefulsets").len()), (6, 1));
    });
}

/// When scaling from three replicas to five, restarts bypass the disruption budget. Only the replica that is already
/// unavailable may be restarted.
#[test]
fn no_replica_is_restarted_while_another_has_not_caught_up() {
    with_paused_time(async {
        let mut operator = Operator::start(&Server::default());
        let server = operator.server.clone();
        let uids = || {
            ["demo-c0-0", "demo-c0-1"]
                .map(|pod| Some(server.state().kubernetes.api.get("pods", pod)?["metadata"]["uid"].clone()))
        };
        operator.apply_spec(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        let before = uids();
        server.state().kubernetes.cells.unreached.insert("c0-2".parse().unwrap());
        operator.apply_spec(r#"{"cells":1,"replicas":5}"#);
        operator.reconcile_times(20).await;
        assert_eq!(uids(), before);
        server.state().kubernetes.cells.behind.insert("c0-2".parse().unwrap());
        server.state().kubernetes.cells.unreached.clear();
        operator.reconcile_times(20).await;
        assert_eq!(uids(), before, "it does not know itself how far behind it is");
        server.state().kubernetes.cells.behind.clear();
        operator.settle().await.unwrap();
        assert_ne!(uids(), before);
    });
}

/// The new cell is removed from the spec for one reconciliation, so its PVCs are deleted while its pods still respond.
#[test]
fn no_cell_is_bootstrapped_on_volumes_that_are_being_deleted() {
    for rounds in 1..10 {
        with_paused_time(async {
            let mut operator = Operator::settled(r#"{"cells":1}"#).await;
            for (cells, rounds) in [(2, rounds), (1, 1), (2, 0)] {
                operator.apply_spec(&json!({ "cells": cells }).to_string());
                operator.reconcile_times(rounds).await;
            }
            operator.settle().await.unwrap();
            assert_eq!(
                operator.server.state().kubernetes.cells.violations,
                Vec::<String>::new(),
                "after {rounds} looks"
            );
        });
    }
}

/// Kubernetes removes a PVC some time after its pod. Nothing can read it meanwhile, so no pod is started to inspect it.
#[test]
fn a_reverted_cell_is_not_restarted_for_its_deleted_pvcs() {
    for rounds in 1..5 {
        with_paused_time(async {
            let mut operator = Operator::settled(r#"{"cells":1}"#).await;
            operator.server.state().kubernetes.api.claims_linger = true;
            operator.apply_spec(r#"{"cells":2}"#);
            operator.reconcile_times(rounds).await;
            operator.apply_spec(r#"{"cells":1}"#);
            operator.reconcile_times(40).await;
            for _ in 0..3 {
                operator.reconcile().await;
                let set = operator.server.state().kubernetes.api.get("statefulsets", "demo-c1").cloned().unwrap();
                assert_eq!(set["spec"]["replicas"], 0, "after {rounds} looks");
            }
            operator.server.state().kubernetes.api.claims_linger = false;
            operator.settle().await.unwrap();
            operator.check().await.unwrap();
        });
    }
}

#[test]
fn an_object_that_a_late_write_recreates_for_a_removed_cell_is_deleted() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":2}"#).await;
        let late = operator.server.state().kubernetes.api.get("chatcells", "demo-c1").cloned().unwrap();
        operator.apply_spec(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        operator.server.state().kubernetes.api.put("chatcells", "demo-c1", late);
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

/// On nodes without zones, nothing else keeps the replicas apart.
#[test]
fn replicas_avoid_the_nodes_of_their_own_cell_only() {
    with_paused_time(async {
        let operator = Operator::settled(r#"{"cells":2}"#).await;
        let api = &operator.server.state().kubernetes.api;
        let rules = &api.get("pods", "demo-c1-0").unwrap()["spec"]["affinity"]["podAntiAffinity"];
        let term = &rules["preferredDuringSchedulingIgnoredDuringExecution"][0]["podAffinityTerm"];
        let labels = term["labelSelector"]["matchLabels"].as_object().unwrap();
        let avoided = names(api, "pods", |pod| labels.iter().all(|(key, is)| pod["metadata"]["labels"][key] == *is));
        assert_eq!(avoided, ["demo-c1-0", "demo-c1-1", "demo-c1-2"]);
        assert_eq!(term["topologyKey"], "kubernetes.io/hostname");
    });
}

/// A kubelet reports a probe some time after the process has begun to respond.
#[test]
fn responsive_replicas_are_not_treated_as_hung() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let unprobed = json!([{ "name": "cell", "image": "first", "imageID": "", "ready": false, "restartCount": 0, "started": false }]);
        for pod in ["demo-c0-0", "demo-c0-1", "demo-c0-2"] {
            let api = &mut operator.server.state().kubernetes.api;
            api.change("pods", pod, |pod| pod["status"]["containerStatuses"] = unprobed.clone());
        }
        operator.apply_spec(r#"{"cells":1,"image":"next"}"#);
        operator.settle().await.unwrap();
        assert_eq!(operator.server.state().kubernetes.cells.violations, [""; 0]);
    });
}
