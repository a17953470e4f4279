//! Checkpoints: deciding when one is due, writing it off the ack path, and purging the log that it covers.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cell_types::Level;
use futures_util::TryFutureExt;
use openraft::alias::SnapshotOf;
use openraft::async_runtime::WatchReceiver;
use openraft::{RaftSnapshotBuilder, ServerState};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

use super::prefetch::READERS_MAX;
use super::{Backpressure, Machine, Shared, Slot, Snapshot};
use crate::log::Log;
use crate::runtime::run_blocking;
use crate::throttle::{pause_point, throttled};
use crate::types::{LogId, Metrics, TypeConfig};
use crate::volume::{core_error, guarded};
use futures_util::future::try_join_all;

/// As many commands again may be applied while such a checkpoint is written. Replaying both takes about half a second.
const COMMANDS_MAX: u64 = 60_000;

/// An idle cell's changes reach the state file within this time, so that its log does not keep old entries.
const AGE_MAX: Duration = Duration::from_secs(30);

/// Every checkpoint also writes the allocator's state, 120 KiB for each GiB of the file. So a small change waits
/// [`AGE_MAX`] for each GiB, which limits an idle replica to about 4 KiB per second.
const STATE_BYTES_PER_AGE: u64 = 1 << 30;

/// After this time a checkpoint is written early, if that costs little more than writing it later: a large checkpoint
/// needs much memory and competes with requests for a long time. With 100 conversations at 5,000 messages/s, early
/// checkpoints cut p99 send latency from 176 to 51 ms and peak memory from 341 to 297 MiB, for the same bytes written
/// (one pair of runs). At full load a regular checkpoint is due sooner.
const AGE_EARLY: Duration = Duration::from_secs(2);

/// An early checkpoint needs at least `1 / EARLY_PARTS` of the bytes that make a regular one due.
const EARLY_PARTS: u64 = 8;

/// An early checkpoint also needs this many bytes of commands per changed row, which means that its rows are mostly new
/// and full. Other rows would be rewritten repeatedly: without this condition, a follower with 2,500 conversations
/// wrote 552 to 597 MB instead of 443, and p99 send latency rose by half.
const EARLY_ROW_BYTES: u64 = 512;

/// Each of up to five replicas accumulates a sixth more for an early checkpoint than the previous one. Otherwise all
/// would write at the same entry, and every quorum would be slowed. The measured gain is small. Full checkpoints are
/// not staggered, because they bound memory and replay time.
const STAGGER_PARTS: u32 = 6;
const STAGGER_STEPS: u32 = 5;

/// Checkpoints that become due at shorter intervals are written at full speed. With a longer interval, the write may be
/// throttled for half of the excess.
const UNTHROTTLED_PERIOD: Duration = Duration::from_secs(2);

/// The delay from a checkpoint to one that converts the next part of an old file. The conversion waits while regular
/// checkpoints become due sooner.
const CONVERSION_PAUSE: Duration = Duration::from_secs(1);

/// A snapshot trigger that has had no effect after this time was dropped by openraft.
const TRIGGER_RETRY: Duration = Duration::from_secs(1);

/// How often the leader checks whether a snapshot transfer still needs the log. Checking only after checkpoints is not
/// enough: a move into this cell may be waiting for a shorter log, and then no checkpoint becomes due.
const PINNED_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The log kept for a slow follower may reach this multiple of a checkpoint plus the tail, however small the state is.
const SLOW_LOG_MULTIPLE: u64 = 4;

/// When checkpoints are due, and how much log is kept before them. See [`crate::Options`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) checkpoint_bytes: u64,
    pub(crate) memory_bytes: u64,
    pub(crate) tail_bytes: u64,
    /// This replica's ordinal in its cell.
    pub(crate) ordinal: u32,
    /// See [`crate::Options::level_supported`].
    pub(crate) level: Level,
}

impl Limits {
    fn is_due(self, changed: (u64, u64)) -> bool {
        self.fullness(changed) >= 1.0
    }

    /// Whether the log is both long and larger than a snapshot.
    fn is_log_too_long(self, log_bytes: u64, state_bytes: impl FnOnce() -> u64) -> bool {
        log_bytes > SLOW_LOG_MULTIPLE * (self.checkpoint_bytes + self.tail_bytes) && log_bytes > state_bytes()
    }

    /// These changes as a fraction of what makes a checkpoint due.
    fn fullness(self, (commands, bytes): (u64, u64)) -> f64 {
        (commands as f64 / COMMANDS_MAX as f64).max(bytes as f64 / self.checkpoint_bytes as f64)
    }

    /// The delay from the oldest of these changes to their checkpoint. `rows` is the number of changed rows.
    fn age_max(self, changed @ (_, bytes): (u64, u64), rows: u64, state_bytes: u64) -> Duration {
        let parts = STAGGER_PARTS + self.ordinal % STAGGER_STEPS;
        let early_bytes = self.checkpoint_bytes / EARLY_PARTS * u64::from(parts) / u64::from(STAGGER_PARTS);
        if self.is_due(changed) {
            Duration::ZERO
        } else if bytes >= early_bytes.max(rows * EARLY_ROW_BYTES) {
            AGE_EARLY * parts / STAGGER_PARTS
        } else {
            // Staggering only shortens this delay, so that it remains an upper bound.
            let multiple = u32::try_from(state_bytes / STATE_BYTES_PER_AGE).unwrap_or(u32::MAX).max(1);
            AGE_MAX * STAGGER_PARTS / parts * multiple
        }
    }
}

/// Writes checkpoints as they become due, notifies openraft and purges the log. Runs until it is dropped.
pub(crate) async fn run(machine: Machine, log: Log, raft: openraft::Raft<TypeConfig, Machine>) {
    // Writing and purging run concurrently, because openraft registers a checkpoint only after it has applied its
    // backlog, and further checkpoints become due meanwhile.
    let written = &machine.shared.may_purge;
    tokio::select! {
        biased;
        () = write(&machine, written) => {}
        () = purge(&machine, &log, &raft, written) => {}
    }
}

/// Returns only after a fault has been raised.
async fn write(machine: &Machine, written: &Notify) {
    loop {
        tokio::select! {
            biased;
            () = machine.until_due() => {}
            () = machine.until_conversion_is_due() => {}
        }
        // The write has its own task, which outlives this one. A stopping replica writes its final checkpoint after
        // that write completes.
        let (writer, throttle_budget) = (machine.clone(), machine.throttle_budget());
        let writing = machine.shared.faults.spawn(async move { writer.write_checkpoint(throttle_budget).await });
        if !matches!(writing.await, Ok(Ok(()))) {
            return;
        }
        written.notify_one();
    }
}

/// Returns when openraft stops.
async fn purge(machine: &Machine, log: &Log, raft: &openraft::Raft<TypeConfig, Machine>, written: &Notify) {
    let (tail_bytes, mut is_pinned) = (machine.shared.limits.tail_bytes, false);
    loop {
        tokio::select! {
            biased;
            () = written.notified() => {}
            () = sleep(PINNED_POLL_INTERVAL), if is_pinned => {}
        }
        let Some(durable) = machine.durable() else { continue };
        if !register_snapshot(raft, durable).await {
            return;
        }
        // Only a leader sends snapshots. A new leader sends its own, so the log after this one is not needed.
        if raft.metrics().borrow_watched().state != ServerState::Leader {
            machine.unpin_all();
        }
        machine.unpin_if_outgrown(|bytes_sent| log.purgeable(tail_bytes + bytes_sent));
        let is_too_long = machine.is_outgrown_by(log.size().0);
        let replication = raft.metrics().borrow_watched().replication.clone().unwrap_or_default();
        let matched = |node| Some(replication.get(&node)?.as_ref()?.index);
        // A wipe must not purge entries that a follower needs to catch up.
        let purge_upto = machine.shared.purge_upto.load(Ordering::Relaxed);
        let purge_upto = replication.keys().map(|node| matched(*node).unwrap_or(0)).fold(purge_upto, u64::min);
        let purgeable = log.purgeable(tail_bytes).max((purge_upto > log.size().1).then_some(purge_upto));
        // The order matters: a transfer that completes between these two reads is counted twice instead of being
        // missed.
        let pinned_at = machine.pinned_index();
        let pinned_at = pinned_at.into_iter().chain(machine.trailing().needed_after(purgeable, matched)).min();
        let unsent_after = machine.unsent_after(|bytes| log.purgeable(bytes)).filter(|after| Some(*after) < purgeable);
        let pinned_at = pinned_at.into_iter().chain(unsent_after).min();
        is_pinned = pinned_at.is_some();
        let kept = pinned_at.map_or(durable.index, |at| at.min(durable.index));
        let Some(upto) = purgeable.map(|upto| upto.min(kept)) else { continue };
        if raft.trigger().purge_log(upto).await.is_err() {
            return;
        }
        // openraft does not purge while an append stream is behind `upto`. Failing that stream lets it purge and send a
        // snapshot.
        if is_too_long {
            machine.shared.first_to_send.fetch_max(upto + 1, Ordering::Relaxed);
        }
    }
}

/// Makes openraft register a durable checkpoint as its snapshot. Returns false if openraft has stopped.
async fn register_snapshot(raft: &openraft::Raft<TypeConfig, Machine>, durable: LogId) -> bool {
    let mut metrics = raft.metrics();
    let is_known = |metrics: &Metrics| metrics.snapshot.is_some_and(|snapshot| snapshot >= durable);
    // openraft drops the trigger while it builds an older snapshot for a follower, so it is repeated until it takes
    // effect.
    while !is_known(&metrics.borrow_watched()) {
        if raft.trigger().snapshot().await.is_err() {
            return false;
        }
        let notified = async {
            while !is_known(&metrics.borrow_watched()) {
                metrics.changed().await?;
            }
            Ok::<_, openraft::async_runtime::watch::RecvError>(())
        };
        if let Ok(Err(_)) = tokio::time::timeout(TRIGGER_RETRY, notified).await {
            return false;
        }
    }
    true
}

impl Machine {
    /// Whether a log of this size is too long to be kept for a follower.
    fn is_outgrown_by(&self, log_bytes: u64) -> bool {
        let state_bytes = || self.read(|state| state.ranges().iter().map(|(range, _)| state.bytes(*range)).sum());
        self.shared.limits.is_log_too_long(log_bytes, state_bytes)
    }

    /// Requests a purge up to this entry. It removes only entries that a checkpoint covers and that neither a follower
    /// nor the backup needs.
    pub(crate) fn request_purge(&self, upto: u64) {
        self.shared.purge_upto.fetch_max(upto, Ordering::Relaxed);
        self.shared.may_purge.notify_one();
    }

    /// Whether a follower that lacks this entry must get a snapshot instead.
    pub(crate) fn needs_snapshot(&self, index: u64) -> bool {
        index < self.shared.first_to_send.load(Ordering::Relaxed)
    }

    async fn until_due(&self) {
        loop {
            let notified = self.shared.dirty.notified();
            let due_at = self.slot().unwritten.map(|unwritten| unwritten.due_at);
            match due_at {
                None => notified.await,
                Some(at) if at <= Instant::now() => return,
                // The next iteration checks whether it is still due.
                Some(at) => drop(tokio::time::timeout_at(at, notified).await),
            }
        }
    }

    /// Never returns unless the file is being converted, which only a checkpoint can begin.
    async fn until_conversion_is_due(&self) {
        if !self.slot().state.is_converting() {
            return std::future::pending().await;
        }
        sleep(CONVERSION_PAUSE).await;
        self.slot().state.request_conversion();
    }

    /// Waits while a checkpoint is due and the previous one is still being written, and shortly before that as
    /// [`Backpressure`] requires. A slow disk thus slows the cell down, and neither memory nor the log to replay grows
    /// without bound.
    ///
    /// It must not wait for anything else, because openraft registers checkpoints on the task that applies entries.
    pub(super) async fn wait_for_checkpoint(&self) -> io::Result<()> {
        loop {
            let mut written = std::pin::pin!(self.shared.written.notified());
            // From here on, no completion of a checkpoint is missed.
            written.as_mut().enable();
            if !self.shared.is_writing.load(Ordering::SeqCst) {
                return Ok(());
            }
            let now = Instant::now();
            let (is_due, until) = {
                let slot = self.slot();
                (slot.is_due(self.shared.limits), slot.backpressure.paused_until(now))
            };
            if !is_due && until.is_none() {
                return Ok(());
            }
            tokio::select! {
                biased;
                () = written => {}
                () = sleep_until(until.unwrap_or(now)), if !is_due => {}
                fault = self.shared.faults.raised() => return Err(io::Error::other(format!("the replica is stopping: {fault:?}"))),
            }
        }
    }

    /// Makes everything applied so far durable in the state file. Cancel-safe: the write has its own task, because a checkpoint that
    /// begins and never ends would prevent all later ones.
    pub(crate) async fn checkpoint(&self) -> io::Result<()> {
        self.shared.is_awaited.store(true, Ordering::Relaxed);
        let writer = self.clone();
        let writing = self.shared.faults.spawn(async move { writer.write_checkpoint(Duration::ZERO).await });
        writing.await.map_err(io::Error::other)?
    }

    /// How long the due checkpoint may be throttled and still finish well before the next one is due.
    fn throttle_budget(&self) -> Duration {
        let slot = self.slot();
        let age = slot.unwritten.map_or(Duration::ZERO, |unwritten| unwritten.since.elapsed());
        // Nothing waits for a checkpoint that is not full. The next one is merely a little larger.
        if slot.is_due(self.shared.limits) { age.saturating_sub(UNTHROTTLED_PERIOD) / 2 } else { age }
    }

    async fn write_checkpoint(&self, throttle_budget: Duration) -> io::Result<()> {
        let _write_lock = self.shared.writing.lock().await;
        let (checkpoint, generation) = {
            let mut slot = self.slot();
            let Some(checkpoint) = slot.state.begin_checkpoint() else {
                return Ok(());
            };
            (slot.unwritten, slot.backpressure) = (None, Backpressure::default());
            (checkpoint, slot.generation)
        };
        let _writing = Writing::begin(&self.shared);
        let (is_awaited, until) = (self.shared.is_awaited.clone(), Instant::now() + throttle_budget);
        let may_pause = move || Instant::now() < until && !is_awaited.load(Ordering::Relaxed);
        let reads = checkpoint.read_ahead(READERS_MAX / 2).into_iter();
        let reads = try_join_all(reads.map(|read| run_blocking(move || guarded(|| read.run().map_err(core_error)))));
        let write = move || checkpoint.write_in_steps(pause_point).map_err(core_error);
        let written = reads.and_then(|_| run_blocking(move || throttled(may_pause, || guarded(write)))).await;
        let written = written.inspect_err(|e| self.shared.faults.raise_io("failed to write a checkpoint", e))?;
        let mut slot = self.slot();
        if slot.generation == generation {
            slot.state.end_checkpoint(written);
        }
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Unwritten {
    /// When the oldest change was applied.
    since: Instant,
    /// When their checkpoint begins if nothing more is applied.
    due_at: Instant,
}

impl Slot {
    /// (commands, bytes) since the last checkpoint began. Commands whose rows hold much memory count as more.
    fn changed(&self, limits: Limits) -> (u64, u64) {
        let (commands, bytes) = self.state.since_checkpoint();
        (commands.max(self.state.memory_changed() * COMMANDS_MAX / limits.memory_bytes), bytes)
    }

    /// Whether enough has changed for a full checkpoint.
    fn is_due(&self, limits: Limits) -> bool {
        limits.is_due(self.changed(limits))
    }

    /// Updates the deadline of the next checkpoint after an entry was applied. Returns whether it changed.
    pub(super) fn update_deadline(&mut self, limits: Limits) -> bool {
        let since = self.unwritten.map_or_else(Instant::now, |unwritten| unwritten.since);
        let age_max =
            limits.age_max(self.changed(limits), self.state.stats().rows_changed as u64, self.state.total_bytes());
        let unwritten = Unwritten { since, due_at: since + age_max };
        self.unwritten.replace(unwritten) != Some(unwritten)
    }
}

impl Shared {
    /// Called after an entry was applied. Stops throttling the current checkpoint once the next one is half full,
    /// because the load has risen and `apply` would soon wait for it.
    pub(super) fn expedite_checkpoint(&self, slot: &mut Slot) {
        let fullness = self.limits.fullness(slot.changed(self.limits));
        if fullness >= 0.5 && self.is_writing.load(Ordering::SeqCst) {
            self.is_awaited.store(true, Ordering::Relaxed);
            slot.backpressure.note_applied(fullness, Instant::now());
        }
    }
}

/// Marks a checkpoint as in progress until it is dropped, however its task exits.
struct Writing<'a>(&'a Shared);

impl<'a> Writing<'a> {
    fn begin(shared: &'a Shared) -> Self {
        shared.is_writing.store(true, Ordering::SeqCst);
        Self(shared)
    }
}

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        self.0.is_writing.store(false, Ordering::SeqCst);
        self.0.is_awaited.store(false, Ordering::Relaxed);
        self.0.written.notify_waiters();
    }
}

/// Builds a snapshot for openraft. It reuses the last durable checkpoint unless openraft forces a new one.
pub(crate) struct Builder {
    pub(super) machine: Machine,
    pub(super) must_be_new: bool,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Snapshot;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, Snapshot>, io::Error> {
        let (applied, durable) = self.machine.read(|state| (state.applied().0, state.durable().0));
        if durable.is_none() || (self.must_be_new && durable != applied) {
            self.machine.checkpoint().await?;
        }
        self.machine.newest_snapshot()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_checkpoint_is_early_if_it_is_worth_a_commit_and_its_rows_are_full() {
        let limits = Limits {
            checkpoint_bytes: 32 << 20,
            memory_bytes: u64::MAX,
            tail_bytes: 0,
            ordinal: 0,
            level: Level::NEWEST,
        };
        let age_max = |mib: u64, rows| limits.age_max((14_000, mib << 20), rows, 0).as_secs();
        assert_eq!([age_max(3, 1), age_max(4, 5_000), age_max(4, 25_000), age_max(32, 99_000)], [30, 2, 30, 0]);
        assert_eq!(limits.age_max((5, 500), 5, 500 << 30).as_secs(), 15_000, "an idle replica with a large file");
    }

    #[test]
    fn a_long_log_is_kept_while_it_is_less_than_a_snapshot() {
        let limits =
            Limits { checkpoint_bytes: 32, memory_bytes: u64::MAX, tail_bytes: 32, ordinal: 0, level: Level::NEWEST };
        let is_too_long = |(log, state)| limits.is_log_too_long(log, || state);
        assert_eq!([(256, 1), (257, 1), (900, 999), (900, 899)].map(is_too_long), [false, true, false, true]);
    }

    #[test]
    fn the_replicas_of_a_cell_write_at_different_times_unless_it_is_due() {
        let limits = [0, 1, 2].map(|ordinal| Limits {
            checkpoint_bytes: 32 << 20,
            memory_bytes: u64::MAX,
            tail_bytes: 0,
            level: Level::NEWEST,
            ordinal,
        });
        let ages = |mib: u64| limits.map(|limits| limits.age_max((1, mib << 20), 1, 0).as_millis() / 100);
        assert_eq!([1, 5, 6, 32].map(ages), [[300, 257, 225], [20, 23, 225], [20, 23, 26], [0; 3]]);
    }
}
