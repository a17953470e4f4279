//! Single processes and volumes fail under chat load.

use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, report_time, until};
use tokio::time::Instant;

use crate::{HEAL_LIMIT, leader, patch_spec, wait_settled};

/// An election, plus a margin for a machine that runs the whole cluster.
const FAILOVER_MAX: Duration = Duration::from_secs(4);

/// The time within which the standby operator must take over.
pub(crate) const TAKEOVER_MAX: Duration = Duration::from_secs(8);

pub(crate) async fn leader_killed(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "leader").await?;
    until("the leader is known", HEAL_LIMIT, async || Ok(leader_term(cluster).await?.is_some())).await?;
    let old = leader(cluster).await?;
    let term = leader_term(cluster).await?;
    cluster.control("container-kill", &[cluster.namespace(), &old]).await?;
    // The same replica may restart in time to win the election.
    until("a new leader is known", HEAL_LIMIT, async || Ok(leader_term(cluster).await? > term)).await?;
    wait_settled(cluster).await?;
    let outcome = load.finish().await?;
    ensure!(outcome.longest_gap < FAILOVER_MAX, "nobody was answered for {:?}", outcome.longest_gap);
    // If the scenario is repeated, the kubelet would double its restart backoff each time.
    if cluster.get(&format!("pod {old}")).await?["status"]["containerStatuses"][0]["restartCount"] != 1 {
        cluster.kubectl(&format!("delete pod {old}")).await?;
        wait_settled(cluster).await?;
    }
    Ok(())
}

/// The Raft term of the replica that the status names as leader, if it does lead.
async fn leader_term(cluster: &Cluster) -> anyhow::Result<Option<u64>> {
    let metrics = cluster.http_get(&format!("{}:9090", leader(cluster).await?), "/metrics").await?;
    let leads = metrics.lines().any(|line| line == r#"chatcells_raft_role{role="leader"} 1"#);
    let term = metrics.lines().find_map(|line| line.strip_prefix("chatcells_raft_term ")).context("no term")?;
    Ok(leads.then_some(term.parse()?))
}

async fn holder(cluster: &Cluster) -> anyhow::Result<String> {
    let lease = cluster.get("lease chatcells-operator").await?;
    Ok(lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned())
}

/// Kills the active operator with SIGKILL, so that it cannot release its lease. Returns when another process holds the
/// lease.
pub(crate) async fn kill_the_operator(cluster: &Cluster) -> anyhow::Result<()> {
    let killed = kill_the_holder(cluster).await?;
    until("another process has the lease", HEAL_LIMIT, async || {
        let now = holder(cluster).await?;
        Ok(!now.is_empty() && now != killed.identity)
    })
    .await?;
    killed.delete_pod(cluster).await
}

/// Kills the active operator while a standby runs, and measures the time until the standby observes a spec change.
pub(crate) async fn time_a_takeover(cluster: &Cluster, limit: Duration) -> anyhow::Result<()> {
    until("two processes of the operator run", HEAL_LIMIT, async || {
        Ok(cluster.get("deployment chatcells-operator").await?["status"]["readyReplicas"] == 2)
    })
    .await?;
    let killed = kill_the_holder(cluster).await?;
    let generation = patch_spec(cluster, r#"{"replaceAfterS":598}"#).await?;
    cluster
        .kubectl(&format!(
            "wait chatcluster/demo --for=jsonpath={{.status.observedGeneration}}={generation} --timeout=60s"
        ))
        .await?;
    let took = killed.at.elapsed();
    report_time(took, "from the operator's death to the next one's answer");
    ensure!(took < limit, "nobody acted for {took:?}");
    patch_spec(cluster, r#"{"replaceAfterS":null}"#).await?;
    killed.delete_pod(cluster).await
}

struct KilledOperator {
    identity: String,
    pod: String,
    at: Instant,
}

async fn kill_the_holder(cluster: &Cluster) -> anyhow::Result<KilledOperator> {
    let killed = OnceLock::new();
    // The holder may just have failed with its node. The retry then kills its successor.
    until("the operator is killed", HEAL_LIMIT, async || {
        let identity = holder(cluster).await?;
        let pod = identity.rsplit_once('.').context("nobody acts")?.0.to_owned();
        cluster.control("container-kill", &[cluster.namespace(), &pod]).await?;
        Ok(killed.set(KilledOperator { identity, pod, at: Instant::now() }).is_ok())
    })
    .await?;
    killed.into_inner().context("somebody was killed")
}

impl KilledOperator {
    /// Deletes the pod, because the restart backoff of a container grows with every kill.
    async fn delete_pod(self, cluster: &Cluster) -> anyhow::Result<()> {
        cluster.kubectl(&format!("delete pod {} --ignore-not-found --wait=false", self.pod)).await.map(drop)
    }
}

pub(crate) async fn operator_killed(cluster: &Cluster) -> anyhow::Result<()> {
    time_a_takeover(cluster, TAKEOVER_MAX).await?;
    wait_settled(cluster).await.map(drop)
}

/// A volume is deleted. Its replica restarts on an empty one, and resynchronizes from its peers.
pub(crate) async fn volume_lost(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "volume").await?;
    let leader = leader(cluster).await?;
    let victim = if leader == "demo-c0-2" { "demo-c0-1" } else { "demo-c0-2" };
    let claim = format!("pvc data-{victim}");
    let old = cluster.get(&claim).await?["metadata"]["uid"].clone();
    cluster.kubectl(&format!("delete {claim} --wait=false")).await?;
    cluster.kubectl(&format!("delete pod {victim} --wait=false")).await?;
    until("there is a new volume", HEAL_LIMIT, async || Ok(cluster.get(&claim).await?["metadata"]["uid"] != old))
        .await?;
    wait_settled(cluster).await?;
    load.finish().await?;
    Ok(())
}
