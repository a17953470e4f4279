//! Measures the latency that senders see while one cell scales to four and then to two. The checker is on.

use clap::Args;
use e2e_kit::{LocalCluster, Options, pauses};
use e2e_load::chat::Config;

const SENDERS: u32 = 100;

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// Replicas per cell
    #[arg(long, default_value_t = 3)]
    replicas: u8,
    /// Messages per second
    #[arg(long, default_value_t = 5_000)]
    rate: u32,
    /// SIGKILL for the leaders of source and target, in a move of each of the two steps
    #[arg(long)]
    kills: bool,
    /// SIGKILL for `chatctl up` itself, and so for all replicas, in a move of each of the two steps
    #[arg(long)]
    kills_up: bool,
    /// Milliseconds that an event may wait for its ack; our clients take 200
    #[arg(long, default_value_t = 20)]
    ack_after_ms: u64,
}

pub(super) async fn run(Arguments { replicas, rate, kills, kills_up, ack_after_ms }: Arguments) -> anyhow::Result<()> {
    let mut cluster = LocalCluster::start(Options { replicas, ..Options::default() }).await?;
    let config = Config { ack_after_ms, ..pauses::steady(cluster.target().await?, "scaling", SENDERS, rate) };
    let scale = async |cluster: &mut LocalCluster| {
        for cells in [4, 2] {
            if kills || kills_up {
                cluster.begin_to_scale(cells).await?;
            }
            if kills {
                cluster.kill_both_ends().await?;
            }
            if kills_up {
                cluster.wait_copying().await?;
                cluster.kill_up().await?;
                println!("`up` was killed");
                cluster.up_again().await?;
            }
            cluster.scale(cells).await?;
        }
        Ok(())
    };
    pauses::during(&mut cluster, config, scale).await?;
    cluster.finish().await
}
