//! A single replica with flags that a local cluster cannot pass.

use std::net::SocketAddr;
use std::process::{Command, Stdio};

use crate::manual::{Addresses, ManualCluster, free_addresses};
use crate::{Chatctl, Options};

const REPLICA: &str = "c0-0";

/// The process exits with the test.
#[derive(Debug)]
pub struct StandaloneReplica {
    pub client: SocketAddr,
    /// The URL of `/metrics`.
    pub metrics: String,
    cluster: ManualCluster,
}

impl StandaloneReplica {
    /// Starts the replica, with `flags` beside those that every replica needs.
    pub async fn start(flags: &[&str]) -> anyhow::Result<Self> {
        Self::start_logging_to(None, flags).await
    }

    /// Like [`Self::start`], with standard error redirected away from the file that a failed test prints.
    pub async fn start_logging_to(errors: Option<Stdio>, flags: &[&str]) -> anyhow::Result<Self> {
        let mut cluster = ManualCluster::bootstrap(1, Options { replicas: 1, ..Options::default() }).await?;
        let ([client, peer, admin, metrics], data) = (free_addresses()?, cluster.data());
        cluster.addresses.insert(REPLICA.to_owned(), Addresses { client, peer, admin, metrics });
        let mut command = Command::new(Chatctl::find()?.path());
        command.arg("cell").arg("--backup-uid-file").arg(data.join("cluster.uid"));
        cluster.spawn(REPLICA, command.arg("--peer-token").arg(data.join("peer.token")).args(flags), errors)?;
        Ok(Self { client, metrics: format!("http://{metrics}/metrics"), cluster })
    }

    /// The log so far, including the bootstrap.
    pub fn log(&self) -> anyhow::Result<String> {
        self.cluster.log()
    }

    /// Marks the test as passed, so that no logs are printed.
    pub fn finish(self) {
        self.cluster.finish();
    }
}
