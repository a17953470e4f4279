//! A single-replica cell that is bootstrapped as a [`LocalCluster`] and then started directly, with flags that a local
//! cluster cannot pass.

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::process::{Child, Stdio};

use anyhow::Context;
use tempfile::TempDir;

use crate::chatctl::Chatctl;
use crate::cluster::LocalCluster;
use crate::logs;

/// The process exits with the test.
#[derive(Debug)]
pub struct StandaloneReplica {
    pub client: SocketAddr,
    /// The URL of `/metrics`.
    pub metrics: String,
    child: Child,
    passed: bool,
    folder: TempDir,
}

impl StandaloneReplica {
    /// Starts the replica. `flags` follow the flags that every replica needs.
    pub async fn start(flags: &[&str]) -> anyhow::Result<Self> {
        Self::start_logging_to(None, flags).await
    }

    /// Like [`Self::start`], with standard error redirected away from the file that a failed test prints.
    pub async fn start_logging_to(errors: Option<Stdio>, flags: &[&str]) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new().prefix("chatcells-lone-").tempdir()?;
        let data = folder.path().join("data");
        let options = crate::Options { replicas: 1, data: Some(data.clone()), ..crate::Options::default() };
        let mut bootstrap = LocalCluster::start(options).await?;
        bootstrap.down().await?;
        bootstrap.forget();

        let [client, peer, admin, metrics] = free_ports()?;
        let log = File::create(folder.path().join("c0-0.log"))?;
        let mut command = std::process::Command::new(Chatctl::find()?.path());
        command
            .args(["cell", "--cluster", "local", "--cell", "c0", "--replica", "c0-0", "--data"])
            .arg(data.join("c0-0"));
        command.args([
            "--client",
            &client.to_string(),
            "--peer",
            &peer.to_string(),
            "--peers",
            &format!("c0-0={peer}"),
        ]);
        command.args(["--admin", &admin.to_string(), "--metrics", &metrics.to_string()]);
        command.arg("--backup-uid-file").arg(data.join("cluster.uid"));
        command.arg("--peer-token").arg(data.join("peer.token")).args(flags);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(errors.unwrap_or_else(|| log.into()));
        let child = command.spawn().context("failed to start the replica")?;
        Ok(Self { client, metrics: format!("http://{metrics}/metrics"), child, passed: false, folder })
    }

    /// The log so far, including the bootstrap.
    pub fn log(&self) -> anyhow::Result<String> {
        logs::read_all(&[self.folder.path()])
    }

    /// Marks the test as passed, so that no logs are printed.
    pub fn finish(mut self) {
        self.passed = true;
    }
}

impl Drop for StandaloneReplica {
    fn drop(&mut self) {
        if !self.passed {
            eprintln!("{}", logs::tails(&[self.folder.path()]));
        }
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("failed to end a replica: {error}");
        }
    }
}

/// The ports are bound at the same time, so that they differ.
fn free_ports() -> anyhow::Result<[SocketAddr; 4]> {
    let bind = || TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("there is no free port");
    let bound = [bind()?, bind()?, bind()?, bind()?];
    let address = |listener: &TcpListener| listener.local_addr().context("it has no address");
    Ok([address(&bound[0])?, address(&bound[1])?, address(&bound[2])?, address(&bound[3])?])
}
