//! The cost of a message under the load of a large cluster: cold rows, several cells, and nothing that batches.

mod check;
mod device;
mod memory;
mod population;
mod report;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_kit::cluster::{LocalCluster, Options};
use e2e_kit::metrics;
use e2e_load::clock::unix_ms;
use e2e_load::measure::usage::{Meter, cpu_ms_of};
use e2e_load::mix::mix;
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::device::{Device, Pace};
use self::memory::MemoryLimit;
use self::population::Population;
use self::report::{Leaders, Report};

/// The state is this many times the memory of all replicas.
const STATE_PER_MEMORY: u64 = 4;
const CONNECTING_MAX: usize = 32;
const SLOW_READS: &str = "libe2e_slow_reads.so";

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// The cluster's data directory, on a disk. The first run fills it, and later ones use it again
    #[arg(long)]
    data: PathBuf,
    #[command(flatten)]
    population: Population,
    /// Users who are online. Each run picks others
    #[arg(long, default_value_t = 4_000)]
    sessions: u32,
    /// Messages per second
    #[arg(long, default_value_t = 500.0)]
    rate: f64,
    /// Seconds of sending
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Memory of all replicas, with their page cache [default: a quarter of their state]
    #[arg(long)]
    memory_mib: Option<u64>,
    /// Adds 0.5 ms to each read from the disk
    #[arg(long)]
    slow_reads: bool,
    #[arg(long)]
    json: bool,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Arguments { data, population, sessions, rate, seconds, memory_mib, slow_reads, json } = arguments;
    ensure!(rate > 0.0 && seconds > 0, "--rate and --seconds must be positive");
    let online = population.neighbours(sessions, mix(unix_ms()))?;
    let options = Options { replicas: population.replicas, data: Some(data.clone()), ..Options::default() };
    population.fill_once(&data, options.clone()).await?;

    let state_bytes = memory::evict(&data)?;
    let memory_bytes = memory_mib.map_or(state_bytes / STATE_PER_MEMORY, |mib| mib << 20);
    let limit = MemoryLimit::new(memory_bytes)?;
    let environment = slow_reads.then(preloaded).transpose()?.into_iter().collect();
    let mut cluster = limit.around(LocalCluster::start(Options { environment, ..options })).await??;
    if slow_reads {
        for pid in cluster.pids().await? {
            let mapped = std::fs::read_to_string(format!("/proc/{}/maps", u32::from(pid)))?;
            ensure!(mapped.contains(SLOW_READS), "--slow-reads needs a dynamically linked `chatctl`");
        }
    }
    let target = cluster.target().await?;
    let connecting = stream::iter(online.clone()).map(|user| Device::connect(&target, user));
    let devices: Vec<Device> = connecting.buffer_unordered(CONNECTING_MAX).try_collect().await?;
    // Snapshots have read the rows of every user who is online.
    memory::evict(&data)?;

    let before = leaders(&mut cluster).await?;
    let pids: Vec<u32> = cluster.pids().await?.into_iter().chain(cluster.up_pid()).map(u32::from).collect();
    let meter = Meter::start(&pids, &data)?;
    let pace =
        Pace { begin: Instant::now(), sending: Duration::from_secs(seconds), per_device: rate / f64::from(sessions) };
    let running: JoinSet<_> = devices.into_iter().map(|device| device.run(pace)).collect();
    let logs = running.join_all().await.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let after = leaders(&mut cluster).await?;
    let cpu_ms = after.cpu_ms.checked_sub(before.cpu_ms).context("a leader has changed")?;
    let led = Leaders { entries: after.entries - before.entries, cpu_ms };
    cluster.down().await?;
    let usage = meter.finish()?;

    check::online(&logs)?;
    cluster.up_again().await?;
    check::offline(&cluster.target().await?, &logs).await?;
    cluster.finish().await?;
    let report = Report::new(&logs, pace, usage, led, (state_bytes, memory_bytes))?;
    println!("{}", if json { serde_json::to_string_pretty(&report)? } else { report.to_string() });
    Ok(())
}

fn preloaded() -> anyhow::Result<(&'static str, &'static str)> {
    let library = std::env::current_exe()?.with_file_name(SLOW_READS);
    ensure!(library.exists(), "{} is missing: build the whole workspace", library.display());
    Ok(("LD_PRELOAD", Path::to_str(library.leak()).context("the path of `load` is not UTF-8")?))
}

async fn leaders(cluster: &mut LocalCluster) -> anyhow::Result<Leaders> {
    let (status, mut sum) = (cluster.status().await?, Leaders::default());
    for cell in &status.cells {
        let leader = status.leader_of(&cell.name).with_context(|| format!("{} has no leader", cell.name))?;
        sum.entries += metrics::value(&leader.metrics, "chatcells_raft_committed_index").await?;
        sum.cpu_ms += cpu_ms_of(leader.pid.context("a leader has no process")?.into())?;
    }
    Ok(sum)
}
