//! A server process that a benchmark has started. It is stopped when its handle is dropped.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::{Instant, sleep};

/// The time limit for a start or a stop, which may replay a log or write a checkpoint of a large store.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(300);

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(super) struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    pub(super) fn start(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        let file = File::create(log).with_context(|| format!("failed to create {}", log.display()))?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn();
        let child = child.with_context(|| format!("failed to run {}", command.get_program().display()))?;
        Ok(Self { child, log: log.to_owned() })
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(super) fn ensure_running(&mut self) -> anyhow::Result<()> {
        let Some(status) = self.child.try_wait()? else { return Ok(()) };
        bail!("a server exited ({status}):\n{}", std::fs::read_to_string(&self.log)?)
    }

    /// Stops the processes cleanly, all at once, and waits for them.
    pub(super) async fn stop_all(mut processes: Vec<Self>) -> anyhow::Result<()> {
        for process in &mut processes {
            process.ensure_running()?;
            signal(process.pid(), Signal::TERM)?;
        }
        let deadline = Instant::now() + WAIT_MAX;
        for process in &mut processes {
            while process.child.try_wait()?.is_none() {
                ensure!(Instant::now() < deadline, "process {} did not exit within {WAIT_MAX:?}", process.pid());
                sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    }
}

impl Drop for Process {
    /// SIGTERM, because `chatctl up` has to stop its replicas.
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None))
            && let Err(error) = signal(self.pid(), Signal::TERM).and_then(|()| Ok(self.child.wait()?))
        {
            eprintln!("load: {error:#}");
        }
    }
}

pub(super) fn signal(pid: u32, signal: Signal) -> anyhow::Result<()> {
    let process =
        i32::try_from(pid).ok().and_then(Pid::from_raw).with_context(|| format!("{pid} is not a process ID"))?;
    kill_process(process, signal).with_context(|| format!("failed to signal process {pid}"))
}
