//! SIGKILL of the leader or of a follower.

use std::time::Duration;

use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Options};

/// The next leader serves within 1.3 s; the rest is for a machine that also runs the chat.
const FAILOVER_MAX: Duration = Duration::from_secs(3);

/// There is no election. Only the clients of the killed replica have to reconnect.
const NO_FAILOVER_MAX: Duration = Duration::from_millis(1_000);

#[tokio::test(flavor = "multi_thread")]
async fn the_chat_survives_the_death_of_the_leader() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let old = cluster.leader().await?;
    cluster.pid(&old.name).await?.kill().await?;

    cluster.wait_new_leader(&old).await?;
    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < FAILOVER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_death_of_a_follower_causes_no_interruption() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { is_exclusive: true, ..Options::default() }).await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let leader = cluster.leader().await?;
    let follower = cluster.follower().await?;
    cluster.pid(&follower.name).await?.kill().await?;

    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    assert_eq!(cluster.leader().await?.name, leader.name, "there was no reason for an election");
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < NO_FAILOVER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cluster.finish().await
}
