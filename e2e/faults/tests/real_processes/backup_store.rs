//! A backup store that is unreachable or damaged: each gives a clear message, and never a wrong restore.

use std::path::PathBuf;

use anyhow::Context;
use e2e_kit::{BackupStore, Expectation, Ledger, LocalCluster, expect_exit, folder};

#[tokio::test(flavor = "multi_thread")]
async fn chat_continues_while_the_store_is_unreachable_and_the_backup_recovers_unaided() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::start(store.options(1)?).await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    cluster.wait_stored(&ledger).await?;

    std::fs::rename(store.folder(), store.path("away"))?;
    std::fs::write(store.folder(), "not a folder")?;
    ledger.round(&target).await?;
    cluster.wait_reason("StoreUnreachable").await?;
    ledger.check_delivery(&target).await?;
    assert!(cluster.status().await?.ready);
    assert!(cluster.refusal("users revoke alice").await?.contains("took effect"));

    std::fs::remove_file(store.folder())?;
    std::fs::rename(store.path("away"), store.folder())?;
    cluster.wait_stored(&ledger).await?;
    for command in ["users revoke alice", "backup verify", "backup now", "backup list"] {
        cluster.run(command).await?;
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_wrong_key_a_missing_object_and_a_flipped_byte_are_reported() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::start(store.options(1)?).await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    cluster.wait_stored(&ledger).await?;
    ledger.round(&target).await?;
    cluster.wait_stored(&ledger).await?;
    let middle = folder::files(&store.folder().join("c0/0000000000/log"))?.pop().context("there is no log")?;
    ledger.round(&target).await?;
    cluster.wait_stored(&ledger).await?;
    cluster.down().await?;
    let unused = store.path("unused");
    let refusal = async |words| expect_exit(store.command(words, &unused)?, 1).await;
    expect_exit(store.command("backup verify", &unused)?, 0).await?;

    let key = std::fs::read(store.key_file())?;
    std::fs::write(store.key_file(), "f".repeat(64))?;
    for words in ["restore", "backup list", "backup verify"] {
        assert!(refusal(words).await?.contains("wrong key"), "{words}");
    }
    std::fs::write(store.key_file(), key)?;

    std::fs::rename(&middle, store.path("missing"))?;
    for words in ["restore", "backup verify"] {
        let refused = refusal(words).await?;
        assert!(refused.contains("gap") || refused.contains("missing"), "{refused}");
    }
    std::fs::rename(store.path("missing"), &middle)?;
    assert!(!unused.exists());

    let is_chunk = |path: &PathBuf| path.ends_with("00000002");
    let chunk = folder::files(&store.folder())?.into_iter().rfind(is_chunk).context("there is no base")?;
    let name = chunk.strip_prefix(store.folder())?.display().to_string();
    folder::flip_last_byte(&chunk)?;
    assert!(refusal("backup verify").await?.contains(&name));
    cluster.remove_cell("c0")?;
    cluster.begin_up()?;
    cluster.wait_reason("QuorumLost").await?;
    assert!(cluster.refusal("restore c0 --accept-loss").await?.contains(&name));
    assert_eq!(cluster.status().await?.phase(), Some("Failed"));

    folder::flip_last_byte(&chunk)?;
    cluster.run("restore c0 --accept-loss").await?;
    ledger.check(&cluster.target().await?, |_| Expectation::Kept).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_damaged_piece_is_reported_and_rebuilt() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::with_pieces().await?;
    cluster.run("backup now").await?;
    let is_of_c1 =
        |path: &PathBuf| path.to_string_lossy().contains("piece.c1+") && path.to_string_lossy().ends_with("+done");
    let piece = folder::pieces(&cluster.folder_of("c0-1"))?.into_iter().rfind(is_of_c1).context("c0-1 has no piece")?;
    let intact = std::fs::read(&piece)?;
    folder::flip_last_byte(&piece)?;

    let refused = cluster.refusal("backup verify --cell c1").await?;
    assert!(refused.contains("c0-1") && refused.contains("done"), "{refused}");
    let is_intact = || std::fs::read(&piece).is_ok_and(|bytes| bytes == intact);
    let is_rebuilt = |status: &e2e_kit::Status| (is_intact() && status.is_true("BackedUp")).then_some(());
    cluster.wait_for("the piece is rebuilt", e2e_kit::HEAL_LIMIT, is_rebuilt).await?;
    cluster.run("backup verify").await?;
    cluster.finish().await
}
