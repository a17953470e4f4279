//! A restore coincides with a range move, or with a crash of `up` and all replicas.

use std::collections::BTreeSet;
use std::time::Duration;

use e2e_kit::{BackupStore, Chat, Expectation, HEAL_LIMIT, Ledger, LocalCluster, Status};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::lost_cluster::wait_done;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_restore_survives_a_kill_in_each_phase() -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut cluster = LocalCluster::of_cells(2, store.options(3)?).await?;
    let mut ledger = Ledger::default();
    ledger.round(&cluster.target().await?).await?;
    cluster.wait_stored(&ledger).await?;
    cluster.remove_cell("c1")?;
    cluster.run("restore c1 --accept-loss --no-wait").await?;

    let mut killed_in = BTreeSet::new();
    loop {
        let phase = timeout(HEAL_LIMIT, next_phase(&cluster, &killed_in)).await??;
        if phase == "Done" {
            break;
        }
        cluster.kill_up().await?;
        cluster.begin_up()?;
        killed_in.insert(phase);
    }
    assert_eq!(killed_in, ["Fencing", "Loading", "Starting", "Resyncing"].map(String::from).into());

    cluster.wait_healthy(HEAL_LIMIT).await?;
    let target = cluster.target().await?;
    ledger.check(&target, |_| Expectation::Kept).await?;
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn either_end_of_a_move_can_be_lost_while_it_copies() -> anyhow::Result<()> {
    tokio::try_join!(lose_during_move("c1", "Copying"), lose_during_move("c2", "Copying")).map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn either_end_of_a_move_can_be_lost_just_after_the_cutover() -> anyhow::Result<()> {
    tokio::try_join!(lose_during_move("c1", "CleaningUp"), lose_during_move("c2", "CleaningUp")).map(drop)
}

/// Moves half of the range of `c1` to `c2`. A lost cell that owns nothing would be replaced without a restore.
async fn lose_during_move(lost: &str, phase: &str) -> anyhow::Result<()> {
    let store = BackupStore::in_folder()?;
    let mut options = store.options(1)?;
    options.arguments.extend(["--move-rate-mb", "1"].map(String::from));
    let mut cluster = LocalCluster::of_cells(3, options).await?;
    let (target, mut ledger) = (cluster.target().await?, Ledger::default());
    if phase == "Copying" {
        Chat::fill(&mut cluster, 200).await?;
    }
    ledger.round(&target).await?;
    let range = cluster.wait_stored(&ledger).await?.cell("c1")?.first_range()?;
    let middle = u128::from(range.start().get()).midpoint(range.end());

    cluster.begin_to_move(&format!("{}-{middle:x}", range.start()), "c2").await?;
    let is_there = |status: &Status| status.moves.iter().any(|moving| moving.phase == phase).then_some(());
    cluster.wait_for(&format!("the move is {phase}"), HEAL_LIMIT, is_there).await?;
    cluster.wipe_together(&[&format!("{lost}-0")]).await?;
    cluster.run(&format!("restore {lost} --accept-loss --no-wait")).await?;
    wait_done(&mut cluster).await?;

    ledger.check(&target, |_| Expectation::Kept).await?;
    ledger.check_delivery(&target).await?;
    cluster.finish().await
}

/// Reads `restore.json` directly, because a phase can be shorter than a call of `status`.
async fn next_phase(cluster: &LocalCluster, seen: &BTreeSet<String>) -> anyhow::Result<String> {
    loop {
        let record: Value =
            serde_json::from_slice::<Value>(&std::fs::read(cluster.data().join("cluster.json"))?)?["restore"].take();
        match record["phase"].as_str() {
            Some(phase) if !seen.contains(phase) => return Ok(phase.to_owned()),
            _ => sleep(Duration::from_millis(5)).await,
        }
    }
}
