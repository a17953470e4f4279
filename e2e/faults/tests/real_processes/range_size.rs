//! The size of a range, by which the planner weighs it, is always available, even from a leader that has just started.

use std::time::Duration;

use e2e_kit::{Chat, LocalCluster, Options, await_condition};

/// With 80 users, this stores about 8 MB.
const MESSAGES_PER_USER: u32 = 100;

/// Sizes are those of the last checkpoint, and a quiet cell writes one after 30 s.
const CHECKPOINT_LIMIT: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_restarted_cell_reports_its_size_immediately() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas: 1, ..Options::default() }).await?;
    Chat::fill(&mut cluster, MESSAGES_PER_USER).await?;
    let shown = async || cluster.megabytes().await.map_err(|error| format!("{error:#}"))?.ok_or("none".to_owned());
    let before = await_condition("a size is shown", CHECKPOINT_LIMIT, shown).await?;

    cluster.kill_up().await?;
    cluster.up_again().await?;

    let after = cluster.megabytes().await?;
    assert!(after >= Some(before), "{before} MB before, {after:?} since");
    cluster.finish().await
}
