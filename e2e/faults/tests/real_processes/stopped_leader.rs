//! SIGSTOP of the leader for 5 s. It resumes after another leader was elected, and still considers itself the leader.

use std::time::Duration;

use e2e_kit::notes::assert_not_stale;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, Notes};
use tokio::time::{Instant, sleep_until};

/// Much longer than every lease and election timeout.
const STOPPED: Duration = Duration::from_secs(5);

/// Notes that the old leader does not know of.
const MISSED: u64 = 20;

/// The next leader serves within 1.3 s; the rest is for a machine that also runs the chat.
const FAILOVER_MAX: Duration = Duration::from_secs(3);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_leader_paused_for_five_seconds_loses_nothing_and_serves_nothing_stale() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;
    let target = cluster.target().await?;
    let old = cluster.leader().await?;
    let mut writer = Notes::open(&target, cluster.follower().await?.client, "writer").await?;
    assert_eq!(writer.write(1).await?, 1);
    let mut reader = Notes::open(&target, old.client, "reader").await?.follow(&writer);
    assert_eq!(reader.newest().await?, 1);

    let paused = cluster.pid(&old.name).await?;
    paused.stop().await?;
    let resume_at = Instant::now() + STOPPED;
    cluster.wait_new_leader(&old).await?;
    for number in 2..=MISSED {
        assert_eq!(writer.write(number).await?, number);
    }
    sleep_until(resume_at).await;
    // The request is already in the old leader's socket when it resumes, before any message from its peers.
    let (read, resumed) = tokio::join!(reader.newest(), async { paused.resume() });
    resumed?;
    assert_not_stale(read, MISSED);
    let late = async { Notes::open(&target, old.client, "late").await?.follow(&writer).newest().await };
    assert_not_stale(late.await, MISSED);

    cluster.wait_healthy(HEAL_LIMIT).await?;
    chat.wait_progress().await?;
    assert_eq!(writer.newest().await?, MISSED);
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < FAILOVER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cluster.finish().await
}
