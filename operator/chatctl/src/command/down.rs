//! `chatctl down`: signals the `up` process of a data directory to stop, and waits until it has exited.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, bail};
use operator_terminal::output::print_line;
use rustix::process::{Pid, Signal, kill_process};
use tokio::time::Instant;

use super::EXIT_NOT_RUNNING;
use crate::cli::DataArgs;
use crate::local::data_dir::DataDir;
use crate::local::lock::{Holder, holder_of};
use crate::local::processes::STOP_MAX;

/// Allows for two stops in a row, because `up` may be stopping one replica when the signal arrives.
const WAIT_MAX: Duration = Duration::from_secs(2 * STOP_MAX.as_secs() + 3);

/// How long to wait for the PID, which is written shortly after the lock is taken.
const PID_WAIT_MAX: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

pub(crate) fn run(args: &DataArgs) -> anyhow::Result<ExitCode> {
    super::runtime()?.block_on(down(args))
}

async fn down(args: &DataArgs) -> anyhow::Result<ExitCode> {
    let not_running = || {
        super::print_not_running(args);
        Ok(ExitCode::from(EXIT_NOT_RUNNING))
    };
    let Some(dir) = DataDir::open(&args.data)? else { return not_running() };
    let Some(up) = find_up(&dir).await? else { return not_running() };
    let pid = i32::try_from(up).ok().and_then(Pid::from_raw).context("invalid process ID in the lock file")?;
    kill_process(pid, Signal::TERM).with_context(|| format!("failed to send SIGTERM to process {up}"))?;
    let deadline = Instant::now() + WAIT_MAX;
    while holder_of(&dir)? == Holder::Process(up) {
        if Instant::now() > deadline {
            bail!("process {up} did not exit within {} s", WAIT_MAX.as_secs());
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    print_line("stopped")?;
    Ok(ExitCode::SUCCESS)
}

/// The PID of `up`, or `None` if no cluster is running.
async fn find_up(dir: &DataDir) -> anyhow::Result<Option<u32>> {
    let deadline = Instant::now() + PID_WAIT_MAX;
    loop {
        match holder_of(dir)? {
            Holder::Unlocked => return Ok(None),
            Holder::Process(pid) => return Ok(Some(pid)),
            Holder::Unknown if Instant::now() > deadline => {
                bail!("{} is locked by a process that is not visible to this user or container", dir.root().display())
            }
            Holder::Unknown => tokio::time::sleep(POLL_INTERVAL).await,
        }
    }
}
