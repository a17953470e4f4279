//! Measures the speed of a large range's move, and its effect on latency in that range and in others. The checker is
//! on.

use std::time::Duration;

use anyhow::{Context, ensure};
use clap::{Args, ValueEnum};
use e2e_kit::{LocalCluster, Options, pauses};
use e2e_load::chat::{self, Config};
use tokio::time::Instant;

/// The range that moves. It is the first range, whose size [`LocalCluster::megabytes`] returns.
const LARGE: &str = "0-4000000000000000";

/// Each cell keeps one range throughout. The large range starts in the first of these cells.
const CELLS: [(&str, &str); 2] =
    [("c1", "4000000000000000-8000000000000000"), ("c0", "8000000000000000-10000000000000000")];

/// The number of conversations that hold the stored messages.
const STORED_PAIRS: u32 = 1_000;

/// The number of users that write to the range while it moves.
const SENDERS: u32 = 200;

/// The size of a chat in another range. The median of `NEIGHBOURS_CHATS` such chats is reported.
const NEIGHBOURS: u32 = 100;
const NEIGHBOURS_RATE: u32 = 1_000;
const NEIGHBOURS_SECONDS: f64 = 6.0;
const NEIGHBOURS_CHATS: usize = 3;

/// The timeout for filling, moving or cleaning up: enough for three gigabytes at the lowest copy rate.
const STEP_LIMIT: Duration = Duration::from_secs(1_500);

#[derive(Debug, Args)]
pub(crate) struct Arguments {
    /// What to measure [default: all]
    figures: Vec<Figure>,
    /// Replicas per cell
    #[arg(long, default_value_t = 3)]
    replicas: u8,
    /// Stored in the range before it moves
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(10_000..))]
    messages: u32,
    /// Messages per second to the range, for `pause`
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Figure {
    /// Send to ack in other ranges of both cells, without and with a copy at the default rate
    Neighbours,
    /// What the range's own senders feel of a move at the default rate
    Pause,
    /// Megabytes per second at full speed, while nobody chats
    Speed,
}

pub(super) async fn run(Arguments { figures, replicas, messages, rate }: Arguments) -> anyhow::Result<()> {
    let is_wanted = |figure| figures.is_empty() || figures.contains(&figure);
    let mut cluster = LocalCluster::start(Options { replicas, is_balance_manual: true, ..Options::default() }).await?;
    let [(owner, _), (mut other, _)] = CELLS;
    cluster.scale(2).await?;
    // Moving the large range away and back splits it from the adjacent range.
    for (cell, range) in CELLS.into_iter().chain([(other, LARGE), (owner, LARGE)]) {
        cluster.move_range(range, cell).await?;
    }
    fill(&mut cluster, messages).await?;
    if is_wanted(Figure::Neighbours) {
        neighbours(&mut cluster).await?;
    }
    if is_wanted(Figure::Pause) {
        pause(&mut cluster, other, rate).await?;
        other = owner;
    }
    if is_wanted(Figure::Speed) {
        speed(&mut cluster, other).await?;
    }
    cluster.finish().await
}

async fn fill(cluster: &mut LocalCluster, messages: u32) -> anyhow::Result<()> {
    let config = Config {
        within: LARGE.parse()?,
        messages_per_sender: Some(messages.div_ceil(STORED_PAIRS)),
        seconds: STEP_LIMIT.as_secs_f64(),
        verify: false,
        ..Config::new(cluster.target().await?, "stored", STORED_PAIRS)
    };
    let report = chat::run(config).await?;
    report.assert_clean();
    ensure!(report.total.acked >= messages.into(), "only {} messages were stored", report.total.acked);
    println!("{:<34} {}, {:.0} a second", "messages stored", report.total.acked, report.summary().acked_per_s);
    Ok(())
}

/// Measures latency in the other ranges without and with a copy, and then aborts the move.
async fn neighbours(cluster: &mut LocalCluster) -> anyhow::Result<()> {
    let [(source, _), (target, _)] = CELLS;
    let without = p99s_ms(cluster, "without").await?;
    cluster.begin_to_move(LARGE, target).await?;
    cluster.wait_copying().await?;
    let with = p99s_ms(cluster, "with").await?;
    let is_copying = cluster.status().await?.moves.iter().any(|range_move| range_move.phase == "Copying");
    ensure!(is_copying, "the copy has ended before its neighbours were measured: give more --messages");
    for (side, (without, with)) in ["source", "target"].into_iter().zip(without.iter().zip(&with)) {
        let times = with[NEIGHBOURS_CHATS / 2] / without[NEIGHBOURS_CHATS / 2];
        let title = format!("p99 of others in the {side}, ms");
        println!("{title:<34} {without:.1?}, during a copy {with:.1?}: {times:.1} times");
    }
    cluster.move_range(LARGE, source).await?;
    wait_cleaned_up(cluster).await
}

/// The p99 send-to-ack latencies of each cell's chats, in ascending order.
async fn p99s_ms(cluster: &mut LocalCluster, name: &str) -> anyhow::Result<[Vec<f64>; 2]> {
    let mut all = [Vec::new(), Vec::new()];
    for number in 0..NEIGHBOURS_CHATS {
        for ((cell, range), p99s) in CELLS.into_iter().zip(&mut all) {
            let run = format!("{name}-{cell}-{number}");
            let steady = pauses::steady(cluster.target().await?, &run, NEIGHBOURS, NEIGHBOURS_RATE);
            let config = Config { within: range.parse()?, warmup_seconds: 1.0, seconds: NEIGHBOURS_SECONDS, ..steady };
            let report = chat::run(config).await?;
            report.assert_clean();
            p99s.push(report.to_ack.quantiles().p99_ms);
        }
    }
    all.iter_mut().for_each(|p99s| p99s.sort_by(f64::total_cmp));
    Ok(all)
}

async fn pause(cluster: &mut LocalCluster, to: &str, rate: u32) -> anyhow::Result<()> {
    let config = Config { within: LARGE.parse()?, ..pauses::steady(cluster.target().await?, "moving", SENDERS, rate) };
    pauses::during(cluster, config, async |cluster| cluster.move_range_within(LARGE, to, STEP_LIMIT).await).await
}

/// Measures the time from the request to the change of owner. The raised copy rate also applies to later moves.
async fn speed(cluster: &mut LocalCluster, to: &str) -> anyhow::Result<()> {
    cluster.restart_with(&["--move-rate-mb", "1000"]).await?;
    wait_cleaned_up(cluster).await?;
    let megabytes = cluster.megabytes().await?.context("`chatctl status` shows no size of the range")?;
    let began = Instant::now();
    cluster.move_range_within(LARGE, to, STEP_LIMIT).await?;
    let seconds = began.elapsed().as_secs_f64();
    println!("{:<34} {:.1}: {megabytes:.0} MB in {seconds:.1} s", "copy at full speed, MB/s", megabytes / seconds);
    Ok(())
}

/// Waits for the cleanup of all moves. A range can return to a cell only after its old rows there are deleted.
async fn wait_cleaned_up(cluster: &mut LocalCluster) -> anyhow::Result<()> {
    let is_cleaned_up = |status: &e2e_kit::Status| (status.is_healthy() && status.moves.is_empty()).then_some(());
    cluster.wait_for("no rows are left of a move", STEP_LIMIT, is_cleaned_up).await
}
