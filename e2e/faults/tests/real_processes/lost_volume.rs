//! The folder of a follower or of the leader is lost. The replica is rebuilt automatically, with all data.

use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_follower_whose_volume_is_lost_is_rebuilt() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let replica = cluster.follower().await?.name;
    cluster.wipe(&replica).await?;

    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    cluster.make_leader(&replica).await?;
    chat.wait_progress().await?;
    // The stored histories are read from the replica that was rebuilt.
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_whose_volume_is_lost_is_rebuilt() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let old = cluster.leader().await?;
    cluster.wipe(&old.name).await?;

    let new = cluster.wait_new_leader(&old).await?;
    assert_ne!(new.name, old.name, "an empty replica must not lead");
    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}
