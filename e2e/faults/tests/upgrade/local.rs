//! `chatctl up` upgrades and rolls back by a stop and a start on the same data directory.

use std::path::Path;

use cell_types::Level;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options, Release};
use serde_json::{Value, json};

use crate::Conversation;

#[tokio::test(flavor = "multi_thread")]
async fn a_local_cluster_can_be_rolled_back_until_it_is_finalized() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let manual = json!({"upgrade": {"finalize": "manual"}});

    let mut cluster = up(folder.path(), Release::Old, json!({})).await?;
    cluster.scale(2).await?;
    cluster.wait_level(Release::OLD_LEVEL).await?;
    let mut conversation = Conversation::start(&cluster.target().await?).await?;
    chat(&mut cluster, &mut conversation, "old").await?;
    cluster.finish().await?;

    for (release, newest, step) in
        [(Release::New, Level::NEWEST, "new, not finalized"), (Release::Old, Release::OLD_LEVEL, "rolled back")]
    {
        let mut cluster = up(folder.path(), release, manual.clone()).await?;
        let supported = cluster.wait_for("a supported level", HEAL_LIMIT, |status| status.supported_level).await?;
        assert_eq!(supported, newest, "{step}");
        chat(&mut cluster, &mut conversation, step).await?;
        assert_eq!(cluster.status().await?.level, Some(Release::OLD_LEVEL), "{step}");
        cluster.finish().await?;
    }

    let mut cluster = up(folder.path(), Release::New, json!({"upgrade": {"finalize": "automatic"}})).await?;
    cluster.wait_level(Level::NEWEST).await?;
    chat(&mut cluster, &mut conversation, "finalized").await?;
    cluster.finish().await
}

/// Starts a release with this spec on the data directory in `folder`.
async fn up(folder: &Path, release: Release, spec: Value) -> anyhow::Result<LocalCluster> {
    let file = folder.join("cluster.yaml");
    let manifest = json!({
        "apiVersion": "chatcells.dev/v1alpha1",
        "kind": "ChatCluster",
        "metadata": {"name": "local"},
        "spec": spec,
    });
    std::fs::write(&file, manifest.to_string())?;
    let arguments = vec!["-f".to_owned(), file.display().to_string()];
    LocalCluster::start(Options {
        chatctl: Some(release.chatctl()?),
        arguments,
        data: Some(folder.join("data")),
        ..Options::default()
    })
    .await
}

/// Runs the checker's load for some seconds, and checks the history that the earlier starts wrote.
async fn chat(cluster: &mut LocalCluster, conversation: &mut Conversation, step: &str) -> anyhow::Result<()> {
    Chat::start(cluster).await?.finish().await.assert_clean();
    conversation.append(&cluster.target().await?, step).await
}
