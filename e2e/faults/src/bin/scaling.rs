//! What senders feel while one cell becomes four and then two, with the checker on.

use clap::Parser;
use e2e_faults::{LocalCluster, Options, Verdict, pauses};
use e2e_load::chat::{Config, Load, Run};
use e2e_load::measure::StallProbe;

const SENDERS: u32 = 100;

/// Of chat before the first wish: the planner knows the load by then.
const SECONDS_BEFORE: u64 = 5;

#[derive(Debug, Parser)]
#[command(about)]
struct Cli {
    /// Of each cell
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

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let Cli { replicas, rate, kills, kills_up, ack_after_ms } = Cli::parse();
    let mut cluster = LocalCluster::start(Options { replicas, ..Options::default() }).await?;
    let mut config = Config::new(cluster.target().await?, "scaling", SENDERS);
    config.load = Load::Open { inflight: 32, per_sender_per_s: f64::from(rate) / f64::from(SENDERS) };
    // It is stopped when the cells are as wished; figures count from the first wish on.
    (config.warmup_seconds, config.seconds) = (SECONDS_BEFORE as f64, 600.0);
    config.ack_after_ms = ack_after_ms;
    config.check()?;
    let run = Run::connect(config).await?;
    let probe = StallProbe::start()?;
    run.start();
    let (mut progress, stopper) = (run.progress(), run.stopper());
    let scale = async {
        progress.wait_for(|now| now.counters.acked >= SECONDS_BEFORE * u64::from(rate)).await?;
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
        anyhow::Ok(())
    };
    let scale = async {
        let scaled = scale.await;
        stopper.stop();
        scaled
    };
    let (scaled, report) = tokio::join!(scale, run.finish());
    let verdict = Verdict { report, stalls: probe.end()? };
    print!("{}", verdict.report.summary());
    let printed = pauses::print(&cluster, &verdict);
    // First: a step that takes too long, or a figure that cannot be had, must not hide a message that was lost.
    verdict.assert_clean();
    scaled?;
    printed?;
    cluster.finish().await
}
