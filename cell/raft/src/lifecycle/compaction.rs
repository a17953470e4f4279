//! Decides when this replica compacts its state file: on request, once deletions have freed enough, and when a [`wipe`] is due.
//!
//! A replica serves and votes throughout (`machine/rewrite.rs`), but the copy competes with its log for the disk. So only one replica
//! of a cell copies at a time, and only while all of them are healthy. A replica first claims the turn and then asks the other voters,
//! so of two that start together, at least one sees the other's claim.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use cell_core::State;
use cell_types::compaction::{Compaction, Outcome, Phase};
use cell_types::{ReplicaName, Space, Timestamp};
use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::wipe;
use super::{Inner, Running};
use crate::machine::StateCopy;
use crate::network::{REQUEST_TIMEOUT, Readiness, Request, Response};
use crate::options::CAUGHT_UP_ENTRIES_MAX;
use crate::runtime::run_blocking;
use crate::status::Status;
use crate::volume::Store;
use crate::volume::{COMPACTING_FILE, STATE_FILE, remove_if_exists};

/// The interval between checks of whether a compaction is due.
const PERIOD: Duration = Duration::from_secs(30);

/// Reclaiming less is not worth a rewrite.
const RECLAIMABLE_BYTES_MIN: u64 = if cfg!(test) { 256 << 10 } else { 64 << 20 };

/// The highest ratio of kept to reclaimable bytes. It bounds the bytes that are copied for each deleted byte.
const KEPT_PER_RECLAIMABLE_MAX: u64 = 4;

/// The delay of the next automatic compaction after a failure, because each attempt wastes the writes that it made.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(900);

/// The interval between queries to the other voters. Each replica adds its own offset, so that two claims do not keep
/// colliding.
const POLL_PERIOD: Duration = Duration::from_secs(1);
const POLL_PERIOD_PER_ORDINAL: Duration = Duration::from_millis(130);

/// A cell counts as degraded only after this time, so that an election does not abort hours of copying.
const DEGRADED_MAX: Duration = Duration::from_secs(5);

/// A follower at full load is a few times further behind than one that has just caught up.
const LAG_ENTRIES_MAX: u64 = 8 * CAUGHT_UP_ENTRIES_MAX;

/// The pause between two steps of the copy.
const STEP_PAUSE: Duration = Duration::from_millis(20);

/// The compactions of one run.
#[derive(Debug, Default)]
pub(crate) struct Compactor {
    /// The size fields are filled in only when the progress is read.
    progress: Mutex<Compaction>,
    requested: Notify,
    has_claim: AtomicBool,
    wiped_at: Mutex<Option<Timestamp>>,
}

/// Why a compaction did not start or was aborted.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("the cell is degraded: {0} is unreachable, catching up, or missing a peer")]
    Degraded(ReplicaName),
    #[error("{0} is compacting")]
    Busy(ReplicaName),
    #[error("the volume has no room for a copy of about {} MB; expand it", .0.div_ceil(1_000_000))]
    NoRoom(u64),
    #[error("failed to copy the state file: {0}")]
    Copy(#[from] io::Error),
    #[error("failed to wipe the log: {0}")]
    Wipe(io::Error),
    #[error("failed to wipe the state file in place: {0}")]
    InPlace(io::Error),
}

/// What the decision for an automatic compaction depends on.
#[derive(Debug, Clone, Copy, Default)]
struct Sizes {
    stored: u64,
    reclaimable: u64,
    /// A move or the conversion of old rows is still changing these.
    is_changing: bool,
}

/// Runs until it is dropped.
pub(super) async fn run(inner: Arc<Inner>, store: Arc<Store>, running: Arc<Running>) {
    let now = inner.time();
    let first = move |store: &Store| store.wiped_at()?.map_or_else(|| store.set_wiped_at(now).map(|()| now), Ok);
    let mut wiped_at = match wipe::blocking(&store, first).await {
        Ok(time) => time,
        Err(error) => return running.faults.raise_io("failed to read the time of the last wipe", &error),
    };
    let (compactor, mut before, mut paused_until) = (&running.compactor, Sizes::default(), Instant::now());
    loop {
        *compactor.wiped_at.lock().expect("no panic under this lock") = Some(wiped_at);
        // The result is not needed: the phase shows whether there is a request.
        drop(timeout(PERIOD, compactor.requested.notified()).await);
        let sizes = running.machine.read(Sizes::of);
        let is_stale = inner.time().since(wiped_at) >= wipe::period(sizes.stored);
        let is_due =
            (sizes.is_due(std::mem::replace(&mut before, sizes)) || is_stale) && Instant::now() >= paused_until;
        if !is_due && !compactor.is_requested() {
            continue;
        }
        let must_wipe = is_stale || compactor.is_requested();
        if !must_wipe && check_room(&inner, &running).is_err() {
            continue;
        }
        match acquire_claim(&inner, &running).await {
            Ok(()) => {
                let began = inner.time();
                let compacted = async {
                    let outcome = match compact(&inner, &running).await {
                        Err(Error::NoRoom(_)) if must_wipe => {
                            running.machine.wipe_in_place().await.map(|()| Outcome::Wiped).map_err(Error::InPlace)?
                        }
                        compacted => compacted?,
                    };
                    wipe::log(&store, &running).await.map_err(Error::Wipe)?;
                    wipe::blocking(&store, move |store| store.set_wiped_at(began)).await.map_err(Error::Wipe)?;
                    Ok(outcome)
                };
                let compacted = compacted.await;
                if compacted.is_ok() {
                    wiped_at = began;
                } else {
                    paused_until = Instant::now() + PAUSE_AFTER_FAILURE;
                }
                compactor.finish(compacted);
            }
            Err(error) if compactor.is_requested() => compactor.finish(Err(error)),
            Err(error) if is_stale => {
                paused_until = Instant::now() + PAUSE_AFTER_FAILURE;
                compactor.finish(Err(error));
            }
            Err(error) => tracing::debug!(%error, "postponing a compaction"),
        }
    }
}

impl Sizes {
    fn of(state: &State) -> Self {
        let transfers = state.transfers();
        let is_moving = !transfers.outgoing.is_empty() || !transfers.incoming.is_empty();
        let is_changing = is_moving || state.is_converting();
        Self { stored: state.stored_bytes(), reclaimable: state.reusable_bytes(), is_changing }
    }

    /// A compaction waits while a large deletion is still freeing space, because the remainder would need another one.
    fn is_due(self, before: Self) -> bool {
        let is_worthwhile = self.reclaimable >= RECLAIMABLE_BYTES_MIN.max(self.stored / KEPT_PER_RECLAIMABLE_MAX);
        let has_settled = !self.is_changing && self.reclaimable <= before.reclaimable + before.reclaimable / 64;
        is_worthwhile && has_settled
    }
}

/// Acquires the claim, and waits for as long as another replica compacts.
async fn acquire_claim(inner: &Inner, running: &Running) -> Result<(), Error> {
    let mut healthy_at = Instant::now();
    loop {
        running.compactor.has_claim.store(true, Ordering::SeqCst);
        let Err(obstacle) = poll_voters(inner, running).await else { return Ok(()) };
        running.compactor.has_claim.store(false, Ordering::SeqCst);
        match obstacle {
            Error::Busy(_) => healthy_at = Instant::now(),
            degraded if healthy_at.elapsed() > DEGRADED_MAX => return Err(degraded),
            _ => {}
        }
        sleep(POLL_PERIOD + POLL_PERIOD_PER_ORDINAL * inner.options.replica.ordinal().unwrap_or(0)).await;
    }
}

/// A degraded voter is reported before a busy one.
async fn poll_voters(inner: &Inner, running: &Running) -> Result<(), Error> {
    if !inner.readiness().is_healthy {
        return Err(Error::Degraded(inner.options.replica.clone()));
    }
    let membership = running.metrics().membership_config;
    let others = membership.voter_ids().filter(|id| *id != running.node.get());
    let others: Vec<_> = others.filter_map(|id| Some(&membership.get_node(&id)?.replica)).collect();
    let answers =
        join_all(others.iter().map(|other| inner.links.request(other, &Request::Readiness, REQUEST_TIMEOUT))).await;
    let mut verdict = Ok(());
    for (other, answer) in others.into_iter().zip(answers) {
        match answer {
            Ok(Response::Readiness(Readiness { is_healthy: true, is_compacting: false })) => {}
            Ok(Response::Readiness(Readiness { is_healthy: true, .. })) => verdict = Err(Error::Busy(other.clone())),
            _ => return Err(Error::Degraded(other.clone())),
        }
    }
    verdict
}

/// What is left to copy must fit without using the volume's reserve, which keeps room for the log and for checkpoints.
fn check_room(inner: &Inner, running: &Running) -> Result<(), Error> {
    let Some(space) = inner.seams.volume.space() else { return Ok(()) };
    let stored = running.machine.read(State::stored_bytes);
    // Pages have headers, and are never quite full.
    let needed = stored + stored / 4;
    let used_bytes = space.used_bytes + needed.saturating_sub(inner.copy_bytes(running));
    if (Space { used_bytes, ..space }).is_nearly_full() { Err(Error::NoRoom(needed)) } else { Ok(()) }
}

async fn compact(inner: &Inner, running: &Running) -> Result<Outcome, Error> {
    running.compactor.record_progress(0, running.machine.read(State::total_bytes));
    check_room(inner, running)?;
    // The copy is of the last checkpoint, which may still have rows that were deleted since.
    running.machine.checkpoint().await?;
    let bytes_before = inner.allocated(STATE_FILE);
    tracing::info!(bytes_before, "compacting the state file");
    let copied = async {
        let mut copy = running.machine.begin_copy(inner.options.state_cache_bytes).await?;
        if let Err(error) = copy_all(inner, running, &mut copy).await {
            copy.close().await;
            return Err(error);
        }
        Ok(copy.switch().await?)
    };
    let copied = copied.await;
    let volume = inner.seams.volume.clone();
    if let Err(error) = run_blocking(move || remove_if_exists(&*volume, COMPACTING_FILE)).await {
        tracing::error!(%error, "failed to remove {COMPACTING_FILE}; the next start removes it");
    }
    copied.map(|()| Outcome::Compacted { bytes_before, bytes_after: inner.allocated(STATE_FILE) })
}

async fn copy_all(inner: &Inner, running: &Running, copy: &mut StateCopy) -> Result<(), Error> {
    let (mut polled_at, mut healthy_at) = (Instant::now(), Instant::now());
    while !copy.step().await? {
        running.compactor.record_progress(copy.bytes_done(), running.machine.read(State::total_bytes));
        check_room(inner, running)?;
        if polled_at.elapsed() >= POLL_PERIOD {
            match poll_voters(inner, running).await {
                // The other replica has seen this one's claim, and withdraws its own.
                Ok(()) | Err(Error::Busy(_)) => healthy_at = Instant::now(),
                Err(degraded) if healthy_at.elapsed() > DEGRADED_MAX => return Err(degraded),
                Err(_) => {}
            }
            polled_at = Instant::now();
        }
        sleep(STEP_PAUSE).await;
    }
    Ok(())
}

impl Compactor {
    fn progress(&self) -> MutexGuard<'_, Compaction> {
        self.progress.lock().expect("no panic under this lock")
    }

    fn is_requested(&self) -> bool {
        self.progress().phase == Phase::Waiting
    }

    fn record_progress(&self, bytes_done: u64, bytes_total: u64) {
        self.progress().phase = Phase::Copying { bytes_done: bytes_done.min(bytes_total), bytes_total };
    }

    fn finish(&self, result: Result<Outcome, Error>) {
        self.has_claim.store(false, Ordering::SeqCst);
        match &result {
            Ok(outcome) => tracing::info!(?outcome, "compacted the state file"),
            Err(error) => tracing::warn!(%error, "failed to compact the volume"),
        }
        let mut progress = self.progress();
        *if result.is_ok() { &mut progress.completed } else { &mut progress.failed } += 1;
        progress.last = Some(result.unwrap_or_else(|error| Outcome::Failed(error.to_string())));
        progress.phase = Phase::Idle;
    }
}

impl Inner {
    /// See [`crate::Replica::compact`].
    pub(crate) fn request_compaction(&self) -> Option<Compaction> {
        let running = self.running()?;
        let progress = {
            let mut progress = running.compactor.progress();
            if progress.phase == Phase::Idle {
                progress.phase = Phase::Waiting;
                running.compactor.requested.notify_one();
            }
            progress.clone()
        };
        Some(self.with_sizes(&running, progress))
    }

    /// See [`crate::Replica::compaction`].
    pub(crate) fn compaction(&self) -> Option<Compaction> {
        let running = self.running()?;
        let progress = running.compactor.progress().clone();
        Some(self.with_sizes(&running, progress))
    }

    /// What this replica answers to a peer that wants to compact.
    pub(super) fn readiness(&self) -> Readiness {
        let Some(running) = self.running() else { return Readiness { is_healthy: false, is_compacting: false } };
        let desired_voters = running.machine.read(|state| state.settings().voters);
        let is_healthy = is_healthy(&self.status.borrow(), desired_voters as usize);
        Readiness { is_healthy, is_compacting: running.compactor.has_claim.load(Ordering::SeqCst) }
    }

    /// What an unfinished copy occupies. It is deleted before the volume runs out of space.
    pub(super) fn copy_bytes(&self, running: &Running) -> u64 {
        let is_copying = matches!(running.compactor.progress().phase, Phase::Copying { .. });
        if is_copying { self.allocated(COMPACTING_FILE) } else { 0 }
    }

    fn with_sizes(&self, running: &Running, progress: Compaction) -> Compaction {
        let reclaimable_bytes = running.machine.read(State::reusable_bytes);
        let wiped_at = *running.compactor.wiped_at.lock().expect("no panic under this lock");
        let unwiped_s = wiped_at.map_or(0, |at| self.time().since(at).as_secs());
        Compaction { file_bytes: self.allocated(STATE_FILE), reclaimable_bytes, unwiped_s, ..progress }
    }

    fn allocated(&self, file: &str) -> u64 {
        self.seams.volume.allocated_bytes(file).unwrap_or(0)
    }
}

/// Only the leader knows the members, so its answer covers a learner that is being rebuilt.
fn is_healthy(status: &Status, desired_voters: usize) -> bool {
    let is_current = status.is_ready() && status.has_caught_up && !status.is_cut_off && !status.is_damaged;
    let mut members = status.members.iter();
    let all_keep_up = members.all(|member| member.voter && member.lag.is_some_and(|lag| lag <= LAG_ENTRIES_MAX));
    is_current && all_keep_up && status.voters.len() >= desired_voters
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_is_due_once_a_fifth_of_the_file_is_free_and_the_deletion_has_ended() {
        let sizes =
            |stored: u64, free: u64| Sizes { stored: stored << 20, reclaimable: free << 20, is_changing: false };
        assert!(sizes(400, 100).is_due(sizes(400, 100)));
        assert!(!sizes(400, 99).is_due(sizes(400, 99)));
        assert!(!sizes(400, 100).is_due(sizes(410, 90)));
        assert!(!sizes(0, 0).is_due(sizes(0, 0)));
        assert!(!Sizes { is_changing: true, ..sizes(400, 100) }.is_due(sizes(400, 100)));
    }
}
