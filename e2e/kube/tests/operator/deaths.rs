//! Single processes and volumes die, and somebody chats meanwhile.

use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kube::{Cluster, Load, until};

use crate::{HEAL_LIMIT, leader, settles};

/// An election, and a machine that also runs all the rest.
const FAILOVER_MAX: Duration = Duration::from_secs(4);

/// The next process of the operator acts after that.
const TAKEOVER_MAX: Duration = Duration::from_secs(8);

pub(crate) async fn of_the_leader(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "leader").await?;
    let old = leader(cluster).await?;
    cluster.control("container-kill", &[cluster.namespace(), &old]).await?;
    until("another replica leads", HEAL_LIMIT, async || Ok(leader(cluster).await? != old)).await?;
    settles(cluster).await?;
    let outcome = load.end().await?;
    ensure!(outcome.longest_gap < FAILOVER_MAX, "nobody was answered for {:?}", outcome.longest_gap);
    Ok(())
}

async fn holder(cluster: &Cluster) -> anyhow::Result<String> {
    let lease = cluster.get("lease chatcells-operator").await?;
    Ok(lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned())
}

/// SIGKILL for the process that acts, which so cannot hand its lease over. Says how long it took until another one acted.
pub(crate) async fn kill_the_operator(cluster: &Cluster) -> anyhow::Result<Duration> {
    let killed = OnceLock::new();
    // The holder may just have gone with its node: then it is the next one's turn.
    until("the operator is killed", HEAL_LIMIT, async || {
        let old = holder(cluster).await?;
        let pod = old.rsplit_once('.').context("nobody acts")?.0.to_owned();
        cluster.control("container-kill", &[cluster.namespace(), &pod]).await?;
        Ok(killed.set((old, pod)).is_ok())
    })
    .await?;
    let (old, pod) = killed.get().context("somebody was killed")?;
    let took = until("another process acts", HEAL_LIMIT, async || {
        let now = holder(cluster).await?;
        Ok(!now.is_empty() && now != *old)
    })
    .await?;
    // A container that is killed again and again is started later each time.
    cluster.kubectl(&format!("delete pod {pod} --ignore-not-found --wait=false")).await?;
    Ok(took)
}

pub(crate) async fn of_the_operator(cluster: &Cluster) -> anyhow::Result<()> {
    let took = kill_the_operator(cluster).await?;
    ensure!(took < TAKEOVER_MAX, "nobody acted for {took:?}");
    settles(cluster).await?;
    Ok(())
}

/// Its replica comes back on an empty one, and fetches everything from the others.
pub(crate) async fn of_a_volume(cluster: &Cluster) -> anyhow::Result<()> {
    let load = Load::start(cluster, "volume").await?;
    let leader = leader(cluster).await?;
    let victim = if leader == "demo-c0-2" { "demo-c0-1" } else { "demo-c0-2" };
    let claim = format!("pvc data-{victim}");
    let old = cluster.get(&claim).await?["metadata"]["uid"].clone();
    cluster.kubectl(&format!("delete {claim} --wait=false")).await?;
    cluster.kubectl(&format!("delete pod {victim} --wait=false")).await?;
    until("there is a new volume", HEAL_LIMIT, async || Ok(cluster.get(&claim).await?["metadata"]["uid"] != old))
        .await?;
    settles(cluster).await?;
    load.end().await?;
    Ok(())
}
