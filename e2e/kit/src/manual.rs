//! Replicas that a test starts itself, without a planner. A [`LocalCluster`] bootstraps their volumes first.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use e2e_load::net::{Target, Url};
use serde::Deserialize;
use tempfile::TempDir;

use crate::{LocalCluster, Options, Pid, Process, logs};

/// The processes exit with the test, and a failed test prints their logs.
#[derive(Debug)]
pub struct ManualCluster {
    /// At first, those that `chatctl up` chose.
    pub addresses: BTreeMap<String, Addresses>,
    pub processes: BTreeMap<String, Process>,
    passed: bool,
    folder: TempDir,
}

/// A replica's ports.
#[derive(Debug, Clone, Copy, Deserialize)]
pub struct Addresses {
    pub client: SocketAddr,
    pub peer: SocketAddr,
    pub admin: SocketAddr,
    pub metrics: SocketAddr,
}

impl ManualCluster {
    /// Creates the volumes of this many cells. No replica runs afterwards.
    pub async fn bootstrap(cells: u32, options: Options) -> anyhow::Result<Self> {
        #[derive(Deserialize)]
        struct ClusterFile {
            replicas: BTreeMap<String, Addresses>,
        }
        let folder = tempfile::Builder::new().prefix("chatcells-manual-").tempdir()?;
        let data = folder.path().join("data");
        let mut cluster = LocalCluster::start(Options { data: Some(data.clone()), ..options }).await?;
        if cells > 1 {
            cluster.scale(cells).await?;
        }
        cluster.finish().await?;
        let file: ClusterFile = serde_json::from_slice(&std::fs::read(data.join("cluster.json"))?)?;
        Ok(Self { addresses: file.replicas, processes: BTreeMap::new(), passed: false, folder })
    }

    /// Holds the logs, and the data directory.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub fn data(&self) -> PathBuf {
        self.folder().join("data")
    }

    pub fn addresses_of(&self, replica: &str) -> anyhow::Result<Addresses> {
        self.addresses.get(replica).copied().with_context(|| format!("there is no replica {replica}"))
    }

    /// Starts a replica. `command` has the program and the flags for its keys. This adds its name, volume, ports and peers.
    pub fn spawn(&mut self, replica: &str, command: &mut Command, errors: Option<Stdio>) -> anyhow::Result<()> {
        ensure!(!self.processes.contains_key(replica), "{replica} is already running");
        let (cell, Addresses { client, peer, admin, metrics }) = (cell_of(replica), self.addresses_of(replica)?);
        command
            .args(["--cluster", "local", "--cell", cell, "--replica", replica, "--data"])
            .arg(self.data().join(replica));
        for (flag, address) in [("--client", client), ("--peer", peer), ("--admin", admin), ("--metrics", metrics)] {
            command.arg(flag).arg(address.to_string());
        }
        let all = self.addresses.iter().map(|(name, addresses)| format!("{name}={}", addresses.peer));
        let (peers, seeds): (Vec<_>, Vec<_>) = all.partition(|entry| cell_of(entry) == cell);
        command
            .arg("--peers")
            .arg(peers.join(","))
            .args((!seeds.is_empty()).then(|| format!("--seeds={}", seeds.join(","))));
        let process = Process::start_with(command, &self.folder().join(format!("{replica}.log")), errors)?;
        self.processes.insert(replica.to_owned(), process);
        Ok(())
    }

    /// Where clients connect, and the key of their tokens.
    pub fn target(&self) -> anyhow::Result<Target> {
        let urls = self.addresses.values().map(|addresses| addresses.client.to_string().parse::<Url>());
        Ok(Target::new(urls.collect::<Result<_, _>>()?, &std::fs::read_to_string(self.data().join("token.key"))?)?)
    }

    pub fn pids(&self) -> Vec<Pid> {
        self.processes.values().map(Process::pid).collect()
    }

    /// All logs so far, including those of the bootstrap.
    pub fn log(&self) -> anyhow::Result<String> {
        logs::read_all(&[self.folder()])
    }

    /// Marks the test as passed, so that no logs are printed.
    pub fn finish(mut self) {
        self.passed = true;
    }
}

impl Drop for ManualCluster {
    fn drop(&mut self) {
        if !self.passed {
            eprintln!("{}", logs::tails(&[self.folder()]));
        }
    }
}

/// The cell in a text that starts with a replica's name.
pub(crate) fn cell_of(replica: &str) -> &str {
    replica.split_once('-').map_or(replica, |(cell, _)| cell)
}

/// Loopback addresses that are free now, and that all differ.
pub fn free_addresses<const N: usize>() -> anyhow::Result<[SocketAddr; N]> {
    let listeners = (0..N).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0))).collect::<Result<Vec<_>, _>>()?;
    let addresses = listeners.iter().map(TcpListener::local_addr).collect::<Result<Vec<_>, _>>()?;
    Ok(std::array::from_fn(|index| addresses[index]))
}

/// Makes a replica exit with the thread that starts it, even if the test is killed.
pub(crate) fn die_with_parent() -> String {
    format!("--die-with-parent={}", std::process::id())
}
