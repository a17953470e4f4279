//! On SIGTERM, a leader transfers leadership, asks its clients to reconnect, and exits with little interruption.

use std::time::Duration;

use e2e_kit::chatctl::Chatctl;
use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster, metrics};
use tokio::process::Command;
use tokio::time::{Instant, timeout};

/// The longest time that a replica may take to exit after SIGTERM.
const EXIT_MAX: Duration = Duration::from_secs(10);

/// Leadership is transferred to an up-to-date replica, without an election timeout.
const TRANSFER_MAX: Duration = Duration::from_millis(1_500);

#[tokio::test(flavor = "multi_thread")]
async fn a_terminated_leader_transfers_leadership_and_disconnects_its_clients() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let leader = cluster.leader().await?.name;
    let pid = cluster.pid(&leader).await?;
    let (took, wait_status) = cluster.terminate(&leader).await?;
    assert!(took < EXIT_MAX, "it took {took:?}");
    assert_eq!(wait_status, 0, "it did not end well");
    assert!(chat.goaways() > 0, "no client was asked to go");

    cluster.wait_restarted(&leader, pid).await?;
    chat.wait_progress().await?;
    cluster.wait_healthy(HEAL_LIMIT).await?;
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.longest_gap() < TRANSFER_MAX, "nothing was acked for {:?}", verdict.longest_gap());
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_cluster_shuts_down_in_time_and_restarts() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let mut chat = Chat::start(&mut cluster).await?;

    let took = cluster.down().await?;
    assert!(took < EXIT_MAX + Duration::from_secs(2), "it took {took:?}");
    cluster.up_again().await?;

    chat.wait_progress().await?;
    chat.finish().await.assert_clean();
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_drained_leader_transfers_leadership_and_disconnects_clients_at_the_given_rate() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let chat = Chat::start(&mut cluster).await?;
    let (leader, data) = (cluster.leader().await?, cluster.data().to_owned());
    let port = leader.metrics.trim_start_matches("http://").trim_end_matches("/metrics");
    let drain = async |token: &str| {
        let mut cell = Command::new(Chatctl::find()?.path().with_file_name("cell"));
        cell.args(["drain", "--rate=10", "--metrics", port, "--peer-token"]).arg(data.join(token)).kill_on_drop(true);
        anyhow::Ok(timeout(HEAL_LIMIT, cell.output()).await??)
    };

    let refused = drain("token.key").await?;
    assert!(String::from_utf8_lossy(&refused.stderr).contains("rejected the peer token"), "{refused:?}");
    assert_eq!(chat.goaways(), 0);

    let began = Instant::now();
    let drained = drain("peer.token").await?;
    assert!(drained.status.success(), "{drained:?}");
    // The leader has a third of the 160 clients, and disconnects ten a second.
    assert!(began.elapsed() > Duration::from_secs(4), "all were gone after {:?}", began.elapsed());
    assert_eq!(metrics::value(&leader.metrics, r#"chatcells_raft_role{role="leader"}"#).await?, 0);
    let verdict = chat.finish().await;
    verdict.assert_clean();
    assert!(verdict.report.total.goaways >= 40, "{:?}", verdict.report.total);
    cluster.finish().await
}
