//! One cell on loopback, run by `chatctl up`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::process::{POLL_INTERVAL, Process, WAIT_MAX};
use crate::net::{Target, Url};

#[derive(Debug)]
pub(super) struct LocalCluster {
    up: Process,
    pub(super) target: Target,
    pub(super) replica_pids: Vec<u32>,
}

/// The part of `chatctl status -o json` that is needed here.
#[derive(Deserialize)]
struct Status {
    cells: Vec<Cell>,
}

#[derive(Deserialize)]
struct Cell {
    replicas: Vec<Replica>,
}

#[derive(Deserialize)]
struct Replica {
    pid: u32,
    client: Url,
}

impl LocalCluster {
    /// Starts the cluster in `folder`, or restarts the one that is there, and waits until it is ready.
    pub(super) async fn start(chatctl: &Path, folder: &Path, replicas: u32) -> anyhow::Result<Self> {
        let data = folder.join("data");
        let mut command = Command::new(chatctl);
        command.args(["up", "--listen", "127.0.0.1:0", "--replicas", &replicas.to_string(), "--data"]).arg(&data);
        let mut up = Process::start(&mut command, &folder.join("up.log"))?;
        let deadline = Instant::now() + WAIT_MAX;
        let status: Status = loop {
            sleep(POLL_INTERVAL * 5).await;
            up.ensure_running()?;
            let output = Command::new(chatctl).args(["status", "-o", "json", "--data"]).arg(&data).output()?;
            if output.status.success() {
                break serde_json::from_slice(&output.stdout)
                    .context("failed to parse the output of `chatctl status`")?;
            }
            ensure!(Instant::now() < deadline, "the cluster is not ready: {}", String::from_utf8_lossy(&output.stdout));
        };
        let replicas = status.cells.into_iter().flat_map(|cell| cell.replicas);
        let (urls, replica_pids) = replicas.map(|replica| (replica.client, replica.pid)).unzip();
        let key = std::fs::read_to_string(data.join("token.key")).context("failed to read the token key")?;
        Ok(Self { up, target: Target::new(urls, &key)?, replica_pids })
    }

    /// The PIDs of the replicas and of `chatctl up`.
    pub(super) fn pids(&self) -> Vec<u32> {
        self.replica_pids.iter().copied().chain([self.up.pid()]).collect()
    }

    /// Each replica writes its last checkpoint before it exits.
    pub(super) async fn stop(self) -> anyhow::Result<()> {
        Process::stop_all(vec![self.up]).await
    }
}
