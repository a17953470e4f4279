//! Clients without a WebSocket lose nothing when their replica dies, and cost the server only a little more.

use std::time::Duration;

use e2e_kit::{Chat, HEAL_LIMIT, LocalCluster};
use e2e_load::measure::ProcessSample;
use e2e_load::net::Transport;

/// The number of messages measured, which take a few seconds.
const MEASURED: u64 = 1_500;
const MEASURED_LIMIT: Duration = Duration::from_secs(60);

/// The highest allowed server CPU time per message, relative to a WebSocket. On an otherwise idle machine, streams take
/// less than 1.3 times and polls less than 3 times as much.
const STREAM_MAX: f64 = 2.0;
const POLL_MAX: f64 = 3.0;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn streams_and_polls_continue_when_the_leader_dies() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    for transport in [Transport::Stream, Transport::Poll] {
        let mut chat = Chat::start_over(&mut cluster, transport).await?;
        let old = cluster.leader().await?;
        cluster.pid(&old.name).await?.kill().await?;
        cluster.wait_new_leader(&old).await?;
        chat.wait_progress().await?;
        cluster.wait_healthy(HEAL_LIMIT).await?;
        chat.finish().await.assert_clean();
    }
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn a_message_costs_little_more_without_a_websocket() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::of_three().await?;
    let servers: Vec<u32> = cluster.pids().await?.into_iter().map(u32::from).collect();
    let cpu_ms = || -> u64 { ProcessSample::take_all(&servers).iter().map(|sample| sample.cpu_ms).sum() };
    let mut costs = Vec::new();
    for transport in [Transport::WebSocket, Transport::Stream, Transport::Poll] {
        let mut chat = Chat::start_over(&mut cluster, transport).await?;
        let (used, acked) = (cpu_ms(), chat.acked());
        chat.wait_acks(MEASURED, MEASURED_LIMIT).await?;
        costs.push((cpu_ms() - used) as f64 / (chat.acked() - acked) as f64);
        chat.finish().await.assert_clean();
    }
    println!("CPU-seconds per 1,000 messages: {costs:?}");
    assert!(costs[1] < STREAM_MAX * costs[0] && costs[2] < POLL_MAX * costs[0], "{costs:?}");
    cluster.finish().await
}
