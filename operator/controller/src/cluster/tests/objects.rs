//! The objects that the operator builds, compared with those of release 0.1.0.
//!
//! `minimal.json` and `full.json` each hold a spec and the objects that the `json!` builders of 0.1.0 sent for it,
//! without the drift annotation. Do not edit them: a different pod template restarts all pods when the operator is
//! upgraded, and again when it is rolled back.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::cluster::build::changes::state_config_map;
use crate::cluster::build::flags::replica_flags;
use crate::cluster::build::objects::{CellSet, chat_cell, of_cell, of_cluster, to_json};
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::validate::{ValidatedSpec, validate_spec};

const MINIMAL: &str = include_str!("minimal.json");
const FULL: &str = include_str!("full.json");

/// From `cell --help` of release 0.1.0. Never add to this list.
const FLAGS_OF_0_1_0: &str = "\
    --cluster --cell --incarnation --recover --recover-claims --replica --data --client --peer --admin --metrics \
    --peers --seeds --peer-token --token-key --token-jwks --token-issuer --token-audience --sign-in --push \
    --tls-certificate --tls-key --connections-max --user-connections-max --user-rate --conversation-rate \
    --address-rate --origins --move-rate-mb --keep-direct-days --keep-group-days --heartbeat-ms --log \
    --log-format --die-with-parent";

fn validated(spec: &Value) -> ValidatedSpec {
    let cluster = json!({ "metadata": { "name": "demo", "uid": "uid-1" }, "spec": spec });
    validate_spec(&serde_json::from_value(cluster).unwrap(), "image", Timestamp::UNIX_EPOCH).unwrap()
}

struct Fixture {
    expected: Value,
    spec: ValidatedSpec,
    cluster_state: ClusterState,
    set: CellSet,
}

fn fixture(text: &str) -> Fixture {
    let expected: Value = serde_json::from_str(text).unwrap();
    let spec = validated(&expected["spec"]);
    let map: ConfigMap = serde_json::from_value(expected["record"].clone()).unwrap();
    let cluster_state = ClusterState::read(Some(&map)).unwrap();
    let (pods, recovery) = (spec.desired.replicas.get(), cluster_state.recoveries.values().next().cloned());
    let set = CellSet { cell: "c0".parse().unwrap(), pods, peers: pods, recovery, custody: <_>::default() };
    Fixture { expected, spec, cluster_state, set }
}

#[test]
fn the_objects_are_those_of_the_first_release() {
    for Fixture { expected, spec, cluster_state, set } in [MINIMAL, FULL].map(fixture) {
        let built = [of_cluster(&spec), of_cell(&spec, &set), vec![chat_cell(&spec, &set.cell)]].concat();
        let objects = expected["objects"].as_array().unwrap();
        assert_eq!(built.len(), objects.len());
        for (built, object) in built.iter().zip(objects) {
            let mut object = object.clone();
            // Headless Services have since declared more ports, which restarts nothing.
            if object["spec"]["clusterIP"] == "None" {
                object["spec"]["ports"] = built["spec"]["ports"].clone();
            }
            assert_eq!(*built, object);
        }
        assert_eq!(to_json(&state_config_map(&spec, &cluster_state)), expected["record"]);
    }
}

#[test]
fn a_replica_gets_only_flags_that_the_first_release_knows() {
    let known: BTreeSet<&str> = FLAGS_OF_0_1_0.split_whitespace().collect();
    for Fixture { spec, set, .. } in [MINIMAL, FULL].map(fixture) {
        for flag in replica_flags(&spec, &set) {
            let (name, _) = flag.split_once('=').unwrap();
            assert!(known.contains(name), "a 0.1.0 replica exits on {name}: use an environment variable or a file");
        }
    }
}

#[test]
fn cpu_is_limited_only_if_the_spec_says_so() {
    let limits = |resources: Value| {
        let set = CellSet { cell: "c0".parse().unwrap(), pods: 1, peers: 1, recovery: None, custody: <_>::default() };
        let stateful = of_cell(&validated(&json!({ "resources": resources })), &set).pop().unwrap();
        stateful["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"].clone()
    };
    assert_eq!(limits(json!({})), json!({ "memory": "1Gi" }));
    assert_eq!(limits(json!({ "cpuLimit": "4" })), json!({ "cpu": "4", "memory": "1Gi" }));
}

#[test]
fn clients_from_outside_keep_their_addresses_where_those_are_limited() {
    let policy = |kind: &str, limits: Value| {
        let objects = of_cluster(&validated(&json!({ "gateway": { "type": kind }, "limits": limits })));
        let gateway = objects.into_iter().find(|object| object["kind"] == "Service").unwrap();
        gateway["spec"]["externalTrafficPolicy"].clone()
    };
    let limited = || json!({ "addressRate": 100 });
    assert_eq!(policy("LoadBalancer", limited()), "Local");
    assert_eq!(policy("NodePort", limited()), "Local");
    assert_eq!(policy("ClusterIP", limited()), Value::Null, "Kubernetes would refuse it");
    assert_eq!(policy("LoadBalancer", json!({})), Value::Null);
}

fn objects_for(spec: &Value) -> Vec<Value> {
    let (spec, set) = (
        validated(spec),
        CellSet { cell: "c0".parse().unwrap(), pods: 1, peers: 1, recovery: None, custody: <_>::default() },
    );
    [of_cluster(&spec), of_cell(&spec, &set)].concat()
}

fn template_for(spec: &Value) -> Value {
    objects_for(spec).pop().unwrap()["spec"]["template"].take()
}

fn variable(template: &Value, name: &str) -> Value {
    let all = template["spec"]["containers"][0]["env"].as_array().unwrap();
    all.iter().find(|variable| variable["name"] == name).map_or(Value::Null, |variable| variable["value"].clone())
}

#[test]
fn replicas_get_the_key_of_their_store() {
    let bucket = template_for(&json!({ "backup": { "store": "s3://bucket/chat", "secret": "mine" } }));
    assert_eq!(variable(&bucket, "CHATCELLS_BACKUP_STORE"), "s3://bucket/chat");
    assert_eq!(variable(&bucket, "CHATCELLS_BACKUP_KEY_FILE"), "/backup/backup.key");
    let volume = json!({ "name": "backup", "secret": { "secretName": "mine", "defaultMode": 0o440 } });
    assert_eq!(bucket["spec"]["volumes"][1], volume);

    let cells = template_for(&json!({ "backup": { "store": "cells" } }));
    assert_eq!(variable(&cells, "CHATCELLS_BACKUP_KEY_FILE"), "/keys/backup-key");
    assert_eq!(template_for(&json!({ "backup": { "store": "none" } })), template_for(&json!({})));
}

#[test]
fn a_folder_is_no_store_on_kubernetes() {
    let spec = json!({ "backup": { "store": "file:///backups", "secret": "mine" } });
    let cluster = serde_json::from_value(json!({ "metadata": { "name": "demo" }, "spec": spec })).unwrap();
    let error = validate_spec(&cluster, "image", Timestamp::UNIX_EPOCH).unwrap_err().to_string();
    assert!(error.contains("backup.store"), "{error}");
}

#[test]
fn a_role_annotates_the_service_account_and_replaces_the_pods() {
    let with_role = |role: &str| json!({ "serviceAccount": { "annotations": { "eks.amazonaws.com/role-arn": role } } });
    assert_eq!(objects_for(&with_role("one"))[0]["metadata"]["annotations"]["eks.amazonaws.com/role-arn"], "one");
    assert_ne!(template_for(&with_role("one")), template_for(&with_role("two")));
}
