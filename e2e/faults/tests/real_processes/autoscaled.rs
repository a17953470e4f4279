//! The number of cells follows a load that rises to four times its size and falls again, and no message is lost.

use std::time::Duration;

use anyhow::ensure;
use e2e_kit::{LocalCluster, Options};
use e2e_load::chat::{Config, Load, Run, Senders};
use e2e_load::net::Target;
use tokio::time::{Instant, sleep};

const SPEC: &str = "apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: { name: local }
spec:
  capacity: { messagesPerSecond: 100 }
  autoscaling: { minCells: 1, maxCells: 6, scaleUpAfterS: 5, scaleDownAfterS: 15 }";

/// One unit of load has 66 senders at 0.5 messages a second. Each message counts twice, so it fills 0.66 cells, and four units fill 2.64.
const PAIRS: u32 = 33;
const PER_SENDER_PER_S: f64 = 0.5;

/// The measured load follows a change with a time constant of 30 s, and must come within a tenth of it.
const FOLLOW_LIMIT: Duration = Duration::from_secs(300);

/// How long the size must be stable at the peak and at the end. It exceeds both waiting periods, so that a wrong step
/// would show.
const PLATEAU: Duration = Duration::from_secs(25);

/// Far shorter than a waiting period, so that no size is missed.
const POLL_PERIOD: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long"]
async fn the_cells_follow_a_load_ramp_up_and_down_with_one_reversal() -> anyhow::Result<()> {
    let folder = tempfile::tempdir()?;
    let spec = folder.path().join("cluster.yaml");
    std::fs::write(&spec, SPEC)?;
    let arguments = vec!["-f".to_owned(), spec.display().to_string()];
    let options = Options { replicas: 1, arguments, ..Options::default() };
    let mut cluster = LocalCluster::start(options).await?;
    // The first cell is never removed.
    let target = cluster.target().await?;
    let mut sizes = vec![1];

    let base = start(&target, "base", 1).await?;
    assert!(cluster.refusal("scale 2").await?.contains("spec.autoscaling is set"));
    let peak = start(&target, "peak", 3).await?;
    follow(&mut cluster, 4, &mut sizes).await?;
    finish(peak).await;
    follow(&mut cluster, 1, &mut sizes).await?;
    finish(base).await;

    println!("cells over time: {sizes:?}");
    let rises: Vec<bool> = sizes.windows(2).map(|pair| pair[1] > pair[0]).collect();
    assert_eq!(rises.windows(2).filter(|pair| pair[0] != pair[1]).count(), 1, "{sizes:?}");
    assert_eq!(sizes.iter().max(), Some(&4));
    cluster.wait_logged("autoscaling: scaling up from 1 to 2 cells: the load fills").await?;
    cluster.wait_logged("autoscaling: scaling down from 2 to 1 cell: the load fills").await?;
    cluster.finish().await
}

async fn start(target: &Target, name: &str, units: u32) -> anyhow::Result<Run> {
    let mut config = Config::new(target.clone(), name, PAIRS * units);
    config.senders = Senders::Both;
    config.load = Load::Open { inflight: 8, per_sender_per_s: PER_SENDER_PER_S };
    config.seconds = 3.0 * FOLLOW_LIMIT.as_secs_f64();
    let run = Run::connect(config).await?;
    run.start();
    Ok(run)
}

async fn finish(run: Run) {
    run.stopper().stop();
    let report = run.finish().await;
    println!("{}: {} messages acknowledged", report.run, report.total.acked);
    report.assert_clean();
    assert_eq!(report.unanswered, 0, "sends were never answered");
    assert!(report.history.messages >= report.total.acked, "the histories hold fewer than were acknowledged");
}

/// Waits until the cluster has had this many cells for a whole [`PLATEAU`], and appends each change of their number to
/// `sizes`.
async fn follow(cluster: &mut LocalCluster, cells: usize, sizes: &mut Vec<usize>) -> anyhow::Result<()> {
    let (start, mut changed_at) = (Instant::now(), Instant::now());
    loop {
        let status = cluster.status().await?;
        if sizes.last() != Some(&status.cells.len()) {
            sizes.push(status.cells.len());
            changed_at = Instant::now();
        }
        if status.cells.len() == cells && changed_at.elapsed() > PLATEAU && status.is_healthy() {
            return Ok(());
        }
        ensure!(start.elapsed() < FOLLOW_LIMIT, "the cluster does not keep {cells} cells: {sizes:?}");
        sleep(POLL_PERIOD).await;
    }
}
