//! One term of leadership: what its tasks share, and the status.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_backup::{Code, Holders};
use cell_core::State;
use cell_core::cold::{Segment, SegmentId};
use cell_types::cold::{ColdProblem, ColdRun, ColdStatus, ColdTask};
use cell_types::{Level, OwnedRange};
use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout};

use super::garbage::Census;
use super::{Enabled, Error, audit, lock, repair, seal, verify};
use crate::common::workers::Worker;

/// How often a task checks whether it has work.
pub(super) const TICK: Duration = Duration::from_millis(200);

/// The interval of one small read, by which an idle cell notices that its store is unreachable, or has recovered.
const PROBE_PERIOD: Duration = Duration::from_secs(5);

/// The shortest time between two walks that a lack of room causes.
const ROOM_PERIOD: Duration = Duration::from_mins(10);

/// The rows of segments that are read under one lock.
const PAGE_LEN: usize = 256;

/// The problems that a run lists.
const PROBLEMS_MAX: usize = 100;

pub(super) type Inventory = Vec<(SegmentId, Arc<Segment>)>;

pub(super) struct Leader {
    pub(super) cold: Arc<Enabled>,
    is_idle: Arc<dyn Fn() -> bool + Send + Sync>,
    /// Held while the pieces of a segment are written or deleted.
    pub(super) changing: tokio::sync::Mutex<()>,
    ledger: Mutex<Ledger>,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The figures of the inventory, and the ranges for which it was read.
    totals: Option<(ColdStatus, Vec<OwnedRange>)>,
    pub(super) degraded: BTreeSet<SegmentId>,
    problems: BTreeMap<Source, (ColdProblem, String)>,
    /// The newest request and run of [`ColdTask::Seal`] and [`ColdTask::Verify`].
    requested: [u64; 2],
    runs: [Option<ColdRun>; 2],
    pub(super) census: Vec<Census>,
    /// Segments whose owners want them emptied.
    pub(super) repack: BTreeSet<SegmentId>,
    /// The next sealing replaces unreadable messages with placeholders.
    pub(super) accepts_loss: bool,
    /// The segment that is being written.
    pub(super) writing: Option<SegmentId>,
    /// The last check has found the pieces of every segment that can be read at all.
    pub(super) has_all_pieces: bool,
    room_requested_at: Option<Instant>,
}

/// What has found a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    Probe,
    Read,
    Seal,
    Repair,
    Audit,
    Verify,
}

type IsIdle = Arc<dyn Fn() -> bool + Send + Sync>;

pub(super) fn worker(cold: &Arc<Enabled>, is_idle: IsIdle) -> Worker {
    Worker::for_term("cold_storage", &(cold.clone(), is_idle), |(cold, is_idle), _| lead(cold, is_idle))
        .cleaned_up_by(cold, |cold| *lock(&cold.leader) = None)
}

/// A cell that is rolled back or fenced writes and deletes nothing.
async fn lead(cold: Arc<Enabled>, is_idle: IsIdle) {
    let leader = Arc::new(Leader { cold: cold.clone(), is_idle, changing: <_>::default(), ledger: <_>::default() });
    let halted = async {
        while cold.parts.fencing.why_halted().is_none() {
            sleep(TICK).await;
        }
    };
    let work = async {
        while cold.parts.replica.level() < Level::OLDEST || cold.parts.replica.read_index().await.is_err() {
            sleep(TICK).await;
        }
        *lock(&cold.leader) = Some(leader.clone());
        tokio::select! {
            biased;
            never = Box::pin(leader.watch()) => never,
            never = Box::pin(repair::run(&leader)) => never,
            never = Box::pin(audit::run(&leader)) => never,
            never = Box::pin(verify::run(&leader)) => never,
            never = Box::pin(seal::run(&leader)) => never,
        }
    };
    tokio::select! {
        biased;
        () = halted => *lock(&cold.leader) = None,
        never = work => match never {},
    }
}

impl Leader {
    pub(super) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.ledger)
    }

    pub(super) fn status(&self) -> Option<ColdStatus> {
        let owned = |state: &State| (state.ranges().to_vec(), state.transfers().incoming.is_empty());
        let ((ranges, is_settled), ledger) = (self.cold.parts.replica.read(owned)?, self.ledger());
        let ((mut status, counted), [seal, verify]) = (ledger.totals.clone()?, ledger.runs.clone());
        if self.cold.is_in_cells() && (counted != ranges || !is_settled) {
            // The segments of a new range may have pieces anywhere.
            status.holders.extend(self.cold.parts.pieces.holders().into_iter().map(|holder| holder.replica));
        }
        let (degraded, problem) = (ledger.degraded.len() as u64, ledger.problems.values().max().cloned());
        if !matches!(problem, Some((ColdProblem::StoreChanged, _))) {
            status.store = self.cold.settings.name.clone();
        }
        Some(ColdStatus { degraded, problem, seal, verify, ..status })
    }

    /// The number derives from the time, so that the numbers of different leaders are in order.
    pub(super) fn request(&self, task: ColdTask) -> u64 {
        let mut ledger = self.ledger();
        ledger.accepts_loss |= task == ColdTask::Lose;
        let requested = &mut ledger.requested[usize::from(task == ColdTask::Verify)];
        *requested = self.cold.parts.replica.time().as_millis().max(*requested + 1);
        *requested
    }

    /// Requests a sealing, so that thawed blocks leave a volume that is nearly full.
    pub(super) fn make_room(&self) {
        if self.ledger().room_requested_at.is_none_or(|at| at.elapsed() >= ROOM_PERIOD) {
            self.ledger().room_requested_at = Some(Instant::now());
            self.request(ColdTask::Seal);
        }
    }

    pub(super) fn segments(&self) -> u64 {
        self.ledger().totals.as_ref().map_or(0, |(totals, _)| totals.segments)
    }

    /// Waits for a request or a time, and begins a run. Returns whether it was requested.
    pub(super) async fn begin(&self, task: ColdTask, due_at: Option<Instant>) -> bool {
        loop {
            {
                let Ledger { requested, runs, .. } = &mut *self.ledger();
                let (number, run) = (requested[task as usize], &mut runs[task as usize]);
                let is_requested = number > run.as_ref().map_or(0, |run| run.number);
                if is_requested || due_at.is_some_and(|at| at <= Instant::now()) {
                    *run = Some(ColdRun { number, ..ColdRun::default() });
                    return is_requested;
                }
            }
            sleep(TICK).await;
        }
    }

    pub(super) fn update(&self, task: ColdTask, change: impl FnOnce(&mut ColdRun)) {
        if let Some(run) = &mut self.ledger().runs[task as usize] {
            change(run);
        }
    }

    /// Ends a run, and shows the worst of its errors in the status.
    pub(super) fn finish(&self, task: ColdTask, source: Source, errors: &[Error]) {
        self.report(source, errors.iter().max_by_key(|error| error.problem()));
        let mut problems: Vec<_> = errors.iter().map(Error::to_string).collect::<BTreeSet<_>>().into_iter().collect();
        if problems.len() > PROBLEMS_MAX {
            let more = problems.drain(PROBLEMS_MAX..).len();
            problems.push(format!("and {more} more"));
        }
        self.update(task, |run| (run.problems, run.is_finished) = (problems, true));
    }

    /// Shows a failure in the status, or clears it. Logs only changes.
    pub(super) fn report(&self, source: Source, error: Option<&Error>) {
        let problems = &mut self.ledger().problems;
        match error.map(|error| (error, error.problem())) {
            Some((error, Some(problem)))
                if problems.insert(source, problem.clone()).is_none_or(|(was, _)| was != problem.0) =>
            {
                tracing::warn!(?source, %error, "cold storage failed; will retry");
            }
            Some((error, _)) => tracing::debug!(?source, %error, "cold storage failed; will retry"),
            None if problems.remove(&source).is_some() => tracing::info!(?source, "cold storage has recovered"),
            None => {}
        }
    }

    /// Leaves as much time to users as the work since `began` has taken.
    pub(super) async fn pause(&self, began: Instant) {
        if (self.is_idle)() { yield_now().await } else { sleep(began.elapsed()).await }
    }

    /// Reads the rows of the cell's segments, and updates the status.
    pub(super) async fn inventory(&self) -> Result<Inventory, Error> {
        let (ranges, mut all) = (self.cold.query(|state| Ok(state.ranges().to_vec()))?, Inventory::new());
        loop {
            let page = self.cold.query(|state| state.segments(all.last().map(|(id, _)| *id), PAGE_LEN))?;
            let is_last = page.len() < PAGE_LEN;
            all.extend(page);
            if is_last {
                break;
            }
            yield_now().await;
        }
        let (mut totals, writing) = (ColdStatus::default(), self.ledger().writing);
        for (id, segment) in &all {
            let stored = if segment.is_stored { stored_bytes(segment) } else { 0 };
            (totals.segments, totals.bytes) = (totals.segments + u64::from(segment.is_stored), totals.bytes + stored);
            if totals.store.is_empty() && segment.store != self.cold.settings.name {
                totals.store.clone_from(&segment.store);
            }
            totals.messages += segment.usage.live.messages;
            // Nothing needs the pieces of a write that has failed.
            if segment.is_stored || segment.usage.live.bytes > 0 || writing == Some(*id) {
                totals.holders.extend(segment.pieces.iter().map(|piece| piece.holder.clone()));
            }
        }
        self.ledger().totals = Some((totals, ranges));
        Ok(all)
    }

    /// Follows the cell's ranges, and probes the store.
    async fn watch(&self) -> Infallible {
        let follow = async {
            loop {
                let counted = self.ledger().totals.as_ref().map(|(_, ranges)| ranges.clone());
                if counted != self.cold.parts.replica.read(|state| state.ranges().to_vec())
                    && let Err(error) = self.inventory().await
                {
                    tracing::debug!(%error, "failed to read the rows of the segments; will retry");
                }
                sleep(TICK).await;
            }
        };
        let probe = async {
            loop {
                self.report(Source::Probe, self.check_store().await.err().as_ref());
                let failed = lock(&self.cold.failed).take();
                let outcome = match &failed {
                    Some(fetch) => {
                        timeout(PROBE_PERIOD, self.cold.load(fetch)).await.unwrap_or(Err(Error::Timeout)).err()
                    }
                    None => None,
                };
                self.report(Source::Read, outcome.as_ref());
                if outcome.is_some() {
                    *lock(&self.cold.failed) = failed;
                }
                sleep(PROBE_PERIOD).await;
            }
        };
        tokio::select! {
            biased;
            never = follow => never,
            never = probe => never,
        }
    }

    /// Fails unless the store is reachable, and is the one that has the cell's segments or a copy of it. Returns
    /// [`Enabled::is_owner`].
    pub(super) async fn check_store(&self) -> Result<bool, Error> {
        let mut known = self.cold.query(|state| state.segments(None, PAGE_LEN))?;
        let is_here = |segment: &Segment| segment.store == self.cold.settings.name;
        known.retain(|(_, segment)| segment.is_stored && (is_here(segment) || segment.usage.live.bytes > 0));
        let elsewhere = known.iter().find(|(_, segment)| !is_here(segment)).map(|(_, segment)| segment.store.clone());
        match (self.cold.is_owner(known.is_empty()).await, elsewhere) {
            (Err(Error::Store(error)), Some(store)) if error.is_not_found() => Err(Error::OtherStore(store)),
            (Ok(_), Some(store)) if self.cold.is_in_cells() => Err(Error::OtherStore(store)),
            (checked, _) => checked,
        }
    }
}

fn stored_bytes(segment: &Segment) -> u64 {
    let len = u64::from(segment.len);
    let piece = |of: u8| Code::for_holders(of.into()).map_or(0, |code| len.div_ceil(code.k.into()));
    if segment.pieces.is_empty() { len } else { segment.pieces.iter().map(|it| piece(it.of)).sum() }
}
