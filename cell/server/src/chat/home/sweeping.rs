//! The leader's sweep, which removes old data (ADR 0064).
//!
//! Marked users and conversations are swept every period, and a slow scan finds the others that are due. All of them pass through the
//! log only when the rules have changed.

use std::sync::Arc;
use std::time::Duration;

use cell_core::cell::Settings;
use cell_core::record::Sweep;
use cell_core::{Command, Reply, Scanned, State};
use cell_raft::Unavailable;
use cell_raft::runtime::run_blocking;
use cell_types::{Level, PlacementKey};
use tokio::time::{Instant, sleep, sleep_until};

use super::leader::Leader;
use crate::common::workers::{Worker, Workers};

const PERIOD: Duration = Duration::from_secs(600);
const SCAN_STEP: Duration = Duration::from_secs(5);

/// The most users and conversations in one entry: a few milliseconds of work in `apply`, and far more if their rows
/// come from disk.
const ENTITIES_MAX: u32 = 256;

/// The pause after each entry, which changes up to 1,000 rows that checkpoints have to write too. Five million entities
/// fit into one period.
const PAUSE_MIN: Duration = Duration::from_millis(25);

/// A requested sweep waits this many times the duration of the last one. A caller waits only for a sweep that is
/// shorter than `AWAITED_MAX`.
const REST_MULTIPLE: u32 = 2;
const AWAITED_MAX: Duration = Duration::from_secs(1);

/// What can make every entity due at once.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Rules {
    level: Level,
    keep_millis: [u64; 2],
}

pub(crate) struct Sweeper {
    leader: Arc<Leader>,
    /// Lets an erasure request a sweep before it is due.
    requested: tokio::sync::Notify,
    /// When the last complete sweep began, and how long it took.
    last: tokio::sync::watch::Sender<Option<(Instant, Duration)>>,
    /// When the marked entities are due. It outlasts a term, so that frequent elections do not put them off.
    marks_at: tokio::sync::Mutex<Instant>,
}

impl Sweeper {
    pub(super) fn start(leader: Arc<Leader>, workers: &Workers) -> Arc<Self> {
        let ((requested, last), marks_at) = (Default::default(), (Instant::now() + PERIOD).into());
        let sweeper = Arc::new(Self { leader, requested, last, marks_at });
        workers.add(Worker::for_term("sweep", &sweeper, |sweeper, _| sweeper.sweep()));
        sweeper
    }

    /// Starts a sweep, which removes deleted bodies from all mailboxes. In a small cell, the sweep is complete when
    /// this returns.
    pub(crate) async fn sweep_soon(&self) {
        let (requested_at, mut last) = (Instant::now(), self.last.subscribe());
        self.requested.notify_one();
        let is_over =
            last.wait_for(|last| last.is_some_and(|(began, took)| began >= requested_at || took > AWAITED_MAX));
        // After the timeout, the sweep continues by itself.
        drop(tokio::time::timeout(AWAITED_MAX * (REST_MULTIPLE + 1), is_over).await);
    }

    async fn sweep(self: Arc<Self>) {
        let mut marks_at = self.marks_at.lock().await;
        let (mut scan_at, mut rested_at) = (Instant::now() + SCAN_STEP, Instant::now());
        let (mut changes, mut rules) = (self.leader.cell_changes(), self.rules());
        // Kept when a sweep is interrupted. Otherwise the last keys of a large cell might never be swept.
        let (mut from, mut scan_from) = (Vec::new(), None);
        loop {
            let requested = async {
                sleep_until(rested_at).await;
                self.requested.notified().await;
            };
            let is_due = tokio::select! {
                biased;
                () = sleep_until(*marks_at) => true,
                () = requested => true,
                () = sleep_until(scan_at) => false,
                _ = changes.changed() => false,
            };
            let (began, before) = (Instant::now(), rules);
            let is_scan_due = began >= scan_at;
            scan_at = if is_scan_due { began + SCAN_STEP } else { scan_at };
            *marks_at = if began >= *marks_at { began + PERIOD } else { *marks_at };
            rules = self.rules().or(rules);
            if rules.is_none() {
                scan_from = None;
                continue;
            }
            let has_changed = before.is_some() && before != rules;
            if has_changed {
                from.clear();
            }
            let swept = if has_changed {
                self.sweep_all(&mut from).await
            } else if is_due {
                self.sweep_marked().await
            } else if is_scan_due {
                self.sweep_scanned(&mut scan_from).await
            } else {
                continue;
            };
            match swept {
                Ok(()) if is_due => {
                    self.last.send_replace(Some((began, began.elapsed())));
                    rested_at = Instant::now() + began.elapsed() * REST_MULTIPLE;
                }
                Ok(()) => {}
                Err(error) => tracing::debug!(%error, "retention sweep interrupted"),
            }
        }
    }

    /// `None` until the cell runs.
    fn rules(&self) -> Option<Rules> {
        let Settings { level, direct_keep_millis, group_keep_millis, .. } =
            self.leader.replica.read(State::settings)?;
        (level >= Level::OLDEST).then_some(Rules { level, keep_millis: [direct_keep_millis, group_keep_millis] })
    }

    async fn sweep_all(&self, from: &mut Vec<u8>) -> Result<(), Unavailable> {
        loop {
            let sweep = Command::Sweep(Sweep { from: from.clone(), entities_max: ENTITIES_MAX });
            *from = match paced(|| self.leader.replica.propose(sweep.clone())).await? {
                Reply::Swept { next } => next,
                _ => Vec::new(),
            };
            if from.is_empty() {
                self.leader.meters.swept();
                return Ok(());
            }
        }
    }

    async fn sweep_marked(&self) -> Result<(), Unavailable> {
        while self.leader.replica.read(State::has_sweep_marks) == Some(true)
            && paced(|| self.leader.replica.propose(Command::SweepDue(Vec::new()))).await? == Reply::InProgress
        {
        }
        Ok(())
    }

    /// Takes one step of the scan, and sweeps what it finds.
    async fn sweep_scanned(&self, position: &mut Option<PlacementKey>) -> Result<(), Unavailable> {
        let (stopped, now) = (|| Unavailable::NotLeader { leader: None }, self.leader.replica.time());
        let begin = |state: &State| (state.sweep_scan(), position.unwrap_or_else(|| state.sweep_start(now)));
        let (scan, from) = self.leader.replica.read(begin).ok_or_else(stopped)?;
        let scanned = run_blocking(move || scan.run(from, now, SCAN_STEP)).await;
        let Scanned { due, next } = self.leader.replica.query(|_| scanned).ok_or_else(stopped)?;
        let mut is_unfinished = false;
        for found in due.chunks(ENTITIES_MAX as usize) {
            is_unfinished |=
                paced(|| self.leader.replica.propose(Command::SweepDue(found.to_vec()))).await? == Reply::InProgress;
        }
        *position = next.or(Some(PlacementKey::new(0)));
        if next.is_none() {
            self.leader.meters.swept();
        }
        if is_unfinished { self.sweep_marked().await } else { Ok(()) }
    }
}

/// Proposes one command of a sweep, and leaves at least half of the time to users' messages.
async fn paced<F>(mut propose: impl FnMut() -> F) -> Result<Reply, Unavailable>
where
    F: Future<Output = Result<Reply, Unavailable>>,
{
    loop {
        let began = Instant::now();
        let outcome = propose().await;
        sleep(began.elapsed().max(PAUSE_MIN)).await;
        // Retries, because a cell that is occasionally overloaded would otherwise never complete a sweep.
        if outcome != Err(Unavailable::Overloaded) {
            return outcome;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_sweep_leaves_time_to_others_and_continues_after_an_overload() {
        let answers = [(1, Err(Unavailable::Overloaded)), (200, Ok(Reply::Done))];
        let (mut answers, mut proposed, began) = (answers.into_iter(), Vec::new(), Instant::now());
        let propose = || {
            proposed.push(began.elapsed().as_millis());
            let (millis, answer) = answers.next().unwrap();
            async move {
                sleep(Duration::from_millis(millis)).await;
                answer
            }
        };
        assert_eq!(paced(propose).await, Ok(Reply::Done));
        assert_eq!((proposed, began.elapsed().as_millis()), (vec![0, 26], 426));
    }
}
