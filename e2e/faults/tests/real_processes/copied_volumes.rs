//! Volumes are replaced by earlier copies, as a snapshot tool does, and there is no backup with newer data.

use e2e_kit::{Expectation, HEAL_LIMIT, Ledger, LocalCluster, Options, Poller, folder};

use crate::lost_cluster::wait_done;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_copy_does_not_vote_with_a_replica_that_missed_the_same_messages() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let (mut ledger, copy) = (Ledger::default(), tempfile::tempdir()?);
    ledger.round(&cluster.target().await?).await?;
    cluster.make_leader("c0-0").await?;
    cluster.save("c0-1", copy.path()).await?;
    let (mut target, [leader, behind]) =
        (cluster.target().await?, [cluster.pid("c0-0").await?, cluster.pid("c0-2").await?]);
    behind.stop().await?;
    target.urls.truncate(1);
    ledger.round(&target).await?;
    leader.stop().await?;
    cluster.restore("c0-1", copy.path()).await?;
    behind.kill().await?;
    let is_noticed = |status: &e2e_kit::Status| status.conditions.iter().any(|it| it.message.contains("copied"));
    cluster.wait_for("the copy is noticed", HEAL_LIMIT, |status| is_noticed(status).then_some(())).await?;
    // Ten election timeouts, in which the copy and the replica that is behind could elect one of them.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    assert!(cluster.status().await?.leader().is_none());

    leader.resume()?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    assert!(cluster.status().await?.restore.is_none(), "the originals have a quorum, so the era stays");
    ledger.check(&cluster.target().await?, |_| Expectation::Kept).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_of_the_whole_data_directory_begins_a_new_era() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_cells(2, Options { is_balance_manual: true, ..Options::default() }).await?;
    let (mut ledger, copy) = (Ledger::default(), tempfile::tempdir()?);
    ledger.round(&cluster.target().await?).await?;
    let copied_at = ledger.newest();
    cluster.down().await?;
    folder::copy(cluster.data(), copy.path())?;
    cluster.up_again().await?;
    let epoch = async |cluster: &mut LocalCluster| {
        Poller::new(&cluster.target().await?, "alice")?.welcome().await.map(|welcome| welcome["ep"].clone())
    };
    let before = epoch(&mut cluster).await?;
    ledger.round(&cluster.target().await?).await?;
    assert!(cluster.status().await?.restore.is_none(), "a restart is no copy");
    cluster.down().await?;

    folder::empty(cluster.data())?;
    folder::copy(copy.path(), cluster.data())?;
    cluster.up_again().await?;
    wait_done(&mut cluster).await?;
    assert_ne!(epoch(&mut cluster).await?, before, "devices must not resume with their cursors");
    let target = cluster.target().await?;
    assert!(
        ledger
            .check(&target, |message| if message.ts <= copied_at { Expectation::Kept } else { Expectation::Lost })
            .await?
            > 0
    );
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}
