//! A replica's folder is restored from an earlier copy, so it has lost its later votes and acks.

use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_replica_restored_from_a_copy_is_detected_and_rebuilt() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;
    let copies = tempfile::tempdir()?;

    let replica = cluster.follower().await?.name;
    cluster.save(&replica, copies.path()).await?;
    // After a restart, the copy belongs to an earlier boot of the replica.
    let pid = cluster.pid(&replica).await?;
    pid.kill().await?;
    cluster.wait_restarted(&replica, pid).await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    chat.wait_progress().await?;
    cluster.restore(&replica, copies.path()).await?;

    cluster.wait_logged("rolled back").await?;
    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    cluster.make_leader(&replica).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}
