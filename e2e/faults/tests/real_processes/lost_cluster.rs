//! The whole data folder is lost. A new cluster starts from the store.

use std::path::Path;

use anyhow::Context;
use cell_types::ConversationId;
use e2e_kit::ledger::history;
use e2e_kit::{BackupStore, Expectation, HEAL_LIMIT, Ledger, LocalCluster, Options, Poller, expect_exit};
use serde_json::Value;

use crate::lost_cell::send;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cluster_returns_to_a_point_in_time_but_a_later_erasure_and_revocation_stay() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::of_cells(2, store.options(1)?).await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    cluster.wait_stored(&ledger).await?;
    let revoked = Poller::new(&target, "revoked")?;
    revoked.execute(send("friend")).await?;
    Poller::new(&target, "erased")?.execute(send("friend")).await?;
    ledger.round(&target).await?;
    let at = ledger.newest();
    cluster.run("users revoke revoked").await?;
    cluster.run("users erase erased --yes").await?;
    ledger.round(&target).await?;
    cluster.wait_stored(&ledger).await?;
    let token_key = std::fs::read(cluster.data().join("token.key"))?;
    let refused = expect_exit(store.command("restore", cluster.data())?, 1).await?;
    assert!(refused.contains("is not empty"), "{refused}");
    cluster.finish().await?;

    let data = store.path("restored");
    expect_exit(store.command("restore --at 2020-01-01T00:00:00Z", &data)?, 1).await?;
    let restore = format!("restore --at {}", jiff::Timestamp::from_millisecond(at.try_into()?)?);
    expect_exit(store.command(&format!("{restore} --dry-run"), &data)?, 0).await?;
    assert!(!data.exists());
    expect_exit(store.command(&restore, &data)?, 0).await?;
    // As with an identity provider, whose tokens the new cluster accepts too.
    std::fs::write(data.join("token.key"), token_key)?;
    let mut cluster = start_restored(&store, &data).await?;

    let target = cluster.target().await?;
    let refused = revoked.through(&target)?.welcome().await.err().context("the revoked token is accepted")?;
    assert!(format!("{refused:#}").contains("401"), "{refused:#}");
    wait_done(&mut cluster).await?;
    let lost =
        ledger.check(&target, |message| if message.ts <= at { Expectation::Kept } else { Expectation::Lost }).await?;
    assert_eq!(lost, Ledger::users().count());
    let friend = Poller::new(&target, "friend")?;
    for (user, body) in [("revoked", Value::from("hello")), ("erased", Value::Null)] {
        let messages = history(&friend, ConversationId::direct(&user.parse()?, &"friend".parse()?)).await?;
        assert_eq!(messages.iter().map(|message| &message["body"]).collect::<Vec<_>>(), [&body]);
    }
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_and_then_the_cluster_are_restored_from_seaweedfs() -> anyhow::Result<()> {
    let store = BackupStore::in_bucket().await?;
    let mut cluster = LocalCluster::of_cells(2, store.options(3)?).await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    ledger.round(&target).await?;
    cluster.wait_stored(&ledger).await?;
    cluster.remove_cell("c1")?;
    cluster.run("restore c1 --accept-loss").await?;
    ledger.check_delivery(&target).await?;
    cluster.wait_stored(&ledger).await?;
    cluster.run("backup verify").await?;
    cluster.finish().await?;

    let data = store.path("restored");
    let listed: Value = serde_json::from_str(&expect_exit(store.command("backup list -o json", &data)?, 0).await?)?;
    assert!(listed["cells"][0]["era"] == 0 && listed["cells"][1]["era"] != 0, "{listed}");
    expect_exit(store.command("restore", &data)?, 0).await?;
    let mut cluster = start_restored(&store, &data).await?;
    wait_done(&mut cluster).await?;
    ledger.check_delivery(&cluster.target().await?).await?;
    cluster.finish().await
}

async fn start_restored(store: &BackupStore, data: &Path) -> anyhow::Result<LocalCluster> {
    let options =
        Options { replicas: 1, data: Some(data.into()), environment: store.credentials(), ..Options::default() };
    LocalCluster::start(options).await
}

pub(crate) async fn wait_done(cluster: &mut LocalCluster) -> anyhow::Result<()> {
    cluster.wait_for("the restore is done", HEAL_LIMIT, |status| (status.phase()? == "Done").then_some(())).await
}
