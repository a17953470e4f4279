//! Volumes whose size is enforced, and that run out of space.

use anyhow::ensure;
use e2e_kube::{Cluster, Load, until};

use crate::refusals::chat_cluster;
use crate::runbook::{delete_cluster, wait_condition_of};
use crate::{HEAL_LIMIT, patch_spec_of};

const CHAT: &str = "tight";

/// Uses a cell of one replica, so that no peer can report its usage. It stops at its size limit, and recovers when the
/// limit is raised.
pub(crate) async fn fill_up_and_grow(cluster: &Cluster) -> anyhow::Result<()> {
    let spec = r#"{"replicas":1,"resources":{"cpu":"50m"},"storage":{"size":"64Mi","sizeMax":"80Mi"}}"#;
    cluster.kubectl_with("apply -f -", &chat_cluster(CHAT, spec)).await?;
    wait_condition_of(cluster, CHAT, "Ready", "AsWished").await?;
    let load = Load::on(cluster, CHAT, "tight").await?;

    allow_growth(cluster, false).await?;
    fill(cluster, "80").await?;
    wait_condition_of(cluster, CHAT, "Blocked", "VolumesFixed").await?;
    allow_growth_step_by_step(cluster).await?;
    wait_size(cluster, "80Mi").await?;

    fill(cluster, "100").await?;
    let why = wait_condition_of(cluster, CHAT, "Blocked", "ReplicaFailed").await?;
    ensure!(why.contains("No space left"), "the replica's own words are missing");
    patch_spec_of(cluster, CHAT, r#"{"storage":{"sizeMax":"150Mi"}}"#).await?;
    wait_size(cluster, "150Mi").await?;
    cluster.kubectl("delete pod tight-c0-0").await?;
    wait_condition_of(cluster, CHAT, "Ready", "AsWished").await?;
    load.finish().await?;
    delete_cluster(cluster, CHAT).await
}

/// After the `StorageClass`, a LimitRange and a quota block the expansion, and the operator reports each.
async fn allow_growth_step_by_step(cluster: &Cluster) -> anyhow::Result<()> {
    let limit = r#"{"limits":[{"type":"PersistentVolumeClaim","max":{"storage":"70Mi"}}]}"#;
    // In the order in which the API server checks them.
    let obstacles = [("LimitRange", limit), ("ResourceQuota", r#"{"hard":{"requests.storage":"1Mi"}}"#)];
    for (kind, spec) in obstacles {
        let object = format!(r#"{{"apiVersion":"v1","kind":"{kind}","metadata":{{"name":"small"}},"spec":{spec}}}"#);
        cluster.kubectl_with("apply -f -", &object).await?;
    }
    cluster.kubectl("wait quota/small --for=jsonpath={.status.used} --timeout=60s").await?;
    allow_growth(cluster, true).await?;
    for (kind, _) in obstacles {
        until(&format!("the {kind} is named"), HEAL_LIMIT, async || {
            Ok(wait_condition_of(cluster, CHAT, "Blocked", "VolumesFixed").await?.contains(kind))
        })
        .await?;
        cluster.kubectl(&format!("delete {kind} small")).await?;
    }
    Ok(())
}

async fn allow_growth(cluster: &Cluster, is_allowed: bool) -> anyhow::Result<String> {
    cluster.kubectl(&format!(r#"patch storageclass local -p {{"allowVolumeExpansion":{is_allowed}}}"#)).await
}

async fn fill(cluster: &Cluster, percent: &str) -> anyhow::Result<String> {
    let node = cluster.kubectl("get pod tight-c0-0 -o jsonpath={.spec.nodeName}").await?;
    let volume = cluster.kubectl("get pvc data-tight-c0-0 -o jsonpath={.spec.volumeName}").await?;
    cluster.control("volume-fill", &[&node, &volume, percent]).await
}

async fn wait_size(cluster: &Cluster, size: &str) -> anyhow::Result<()> {
    until(&format!("the volume has {size}"), HEAL_LIMIT, async || {
        Ok(cluster.get("pvc data-tight-c0-0").await?["status"]["capacity"]["storage"] == *size)
    })
    .await
    .map(drop)
}
