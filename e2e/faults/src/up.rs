//! The `chatctl up` process of a cluster.

use std::fs::File;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};
use rustix::process::Signal;
use tokio::time::Instant;

use crate::chatctl::Chatctl;
use crate::cluster::Options;
use crate::process::Pid;

/// The interval between checks whether the process has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

const MANUAL_BALANCE_SPEC: &str = "apiVersion: chatcells.dev/v1alpha1
kind: ChatCluster
metadata: { name: local }
spec: { balance: manual }";

/// A child process. Its owner must terminate it.
#[derive(Debug)]
pub(crate) struct Up(Child);

impl Up {
    /// Starts the process and appends its output to `log`. May write a spec file beside `log`.
    pub(crate) fn start(chatctl: &Chatctl, data: &Path, options: &Options, log: &Path) -> anyhow::Result<Self> {
        let Options { replicas, listen, arguments, environment, is_balance_manual, .. } = options;
        let mut command = Command::new(chatctl.path());
        command.arg("up").arg("--data").arg(data).envs(environment.iter().copied());
        command
            .args(["--replicas", &replicas.to_string(), "--listen", &SocketAddr::new(*listen, 0).to_string()])
            .args(arguments);
        if *is_balance_manual {
            let spec = log.with_file_name("cluster.yaml");
            std::fs::write(&spec, MANUAL_BALANCE_SPEC)?;
            command.arg("-f").arg(spec);
        }
        let log = File::options().create(true).append(true).open(log)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(Self(command.spawn().with_context(|| format!("failed to start {}", chatctl.path().display()))?))
    }

    pub(crate) fn pid(&self) -> Pid {
        Pid::new(self.0.id())
    }

    /// Fails if the process has exited unexpectedly.
    pub(crate) fn check(&mut self) -> anyhow::Result<()> {
        match self.0.try_wait()? {
            None => Ok(()),
            Some(status) => bail!("`chatctl up` has ended with {status}"),
        }
    }

    pub(crate) fn kill(&mut self) -> anyhow::Result<()> {
        self.0.kill()?;
        self.0.wait()?;
        Ok(())
    }

    /// Waits for a clean exit after `chatctl down`.
    pub(crate) fn wait(&mut self, limit: Duration) -> anyhow::Result<()> {
        match self.exited_within(limit)? {
            Some(status) if status.success() => Ok(()),
            Some(status) => bail!("`chatctl up` ended with {status}"),
            None => bail!("`chatctl up` did not end within {} s", limit.as_secs()),
        }
    }

    /// Sends SIGTERM, and SIGKILL after `limit`. Either way, the process and its replicas exit.
    pub(crate) fn terminate(&mut self, limit: Duration) -> anyhow::Result<()> {
        if self.0.try_wait()?.is_some() {
            return Ok(());
        }
        self.pid().signal(Signal::TERM)?;
        if self.exited_within(limit)?.is_none() {
            self.kill()?;
            bail!("`chatctl up` did not end within {} s of SIGTERM", limit.as_secs());
        }
        Ok(())
    }

    fn exited_within(&mut self, limit: Duration) -> anyhow::Result<Option<ExitStatus>> {
        let deadline = Instant::now() + limit;
        loop {
            let status = self.0.try_wait()?;
            if status.is_some() || Instant::now() >= deadline {
                return Ok(status);
            }
            #[expect(
                clippy::disallowed_methods,
                reason = "also called while a test unwinds, where nothing can be awaited"
            )]
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
