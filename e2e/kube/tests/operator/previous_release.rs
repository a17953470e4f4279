//! An upgrade of the CRDs, chart, operator and cells from the previous release under load, a rollback, and a second upgrade.
//!
//! `./test upgrade` runs it, and provides that release's binaries in `OLD_BINARIES` and its source tree in `OLD_CHECKOUT`.

use std::time::Duration;

use anyhow::{Context, ensure};
use cell_types::Level;
use e2e_kube::{Cluster, Load, until};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::refusals::chat_cluster;
use crate::{HEAL_LIMIT, patch_spec, wait_settled};

const OLD_CELL: &str = "docker.io/chatcells/cell:old";
const NEW_CELL: &str = "docker.io/chatcells/cell:next";
const OLD_OPERATOR: &str = "docker.io/chatcells/operator:old";
const NEW_OPERATOR: &str = concat!("docker.io/chatcells/operator:", env!("CARGO_PKG_VERSION"));

/// The highest feature level of the previous release, at which its clusters start.
const OLD_LEVEL: Level = Level::OLDEST;

const CELL_PODS: &str = "chatcells.dev/cluster=demo";
const OPERATOR_PODS: &str = "app.kubernetes.io/name=chatcells-operator";

/// The waiting period of automatic finalization, shortened from ten minutes.
const FINALIZE_AFTER_S: u64 = 5;

pub(crate) async fn from_previous_release(cluster: &Cluster) -> anyhow::Result<()> {
    let old_tree = std::env::var("OLD_CHECKOUT").context("OLD_CHECKOUT is not set: run `./test upgrade`")?;
    install_old(cluster, &old_tree).await?;
    let load = Load::start(cluster, "release").await?;

    upgrade_operator(cluster).await?;
    crate::rotation::rotate_peer_token(cluster).await?;
    upgrade_cells(cluster, "manual").await?;
    wait_status(cluster, "/upgrade/supportedLevel", Level::NEWEST.get()).await?;
    // An operator that ignored `manual` would finalize during this time.
    sleep(Duration::from_secs(2 * FINALIZE_AFTER_S)).await;
    let level = status(cluster, "/level").await?;
    ensure!(level == OLD_LEVEL.get(), "the level is {level} although finalization is manual");

    roll_back(cluster, &old_tree).await?;

    upgrade_operator(cluster).await?;
    upgrade_cells(cluster, "automatic").await?;
    wait_status(cluster, "/level", Level::NEWEST.get()).await?;
    wait_settled(cluster).await?;
    load.finish().await.map(drop)
}

async fn install_old(cluster: &Cluster, old_tree: &str) -> anyhow::Result<()> {
    cluster.load_old_images().await?;
    let namespace = cluster.namespace();
    cluster.kubectl(&format!("create namespace {namespace}")).await?;
    cluster.kubectl(&format!("label namespace {namespace} pod-security.kubernetes.io/enforce=restricted")).await?;
    let flags = "--set image.tag=old,cellImage.tag=old --wait --timeout 90s";
    cluster.helm(&format!("install chatcells {old_tree}/charts/chatcells {flags}")).await?;
    // The image is pinned, so that the operator and the cells are upgraded separately.
    let spec = json!({"image": OLD_CELL}).to_string();
    cluster.kubectl_with("apply -f -", &chat_cluster("demo", &spec)).await?;
    wait_image(cluster, CELL_PODS, OLD_CELL).await?;
    wait_old_level(cluster).await?;
    wait_settled(cluster).await.map(drop)
}

/// Upgrades the CRDs and the chart. The new operator must manage the old cells without restarting them.
async fn upgrade_operator(cluster: &Cluster) -> anyhow::Result<()> {
    let before = cell_processes(cluster).await?;
    apply_crds(cluster, ".").await?;
    cluster.helm("upgrade chatcells charts/chatcells --reset-values --wait --timeout 90s").await?;
    wait_operator(cluster, NEW_OPERATOR).await?;
    wait_old_level(cluster).await?;
    let after = cell_processes(cluster).await?;
    ensure!(after == before, "the operator's upgrade restarted cells: `{before}` became `{after}`");
    Ok(())
}

async fn upgrade_cells(cluster: &Cluster, finalize: &str) -> anyhow::Result<()> {
    let upgrade = json!({"finalize": finalize, "finalizeAfterS": FINALIZE_AFTER_S});
    patch_spec(cluster, &json!({"image": NEW_CELL, "upgrade": upgrade}).to_string()).await?;
    wait_image(cluster, CELL_PODS, NEW_CELL).await?;
    wait_settled(cluster).await.map(drop)
}

/// Reverts the cells, the operator and the CRDs, in that order.
async fn roll_back(cluster: &Cluster, old_tree: &str) -> anyhow::Result<()> {
    patch_spec(cluster, &json!({"image": OLD_CELL}).to_string()).await?;
    wait_image(cluster, CELL_PODS, OLD_CELL).await?;
    wait_settled(cluster).await?;
    let before = cell_processes(cluster).await?;
    cluster.helm("rollback chatcells 1 --wait --timeout 90s").await?;
    apply_crds(cluster, old_tree).await?;
    wait_operator(cluster, OLD_OPERATOR).await?;
    wait_old_level(cluster).await?;
    let after = cell_processes(cluster).await?;
    ensure!(after == before, "the operator's rollback restarted cells: `{before}` became `{after}`");
    Ok(())
}

async fn apply_crds(cluster: &Cluster, tree: &str) -> anyhow::Result<()> {
    let line = format!("apply --server-side --force-conflicts -f {tree}/crds/generated/chatcells.yaml");
    cluster.kubectl(&line).await.map(drop)
}

/// Waits until only this operator image runs, and has reconciled the cluster.
async fn wait_operator(cluster: &Cluster, image: &str) -> anyhow::Result<()> {
    wait_image(cluster, OPERATOR_PODS, image).await?;
    // Setting or removing a default changes only the generation, which the operator must then observe.
    let is_set = cluster.get("chatcluster demo").await?["spec"]["paused"] == false;
    patch_spec(cluster, if is_set { r#"{"paused":null}"# } else { r#"{"paused":false}"# }).await?;
    wait_settled(cluster).await.map(drop)
}

/// Waits until all pods with this label have the image.
async fn wait_image(cluster: &Cluster, label: &str, image: &str) -> anyhow::Result<()> {
    let line = format!("get pods -l {label} -o jsonpath={{.items[*].spec.containers[0].image}}");
    until(&format!("all pods run {image}"), HEAL_LIMIT, async || {
        let images = cluster.kubectl(&line).await?;
        Ok(!images.is_empty() && images.split_whitespace().all(|other| other == image))
    })
    .await
    .map(drop)
}

/// Changes if a cell's pod is replaced or its container restarts.
async fn cell_processes(cluster: &Cluster) -> anyhow::Result<String> {
    let fields = "{.items[*].metadata.uid},{.items[*].status.containerStatuses[0].restartCount}";
    cluster.kubectl(&format!("get pods -l {CELL_PODS} -o jsonpath={fields}")).await
}

/// Waits until the cluster is at the level of the previous release, and has no upgrade to finalize.
async fn wait_old_level(cluster: &Cluster) -> anyhow::Result<()> {
    wait_status(cluster, "/level", OLD_LEVEL.get()).await?;
    wait_status(cluster, "/upgrade/supportedLevel", OLD_LEVEL.get()).await
}

async fn wait_status(cluster: &Cluster, pointer: &str, expected: u32) -> anyhow::Result<()> {
    let what = format!("status{pointer} is {expected}");
    until(&what, HEAL_LIMIT, async || Ok(status(cluster, pointer).await? == expected)).await.map(drop)
}

/// The field of the cluster's status at a JSON pointer, or `null`.
async fn status(cluster: &Cluster, pointer: &str) -> anyhow::Result<Value> {
    Ok(cluster.get("chatcluster demo").await?["status"].pointer(pointer).cloned().unwrap_or_default())
}
