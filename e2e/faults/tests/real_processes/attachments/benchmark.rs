//! The time of an upload and a download against `curl` straight to the same S3 server, and the memory of ten uploads at once.
//!
//! `BENCH_FILE_MB` (default 100) is the size of a file, and `BENCH_ROUNDS` (default 5) the number of timed transfers.

use std::time::Duration;

use anyhow::Context;
use e2e_faults::{BackupStore, Options, Pid};
use serde_json::json;
use tokio::task::JoinSet;

use super::rig::{Rig, curl, noise};

const CONCURRENT_UPLOADS: usize = 10;

/// Like the replica, `curl` then does not hash the bytes for S3.
const SIGNED: [&str; 6] =
    ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "id:secret", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn transfers_against_curl_to_seaweedfs() -> anyhow::Result<()> {
    let (size, rounds) = (setting("BENCH_FILE_MB", 100)? * 1_000_000, setting("BENCH_ROUNDS", 5)?.max(1));
    let server = BackupStore::in_bucket().await?;
    let options = Options { replicas: 1, is_exclusive: true, ..Options::default() };
    let mut rig = Rig::start(json!({"files": {"sizeMax": size}}), Some(&server), options).await?;
    let source = rig.path("source").display().to_string();
    std::fs::write(&source, noise(size, 1))?;

    // Measured first, while the allocator holds no memory from earlier transfers.
    let (replica, mut uploads) = (rig.cluster.pid("c0-0").await?, JoinSet::new());
    let before = resident_mib(replica)?;
    for _ in 0..CONCURRENT_UPLOADS {
        let (url, source) = (format!("{}{}", rig.client, rig.reserve("file", size).await?.upload_url), source.clone());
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
        let file = rig.reserve("file", size).await?;
        times[0].push(seconds(&direct, &[&SIGNED[..], &["-T", &source]].concat()).await?);
        times[1].push(seconds(&format!("{}{}", rig.client, file.upload_url), &["-T", &source]).await?);
        times[2].push(seconds(&direct, &SIGNED).await?);
        times[3].push(seconds(&format!("{}{}", rig.client, rig.download_url(&file).await?), &[]).await?);
    }
    let [direct_up, up, direct_down, down] = times.map(|mut times| {
        times.sort_by(f64::total_cmp);
        times[times.len() / 2]
    });
    for (what, through, direct) in [("upload", up, direct_up), ("download", down, direct_down)] {
        let ratio = through / direct;
        println!("{what} of {size} bytes: {through:.3} s, direct {direct:.3} s, ratio {ratio:.2} (target: at most 2)");
    }
    rig.cluster.finish().await
}

async fn seconds(url: &str, arguments: &[&str]) -> anyhow::Result<f64> {
    Ok(curl(url, &[arguments, &["-o", "/dev/null"]].concat()).await?.expect(200)?.seconds)
}

fn setting(name: &str, default: usize) -> anyhow::Result<usize> {
    std::env::var(name).map_or(Ok(default), |text| text.parse().with_context(|| format!("invalid {name}")))
}

fn resident_mib(pid: Pid) -> anyhow::Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let kib = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
    Ok(kib.context("the process has no VmRSS")?.parse::<f64>()? / 1024.0)
}
