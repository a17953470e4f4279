//! Customized pods: quantities, PVC annotations, `spec.podTemplate`, another user ID, and a sidecar that fails.

use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, until};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::HEAL_LIMIT;
use crate::refusals::{chat_cluster, refusal};
use crate::runbook::{delete_cluster, wait_condition_of};

const CHAT: &str = "custom";

/// As OpenShift would assign it.
const USER: u32 = 1_000_680_000;

/// A rolling update that is not paused takes the next pod within this time.
const PAUSED_FOR: Duration = Duration::from_secs(6);

pub(crate) async fn pod_template(cluster: &Cluster) -> anyhow::Result<()> {
    let mut spec = json!({
        "resources": { "requests": { "cpu": 0.05, "memory": "0.25Gi" }, "limits": { "cpu": 2, "memory": "400M" } },
        "storage": { "size": "1G", "annotations": { "example.com/first": "1" } },
    });
    converge(cluster, &spec).await?;
    for pod in list(cluster, "pods").await? {
        let resources = &pod["spec"]["containers"][0]["resources"];
        let expected =
            json!({ "requests": { "cpu": "50m", "memory": "256Mi" }, "limits": { "cpu": "2", "memory": "400M" } });
        ensure!(*resources == expected, "unexpected resources: {resources}");
    }
    pvcs_change_without_a_restart(cluster, &mut spec).await?;

    let load = Load::on(cluster, CHAT, "custom").await?;
    let customized = template_is_rolled_out(cluster, spec.clone()).await?;
    typo_is_refused(cluster, customized.clone()).await?;
    failing_sidecar_costs_one_pod(cluster, customized).await?;
    converge(cluster, &spec).await?;
    for pod in list(cluster, "pods").await? {
        let is_plain = pod["spec"]["containers"][1].is_null() && pod["spec"]["securityContext"]["runAsUser"] == 65532;
        ensure!(is_plain, "a pod is still customized: {}", pod["spec"]);
    }
    load.finish().await?;
    cluster.kubectl("delete priorityclass custom-chat").await?;
    delete_cluster(cluster, CHAT).await
}

async fn pvcs_change_without_a_restart(cluster: &Cluster, spec: &mut Value) -> anyhow::Result<()> {
    let uids = format!("get pods -l chatcells.dev/cluster={CHAT} -o jsonpath={{.items[*].metadata.uid}}");
    let before = cluster.kubectl(&uids).await?;
    spec["storage"] = json!({ "size": 2_000_000_000, "annotations": { "example.com/second": "2" } });
    converge(cluster, spec).await?;
    for claim in list(cluster, "pvc").await? {
        let annotations = &claim["metadata"]["annotations"];
        let is_current = annotations["example.com/first"].is_null() && annotations["example.com/second"] == "2";
        ensure!(is_current && claim["spec"]["resources"]["requests"]["storage"] == "2G", "outdated PVC: {claim}");
    }
    ensure!(cluster.kubectl(&uids).await? == before, "a change of the PVCs restarted a pod");
    refusal(apply(cluster, &json!({ "storage": { "size": "1.5Gi" } })).await, "volumes cannot shrink").map(drop)
}

/// Returns the new spec.
async fn template_is_rolled_out(cluster: &Cluster, mut spec: Value) -> anyhow::Result<Value> {
    cluster.kubectl("create priorityclass custom-chat --value=1000").await?;
    spec["logLevel"] = json!("warn");
    spec["userIds"] = json!("Platform");
    spec["podTemplate"] = json!({
        "metadata": { "labels": { "team": "chat" }, "annotations": { "example.com/owner": "chat" } },
        "spec": {
            "priorityClassName": "custom-chat",
            "securityContext": { "runAsUser": USER, "runAsGroup": 0, "fsGroup": USER },
            "volumes": [{ "name": "shared", "emptyDir": {} }],
            "initContainers": [shell("setup", "id -u >/shared/user")],
            "containers": [
                shell("agent", "cat /shared/user; trap 'exit 0' TERM; while :; do sleep 1; done"),
                { "name": "cell", "env": [{ "name": "HTTPS_PROXY", "value": "http://127.0.0.1:9" }] },
            ],
        },
    });
    converge(cluster, &spec).await?;
    for pod in list(cluster, "pods").await? {
        let name = pod["metadata"]["name"].as_str().context("a pod has no name")?;
        let has_proxy = pod["spec"]["containers"][0]["env"].to_string().contains("HTTPS_PROXY");
        let is_merged = has_proxy && pod["spec"]["priority"] == 1000 && pod["metadata"]["labels"]["team"] == "chat";
        ensure!(is_merged, "the template is not merged: {pod}");
        let user = cluster.kubectl(&format!("logs {name} -c agent")).await?;
        ensure!(user.trim() == USER.to_string(), "{name} runs as {user}");
        let log = cluster.kubectl(&format!("logs {name} -c cell")).await?;
        ensure!(!log.contains(r#""INFO""#), "{name} ignores spec.logLevel: {log}");
    }
    Ok(spec)
}

async fn typo_is_refused(cluster: &Cluster, mut spec: Value) -> anyhow::Result<()> {
    spec["podTemplate"]["spec"]["priorityClasName"] = json!("custom-chat");
    apply(cluster, &spec).await?;
    let message = wait_condition_of(cluster, CHAT, "Blocked", "InvalidSpec").await?;
    ensure!(message.contains("spec.podTemplate.spec.priorityClasName"), "the typo is not named: {message}");
    Ok(())
}

async fn failing_sidecar_costs_one_pod(cluster: &Cluster, mut spec: Value) -> anyhow::Result<()> {
    spec["podTemplate"]["spec"]["containers"][0] = shell("broken", "exit 1");
    apply(cluster, &spec).await?;
    let message = wait_condition_of(cluster, CHAT, "Degraded", "SidecarFailing").await?;
    ensure!(message.contains("container broken"), "the sidecar is not named: {message}");
    sleep(PAUSED_FOR).await;
    let pods = list(cluster, "pods").await?;
    let broken = pods.iter().filter(|pod| pod["spec"]["containers"][1]["name"] == "broken").count();
    ensure!(broken == 1, "the rolling update gave the failing sidecar to {broken} pods");
    wait_condition_of(cluster, CHAT, "Available", "Serving").await.map(drop)
}

/// A container that meets the `restricted` Pod Security Standard.
fn shell(name: &str, script: &str) -> Value {
    json!({
        "name": name,
        "image": "docker.io/local/busybox:1",
        "command": ["/bin/sh", "-c", script],
        "volumeMounts": [{ "name": "shared", "mountPath": "/shared" }],
        "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
    })
}

async fn apply(cluster: &Cluster, spec: &Value) -> anyhow::Result<String> {
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, &spec.to_string())).await
}

async fn converge(cluster: &Cluster, spec: &Value) -> anyhow::Result<()> {
    apply(cluster, spec).await?;
    until("the cluster matches its spec", HEAL_LIMIT, async || {
        let chat = cluster.get(&format!("chatcluster {CHAT}")).await?;
        let status = &chat["status"];
        let mut conditions = status["conditions"].as_array().into_iter().flatten();
        let is_ready = conditions.any(|one| one["type"] == "Ready" && one["status"] == "True");
        ensure!(is_ready && status["observedGeneration"] == chat["metadata"]["generation"], "{status}");
        Ok(true)
    })
    .await
    .map(drop)
}

/// The object of this kind of each replica.
async fn list(cluster: &Cluster, kind: &str) -> anyhow::Result<Vec<Value>> {
    let list = cluster.get(&format!("{kind} -l chatcells.dev/cluster={CHAT}")).await?;
    let items = list["items"].as_array().cloned().unwrap_or_default();
    ensure!(items.len() == 3, "expected 3 {kind}, found {}", items.len());
    Ok(items)
}
