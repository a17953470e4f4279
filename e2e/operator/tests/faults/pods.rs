//! What a `ChatCluster` says of its pods and their volumes.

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
