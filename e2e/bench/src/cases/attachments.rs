//! The time of an upload and a download against `curl` straight to the same S3 server, and the memory of ten uploads at once.

use std::time::Duration;

use anyhow::Context;
use e2e_kit::file_cluster::{FileCluster, curl, noise};
use e2e_kit::{BackupStore, Options, Pid};
use serde_json::json;
use tokio::task::JoinSet;

const CONCURRENT_UPLOADS: usize = 10;

/// Like the replica, `curl` then does not hash the bytes for S3.
const SIGNED: [&str; 6] =
    ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "id:secret", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// Megabytes of a file
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..))]
    megabytes: u16,
    /// Timed transfers
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
}

/// Needs SeaweedFS's `weed` on the `PATH`.
pub(super) async fn run(Arguments { megabytes, rounds }: Arguments) -> anyhow::Result<()> {
    let size = usize::from(megabytes) * 1_000_000;
    let server = BackupStore::in_bucket().await?;
    let options = Options { replicas: 1, is_exclusive: true, ..Options::default() };
    let mut site = FileCluster::start(json!({"files": {"sizeMax": size}}), Some(&server), options).await?;
    let source = site.path("source").display().to_string();
    std::fs::write(&source, noise(size, 1))?;

    // Measured first, while the allocator holds no memory from earlier transfers.
    let (replica, mut uploads) = (site.cluster.pid("c0-0").await?, JoinSet::new());
    let before = resident_mib(replica)?;
    for _ in 0..CONCURRENT_UPLOADS {
        let (url, source) =
            (format!("{}{}", site.client, site.reserve("file", size).await?.upload_url), source.clone());
        uploads.spawn(async move { seconds(&url, &["-T", &source]).await });
    }
    let mut peak = before;
    while !uploads.is_empty() {
        peak = peak.max(resident_mib(replica)?);
        uploads.try_join_next().transpose()?.transpose()?;
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    println!(
        "{CONCURRENT_UPLOADS} uploads at once add {:.1} MiB to {before:.1} MiB (target: at most 100)",
        peak - before
    );

    let direct = format!("{}/backups/direct", server.endpoint().context("the server has an endpoint")?);
    let mut times: [Vec<f64>; 4] = Default::default();
    for _ in 0..rounds {
        let file = site.reserve("file", size).await?;
        times[0].push(seconds(&direct, &[&SIGNED[..], &["-T", &source]].concat()).await?);
        times[1].push(seconds(&format!("{}{}", site.client, file.upload_url), &["-T", &source]).await?);
        times[2].push(seconds(&direct, &SIGNED).await?);
        times[3].push(seconds(&format!("{}{}", site.client, site.download_url(&file).await?), &[]).await?);
    }
    let [direct_up, up, direct_down, down] = times.map(|mut times| {
        times.sort_by(f64::total_cmp);
        times[times.len() / 2]
    });
    for (what, through, direct) in [("upload", up, direct_up), ("download", down, direct_down)] {
        let ratio = through / direct;
        println!("{what} of {size} bytes: {through:.3} s, direct {direct:.3} s, ratio {ratio:.2} (target: at most 2)");
    }
    site.cluster.finish().await
}

async fn seconds(url: &str, arguments: &[&str]) -> anyhow::Result<f64> {
    Ok(curl(url, &[arguments, &["-o", "/dev/null"]].concat()).await?.expect(200)?.seconds)
}

fn resident_mib(pid: Pid) -> anyhow::Result<f64> {
    Ok(e2e_load::measure::ProcessSample::take(pid.into())?.rss_kib as f64 / 1024.0)
}
