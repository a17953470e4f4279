//! Settings that no other scenario uses. Kubernetes must accept all resulting objects, and return them unchanged.

use anyhow::ensure;
use e2e_kube::Cluster;
use serde_json::json;
use tokio::time::timeout;

use crate::refusals::{chat_cluster, refusal};
use crate::runbook::delete_cluster;
use crate::{HEAL_LIMIT, patch_spec_of};

const CHAT: &str = "fancy";

pub(crate) async fn samples_are_valid(cluster: &Cluster) -> anyhow::Result<()> {
    // Uses a namespace in which no cluster has the samples' names.
    cluster.kubectl("create --dry-run=server -n default -f charts/chatcells/samples").await.map(drop)
}

pub(crate) async fn remaining_settings(cluster: &Cluster) -> anyhow::Result<()> {
    let spec = json!({
        "replicas": 1,
        "resources": { "cpu": "50m", "memory": "256Mi" },
        "storage": { "size": "1Gi", "whenScaled": "Retain" },
        "placement": {
            "nodeSelector": { "kubernetes.io/os": "linux" },
            "tolerations": [{ "key": "chat", "operator": "Equal", "value": "", "effect": "NoSchedule" }],
        },
        "gateway": { "type": "LoadBalancer", "annotations": { "example.com/empty": "" }, "drainRate": 5000 },
        // A provider that does not answer.
        "tokens": { "jwksUrl": "https://127.0.0.1:9/jwks.json", "issuer": "https://id.example", "audience": "chat" },
        "origins": ["https://app.example"],
        "limits": {
            "connectionsMax": 1000, "moveRateMb": 10, "userConnectionsMax": 5, "userRate": 10, "conversationRate": 50, "addressRate": 100,
        },
        "retention": { "directDays": 400, "groupDays": 40 },
        "windows": [{ "days": ["Sat"], "fromHour": 2, "hours": 4 }],
        "updates": "manual",
    });
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, &spec.to_string())).await?;
    wait_for(cluster, "condition=Ready").await?;

    patch_spec_of(cluster, CHAT, r#"{"image":"docker.io/chatcells/cell:next"}"#).await?;
    wait_progress_reason(cluster, "UpdatesWait").await?;
    wait_for(cluster, "condition=Ready").await?;

    patch_spec_of(cluster, CHAT, r#"{"paused":true}"#).await?;
    refusal(cluster.chatctl(&format!("scale 2 -c {CHAT}")).await, "is paused")?;
    let generation = cluster.get(&format!("chatcluster {CHAT}")).await?["metadata"]["generation"].clone();
    wait_for(cluster, &format!("jsonpath={{.status.observedGeneration}}={generation}")).await?;
    wait_progress_reason(cluster, "Paused").await?;
    timeout(HEAL_LIMIT, cluster.chatctl(&format!("rebalance --dry-run -c {CHAT}"))).await??;
    let sets = cluster.kubectl(&format!("get statefulsets -l chatcells.dev/cluster={CHAT} -o name")).await?;
    ensure!(sets.lines().count() == 1, "it was changed while it was paused: {sets}");
    delete_cluster(cluster, CHAT).await
}

async fn wait_progress_reason(cluster: &Cluster, reason: &str) -> anyhow::Result<()> {
    wait_for(cluster, &format!(r#"jsonpath={{.status.conditions[?(@.type=="Progressing")].reason}}={reason}"#)).await
}

async fn wait_for(cluster: &Cluster, what: &str) -> anyhow::Result<()> {
    cluster.kubectl(&format!("wait chatcluster/{CHAT} --for={what} --timeout=60s")).await.map(drop)
}
