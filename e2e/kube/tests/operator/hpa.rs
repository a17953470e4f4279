//! A HorizontalPodAutoscaler on the `ChatCluster` itself, through its `scale` subresource.

use anyhow::ensure;
use e2e_kube::{Cluster, ExternalMetric, Load, until};
use serde_json::json;

use crate::scaling::wait_cells;
use crate::{HEAL_LIMIT, leader};

const CHAT: &str = "chatcluster/demo";

/// With a target of the type `Value`, the autoscaler asks for the metric's ratio times the number of selected pods. A selector
/// with all three replicas of the cell would give the maximum of four cells instead of two.
pub(crate) async fn adds_and_removes_a_cell(cluster: &Cluster) -> anyhow::Result<()> {
    until("the scale's selector finds the leader", HEAL_LIMIT, async || {
        let scale = cluster.get(&format!("{CHAT} --subresource=scale")).await?;
        let selector = scale["status"]["selector"].as_str().unwrap_or_default();
        ensure!(!selector.is_empty() && scale["spec"]["replicas"] == 1, "the scale is {scale}");
        let pods = cluster.kubectl(&format!("get pods -l {selector} -o jsonpath={{.items[*].metadata.name}}")).await?;
        ensure!(pods == leader(cluster).await?, "{selector} selects `{pods}`");
        Ok(true)
    })
    .await?;
    let load = Load::start(cluster, "hpa").await?;

    let metric = ExternalMetric::serve(cluster, "2").await?;
    let chat = json!({ "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "name": "demo" });
    metric.autoscale(chat, json!({ "type": "Value", "value": "1" })).await?;
    until("the autoscaler adds cells", HEAL_LIMIT, async || metric.scale_after(CHAT, 1).await.map(|_| true)).await?;
    // Two cells halve the load. The autoscaler reads it again after 15 s.
    metric.set("1").await?;
    let cells = metric.scale_after(CHAT, 1).await?;
    ensure!(cells == 2, "twice the target load of one cell gives {cells} cells");
    wait_cells(cluster, 2).await?;

    metric.set("400m").await?;
    until("the autoscaler removes a cell", HEAL_LIMIT, async || Ok(metric.scale_after(CHAT, 2).await? == 1)).await?;
    metric.delete().await?;
    wait_cells(cluster, 1).await?;
    load.finish().await.map(drop)
}
