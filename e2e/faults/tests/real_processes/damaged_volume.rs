//! A replica with corrupt files reports them, quarantines them and is rebuilt. It never serves their data.

use e2e_kit::folder::{Store, flip_bytes, truncate};
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_follower_whose_log_has_flipped_bits_is_rebuilt() -> anyhow::Result<()> {
    heals_from(|folder| flip_bytes(&Store::Log.path(folder))).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_follower_whose_entries_have_flipped_bits_is_rebuilt() -> anyhow::Result<()> {
    heals_from(|folder| flip_bytes(&Store::Entries.path(folder))).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_whose_state_has_flipped_bits_is_rebuilt() -> anyhow::Result<()> {
    heals_from(|folder| flip_bytes(&Store::State.path(folder))).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_follower_whose_log_is_truncated_is_rebuilt() -> anyhow::Result<()> {
    // Keeps the header and one page. The second half of the file is often unused, so losing only that would not corrupt
    // it.
    heals_from(|folder| truncate(&Store::Log.path(folder), 8 << 10)).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_follower_whose_state_is_missing_is_rebuilt() -> anyhow::Result<()> {
    heals_from(|folder| Ok(std::fs::remove_file(Store::State.path(folder))?)).await
}

async fn heals_from(damage: impl FnOnce(&std::path::Path) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let replica = cluster.follower().await?.name;
    cluster.crash_with(&replica, damage).await?;

    cluster.wait_logged("quarantined").await?;
    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}
