//! What `spec.podTemplate`, `spec.userIds` and `spec.storage.annotations` make of a cluster's objects.

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::cluster::build::claim_annotations::{of_template, patches};
use crate::cluster::build::objects::{CellSet, to_json};
use crate::cluster::build::pod;
use crate::cluster::validate::{Error, ValidatedSpec, validate_spec};

fn validated(spec: &Value) -> Result<ValidatedSpec, Error> {
    let cluster = json!({ "metadata": { "name": "demo", "uid": "uid-1" }, "spec": spec });
    validate_spec(&serde_json::from_value(cluster).unwrap(), "image", Timestamp::UNIX_EPOCH)
}

fn template(spec: &Value) -> Value {
    let set = CellSet { cell: "c7".parse().unwrap(), pods: 3, peers: 3, recovery: None, custody: <_>::default() };
    to_json(&pod::template(&validated(spec).unwrap(), &set))
}

fn pod_with(pod: &Value) -> Value {
    template(&json!({ "podTemplate": { "spec": pod } }))["spec"].take()
}

#[test]
fn an_empty_template_changes_nothing() {
    for empty in [json!({}), json!({ "metadata": { "creationTimestamp": null }, "spec": { "containers": [] } })] {
        assert_eq!(template(&json!({ "podTemplate": empty, "userIds": "Fixed" })), template(&json!({})));
    }
}

#[test]
fn a_template_adds_to_the_pod_and_keeps_the_rest() {
    let proxy = json!({ "name": "HTTPS_PROXY", "value": "http://proxy:3128" });
    let sidecar = json!({ "name": "agent", "image": "agent" });
    let merged = template(&json!({ "podTemplate": {
        "metadata": { "labels": { "team": "chat" } },
        "spec": {
            "priorityClassName": "high",
            "terminationGracePeriodSeconds": 600,
            "containers": [sidecar, { "name": "cell", "env": [proxy], "livenessProbe": { "failureThreshold": 9 } }],
            "topologySpreadConstraints": [{ "topologyKey": pod::ZONE_LABEL, "whenUnsatisfiable": "DoNotSchedule" }],
        },
    } }));

    let mut expected = template(&json!({}));
    expected["metadata"]["labels"]["team"] = json!("chat");
    let pod = &mut expected["spec"];
    pod["priorityClassName"] = json!("high");
    pod["terminationGracePeriodSeconds"] = json!(600);
    pod["topologySpreadConstraints"][0]["whenUnsatisfiable"] = json!("DoNotSchedule");
    pod["containers"][0]["livenessProbe"]["failureThreshold"] = json!(9);
    pod["containers"][0]["env"].as_array_mut().unwrap().push(proxy);
    pod["containers"].as_array_mut().unwrap().push(sidecar);
    assert_eq!(merged, expected);
}

#[test]
fn the_example_in_the_guide_is_accepted() {
    let page = include_str!("../../../../../docs/operations/pods.md");
    let example = page.split("```yaml\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    let merged = template(&to_json(&crds::from_yaml(example).unwrap().spec));
    assert_eq!(merged["spec"]["containers"].as_array().unwrap().len(), 2);
}

#[test]
fn what_would_break_a_cell_is_refused_by_name() {
    let pod = |pod: Value| json!({ "spec": pod });
    let cell = |field: &str, value: Value| pod(json!({ "containers": [{ "name": "cell", field: value }] }));
    for (template, path) in [
        (json!({ "metadata": { "name": "a" } }), "metadata.name"),
        (json!({ "metadata": { "labels": { "chatcells.dev/role": "a" } } }), "metadata.labels[chatcells.dev/role]"),
        (json!({ "metadata": { "labels": { "$patch": "replace" } } }), "metadata.labels[app.kubernetes.io/managed-by]"),
        (pod(json!({ "hostNetwork": true })), "spec.hostNetwork"),
        (pod(json!({ "dnsPolicy": "Default" })), "spec.dnsPolicy"),
        (pod(json!({ "terminationGracePeriodSeconds": 1 })), "spec.terminationGracePeriodSeconds"),
        (pod(json!({ "volumes": [{ "name": "data", "emptyDir": {} }] })), "spec.volumes[data]"),
        (pod(json!({ "volumes": [{ "name": "keys", "emptyDir": {} }] })), "spec.volumes[keys]"),
        (pod(json!({ "containers": null })), "spec.containers"),
        (pod(json!({ "containers": [{ "name": "chat", "env": [] }] })), "spec.containers[chat]"),
        (pod(json!({ "initContainers": [{ "name": "cell", "image": "a" }] })), "spec.initContainers[cell]"),
        (
            pod(json!({ "containers": [{ "name": "a", "image": "a", "ports": [{ "containerPort": 9090 }] }] })),
            "spec.containers[a].ports[9090]",
        ),
        (cell("image", json!("a")), "spec.containers[cell].image"),
        (cell("args", json!(["--log=debug"])), "spec.containers[cell].args"),
        (cell("lifecycle", Value::Null), "spec.containers[cell].lifecycle.preStop"),
        (cell("readinessProbe", json!({ "exec": {} })), "spec.containers[cell].readinessProbe.exec"),
        (cell("env", json!([{ "name": "SEEDS", "value": "" }])), "spec.containers[cell].env[SEEDS]"),
        (
            cell("volumeMounts", json!([{ "name": "a", "mountPath": "/data/replica" }])),
            "spec.containers[cell].volumeMounts[/data/replica]",
        ),
    ] {
        let error = validated(&json!({ "podTemplate": template })).unwrap_err().to_string();
        assert!(error.starts_with(&format!("spec.podTemplate.{path} is refused: ")), "{error}");
    }
}

#[test]
fn the_platform_may_assign_the_user_and_the_keys_stay_readable() {
    let pod = template(&json!({ "userIds": "Platform" }))["spec"].take();
    for field in ["runAsUser", "runAsGroup", "fsGroup"] {
        assert_eq!(pod["securityContext"].get(field), None, "{field}");
    }
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
    assert_eq!(pod["volumes"][0]["secret"]["defaultMode"], 0o444);
}

#[test]
fn the_group_of_the_volume_follows_the_user_unless_it_is_chosen() {
    let group = |context: Value| pod_with(&json!({ "securityContext": context }))["securityContext"]["fsGroup"].take();
    assert_eq!(group(json!({ "runAsUser": 1234 })), 1234);
    assert_eq!(group(json!({ "runAsUser": 1234, "fsGroup": 7 })), 7);
}

#[test]
fn claims_gain_and_lose_only_the_annotations_of_the_spec() {
    let spec = |annotations: Value| validated(&json!({ "storage": { "annotations": annotations } }));
    let (before, after) = (spec(json!({ "a": "1", "b": "1" })).unwrap(), spec(json!({ "b": "2" })).unwrap());
    let mut annotations = of_template(&before).unwrap();
    annotations.insert("foreign".into(), "stays".into());
    let metadata = json!({ "name": "data-demo-c0-0", "uid": "u", "annotations": annotations });
    let claims: [PersistentVolumeClaim; 1] = [serde_json::from_value(json!({ "metadata": metadata })).unwrap()];
    let changes =
        |spec: &ValidatedSpec| patches(spec, &claims).pop().map(|of| of.patch["metadata"]["annotations"].clone());

    let managed = "chatcells.dev/managed-annotations";
    assert_eq!(changes(&before), None);
    assert_eq!(changes(&after), Some(json!({ "a": null, "b": "2", managed: "b" })));
    assert_eq!(changes(&spec(json!({})).unwrap()), Some(json!({ "a": null, "b": null, managed: null })));
    assert!(spec(json!({ "pv.kubernetes.io/bind-completed": "no" })).is_err());
}
