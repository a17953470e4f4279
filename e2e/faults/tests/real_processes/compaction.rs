//! `chatctl compact` on real files: under a chat, after a scale-out, with a kill in the middle, and on a degraded cell.

use std::os::unix::fs::MetadataExt;
use std::time::Duration;

use anyhow::Context;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options, metrics};
use serde_json::Value;
use tokio::time::{sleep, timeout};

const COPY: &str = "compacting.redb";

fn allocated(cluster: &LocalCluster, replica: &str) -> anyhow::Result<u64> {
    Ok(cluster.folder_of(replica).join("state.redb").metadata()?.blocks() * 512)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn every_replica_is_compacted_while_the_chat_continues() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;
    assert!(cluster.refusal("compact c7").await?.contains("cell c7 does not exist"));

    let report: Value = serde_json::from_str(&cluster.run("compact -o json").await?)?;

    let replicas = report["replicas"].as_array().context("no replicas")?;
    assert_eq!(replicas.iter().filter(|replica| replica["bytesAfter"].as_u64() > Some(0)).count(), 3, "{report}");
    for replica in &cluster.status().await?.cells[0].replicas {
        assert!(
            metrics::scrape(&replica.metrics).await?.contains("chatcells_compactions_total{outcome=\"completed\"} 1")
        );
        assert!(!cluster.folder_of(&replica.name).join(COPY).exists());
    }
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_single_replica_survives_a_kill_in_the_middle_and_shrinks_after_a_scale_out() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    Chat::fill(&mut cluster, 500).await?;
    let mut chat = Chat::start(&mut cluster).await?;
    let (pid, copy) = (cluster.pid("c0-0").await?, cluster.folder_of("c0-0").join(COPY));
    let kill = async {
        while !copy.exists() {
            sleep(Duration::from_millis(1)).await;
        }
        pid.kill().await
    };

    let (refusal, killed) = tokio::join!(cluster.refusal("compact"), timeout(HEAL_LIMIT, kill));
    killed??;
    assert!(refusal?.contains("the replica restarted"));
    cluster.wait_healthy(HEAL_LIMIT).await?;
    assert!(!copy.exists());

    // This compaction fills the pages, so that the space which the next one frees is due to the scale-out.
    cluster.run("compact").await?;
    let before = allocated(&cluster, "c0-0")?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.scale(2).await?;
    let printed = cluster.run("compact c0").await?;

    assert!(printed.contains("c0-0: compacted from") && !printed.contains("c1-0"), "{printed}");
    let after = allocated(&cluster, "c0-0")?;
    assert!(after < before / 4 * 3, "{after} of {before}");
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_degraded_cell_is_not_compacted() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let follower = cluster.follower().await?;
    let pid = cluster.pid(&follower.name).await?;
    pid.stop().await?;

    let refusal = cluster.refusal("compact").await;
    pid.resume()?;

    assert!(refusal?.contains("the cell is degraded"));
    cluster.wait_healthy(HEAL_LIMIT).await?;
    cluster.finish().await
}
