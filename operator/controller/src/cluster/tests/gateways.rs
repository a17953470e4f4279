//! The gateways' pod template, compared with that of the replicas.

use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::cluster::build::network::tests::validated;
use crate::cluster::build::objects::{CellSet, of_cell, of_cluster, to_json};
use crate::cluster::build::pod::{gateway_template, template};
use crate::cluster::validate::validate_spec;

fn set() -> CellSet {
    CellSet { cell: "c0".parse().unwrap(), pods: 3, peers: 3, recovery: None, custody: <_>::default() }
}

fn names(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|item| item["name"].as_str().unwrap()).collect()
}

#[test]
fn a_gateway_has_the_security_probes_and_client_secrets_of_a_replica_and_nothing_of_its_storage() {
    let spec = validated(&json!({
        "gateway": { "replicas": 2, "tlsSecret": "tls", "resources": { "memory": "4Gi" } },
        "api": { "enabled": true },
        "backup": { "store": "s3://bucket/chat", "secret": "mine" },
        "podTemplate": { "spec": { "priorityClassName": "chat" } },
    }));
    let (gateway, replica) = (to_json(&gateway_template(&spec)), to_json(&template(&spec, &set())));
    for field in ["securityContext", "serviceAccountName", "terminationGracePeriodSeconds", "priorityClassName"] {
        assert_eq!(gateway["spec"].get(field).unwrap(), &replica["spec"][field], "{field}");
    }
    let (container, of_replica) = (&gateway["spec"]["containers"][0], &replica["spec"]["containers"][0]);
    for field in ["image", "securityContext", "lifecycle", "startupProbe", "readinessProbe", "livenessProbe"] {
        assert_eq!(container.get(field).unwrap(), &of_replica[field], "{field}");
    }
    assert_eq!(names(&gateway["spec"]["volumes"]), ["keys", "tls"]);
    assert_eq!(names(&container["volumeMounts"]), ["keys", "tls"]);
    assert_eq!(names(&container["ports"]), ["chat", "admin", "metrics"]);
    assert_eq!(names(&container["env"]), ["GATEWAY_NAME", "SEEDS"]);
    assert_eq!(
        (&container["args"][0], &container["resources"]["limits"]["memory"]),
        (&"gateway".into(), &"4Gi".into())
    );
}

#[test]
fn a_sidecar_that_mounts_the_data_volume_gets_an_empty_one() {
    let sidecar = json!({ "name": "du", "image": "du", "volumeMounts": [{ "name": "data", "mountPath": "/data" }] });
    let spec = validated(&json!({ "podTemplate": { "spec": { "containers": [sidecar] } } }));
    assert_eq!(to_json(&gateway_template(&spec))["spec"]["volumes"][1], json!({ "name": "data", "emptyDir": {} }));
}

#[test]
fn gateway_settings_change_no_object_of_the_replicas() {
    let objects = |spec: Value| [of_cluster(&validated(&spec)), of_cell(&validated(&spec), &set())];
    assert_eq!(objects(json!({ "gateway": { "replicas": 2, "resources": { "cpu": 2 } } })), objects(json!({})));
}

#[test]
fn impossible_gateway_resources_are_refused_by_name() {
    let spec = json!({ "gateway": { "resources": { "cpu": 2, "cpuLimit": 1 } } });
    let cluster = serde_json::from_value(json!({ "metadata": { "name": "demo" }, "spec": spec })).unwrap();
    let error = validate_spec(&cluster, "image", Timestamp::UNIX_EPOCH).unwrap_err().to_string();
    assert_eq!(error, "spec.gateway.resources: the cpu request 2 exceeds the limit 1");
}
