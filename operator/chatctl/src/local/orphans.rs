//! Handles the replicas and gateways of an `up` that was killed. They normally exit by themselves. One that does not is
//! killed before its successor starts.

use std::time::Duration;

use cell_server::process::os::volume::is_in_use;
use cell_types::ReplicaName;
use rustix::process::{Pid, Signal, kill_process};

use super::data_dir::DataDir;
use super::other_process::has_arguments;
use super::run_file::RunFile;

/// They exit when their parent dies. This limit allows for a slow machine.
const WAIT_MAX: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Waits until no process of an earlier `up` uses this data directory. Call it with the directory's lock held.
pub(crate) async fn wait_for_exit(dir: &DataDir) -> Vec<String> {
    let Some(run) = RunFile::read(dir) else { return Vec::new() };
    let mut lines = Vec::new();
    for (replica, pid) in run.replicas {
        let deadline = tokio::time::Instant::now() + WAIT_MAX;
        while is_process_of(pid, dir, &replica) {
            if tokio::time::Instant::now() > deadline {
                lines.push(format!("killing {replica} (process {pid}), left over from an earlier run"));
                if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw)
                    && let Err(error) = kill_process(pid, Signal::KILL)
                {
                    lines.push(format!("failed to kill it: {error}"));
                }
                break;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        // An exiting process loses its command line first, and its files and ports last. If it holds them beyond the
        // deadline, the start of its successor reports that.
        let deadline = tokio::time::Instant::now() + WAIT_MAX;
        while is_in_use(&dir.volume(&replica)) && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
    lines
}

/// Checks the command line, because the PID may have been reused by an unrelated process.
fn is_process_of(pid: u32, dir: &DataDir, name: &ReplicaName) -> bool {
    if name.is_gateway() {
        has_arguments(pid, &["gateway", name.as_str(), &dir.peer_token().to_string_lossy()])
    } else {
        has_arguments(pid, &["cell", &dir.volume(name).to_string_lossy()])
    }
}
