//! The status, events, logs and pod labels reflect the actual state. Each scenario has a small cluster of its own.

use std::collections::BTreeSet;

use anyhow::ensure;
use e2e_kube::{Cluster, Load, until};
use serde_json::{Value, json};

use crate::refusals::{chat_cluster, refusal};
use crate::runbook::{delete_cluster, wait_condition_of};
use crate::{HEAL_LIMIT, patch_spec_of, wait_settled};

const OPERATOR: &str = "app.kubernetes.io/name=chatcells-operator";

pub(crate) async fn a_stale_status_is_noticed(cluster: &Cluster) -> anyhow::Result<()> {
    wait_settled(cluster).await?;
    cluster.chatctl("status -c demo").await?;
    let replicas = cluster.get("deployment chatcells-operator").await?["spec"]["replicas"].clone();
    cluster.kubectl("scale deployment chatcells-operator --replicas=0").await?;
    let noticed = until("the plugin notices that the operator is gone", HEAL_LIMIT, async || {
        refusal(cluster.chatctl("status -c demo").await, "status is stale: no operator is running").map(|_| true)
    })
    .await;
    cluster.kubectl(&format!("scale deployment chatcells-operator --replicas={replicas}")).await?;
    noticed?;
    cluster.kubectl("rollout status deployment chatcells-operator --timeout=90s").await?;
    until("the status is current again", HEAL_LIMIT, async || cluster.chatctl("status -c demo").await.map(|_| true))
        .await
        .map(drop)
}

pub(crate) async fn a_wrong_image_is_named(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "typo";
    let spec = r#"{"replicas":1,"resources":{"cpu":"50m"},"image":"localhost/no-such-image:1"}"#;
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, spec)).await?;
    let why = wait_condition_of(cluster, CHAT, "Blocked", "ReplicaFailed").await?;
    ensure!(why.contains("localhost/no-such-image:1 cannot be pulled"), "the image is not named: {why}");
    patch_spec_of(cluster, CHAT, r#"{"image":null}"#).await?;
    becomes_ready(cluster, CHAT).await?;
    let table = cluster.kubectl(&format!("get chatcluster {CHAT}")).await?;
    ensure!(table.contains("BACKUP") && table.contains("Off"), "the table does not show the backup: {table}");
    delete_cluster(cluster, CHAT).await
}

/// The quota is full throughout, so each new pod fits only into the room of its predecessor.
pub(crate) async fn a_rolling_update_is_labelled_logged_and_no_warning(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "rolling";
    create(cluster, CHAT).await?;
    labels_are_current(cluster, CHAT, env!("CARGO_PKG_VERSION")).await?;
    let load = Load::on(cluster, CHAT, "truth").await?;
    fill_quota(cluster, "count/pods").await?;
    let (before, earlier) = (uids(cluster, CHAT).await?, events(cluster, CHAT).await?);
    patch_spec_of(cluster, CHAT, r#"{"image":"docker.io/chatcells/cell:next"}"#).await?;
    labels_are_current(cluster, CHAT, "next").await?;
    becomes_ready(cluster, CHAT).await?;
    cluster.kubectl("delete quota/full").await?;
    load.finish().await?;
    ensure!(uids(cluster, CHAT).await?.is_disjoint(&before), "a pod was not replaced");

    let mut new = events(cluster, CHAT).await?;
    new.retain(|event| earlier.iter().all(|old| old["metadata"]["name"] != event["metadata"]["name"]));
    // Where the scheduler places a new pod is not planned.
    new.retain(|event| event["action"] != "Fragile");
    let lines: Vec<String> = new.iter().map(|it| format!("{} {}: {}", it["type"], it["reason"], it["note"])).collect();
    ensure!(new.iter().all(|event| event["type"] == "Normal"), "a planned restart is a warning: {lines:#?}");
    ensure!(lines.iter().collect::<BTreeSet<_>>().len() == lines.len(), "an event is duplicated: {lines:#?}");

    let log = cluster.kubectl(&format!("logs -l {OPERATOR} --tail=-1")).await?;
    let entries =
        log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()).map(|it| it["fields"].clone());
    let restarts: Vec<Value> = entries.filter(|it| it["cluster"] == CHAT && it["action"] == "RestartReplica").collect();
    let mut objects: Vec<&str> = restarts.iter().filter_map(|it| it["object"].as_str()).collect();
    objects.sort_unstable();
    ensure!(objects == ["c0-0", "c0-1", "c0-2"], "each restart is logged once: {restarts:#?}");
    ensure!(restarts.iter().all(|it| it["reason"].to_string().contains("outdated")), "no reason: {restarts:#?}");
    delete_cluster(cluster, CHAT).await
}

pub(crate) async fn a_refused_pod_is_reported_and_no_replica_is_evicted_for_it(
    cluster: &Cluster,
) -> anyhow::Result<()> {
    const CHAT: &str = "refused";
    create(cluster, CHAT).await?;
    let before = uids(cluster, CHAT).await?;
    fill_quota(cluster, "requests.memory").await?;
    patch_spec_of(cluster, CHAT, r#"{"resources":{"memory":"320Mi"}}"#).await?;
    let why = wait_condition_of(cluster, CHAT, "Blocked", "PodRefused").await?;
    ensure!(why.contains("is not restarted") && why.contains("exceeded quota: full"), "{why}");
    wait_condition_of(cluster, CHAT, "Available", "Serving").await?;
    ensure!(uids(cluster, CHAT).await? == before, "a replica was evicted");

    cluster.kubectl(&format!("delete pod {CHAT}-c0-1")).await?;
    let why = wait_condition_of(cluster, CHAT, "Degraded", "PodRefused").await?;
    ensure!(why.contains("refused-c0-1 cannot be created") && why.contains("exceeded quota: full"), "{why}");
    refusal(cluster.chatctl(&format!("status -c {CHAT}")).await, "exceeded quota: full")?;

    // A LimitRange is an admission rule that no old pod influences.
    let limits = json!({ "limits": [{ "type": "Container", "max": { "memory": "400Mi" } }] });
    let rule = json!({ "apiVersion": "v1", "kind": "LimitRange", "metadata": { "name": "small" }, "spec": limits });
    cluster.kubectl_with("apply -f -", &rule.to_string()).await?;
    cluster.kubectl("delete quota/full").await?;
    becomes_ready(cluster, CHAT).await?;
    let before = uids(cluster, CHAT).await?;
    patch_spec_of(cluster, CHAT, r#"{"resources":{"memory":"512Mi"}}"#).await?;
    let why = wait_condition_of(cluster, CHAT, "Blocked", "PodRefused").await?;
    ensure!(why.contains("maximum memory usage per Container is 400Mi"), "{why}");
    ensure!(uids(cluster, CHAT).await? == before, "a replica was evicted");
    delete_cluster(cluster, CHAT).await?;
    cluster.kubectl("delete limitrange/small").await.map(drop)
}

pub(crate) async fn available_stays_current_while_blocked(cluster: &Cluster) -> anyhow::Result<()> {
    const CHAT: &str = "blocked";
    create(cluster, CHAT).await?;
    patch_spec_of(cluster, CHAT, r#"{"backup":{"store":"s3://bucket/chat","secret":"missing"}}"#).await?;
    wait_condition_of(cluster, CHAT, "Blocked", "BackupSecretUnusable").await?;
    // The quota keeps the pods from coming back.
    cluster.kubectl("create quota full --hard=count/pods=0").await?;
    cluster.kubectl("wait quota/full --for=jsonpath={.status.used} --timeout=60s").await?;
    cluster.kubectl(&format!("delete pod {CHAT}-c0-0 {CHAT}-c0-1")).await?;
    let noticed =
        cluster.kubectl(&format!("wait chatcluster/{CHAT} --for=condition=Available=False --timeout=30s")).await;
    cluster.kubectl("delete quota/full").await?;
    noticed?;
    wait_condition_of(cluster, CHAT, "Available", "Serving").await?;
    wait_condition_of(cluster, CHAT, "Blocked", "BackupSecretUnusable").await?;
    delete_cluster(cluster, CHAT).await
}

async fn create(cluster: &Cluster, chat: &str) -> anyhow::Result<()> {
    let spec = json!({
        "resources": { "cpu": "50m", "memory": "256Mi" },
        "storage": { "size": "1Gi" },
    });
    cluster.kubectl_with("apply -f -", &chat_cluster(chat, &spec.to_string())).await?;
    becomes_ready(cluster, chat).await
}

async fn becomes_ready(cluster: &Cluster, chat: &str) -> anyhow::Result<()> {
    cluster.kubectl(&format!("wait chatcluster/{chat} --for=condition=Ready --timeout=150s")).await.map(drop)
}

/// Creates the quota `full`, which allows exactly as much of a resource as the namespace uses.
async fn fill_quota(cluster: &Cluster, resource: &str) -> anyhow::Result<()> {
    cluster.kubectl(&format!("create quota full --hard={resource}=1T")).await?;
    cluster.kubectl("wait quota/full --for=jsonpath={.status.used} --timeout=60s").await?;
    let used = cluster.get("quota full").await?["status"]["used"].clone();
    cluster.kubectl(&format!("patch quota full --type=merge -p {}", json!({ "spec": { "hard": used } }))).await?;
    until("the quota is full", HEAL_LIMIT, async || Ok(cluster.get("quota full").await?["status"]["hard"] == used))
        .await
        .map(drop)
}

async fn labels_are_current(cluster: &Cluster, chat: &str, version: &str) -> anyhow::Result<()> {
    let ours = format!(
        "app.kubernetes.io/instance={chat},app.kubernetes.io/component=cell,app.kubernetes.io/version={version}"
    );
    until("all pods have their labels, and one is the leader", HEAL_LIMIT * 2, async || {
        let with =
            async |role: &str| cluster.kubectl(&format!("get pods -l {ours},chatcells.dev/role={role} -o name")).await;
        let (leaders, followers) = (with("leader").await?, with("follower").await?);
        let status = cluster.get(&format!("chatcluster {chat}")).await?["status"].clone();
        let leader = format!("pod/{chat}-{}", status["members"][0]["leader"].as_str().unwrap_or_default());
        ensure!(leaders.trim() == leader && followers.lines().count() == 2, "{leaders} leads {followers}: {status}");
        Ok(true)
    })
    .await
    .map(drop)
}

async fn uids(cluster: &Cluster, chat: &str) -> anyhow::Result<BTreeSet<String>> {
    let line = format!("get pods -l chatcells.dev/cluster={chat} -o jsonpath={{.items[*].metadata.uid}}");
    Ok(cluster.kubectl(&line).await?.split_whitespace().map(str::to_owned).collect())
}

async fn events(cluster: &Cluster, chat: &str) -> anyhow::Result<Vec<Value>> {
    let selector = format!("regarding.kind=ChatCluster,regarding.name={chat}");
    let events = cluster.get(&format!("events.v1.events.k8s.io --field-selector={selector}")).await?;
    Ok(events["items"].as_array().cloned().unwrap_or_default())
}
