//! The reconcile loop of `up`: observe, plan, perform, report. It runs often while something changes, and less often
//! otherwise.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::pin::pin;
use std::time::Duration;

use cell_admin::rotation::OVERLAP_S_DEFAULT;
use cell_types::{CellName, ReplicaName, ReplicaStatus};
use futures_util::FutureExt;
use futures_util::future::join_all;
use operator_admin_bridge::{Call, Observation};
use planner::manual_moves::{RequestedMove, keeps_ranges};
use planner::{Action, Object, Observed, Process, Verb, assess_every_cell, plan, rebalance};
use tokio::time::{Instant, timeout};

use super::admin_clients::AdminClients;
use super::announcement::Announcement;
use super::background_writer::BackgroundWriter;
use super::control::{Request, Response};
use super::execute::{Executor, Outcome};
use super::keys::{self, Key};
use super::logs::{self, LogTail};
use super::report::Report;
use super::run_file::RunFile;
use super::{autoscaling, clock, file, gateways, observe, requests};

/// The interval while actions are performed or awaited.
const BUSY_INTERVAL: Duration = Duration::from_millis(200);

/// The interval while there is nothing to do. A process exit is noticed immediately, through SIGCHLD.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// How long a rebalance waits for an unavailable cell. It outlasts a failover or a restart, but not an outage, after
/// which moves would be unexpected.
const UNAVAILABLE_MAX: Duration = Duration::from_secs(5 * 60);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error(transparent)]
    Observe(#[from] observe::Error),
    #[error("failed to supervise a replica process: {0}")]
    Process(#[from] io::Error),
}

pub(crate) struct Reconciler {
    pub(crate) executor: Executor,
    /// The latest observation. Requests are validated against it.
    observed: Observed,
    /// The contents of `run.json`.
    run_file: RunFile,
    /// With `--log`: the read position in the replicas' logs, and the writer to which they are copied.
    log_tail: Option<(LogTail, BackgroundWriter)>,
    /// The log error of the previous pass, so that it is reported once.
    logs_failure: Option<String>,
    /// The key rotation errors of the previous pass, so that each is reported once.
    key_failures: Vec<String>,
    /// When the rebalance began to wait for a cell that does not serve.
    unavailable_since: Option<Instant>,
    announcement: Announcement,
    autoscaler: autoscaling::Autoscaler,
}

/// The result of one reconcile pass.
pub(crate) struct Step {
    pub(crate) next_in: Duration,
    /// The cluster is ready for the first time since `up` started.
    pub(crate) became_ready: bool,
}

impl Reconciler {
    pub(crate) fn new(executor: Executor) -> Result<Self, Error> {
        let run_file = RunFile { up: std::process::id(), ..RunFile::default() };
        run_file.write(&executor.dir)?;
        let log_tail =
            executor.log.is_some().then(|| LogTail::from_now(&executor.dir, executor.cluster.processes().keys()));
        let log_tail = log_tail
            .map(|log_tail| BackgroundWriter::spawn(io::stderr()).map(|writer| (log_tail, writer)))
            .transpose()?;
        let (observed, announcement) = (Observed::default(), Announcement::default());
        Ok(Self {
            executor,
            observed,
            run_file,
            log_tail,
            logs_failure: None,
            key_failures: Vec::new(),
            unavailable_since: None,
            announcement,
            autoscaler: autoscaling::Autoscaler::default(),
        })
    }

    /// Handles a control request. Call it only after the first [`Self::step`].
    pub(crate) fn handle(&mut self, request: Request) -> Response {
        if request == Request::Rebalance {
            self.unavailable_since = None;
        }
        requests::handle(&mut self.executor, &self.observed, request)
    }

    /// Runs one reconcile pass. It may be cancelled at any await, because the next pass observes everything again.
    pub(crate) async fn step<W: io::Write>(&mut self, report: &mut Report<W>) -> Result<Step, Error> {
        self.reap(report)?;
        let processes = self.processes();
        let statuses = self.statuses(&processes, report).await?;
        let running = processes.values().filter(|process| **process == Process::Running).count();
        let gateways = gateways::supervise(&mut self.executor, report).await;
        self.announcement.awaits_gateways = !gateways.are_ready;
        let all_statuses: Vec<&ReplicaStatus> = statuses.values().chain(gateways.statuses.values()).collect();
        self.rotate_keys(&all_statuses, running + gateways.running, report);
        let Executor { dir, cluster, started_incarnations: started_as, .. } = &self.executor;
        let observation = observe::collect(dir, cluster.next_cell(), &processes, &statuses)?;
        self.observed = observe::with_records(Observation { started_as: started_as.clone(), ..observation }, cluster);
        self.autoscaler.step(&mut self.executor, &self.observed, clock::unix_seconds(), report);
        let actions = self.plan(report, Instant::now());
        let became_ready = self.report_health(&actions, report);
        let mut failed = self.perform(&actions, report).await?;
        failed.extend(gateways.failed);
        self.write_run_file(failed, report);
        // A log error does not stop the cluster.
        let failure = self.maintain_logs().err().map(|error| error.to_string());
        failure.iter().filter(|_| failure != self.logs_failure).for_each(|failure| report.line(failure));
        self.logs_failure = failure;
        let is_idle = actions.is_empty() && !self.announcement.is_pending();
        Ok(Step { next_in: if is_idle { IDLE_INTERVAL } else { BUSY_INTERVAL }, became_ready })
    }

    /// Polls the running replicas, and kills those whose directory was removed. They would continue on their open
    /// files, and acknowledge messages that are lost at the next restart.
    async fn statuses<W: io::Write>(
        &mut self,
        processes: &BTreeMap<ReplicaName, Process>,
        report: &mut Report<W>,
    ) -> io::Result<BTreeMap<ReplicaName, ReplicaStatus>> {
        let executor = &mut self.executor;
        let is_running = |replica: &ReplicaName| processes.get(replica) == Some(&Process::Running);
        // Checks both before and after the poll, because a starting replica has no files yet.
        let removed: Vec<_> = processes.keys().filter(|replica| executor.dir.is_volume_removed(replica)).collect();
        let mut statuses = executor.admin_clients.statuses(is_running).await;
        for replica in removed {
            if executor.dir.is_volume_removed(replica) && statuses.remove(replica).is_some() {
                report.line(&format!("the directory of {replica} was removed; killing its process"));
                executor.processes.kill(replica)?;
            }
        }
        Ok(statuses)
    }

    /// An unusable key file does not stop the cluster: the replicas keep the values that they have.
    fn rotate_keys<W: io::Write>(&mut self, statuses: &[&ReplicaStatus], running: usize, report: &mut Report<W>) {
        let Executor { dir, desired, cluster, admin_clients, .. } = &mut self.executor;
        let overlap_s = desired.key_overlap_s.unwrap_or(OVERLAP_S_DEFAULT);
        let mut rotate = |key: Key| -> anyhow::Result<()> {
            if let Some(step) = key.advance(dir, statuses, running, overlap_s)? {
                report.line(&step);
                if key == Key::PeerToken {
                    *admin_clients = AdminClients::new(cluster, &keys::peer_token(dir)?)?;
                }
            }
            if key == Key::TokenKey {
                super::backup::write_settings(dir, desired)?;
            }
            Ok(())
        };
        let results = [Key::PeerToken, Key::TokenKey].map(&mut rotate);
        let failures: Vec<_> = results.iter().filter_map(|result| Some(result.as_ref().err()?.to_string())).collect();
        failures.iter().filter(|failure| !self.key_failures.contains(failure)).for_each(|failure| report.line(failure));
        self.key_failures = failures;
    }

    /// True when it is time for the first `ready`.
    fn report_health<W: io::Write>(&mut self, actions: &[Action], report: &mut Report<W>) -> bool {
        let (desired, now) = (&self.executor.desired, Instant::now());
        let health = assess_every_cell(desired, &self.observed);
        if report.health(&health, actions) {
            self.announcement.request(now);
        }
        health.is_ready() && self.announcement.take(desired, &self.observed, actions, now)
    }

    /// Plans the next actions, for the spec and for the requested moves and rebalance.
    fn plan<W: io::Write>(&mut self, report: &mut Report<W>, now: Instant) -> Vec<Action> {
        let rebalancing = self.executor.cluster.rebalancing && self.rebalance_continues(report, now);
        let Executor { desired, cluster, .. } = &self.executor;
        let mut planned = desired.clone();
        if cluster.rebalancing {
            planned.begin_rebalancing();
        }
        let mut moves = cluster.moves.clone();
        for wanted in cluster.moves.wanted() {
            let RequestedMove { range, to } = wanted;
            if wanted.next(&self.observed).is_empty() {
                report.line_once(&format!("{range} is in {to}"));
                moves.complete(wanted);
            } else if !keeps_ranges(desired, &self.observed, to) {
                report.line_once(&format!("cancelled the move of {range} to {to}: that cell is being drained"));
                moves.cancel(wanted);
            }
        }
        let actions = moves.merge_into(plan(&planned, &self.observed), desired, &self.observed);
        if (rebalancing, &moves) != (cluster.rebalancing, &cluster.moves) {
            let result = self.executor.write(|cluster| (cluster.rebalancing, cluster.moves) = (rebalancing, moves));
            // The next pass reaches the same result and retries the write.
            result.unwrap_or_else(|error| report.line_once(&error.to_string()));
        }
        actions
    }

    /// Whether the rebalance continues. It stops when it has no steps left, or has waited too long for a cell that does
    /// not serve.
    fn rebalance_continues<W: io::Write>(&mut self, report: &mut Report<W>, now: Instant) -> bool {
        let steps = rebalance(&self.executor.desired, &self.observed);
        let Some(cell) = unavailable_cell(&steps, &self.observed) else {
            self.unavailable_since = None;
            return !steps.is_empty();
        };
        let continues = now - *self.unavailable_since.get_or_insert(now) < UNAVAILABLE_MAX;
        if !continues {
            report
                .line_once(&format!("rebalance abandoned: {cell} is unavailable; run it again when the cell recovers"));
        }
        continues
    }

    /// Performs the actions, and returns descriptions of the failures.
    async fn perform<W: io::Write>(
        &mut self,
        actions: &[Action],
        report: &mut Report<W>,
    ) -> io::Result<BTreeSet<String>> {
        let mut failed = BTreeSet::new();
        actions.iter().for_each(|action| report.action(action));
        let local = actions.iter().filter(|action| Call::of(&action.verb).is_none());
        let (slow, quick): (Vec<_>, Vec<_>) = local.partition(|action| replica_to_stop(&action.verb).is_some());
        let stopping: Vec<_> = slow.iter().filter_map(|action| replica_to_stop(&action.verb)).collect();
        // Calls run concurrently, because initial members wait for each other and one unresponsive cell must not delay
        // the others.
        let calls = actions.iter().filter_map(|action| {
            let (replica, call) = Call::of(&action.verb)?;
            Some(self.executor.call(replica.clone(), call).map(move |outcome| (action, outcome)))
        });
        let mut calls = pin!(join_all(calls));
        let results = loop {
            match timeout(BUSY_INTERVAL, &mut calls).await {
                Ok(results) => break results,
                Err(_) => self.restart_exited(&stopping, report).await?,
            }
        };
        for (action, outcome) in results {
            failed.extend(report_outcome(action, outcome.map(|()| None), report));
        }
        for action in quick {
            failed.extend(report_outcome(action, self.executor.perform(&action.verb).await, report));
        }
        let mut stopped = loop {
            match timeout(BUSY_INTERVAL, self.executor.stop_together(&stopping)).await {
                Ok(stopped) => break stopped,
                Err(_) => self.restart_exited(&stopping, report).await?,
            }
        };
        for (action, replica) in slow.into_iter().zip(stopping) {
            let failure = match stopped.remove(replica).and_then(|outcome| report_outcome(action, outcome, report)) {
                None => report_outcome(action, self.executor.perform(&action.verb).await, report),
                failure => failure,
            };
            failed.extend(failure);
        }
        Ok(failed)
    }

    fn reap<W: io::Write>(&mut self, report: &mut Report<W>) -> io::Result<()> {
        for exited in self.executor.processes.reap()? {
            report.exited(&exited, &self.executor.dir.log(&exited.replica));
        }
        Ok(())
    }

    /// Restarts exited replicas during a pass. Calls and stops can take seconds, and a replica that dies meanwhile
    /// should not wait for the next plan.
    async fn restart_exited<W: io::Write>(
        &mut self,
        stopping: &[&ReplicaName],
        report: &mut Report<W>,
    ) -> io::Result<()> {
        self.reap(report)?;
        for replica in self.executor.processes.restartable().into_iter().filter(|replica| !stopping.contains(&replica))
        {
            let start = Action { verb: Verb::StartReplica { replica }, why: "the process exited".to_owned() };
            report.action(&start);
            report_outcome(&start, self.executor.perform(&start.verb).await, report);
        }
        self.write_run_file(self.run_file.failed.clone(), report);
        Ok(())
    }

    fn processes(&self) -> BTreeMap<ReplicaName, Process> {
        let Executor { cluster, processes, .. } = &self.executor;
        cluster.replicas.keys().map(|replica| (replica.clone(), processes.state(replica))).collect()
    }

    fn write_run_file<W: io::Write>(&mut self, failed: BTreeSet<String>, report: &mut Report<W>) {
        let processes = &self.executor.processes;
        let run = RunFile { up: std::process::id(), replicas: processes.pids(), failed, failing: processes.failing() };
        if run == self.run_file {
            return;
        }
        match run.write(&self.executor.dir) {
            Ok(()) => self.run_file = run,
            // The disk may be full. The cells keep serving without this file.
            Err(error) => report.line_once(&error.to_string()),
        }
    }

    fn maintain_logs(&mut self) -> Result<(), file::Error> {
        let Executor { dir, cluster, .. } = &self.executor;
        let processes = cluster.processes();
        if let Some((log_tail, writer)) = &mut self.log_tail {
            log_tail.follow(processes.keys());
            log_tail.read_new(dir)?.into_iter().for_each(|line| writer.enqueue((line + "\n").into_bytes()));
        }
        logs::rotate(dir, processes.keys())
    }
}

/// The first cell that these steps wait for, and that does not serve.
fn unavailable_cell<'a>(steps: &'a [Action], observed: &Observed) -> Option<&'a CellName> {
    steps.iter().find_map(|step| match &step.verb {
        Verb::Wait { object: Object::Cell(cell) } if !observed.serves(cell) => Some(cell),
        _ => None,
    })
}

/// The replica whose process must be stopped for this action.
fn replica_to_stop(verb: &Verb) -> Option<&ReplicaName> {
    match verb {
        Verb::StopReplica { replica }
        | Verb::RestartReplica { replica, .. }
        | Verb::ReleaseVolume { replica }
        | Verb::ReplaceReplica { replica } => Some(replica),
        _ => None,
    }
}

/// Reports an action's outcome, and returns its failure, if any. A failed action is retried if the next pass still
/// plans it.
fn report_outcome<W: io::Write>(action: &Action, outcome: Outcome, report: &mut Report<W>) -> Option<String> {
    match outcome {
        Ok(line) => {
            line.iter().for_each(|line| report.line(line));
            None
        }
        Err(error) => {
            let failed = format!("failed to {}: {error}", action.verb);
            report.line_once(&failed);
            Some(failed)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::local::cluster_file::ClusterFile;
    use crate::local::data_dir::DataDir;
    use crate::local::example::{observed, status};
    use crate::local::prepare::{StartOptions, prepare};

    /// A cluster of two cells with a requested rebalance. `c1` does not serve.
    fn rebalancing_cluster() -> (tempfile::TempDir, Reconciler) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let flags = crds::chat_cluster::Spec { cells: Some(2), ..Default::default() };
        let executor = prepare(dir, StartOptions { flags, ..StartOptions::default() }, |_| true).unwrap().executor;
        let mut up = Reconciler::new(executor).unwrap();
        up.observed = observed(&[("c0", &["0-8000000000000000"]), ("c1", &["8000000000000000-10000000000000000"])]);
        status(&mut up.observed, "c1").serving = false;
        assert!(matches!(up.handle(Request::Rebalance), Response::Accepted { .. }));
        (temp, up)
    }

    fn is_rebalancing_at(up: &mut Reconciler, now: Instant) -> bool {
        up.plan(&mut Report::new(Vec::<u8>::new()), now);
        ClusterFile::read(&up.executor.dir).unwrap().unwrap().rebalancing
    }

    #[tokio::test]
    async fn a_rebalance_is_abandoned_when_a_cell_stays_unavailable_and_can_be_requested_again() {
        let (_temp, mut up) = rebalancing_cluster();
        let start = Instant::now();
        assert!(is_rebalancing_at(&mut up, start) && is_rebalancing_at(&mut up, start + UNAVAILABLE_MAX / 2));
        assert!(!is_rebalancing_at(&mut up, start + UNAVAILABLE_MAX));

        assert!(matches!(up.handle(Request::Rebalance), Response::Accepted { .. }));
        assert!(is_rebalancing_at(&mut up, start + UNAVAILABLE_MAX));
    }

    #[tokio::test]
    async fn a_rebalance_that_is_cancelled_stays_so() {
        let (_temp, mut up) = rebalancing_cluster();
        assert!(is_rebalancing_at(&mut up, Instant::now()));
        assert!(matches!(up.handle(Request::CancelRebalance), Response::Accepted { .. }));
        assert!(!is_rebalancing_at(&mut up, Instant::now()));
    }

    #[tokio::test]
    async fn a_rebalance_outlasts_one_failover_after_another() {
        let (_temp, mut up) = rebalancing_cluster();
        let start = Instant::now();
        status(&mut up.observed, "c1").measuring = true;
        for (turn, serves) in [(0_u32, false), (1, true), (2, true), (3, false)] {
            status(&mut up.observed, "c1").serving = serves;
            assert!(is_rebalancing_at(&mut up, start + UNAVAILABLE_MAX * turn), "{turn}");
        }
    }
}
