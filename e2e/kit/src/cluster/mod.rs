//! A local cluster of real processes: `chatctl up` in its own folder, on free loopback ports.
//!
//! The processes always exit with the test. A failed test first prints the last status and the logs.

mod backup;
mod inject;
mod observe;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use rustix::process::Signal;
use tempfile::TempDir;
use tokio::time::Instant;

use crate::chatctl::Chatctl;
use crate::permit::{self, ClusterPermit};
use crate::pid::Pid;
use crate::status::Status;
use crate::{Process, logs};

pub use backup::expect_exit;

/// The timeout from `up` to a leader. Bootstrap or recovery may share the machine with a checker and a compiler.
const START_LIMIT: Duration = Duration::from_secs(40);

/// The timeout from a fault to three voters: the restart backoff, 10 s without contact from the old node ID, a
/// snapshot, and catching up.
pub const HEAL_LIMIT: Duration = Duration::from_secs(60);

/// All replicas shut down in parallel, each within 10 s.
pub const DOWN_LIMIT: Duration = Duration::from_secs(20);

/// The timeout for bootstrapping cells, moving ranges one at a time and cleaning up, under chat load on a busy machine.
const SCALE_LIMIT: Duration = Duration::from_secs(180);

const MANUAL_BALANCE_SPEC: &str =
    "{apiVersion: chatcells.dev/v1alpha1, kind: ChatCluster, metadata: {name: local}, spec: {balance: manual}}";

/// How a cluster is started.
#[derive(Debug, Clone)]
pub struct Options {
    pub replicas: u8,
    /// A data folder that exists or must outlive the cluster. Default: a temporary folder.
    pub data: Option<PathBuf>,
    /// Where clients connect.
    pub listen: IpAddr,
    /// Additional arguments of `chatctl up`.
    pub arguments: Vec<String>,
    /// Additional environment variables of `chatctl up`.
    pub environment: Vec<(&'static str, &'static str)>,
    /// Turns off automatic rebalancing. An empty cell still receives ranges.
    pub is_balance_manual: bool,
    /// Prevents other tests from running a cluster at the same time, for time limits that their load would break.
    pub is_exclusive: bool,
    /// Default: the one under test.
    pub chatctl: Option<Chatctl>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            replicas: 3,
            data: None,
            listen: Ipv4Addr::LOCALHOST.into(),
            arguments: Vec::new(),
            environment: Vec::new(),
            is_balance_manual: false,
            is_exclusive: false,
            chatctl: None,
        }
    }
}

/// A running local cluster; it begins with one cell.
#[derive(Debug)]
pub struct LocalCluster {
    chatctl: Chatctl,
    options: Options,
    data: PathBuf,
    up: Option<Process>,
    /// Every process that has appeared in a status.
    known_pids: BTreeSet<Pid>,
    last_status: Option<Status>,
    passed: bool,
    /// Holds the logs, and the data unless the test chose a folder.
    folder: TempDir,
    _permit: ClusterPermit,
}

impl LocalCluster {
    /// Starts three replicas in a temporary folder, and waits until they are healthy.
    pub async fn of_three() -> anyhow::Result<Self> {
        Self::start(Options::default()).await
    }

    /// Starts, and waits until this many cells share the keys and no range moves.
    pub async fn of_cells(cells: u32, mut options: Options) -> anyhow::Result<Self> {
        options.arguments.extend(["--cells".to_owned(), cells.to_string()]);
        let mut cluster = Self::start(options).await?;
        cluster.scale(cells).await?;
        Ok(cluster)
    }

    /// Starts four cells that back up to each other's volumes.
    pub async fn with_pieces() -> anyhow::Result<Self> {
        let arguments = ["--backup", "cells"].map(String::from).to_vec();
        let mut cluster =
            Self::of_cells(4, Options { arguments, is_balance_manual: true, ..Options::default() }).await?;
        cluster.wait_code("6+3").await?;
        Ok(cluster)
    }

    /// Starts and waits until the cluster is healthy.
    pub async fn start(options: Options) -> anyhow::Result<Self> {
        let chatctl = options.chatctl.clone().map_or_else(Chatctl::find, Ok)?;
        let permit =
            if options.is_exclusive { ClusterPermit::acquire_all().await } else { ClusterPermit::acquire().await };
        let folder = tempfile::Builder::new().prefix("chatcells-").tempdir()?;
        let data = options.data.clone().unwrap_or_else(|| folder.path().join("data"));
        let mut cluster = Self {
            chatctl,
            options,
            data,
            up: None,
            known_pids: BTreeSet::new(),
            last_status: None,
            passed: false,
            folder,
            _permit: permit,
        };
        cluster.up_again().await?;
        Ok(cluster)
    }

    /// Runs `chatctl up` on the same data after [`Self::down`] or [`Self::kill_up`], and waits until the cluster is
    /// healthy.
    pub async fn up_again(&mut self) -> anyhow::Result<Status> {
        let _start_guard = permit::lock_start().await;
        self.begin_up()?;
        self.wait_healthy(START_LIMIT).await
    }

    /// Runs `chatctl up` without waiting, for a cluster that will not become healthy.
    pub fn begin_up(&mut self) -> anyhow::Result<()> {
        anyhow::ensure!(self.up.is_none(), "the cluster is up already");
        let Options { replicas, listen, arguments, environment, is_balance_manual, .. } = &self.options;
        let mut command = std::process::Command::new(self.chatctl.path());
        command.arg("up").arg("--data").arg(&self.data).envs(environment.iter().copied());
        command
            .args(["--replicas", &replicas.to_string(), "--listen", &std::net::SocketAddr::new(*listen, 0).to_string()])
            .args(arguments);
        if *is_balance_manual {
            let spec = self.folder.path().join("cluster.yaml");
            std::fs::write(&spec, MANUAL_BALANCE_SPEC)?;
            command.arg("-f").arg(spec);
        }
        self.up = Some(Process::start(&mut command, &self.folder.path().join("up.log"))?);
        Ok(())
    }

    /// Runs `chatctl down` and `up`. These additional arguments also apply to all later starts.
    pub async fn restart_with(&mut self, arguments: &[&str]) -> anyhow::Result<Status> {
        self.down().await?;
        self.options.arguments.extend(arguments.iter().map(ToString::to_string));
        self.up_again().await
    }

    pub fn up_pid(&self) -> Option<Pid> {
        self.up.as_ref().map(Process::pid)
    }

    pub fn data(&self) -> &Path {
        &self.data
    }

    /// A `chatctl` command for this cluster with piped output. Its process is killed on drop.
    pub fn command(&self, arguments: &[&str]) -> tokio::process::Command {
        self.chatctl.command(&self.data, arguments)
    }

    /// A replica's folder.
    pub fn folder_of(&self, replica: &str) -> PathBuf {
        self.data.join(replica)
    }

    /// Scales to this many cells, and waits until scaling and rebalancing are complete.
    pub async fn scale(&mut self, cells: u32) -> anyhow::Result<()> {
        self.chatctl.scale(&self.data, cells, true, SCALE_LIMIT).await
    }

    /// Requests this many cells without waiting.
    pub async fn begin_to_scale(&mut self, cells: u32) -> anyhow::Result<()> {
        self.chatctl.scale(&self.data, cells, false, SCALE_LIMIT).await
    }

    /// Moves a range, in the syntax of `chatctl move`, to a cell, and waits for completion.
    pub async fn move_range(&self, range: &str, to: &str) -> anyhow::Result<()> {
        self.chatctl.move_range(&self.data, range, to, true, SCALE_LIMIT).await
    }

    /// Requests a move without waiting.
    pub async fn begin_to_move(&self, range: &str, to: &str) -> anyhow::Result<()> {
        self.chatctl.move_range(&self.data, range, to, false, SCALE_LIMIT).await
    }

    /// Recovers a cell that has lost volumes, and waits until it serves.
    pub async fn recover(&mut self, arguments: &str) -> anyhow::Result<()> {
        self.chatctl.recover(&self.data, arguments, HEAL_LIMIT).await
    }

    /// Runs `chatctl down`, and returns how long it took.
    pub async fn down(&mut self) -> anyhow::Result<Duration> {
        let begin = Instant::now();
        self.chatctl.down(&self.data, DOWN_LIMIT).await?;
        let mut up = self.up.take().context("the cluster is not up")?;
        let status = up.wait(DOWN_LIMIT).await?;
        anyhow::ensure!(status.success(), "`chatctl up` ended with {status}");
        Ok(begin.elapsed())
    }

    /// Drops a cluster that is already down, without printing its logs.
    pub fn forget(mut self) {
        self.passed = true;
    }

    /// Stops the cluster of a test that passed, without printing its logs.
    pub async fn finish(mut self) -> anyhow::Result<()> {
        self.down().await?;
        self.passed = true;
        Ok(())
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        if !self.passed {
            eprintln!("{}", self.last_status.as_ref().map_or("no status".to_owned(), Status::to_string));
            eprintln!("{}", logs::tails(&[self.folder.path(), &self.data]));
        }
        // A stopped process cannot exit, and without `up` nothing else would kill the replicas.
        for pid in self.known_pids.iter().filter(|pid| pid.is_replica_of(&self.data)) {
            let sent = pid
                .signal(Signal::CONT)
                .and_then(|()| if self.up.is_none() { pid.signal(Signal::KILL) } else { Ok(()) });
            if let Err(error) = sent {
                eprintln!("{error:#}");
            }
        }
        if let Some(mut up) = self.up.take()
            && let Err(error) = up.terminate(DOWN_LIMIT)
        {
            eprintln!("{error:#}");
        }
    }
}
