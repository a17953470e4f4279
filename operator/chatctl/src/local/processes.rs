//! Supervises the replicas' processes: starts them, stops them, and restarts them after a backoff.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use cell_types::ReplicaName;
use futures_util::future::join_all;
use planner::Process;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::time::{Instant, timeout_at};

/// The delay before the first restart of a process that exited. It doubles with each exit.
const BACKOFF_MIN: Duration = Duration::from_millis(200);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// A process that ran this long counts as healthy, which resets its backoff.
const HEALTHY_AFTER: Duration = Duration::from_secs(10);

/// After this many consecutive error exits, without a healthy run in between, a process needs an administrator.
const ERRORS_MAX: u32 = 3;

/// A replica exits within 10 s of SIGTERM.
pub(crate) const STOP_MAX: Duration = Duration::from_secs(11);

/// The child processes, which die with `up`. The kernel ties a child to the thread that spawned it, so `start` must be
/// called on the main thread, which lives as long as `up`.
#[derive(Debug, Default)]
pub(crate) struct Processes {
    entries: BTreeMap<ReplicaName, Entry>,
    /// The number of consecutive error exits of each process. Being killed does not count, because the process may be
    /// healthy.
    errors: BTreeMap<ReplicaName, u32>,
}

#[derive(Debug)]
enum Entry {
    Running { child: Box<Running>, pid: u32, since: Instant, restarts: u32 },
    BackingOff { until: Instant, restarts: u32 },
}

#[derive(Debug)]
struct Running {
    process: Child,
    /// When SIGTERM was sent.
    terminated_at: Option<Instant>,
}

/// A process that exited without being stopped.
#[derive(Debug)]
pub(crate) struct Exited {
    pub(crate) replica: ReplicaName,
    pub(crate) status: ExitStatus,
    pub(crate) restart_in: Duration,
}

/// How a stopped process exited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stopped {
    Gracefully,
    /// It did not exit in time.
    Killed,
}

impl Processes {
    pub(crate) fn state(&self, replica: &ReplicaName) -> Process {
        match self.entries.get(replica) {
            Some(Entry::Running { .. }) => Process::Running,
            Some(Entry::BackingOff { until, .. }) if Instant::now() < *until => Process::BackingOff,
            Some(Entry::BackingOff { .. }) | None => Process::Absent,
        }
    }

    pub(crate) fn pids(&self) -> BTreeMap<ReplicaName, u32> {
        let pid = |entry: &Entry| if let Entry::Running { pid, .. } = entry { Some(*pid) } else { None };
        self.entries.iter().filter_map(|(replica, entry)| Some((replica.clone(), pid(entry)?))).collect()
    }

    /// The replicas that are in a crash loop.
    pub(crate) fn failing(&self) -> BTreeSet<ReplicaName> {
        let is_failing = |(replica, entry): &(&ReplicaName, &Entry)| {
            let is_healthy = matches!(entry, Entry::Running { since, .. } if since.elapsed() >= HEALTHY_AFTER);
            !is_healthy && self.errors.get(*replica).is_some_and(|errors| *errors >= ERRORS_MAX)
        };
        self.entries.iter().filter(is_failing).map(|(replica, _)| replica.clone()).collect()
    }

    /// The replicas that exited and whose backoff has elapsed.
    pub(crate) fn restartable(&self) -> Vec<ReplicaName> {
        self.entries.keys().filter(|replica| self.state(replica) == Process::Absent).cloned().collect()
    }

    /// Does nothing if the process is already running.
    pub(crate) fn start(&mut self, replica: &ReplicaName, command: &mut Command) -> io::Result<()> {
        let restarts = match self.entries.get(replica) {
            Some(Entry::Running { .. }) => return Ok(()),
            Some(Entry::BackingOff { restarts, .. }) => *restarts,
            None => {
                self.errors.remove(replica);
                0
            }
        };
        let child = Box::new(Running { process: command.kill_on_drop(true).spawn()?, terminated_at: None });
        let pid = child.process.id().expect("a child that was not waited for has an id");
        self.entries.insert(replica.clone(), Entry::Running { child, pid, since: Instant::now(), restarts });
        Ok(())
    }

    /// Collects the processes that have exited without being stopped since the last call.
    pub(crate) fn reap(&mut self) -> io::Result<Vec<Exited>> {
        let mut exited = Vec::new();
        for (replica, entry) in &mut self.entries {
            let Entry::Running { child, since, restarts, .. } = entry else { continue };
            if child.terminated_at.is_none()
                && let Some(status) = child.process.try_wait()?
            {
                let restarts = if since.elapsed() >= HEALTHY_AFTER { 0 } else { *restarts };
                let restart_in = backoff(restarts);
                let errors = self.errors.entry(replica.clone()).or_default();
                *errors = if status.code().is_some_and(|code| code != 0) { restarts.min(*errors) + 1 } else { 0 };
                *entry = Entry::BackingOff { until: Instant::now() + restart_in, restarts: restarts + 1 };
                exited.push(Exited { replica: replica.clone(), status, restart_in });
            }
        }
        Ok(exited)
    }

    /// Returns `None` if no process is running.
    pub(crate) async fn stop(&mut self, replica: &ReplicaName) -> io::Result<Option<Stopped>> {
        match self.entries.remove(replica) {
            Some(Entry::Running { mut child, .. }) => child.stop().await.map(Some),
            Some(Entry::BackingOff { .. }) | None => Ok(None),
        }
    }

    /// Stops all processes concurrently. The future may be dropped, and followed by [`Self::kill_all`].
    pub(crate) async fn stop_all(&mut self) -> Vec<(ReplicaName, io::Result<Stopped>)> {
        self.stop_together(|_| true).await
    }

    /// Stops the selected processes concurrently, because each takes seconds to drain its clients. If the future is
    /// dropped, the next call resumes the wait.
    pub(crate) async fn stop_together(
        &mut self,
        is_selected: impl Fn(&ReplicaName) -> bool,
    ) -> Vec<(ReplicaName, io::Result<Stopped>)> {
        let children = self.entries.iter_mut().filter_map(|(replica, entry)| match entry {
            Entry::Running { child, .. } if is_selected(replica) => Some((replica.clone(), child)),
            Entry::Running { .. } | Entry::BackingOff { .. } => None,
        });
        let stopped = join_all(children.map(|(replica, child)| async { (replica, child.stop().await) })).await;
        self.entries.retain(|replica, _| !is_selected(replica));
        stopped
    }

    /// Sends SIGKILL, if the process runs. [`Self::reap`] then finds it like any other that has exited.
    pub(crate) fn kill(&mut self, replica: &ReplicaName) -> io::Result<()> {
        match self.entries.get_mut(replica) {
            Some(Entry::Running { child, .. }) => child.process.start_kill(),
            Some(Entry::BackingOff { .. }) | None => Ok(()),
        }
    }

    /// Sends SIGKILL to all processes, without a graceful shutdown.
    pub(crate) async fn kill_all(&mut self) {
        for entry in self.entries.values_mut() {
            if let Entry::Running { child, .. } = entry
                && let Err(error) = child.process.kill().await
            {
                super::background_writer::print_error(format_args!("failed to kill a replica: {error}"));
            }
        }
        self.entries.clear();
    }
}

fn backoff(restarts: u32) -> Duration {
    cell_types::Backoff { first: BACKOFF_MIN, max: BACKOFF_MAX }.delay(restarts)
}

impl Running {
    /// Cancel-safe: SIGTERM is sent once, and the process has [`STOP_MAX`] from then on.
    async fn stop(&mut self) -> io::Result<Stopped> {
        // A child has no ID once it has exited and been reaped.
        let pid = self.process.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        if let (None, Some(pid)) = (self.terminated_at, pid) {
            kill_process(pid, Signal::TERM)?;
            // A paused process would not handle the signal.
            kill_process(pid, Signal::CONT)?;
        }
        let until = *self.terminated_at.get_or_insert_with(Instant::now) + STOP_MAX;
        if timeout_at(until, self.process.wait()).await.is_err() {
            self.process.start_kill()?;
        }
        let was_killed = self.process.wait().await?.signal() == Some(Signal::KILL.as_raw());
        Ok(if was_killed && Instant::now() >= until { Stopped::Killed } else { Stopped::Gracefully })
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn replica() -> ReplicaName {
        "c0-0".parse().unwrap()
    }

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    async fn exited(processes: &mut Processes) -> Exited {
        loop {
            if let Some(exited) = processes.reap().unwrap().pop() {
                return exited;
            }
            tokio::task::yield_now().await;
        }
    }

    #[test]
    fn the_back_off_doubles_from_a_fifth_of_a_second_to_five() {
        let waits: Vec<u128> = (0..7).chain([40]).map(|exits| backoff(exits).as_millis()).collect();
        assert_eq!(waits, [200, 400, 800, 1600, 3200, 5000, 5000, 5000]);
    }

    #[tokio::test]
    async fn an_exited_process_is_not_startable_until_its_backoff_is_over() {
        let mut processes = Processes::default();
        processes.start(&replica(), &mut shell("exit 3")).unwrap();
        let first = exited(&mut processes).await;
        assert_eq!((first.status.code(), first.restart_in), (Some(3), BACKOFF_MIN));
        assert_eq!(processes.state(&replica()), Process::BackingOff);
        tokio::time::sleep(BACKOFF_MIN).await;
        assert_eq!(processes.state(&replica()), Process::Absent);
        processes.start(&replica(), &mut shell("exit 3")).unwrap();
        assert_eq!(exited(&mut processes).await.restart_in, BACKOFF_MIN * 2);
    }

    #[tokio::test]
    async fn all_processes_are_signalled_before_any_is_awaited() {
        let (mut processes, folder) = (Processes::default(), tempfile::tempdir().unwrap());
        let [first, second, other] = ["c1-0", "c1-1", "c0-0"].map(|name| name.parse::<ReplicaName>().unwrap());
        for (own, peer) in [(&first, &second), (&second, &first)] {
            let on_signal = format!("touch asked-{own}; until [ -e asked-{peer} ]; do sleep 0.01; done; exit");
            let script = format!("trap '{on_signal}' TERM; touch {own}; while :; do sleep 0.01; done");
            processes.start(own, shell(&script).current_dir(folder.path())).unwrap();
            while !folder.path().join(own.as_str()).exists() {
                tokio::task::yield_now().await;
            }
        }
        processes.start(&other, &mut shell("exec sleep 60")).unwrap();
        let stopped = processes.stop_together(|replica| *replica != other).await;
        let stopped: Vec<_> = stopped.into_iter().map(|(_, stopped)| stopped.unwrap()).collect();
        assert_eq!((stopped, processes.pids().into_keys().collect()), (vec![Stopped::Gracefully; 2], vec![other]));
    }

    #[tokio::test]
    async fn a_cancelled_stop_can_be_resumed_even_for_a_paused_process() {
        let mut processes = Processes::default();
        processes.start(&replica(), &mut shell("trap exit TERM; kill -STOP $$; sleep 60")).unwrap();
        let stat = format!("/proc/{}/stat", processes.pids()[&replica()]);
        let is_in = |state| std::fs::read_to_string(&stat).unwrap().contains(state);
        while !is_in(") T ") {
            tokio::task::yield_now().await;
        }
        let stopped = loop {
            if let Some(stopped) = processes.stop_all().now_or_never() {
                break stopped;
            }
            tokio::task::yield_now().await;
            assert!(processes.reap().unwrap().is_empty(), "it did not end by itself");
        };
        assert!(matches!(stopped[..], [(_, Ok(Stopped::Gracefully))]));
    }

    #[tokio::test]
    async fn a_process_that_runs_is_not_started_again() {
        let mut processes = Processes::default();
        processes.start(&replica(), &mut shell("sleep 60")).unwrap();
        let pids = processes.pids();
        processes.start(&replica(), &mut shell("sleep 60")).unwrap();
        assert_eq!(processes.pids(), pids);
        assert_eq!(processes.stop(&replica()).await.unwrap(), Some(Stopped::Gracefully));
        assert_eq!(processes.stop(&replica()).await.unwrap(), None);
        assert!(processes.pids().is_empty());
    }
}
