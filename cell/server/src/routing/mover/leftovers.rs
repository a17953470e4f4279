//! Removes the leftover rows of ranges that have moved away, and refuses incoming moves that were abandoned.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_core::ranges::{CopyProgress, Incoming};
use cell_core::record::{ForgetRows, RefuseRange};
use cell_core::{Command, State};
use cell_types::{Attempt, CellName, Claim};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::MoveRate;
use super::context::MoverContext;
use super::kept::CopyRetention;
use super::read_ahead::ReadAhead;
use crate::common::vital;
use crate::common::workers::{Worker, Workers};

/// The most rows in one entry while the log is fast, and the pause after each entry. The rows take up to a millisecond,
/// and other commands wait behind them.
const ROWS_PER_ENTRY_MAX: u32 = 100;
const PAUSE: Duration = Duration::from_millis(10);

/// The most rows in one entry when each entry is slow anyway. The cell's next move waits for the removal to finish.
const ROWS_PER_SLOW_ENTRY_MAX: u64 = 500;

/// The approximate size of a row, so that rows are removed as fast as they may be copied. Blocks of history are ten
/// times as large, and are limited by their bytes.
const ROW_BYTES: u64 = 200;
const ENTRY_BYTES_MAX: usize = 512 << 10;

/// Those limits sustain the rate for entries that take up to this long. If all entries take longer, the limits grow in
/// proportion, by at most `SCALE_MAX`. Otherwise a saturated cell would remove a range more slowly than it has copied
/// it (ADR 0041).
const SLOW_ENTRY: Duration = Duration::from_millis(50);
const SCALE_MAX: u32 = 4;

/// The interval at which a follower checks the progress of the removal.
const FOLLOWER_PAUSE: Duration = Duration::from_millis(25);

/// The poll interval while there is nothing to remove.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A copy without progress for this long was abandoned by its source. Refusing it is always safe.
const STALE_AFTER: Duration = Duration::from_secs(90);

/// It uses two tasks, because a removal can take hours, and a cell accepts no range while it waits for another. The removal
/// runs on followers too, which read its rows ahead.
pub(super) fn start(context: &MoverContext, retention: CopyRetention, workers: &Workers) {
    let (remover, mut remover_changes) = (context.clone(), context.home.leader.cell_changes());
    vital::spawn(async move {
        loop {
            remove_rows(&remover, retention).await;
            if !next_poll(&mut remover_changes).await {
                return;
            }
        }
    });
    workers.add(Worker::for_term("abandoned_moves", context, |context, _| refuse_abandoned(context)));
}

/// Waits for a change or the next poll. Returns false if the process is exiting.
async fn next_poll(changes: &mut watch::Receiver<u64>) -> bool {
    !matches!(timeout(POLL_INTERVAL, changes.changed()).await, Ok(Err(_)))
}

async fn refuse_abandoned(context: MoverContext) {
    let mut changes = context.home.leader.cell_changes();
    let mut observed: BTreeMap<(CellName, Attempt), (CopyProgress, Instant)> = BTreeMap::new();
    loop {
        let transfers =
            context.caller.replica.read(|state| state.transfers().clone()).filter(|_| !context.caller.is_halted());
        let transfers = transfers.unwrap_or_default();
        observed.retain(|(source, attempt), _| {
            transfers.incoming.iter().any(|incoming| incoming.source == *source && incoming.attempt == *attempt)
        });
        for incoming in transfers.incoming {
            let Incoming { source, attempt, range, epoch, progress, .. } = incoming;
            let before =
                observed.entry((source.clone(), attempt)).or_insert_with(|| (progress.clone(), Instant::now()));
            let at_source = Claim { range, cell: source.clone(), epoch };
            let is_over = !context.caller.descriptors.successors(&at_source).is_empty();
            if before.0 != progress {
                *before = (progress, Instant::now());
            }
            if is_over || before.1.elapsed() > STALE_AFTER {
                tracing::warn!(%range, %source, "incoming range move abandoned; removing the partial copy");
                let refuse = RefuseRange { source, attempt, range, epoch };
                drop(context.caller.replica.propose(Command::RefuseRange(refuse)).await);
            }
        }
        if !next_poll(&mut changes).await {
            return;
        }
    }
}

/// Removes rows until none are left. Followers only read them ahead.
async fn remove_rows(context: &MoverContext, retention: CopyRetention) {
    let replica = &context.caller.replica;
    let next = |state: &State| {
        let leftover = retention.next_to_remove(state)?;
        Some((leftover.clone(), state.rows_forgotten(), state.range_reader()))
    };
    let (mut took, mut previous) = (EntryTimes::default(), None::<ReadAhead>);
    while let Some((leftover, forgotten, reader)) = replica.read(next).flatten().filter(|_| !context.caller.is_halted())
    {
        let ahead = previous.take().filter(|ahead| ahead.is_for(&leftover, forgotten));
        let ahead = ahead.unwrap_or_else(|| ReadAhead::new(&leftover, forgotten));
        let ahead = previous.insert(ahead.keep_ahead(reader, &leftover, forgotten).await);
        if context.term().is_none() {
            sleep(FOLLOWER_PAUSE).await;
            continue;
        }
        let by_size = ahead.rows(bytes_per_entry(context.rate, took)).and_then(|rows| rows.try_into().ok());
        let rows_max = rows_per_entry(context.rate, took).min(by_size.unwrap_or(u32::MAX));
        let (forget, began) = (ForgetRows { range: leftover.range, epoch: leftover.epoch, rows_max }, Instant::now());
        if let Err(error) = replica.propose(Command::ForgetRows(forget)).await {
            tracing::debug!(%error, "failed to remove the rows of a moved range; will retry");
        }
        took = EntryTimes { last: began.elapsed(), before: took.last };
        sleep(PAUSE).await;
        context.report_wait(began.elapsed().saturating_sub(took.last + PAUSE));
    }
}

/// How long the last two entries took.
#[derive(Clone, Copy, Default)]
struct EntryTimes {
    last: Duration,
    before: Duration,
}

impl EntryTimes {
    /// The factor by which the usual limits are scaled. It uses the faster entry, so that a single stall has no effect.
    fn scale(self) -> u32 {
        (self.last.min(self.before).div_duration_f32(SLOW_ENTRY).ceil() as u32).clamp(1, SCALE_MAX)
    }
}

/// The most bytes of rows that one entry removes.
fn bytes_per_entry(rate: MoveRate, took: EntryTimes) -> usize {
    let bytes = rate.bytes_per_s() as f64 * (took.last + PAUSE).as_secs_f64();
    (bytes as usize).min(ENTRY_BYTES_MAX * took.scale() as usize)
}

/// The number of rows that one entry removes.
fn rows_per_entry(rate: MoveRate, took: EntryTimes) -> u32 {
    let bytes = u128::from(rate.bytes_per_s()) * PAUSE.as_millis() / 1_000;
    let usual = u32::try_from(bytes / u128::from(ROW_BYTES)).unwrap_or(u32::MAX).clamp(1, ROWS_PER_ENTRY_MAX);
    usual
        .max((rate.catch_up_bytes(took.last, 0) / ROW_BYTES).min(ROWS_PER_SLOW_ENTRY_MAX * u64::from(took.scale()))
            as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn took(before_ms: u64, last_ms: u64) -> EntryTimes {
        EntryTimes { before: Duration::from_millis(before_ms), last: Duration::from_millis(last_ms) }
    }

    #[test]
    fn rows_are_removed_at_the_copy_rate_within_limits() {
        let rows = |rate| rows_per_entry(MoveRate::Fixed(rate), EntryTimes::default());
        assert_eq!([0, 20_000, 10_000_000, u64::MAX].map(rows), [1, 1, 100, 100]);
    }

    #[test]
    fn large_rows_are_removed_at_the_copy_rate() {
        let bytes = |ms| bytes_per_entry(MoveRate::Adaptive, took(0, ms));
        assert_eq!([0, 15, 5_000].map(bytes), [100_000, 250_000, ENTRY_BYTES_MAX]);
    }

    #[test]
    fn slow_entries_remove_more() {
        let rows = |ms| rows_per_entry(MoveRate::Adaptive, took(0, ms));
        assert_eq!([2, 25, 5_000].map(rows), [100, 250, 500]);
    }

    #[test]
    fn where_all_entries_are_slow_they_keep_the_rate() {
        let both = |ms| {
            let (rate, took) = (MoveRate::Adaptive, took(ms, ms));
            (rows_per_entry(rate, took), bytes_per_entry(rate, took))
        };
        assert_eq!([125, 5_000].map(both), [(1_250, 1_350_000), (2_000, 2 << 20)]);
    }
}
