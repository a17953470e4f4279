//! A child process with a log file. Every server that a test or a benchmark starts is one.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, bail};
use rustix::process::Signal;
use tokio::time::Instant;

use crate::{Pid, await_condition};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// It is killed when it is dropped.
#[derive(Debug)]
pub struct Process {
    child: Child,
    log: PathBuf,
    /// How much of the log [`Self::line_with`] has consumed.
    read_len: usize,
}

impl Process {
    /// Appends both of its outputs to `log`.
    pub fn start(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        Self::start_with(command, log, None)
    }

    /// Like [`Self::start`], but its standard error may go elsewhere.
    pub fn start_with(command: &mut Command, log: &Path, errors: Option<Stdio>) -> anyhow::Result<Self> {
        let file = File::options()
            .create(true)
            .append(true)
            .open(log)
            .with_context(|| format!("failed to open {}", log.display()))?;
        let read_len = file.metadata()?.len().try_into()?;
        let child = command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(errors.unwrap_or_else(|| file.into()))
            .spawn();
        let child = child.with_context(|| format!("failed to start {}", command.get_program().display()))?;
        Ok(Self { child, log: log.to_owned(), read_len })
    }

    pub fn pid(&self) -> Pid {
        Pid::new(self.child.id())
    }

    /// Fails if the process has exited.
    pub fn check(&mut self) -> anyhow::Result<()> {
        match self.child.try_wait()? {
            None => Ok(()),
            Some(status) => bail!("the process has ended with {status}:\n{}", std::fs::read_to_string(&self.log)?),
        }
    }

    /// Waits for the next line of the log that contains `part`.
    pub async fn line_with(&mut self, part: &str, limit: Duration) -> anyhow::Result<String> {
        await_condition(&format!("a line has `{part}`"), limit, async || {
            let log = std::fs::read_to_string(&self.log).map_err(|error| error.to_string())?;
            for line in log[self.read_len..].split_inclusive('\n').filter(|line| line.ends_with('\n')) {
                self.read_len += line.len();
                if line.contains(part) {
                    return Ok(line.trim_end_matches('\n').to_owned());
                }
            }
            Err(log)
        })
        .await
    }

    /// Waits until the process exits.
    pub async fn wait(&mut self, limit: Duration) -> anyhow::Result<ExitStatus> {
        self.pid().wait_exited(limit).await?;
        Ok(self.child.wait()?)
    }

    pub fn kill(&mut self) -> anyhow::Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// Sends SIGTERM, and blocks until the process has exited.
    pub fn terminate(&mut self, limit: Duration) -> anyhow::Result<()> {
        if self.child.try_wait()?.is_none() {
            self.pid().signal(Signal::TERM)?;
        }
        let deadline = Instant::now() + limit;
        while self.child.try_wait()?.is_none() {
            anyhow::ensure!(
                Instant::now() < deadline,
                "process {} did not end within {} s of SIGTERM",
                self.pid(),
                limit.as_secs()
            );
            #[expect(
                clippy::disallowed_methods,
                reason = "also called while a test unwinds, where nothing can be awaited"
            )]
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Err(error) = self.kill() {
            eprintln!("failed to end process {}: {error:#}", self.pid());
        }
    }
}
