//! The optional network objects follow the spec, and an administrator's own objects stay.

use serde_json::json;

use crate::lifecycle::{Operator, with_paused_time};

const KINDS: [&str; 3] = ["ingresses", "httproutes", "networkpolicies"];

fn existing(operator: &Operator) -> Vec<&'static str> {
    let state = operator.server.state();
    KINDS.into_iter().filter(|kind| state.kubernetes.api.get(kind, "demo").is_some()).collect()
}

#[test]
fn routes_and_the_policy_come_and_go_with_the_spec() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        assert_eq!(existing(&operator), ["networkpolicies"]);
        let gateway = json!({ "ingress": {}, "httpRoute": { "parentRefs": [{ "name": "public" }] } });
        operator
            .apply_spec(&json!({ "cells": 1, "gateway": gateway, "networkPolicy": { "enabled": false } }).to_string());
        operator.settle().await.unwrap();
        assert_eq!(existing(&operator), ["ingresses", "httproutes"]);
        operator.apply_spec(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        assert_eq!(existing(&operator), ["networkpolicies"]);
    });
}

#[test]
fn an_ingress_that_the_operator_did_not_create_stays() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let metadata = json!({ "labels": { "chatcells.dev/cluster": "demo" } });
        let own = json!({ "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata });
        operator.server.state().kubernetes.api.put("ingresses", "demo", own);
        operator.settle().await.unwrap();
        assert_eq!(existing(&operator), ["ingresses", "networkpolicies"]);
    });
}
