//! What backups and restores cost, as ratios within one run.

use std::fs::File;
use std::time::Duration;

use anyhow::Context;
use e2e_kit::folder::{self, Store};
use e2e_kit::{BackupStore, Ledger, LocalCluster, Options, metrics};
use e2e_load::chat::{Config, Report, Run};
use serde_json::Value;
use tokio::time::{Instant, sleep};

const PAIRS: u32 = 100;

/// The body length of the messages that fill a cell.
const BODY_LEN: usize = 2_000;

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Seconds of each throughput run
    #[arg(long, default_value_t = 8.0)]
    seconds: f64,
    /// Megabytes of bodies in each cell that is restored, separated by commas
    #[arg(long, value_delimiter = ',', default_value = "550")]
    megabytes: Vec<u64>,
}

pub(super) async fn run(Arguments { seconds, megabytes }: Arguments) -> anyhow::Result<()> {
    Box::pin(throughput_and_lag(seconds)).await?;
    Box::pin(backup_and_restore_against_a_file_copy(megabytes)).await?;
    Box::pin(bytes_in_the_store_cells()).await
}

async fn throughput_and_lag(seconds: f64) -> anyhow::Result<()> {
    let (mut off, mut on, mut lags) = (0.0, 0.0, Vec::new());
    // In this order, a machine that drifts affects both sides alike.
    for is_on in [false, true, true, false] {
        let store = BackupStore::in_folder()?;
        let options = if is_on { store.options(3)? } else { Options::default() };
        let mut cluster = LocalCluster::start(Options { is_exclusive: true, ..options }).await?;
        if is_on {
            cluster.wait_stored(&Ledger::default()).await?;
        }
        let url = cluster.leader().await?.metrics;
        let config = Config { seconds, verify: false, ..Config::new(cluster.target().await?, "rate", PAIRS) };
        let report = tokio::select! {
            report = load(config) => report?,
            Err(error) = sample_lag(&url, &mut lags), if is_on => return Err(error),
        };
        *if is_on { &mut on } else { &mut off } += report.summary().acked_per_s / 2.0;
        cluster.finish().await?;
    }
    lags.sort_by(f64::total_cmp);
    let p99 = lags.get(lags.len() * 99 / 100).context("the lag was never sampled")?;
    println!("backup lag, p99 of {} samples: {p99:.2} s (target: at most 2)", lags.len());
    println!("messages/s with backup: {on:.0}, without: {off:.0}, ratio {:.2} (target: at least 0.92)", on / off);
    Ok(())
}

async fn backup_and_restore_against_a_file_copy(sizes: Vec<u64>) -> anyhow::Result<()> {
    for megabytes in sizes {
        let store = BackupStore::in_folder()?;
        let mut cluster = LocalCluster::start(Options { is_exclusive: true, ..store.options(1)? }).await?;
        fill(&mut cluster, megabytes).await?;
        let backup = time(&cluster, &["backup", "now"]).await?;
        cluster.down().await?;

        let began = Instant::now();
        let bytes = std::fs::copy(Store::State.path(&cluster.folder_of("c0-0")), store.path("copy"))?;
        File::open(store.path("copy"))?.sync_all()?;
        let copy = began.elapsed().as_secs_f64();
        std::fs::remove_file(store.path("copy"))?;
        cluster.remove_cell("c0")?;
        cluster.begin_up()?;
        cluster.wait_reason("QuorumLost").await?;
        let restore = time(&cluster, &["restore", "c0", "--accept-loss"]).await?;

        let gigabytes = megabytes as f64 / 1e3;
        println!("{megabytes} MB of bodies in a state file of {} MB:", bytes / 1_000_000);
        println!(
            "  backup {:.1} s/GB, restore {:.1} s/GB (target: 10 GB at most 1.3 times 1 GB)",
            backup / gigabytes,
            restore / gigabytes
        );
        println!(
            "  restore {restore:.1} s, copy and sync {copy:.2} s, ratio {:.1} (target at 2 GB: at most 8)",
            restore / copy
        );
        cluster.finish().await?;
    }
    Ok(())
}

async fn bytes_in_the_store_cells() -> anyhow::Result<()> {
    let mut cluster = LocalCluster::with_pieces().await?;
    fill(&mut cluster, 20).await?;
    cluster.run("backup now").await?;
    // The old chains are deleted meanwhile.
    load(Config { seconds: 5.0, verify: false, ..Config::new(cluster.target().await?, "log", PAIRS) }).await?;
    let mut ledger = Ledger::default();
    ledger.round(&cluster.target().await?).await?;
    cluster.wait_stored(&ledger).await?;
    let listed: Value = serde_json::from_str(&cluster.run("backup list -o json").await?)?;
    cluster.down().await?;

    let objects: u64 = listed["cells"].as_array().into_iter().flatten().filter_map(|cell| cell["bytes"].as_u64()).sum();
    let sizes = folder::pieces(cluster.data())?.into_iter().map(|piece| piece.metadata().map(|file| file.len()));
    let pieces = sizes.sum::<std::io::Result<u64>>()?;
    let ratio = pieces as f64 / objects as f64;
    println!("pieces at 6+3: {pieces} bytes, objects: {objects} bytes, ratio {ratio:.2} (target: at most 1.6)");
    assert!((1.5..=1.6).contains(&ratio), "{ratio}");
    cluster.forget();
    Ok(())
}

async fn load(config: Config) -> anyhow::Result<Report> {
    let run = Run::connect(config).await?;
    run.start();
    let report = run.finish().await;
    report.assert_clean();
    Ok(report)
}

async fn fill(cluster: &mut LocalCluster, megabytes: u64) -> anyhow::Result<()> {
    let messages = megabytes * 1_000_000 / BODY_LEN as u64 / u64::from(PAIRS);
    let mut config = Config::new(cluster.target().await?, "fill", PAIRS);
    (config.body_len, config.messages_per_sender) = (BODY_LEN, Some(messages.try_into()?));
    load(Config { seconds: 86_400.0, verify: false, ..config }).await.map(drop)
}

/// Times a command in seconds, without the timeout that other tests' commands have.
async fn time(cluster: &LocalCluster, arguments: &[&str]) -> anyhow::Result<f64> {
    let began = Instant::now();
    let output = cluster.command(arguments).output().await?;
    anyhow::ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(began.elapsed().as_secs_f64())
}

/// Returns only on an error.
async fn sample_lag(url: &str, lags: &mut Vec<f64>) -> anyhow::Result<()> {
    loop {
        let page = metrics::scrape(url).await?;
        let line = page.lines().find(|line| line.starts_with("chatcells_backup_lag_seconds"));
        lags.push(line.and_then(|line| line.rsplit(' ').next()).context("the leader reports no lag")?.parse()?);
        sleep(Duration::from_millis(100)).await;
    }
}
