//! A replica's volume is replaced by a volume of another cluster.

use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, folder};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn another_clusters_volume_is_quarantined_and_the_replica_is_rebuilt() -> anyhow::Result<()> {
    let copies = tempfile::tempdir()?;
    let replica = "c0-1";
    let mut other = LocalCluster::of_three().await?;
    Chat::start(&mut other).await?.finish().await.assert_clean();
    other.down().await?;
    folder::copy(&other.folder_of(replica), copies.path())?;
    other.forget();

    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;
    cluster.restore(replica, copies.path()).await?;

    cluster.wait_logged("quarantined").await?;
    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    cluster.make_leader(replica).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}
