//! Failures of whole nodes, and of the control plane.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, until};
use tokio::time::sleep;

use crate::failures::{TAKEOVER_MAX, kill_the_operator, time_a_takeover};
use crate::refusals::refusal;
use crate::runbook::wait_condition;
use crate::{HEAL_LIMIT, is_settled, leader, patch_spec, wait_settled};

/// An election, plus the time until hung connections time out.
const FAILOVER_MAX: Duration = Duration::from_secs(6);

/// The operator waits a second for an unresponsive replica, and reconciles twice before it reports a spec change as
/// observed.
const UNRESPONSIVE_REPLICA_DELAY: Duration = Duration::from_secs(2);

/// The length of the API server's outage. Chat does not depend on it.
const OUTAGE: Duration = Duration::from_secs(60);

/// The leader's node loses power, and the operator is killed meanwhile. One of its two pods may have been on that node.
pub(crate) async fn power_cut(cluster: &Cluster) -> anyhow::Result<()> {
    let node = leader_node(cluster).await?;
    let load = Load::start(cluster, "node").await?;
    cluster.control("node-kill", &[&node]).await?;
    wait_failure_detected(cluster, &node).await?;
    time_a_takeover(cluster, TAKEOVER_MAX + UNRESPONSIVE_REPLICA_DELAY).await?;
    cluster.control("node-restart", &[&node]).await?;
    expect_recovery(cluster, load).await
}

/// The leader's node is partitioned while its replica keeps running. The stale leader must not be trusted when it
/// returns.
pub(crate) async fn partitioned(cluster: &Cluster) -> anyhow::Result<()> {
    let node = leader_node(cluster).await?;
    let load = Load::start(cluster, "partition").await?;
    cluster.control("partition", &[&node]).await?;
    wait_failure_detected(cluster, &node).await?;
    cluster.control("heal", &[&node]).await?;
    expect_recovery(cluster, load).await
}

/// The leader's node. A leader on n1, where the load runs, is restarted until another node has the leader.
async fn leader_node(cluster: &Cluster) -> anyhow::Result<String> {
    for _ in 0..3 {
        let pod = leader(cluster).await?;
        let node = cluster.kubectl(&format!("get pod {pod} -o jsonpath={{.spec.nodeName}}")).await?;
        if node != "n1" {
            return Ok(node);
        }
        cluster.kubectl(&format!("delete pod {pod}")).await?;
        wait_settled(cluster).await?;
    }
    anyhow::bail!("the leader is on n1 again and again")
}

/// Waits until both Kubernetes and the operator report the failure.
async fn wait_failure_detected(cluster: &Cluster, node: &str) -> anyhow::Result<()> {
    cluster.kubectl(&format!("wait node/{node} --for=condition=Ready=Unknown --timeout=60s")).await?;
    wait_condition(cluster, "Degraded", "ReplicasDown").await
}

async fn expect_recovery(cluster: &Cluster, load: Load<'_>) -> anyhow::Result<()> {
    wait_settled(cluster).await?;
    let outcome = load.finish().await?;
    ensure!(outcome.sender_gap < FAILOVER_MAX, "a sender waited too long: {outcome:?}");
    Ok(())
}

/// A node is lost permanently, with its volume. Kubernetes would evict its pod after five minutes, so the test deletes
/// it immediately.
pub(crate) async fn lost(cluster: &Cluster) -> anyhow::Result<()> {
    let volumes = async || {
        let claims = cluster.get("pvc").await?;
        let uids = claims["items"].as_array().into_iter().flatten().map(|claim| claim["metadata"]["uid"].to_string());
        anyhow::Ok(uids.collect::<BTreeSet<String>>())
    };
    patch_spec(cluster, r#"{"replaceAfterS":10}"#).await?;
    wait_settled(cluster).await?;
    let before = volumes().await?;
    let pods = cluster.get("pods -l chatcells.dev/cell=c0 --field-selector=spec.nodeName=n3").await?;
    let pod = pods["items"][0]["metadata"]["name"].as_str().context("no replica is on n3")?;
    let load = Load::start(cluster, "lost").await?;
    cluster.control("node-kill", &["n3"]).await?;
    // Kubernetes may detect the node's failure later than the operator does, and would schedule the replacement there.
    cluster.kubectl("cordon n3").await?;
    cluster.kubectl(&format!("delete pod {pod} --grace-period=1 --wait=false")).await?;
    until("another replica has taken its place", HEAL_LIMIT, async || {
        Ok(volumes().await?.difference(&before).count() == 1 && is_settled(cluster).await?)
    })
    .await?;
    wait_condition(cluster, "Fragile", "OneNode").await?;
    cluster.control("node-restart", &["n3"]).await?;
    cluster.kubectl("uncordon n3").await?;
    patch_spec(cluster, r#"{"replaceAfterS":null}"#).await?;
    wait_settled(cluster).await?;
    load.finish().await?;
    Ok(())
}

/// An administrator drains a node. Only one replica of a cell may be down at a time, so a second drain has to wait.
pub(crate) async fn drained(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "drain").await?;
    let drain = "drain --ignore-daemonsets --delete-emptydir-data";
    cluster.kubectl(&format!("{drain} n2 --timeout=60s")).await?;
    refusal(cluster.kubectl(&format!("{drain} n3 --timeout=3s")).await, "disruption budget")?;
    kill_the_operator(cluster).await?;
    cluster.kubectl("uncordon n2 n3").await?;
    expect_recovery(cluster, load).await
}

pub(crate) async fn without_an_api_server(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "api").await?;
    cluster.control("stop", &["apiserver"]).await?;
    sleep(OUTAGE).await;
    cluster.control("start", &["apiserver"]).await?;
    // The new generation is observed only if the operator reconciles again.
    until("a wish is taken", HEAL_LIMIT, async || patch_spec(cluster, r#"{"replaceAfterS":599}"#).await.map(|_| true))
        .await?;
    wait_settled(cluster).await?;
    let outcome = load.finish().await?;
    ensure!(outcome.longest_gap < Duration::from_secs(1), "nobody was answered for {:?}", outcome.longest_gap);
    Ok(())
}
