//! All volumes of a cell are replaced by earlier copies. The cell stops if the store or another cell has seen newer
//! data.

use e2e_kit::{BackupStore, Expectation, Ledger, LocalCluster, Options};

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_that_is_behind_its_backup_stops_until_it_is_restored() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::start(store.options(3)?).await?;
    let mut ledger = Ledger::default();
    ledger.round(&cluster.target().await?).await?;
    cluster.down().await?;
    cluster.save_cell("c0", &store.path("copies"))?;
    cluster.up_again().await?;
    ledger.round(&cluster.target().await?).await?;
    cluster.wait_stored(&ledger).await?;
    cluster.down().await?;

    cluster.roll_back_cell("c0", &store.path("copies"))?;
    cluster.begin_up()?;
    cluster.wait_reason("RolledBack").await?;
    assert!(!cluster.status().await?.ready);
    cluster.run("restore c0 --accept-loss").await?;

    let target = cluster.target().await?;
    ledger.check(&target, |_| Expectation::Kept).await?;
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cell_that_is_behind_its_own_deliveries_stops_until_it_is_restored_from_a_replica() -> anyhow::Result<()> {
    let mut cluster =
        LocalCluster::of_cells(2, Options { replicas: 1, is_balance_manual: true, ..Options::default() }).await?;
    let (target, mut ledger, copy) = (cluster.target().await?, Ledger::default(), tempfile::tempdir()?);
    ledger.check_delivery(&target).await?;
    let (status, copied_at) = (cluster.status().await?, ledger.newest());
    cluster.save("c1-0", copy.path()).await?;
    for _ in 0..5 {
        ledger.check_delivery(&target).await?;
    }

    cluster.roll_back("c1-0", copy.path()).await?;
    cluster.wait_reason("RolledBack").await?;
    cluster.run("restore c1 --accept-loss --from c1-0").await?;

    let rolled_back = status.cell("c1")?;
    let expectation = |sent: &e2e_kit::ledger::Message| match rolled_back.owns(sent.home) && sent.ts > copied_at {
        true => Expectation::Lost,
        false => Expectation::Kept,
    };
    assert!(ledger.check(&target, expectation).await? > 0);
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}
