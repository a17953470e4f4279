//! Measures the failover time repeatedly: from SIGKILL of the leader to the next acked send.

use std::time::Duration;

use clap::Args;
use e2e_kit::trickle::Trickle;
use e2e_kit::{HEAL_LIMIT, LocalCluster, Replica, metrics};
use rustix::process::Signal;
use tokio::time::{Instant, sleep, timeout};

/// A longer interruption counts as an outage.
const SERVED_LIMIT: Duration = Duration::from_secs(30);

/// The resolution of the measured election time.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Times that the leader is killed
    #[arg(long, default_value_t = 20)]
    kills: u32,
}

pub(super) async fn run(cli: Arguments) -> anyhow::Result<()> {
    anyhow::ensure!(cli.kills > 0, "nothing to measure");
    let mut cluster = LocalCluster::of_three().await?;
    let mut gaps = Vec::new();
    for kill in 1..=cli.kills {
        let status = cluster.wait_healthy(HEAL_LIMIT).await?;
        let leader = cluster.leader().await?;
        let survivors: Vec<_> = status.replicas().filter(|replica| replica.name != leader.name).cloned().collect();
        let clients = survivors.iter().map(|replica| replica.client).collect();
        let mut trickle = Trickle::start(&cluster.target().await?, clients, kill).await?;
        // The first acks show that the cell is healthy before the kill.
        trickle.wait_acked_after(Instant::now(), SERVED_LIMIT).await?;
        let pid = cluster.pid(&leader.name).await?;
        let killed = Instant::now();
        pid.signal(Signal::KILL)?;
        let (gap, elected) = tokio::join!(
            trickle.wait_acked_after(killed, SERVED_LIMIT),
            timeout(SERVED_LIMIT, elected(&survivors, killed))
        );
        let (gap, elected) = (gap?, elected?);
        let (name, elected_ms, gap_ms) = (leader.name, elected.as_millis(), gap.as_millis());
        println!("{kill:3}: {name} killed, another one leads after {elected_ms} ms, next ack after {gap_ms} ms");
        gaps.push(gap);
    }
    gaps.sort_unstable();
    println!("median {} ms, largest {} ms", gaps[gaps.len() / 2].as_millis(), gaps[gaps.len() - 1].as_millis());
    cluster.finish().await
}

/// The time from the kill until a survivor reports the leader role, which it may do before it serves.
async fn elected(survivors: &[Replica], killed_at: Instant) -> Duration {
    loop {
        for replica in survivors {
            let leads = metrics::value(&replica.metrics, r#"chatcells_raft_role{role="leader"}"#).await;
            if leads.is_ok_and(|leads| leads == 1) {
                return killed_at.elapsed();
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}
