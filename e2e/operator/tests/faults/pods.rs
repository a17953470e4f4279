//! How a `ChatCluster` configures and manages its pods and their volumes.

use e2e_operator::controllers::names;
use serde_json::json;

use crate::fault::Server;
use crate::life::{Operator, in_its_time};

#[test]
fn a_pod_has_time_to_send_all_its_clients_away() {
    in_its_time(async {
        let mut operator = Operator::start(&Server::default());
        for (spec, rate, grace) in [
            ("{}", "--rate=2000", 45),
            (r#"{"limits":{"connectionsMax":10001},"gateway":{"drainRate":100}}"#, "--rate=100", 121),
        ] {
            operator.wish(spec);
            operator.settle().await.unwrap();
            let pod = operator.server.way().kubernetes.api.get("pods", "demo-c0-0").unwrap()["spec"].clone();
            let hook = pod["containers"][0]["lifecycle"]["preStop"]["exec"]["command"].as_array().unwrap();
            assert_eq!((hook.last(), &pod["terminationGracePeriodSeconds"]), (Some(&json!(rate)), &json!(grace)));
        }
    });
}

#[test]
fn retained_volumes_of_a_cell_that_has_ended_stay_and_are_never_used_again() {
    in_its_time(async {
        let mut operator = Operator::start(&Server::default());
        for (cells, policy) in [(2, "Retain"), (1, "Retain"), (2, "Delete"), (1, "Delete")] {
            operator.wish(&json!({ "cells": cells, "storage": { "whenScaled": policy } }).to_string());
            operator.settle().await.unwrap();
        }
        let api = &operator.server.way().kubernetes.api;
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
fn none_is_restarted_while_another_one_has_not_caught_up() {
    in_its_time(async {
        let mut operator = Operator::start(&Server::default());
        let server = operator.server.clone();
        let uids = || {
            ["demo-c0-0", "demo-c0-1"]
                .map(|pod| Some(server.way().kubernetes.api.get("pods", pod)?["metadata"]["uid"].clone()))
        };
        operator.wish(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        let before = uids();
        server.way().kubernetes.cells.unreached.insert("c0-2".parse().unwrap());
        operator.wish(r#"{"cells":1,"replicas":5}"#);
        operator.look_often(20).await;
        assert_eq!(uids(), before);
        server.way().kubernetes.cells.behind.insert("c0-2".parse().unwrap());
        server.way().kubernetes.cells.unreached.clear();
        operator.look_often(20).await;
        assert_eq!(uids(), before, "it does not know itself how far behind it is");
        server.way().kubernetes.cells.behind.clear();
        operator.settle().await.unwrap();
        assert_ne!(uids(), before);
    });
}

/// The new cell is removed from the spec for one reconciliation, so its PVCs are deleted while its pods still respond.
#[test]
fn no_cell_is_founded_on_volumes_that_are_about_to_go() {
    for looks in 1..10 {
        in_its_time(async {
            let mut operator = Operator::settled(r#"{"cells":1}"#).await;
            for (cells, looks) in [(2, looks), (1, 1), (2, 0)] {
                operator.wish(&json!({ "cells": cells }).to_string());
                operator.look_often(looks).await;
            }
            operator.settle().await.unwrap();
            assert_eq!(operator.server.way().kubernetes.cells.broken, Vec::<String>::new(), "after {looks} looks");
        });
    }
}

/// Kubernetes removes a PVC some time after its pod. Nothing can read it meanwhile, so no pod is started to inspect it.
#[test]
fn a_cell_that_was_taken_back_is_not_started_again_for_its_deleted_claims() {
    for looks in 1..5 {
        in_its_time(async {
            let mut operator = Operator::settled(r#"{"cells":1}"#).await;
            operator.server.way().kubernetes.api.claims_linger = true;
            operator.wish(r#"{"cells":2}"#);
            operator.look_often(looks).await;
            operator.wish(r#"{"cells":1}"#);
            operator.look_often(40).await;
            for _ in 0..3 {
                operator.look().await;
                let set = operator.server.way().kubernetes.api.get("statefulsets", "demo-c1").cloned().unwrap();
                assert_eq!(set["spec"]["replicas"], 0, "after {looks} looks");
            }
            operator.server.way().kubernetes.api.claims_linger = false;
            operator.settle().await.unwrap();
            operator.check().await.unwrap();
        });
    }
}

#[test]
fn what_a_late_write_makes_of_a_forgotten_cell_is_removed() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":2}"#).await;
        let late = operator.server.way().kubernetes.api.get("chatcells", "demo-c1").cloned().unwrap();
        operator.wish(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        operator.server.way().kubernetes.api.put("chatcells", "demo-c1", late);
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

/// On nodes without zones, nothing else keeps the replicas apart.
#[test]
fn replicas_avoid_the_nodes_of_their_own_cell_only() {
    in_its_time(async {
        let operator = Operator::settled(r#"{"cells":2}"#).await;
        let api = &operator.server.way().kubernetes.api;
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
fn replicas_that_answer_are_not_taken_for_hanging() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let unprobed = json!([{ "name": "cell", "image": "first", "imageID": "", "ready": false, "restartCount": 0, "started": false }]);
        for pod in ["demo-c0-0", "demo-c0-1", "demo-c0-2"] {
            let api = &mut operator.server.way().kubernetes.api;
            api.change("pods", pod, |pod| pod["status"]["containerStatuses"] = unprobed.clone());
        }
        operator.wish(r#"{"cells":1,"image":"next"}"#);
        operator.settle().await.unwrap();
        assert_eq!(operator.server.way().kubernetes.cells.broken, [""; 0]);
    });
}
