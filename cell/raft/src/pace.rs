//! Decides how long the proposer batches commands. It does not wait at all unless entries are queueing for busy cores
//! or disks.
//!
//! Without pacing, a cell creates as many entries as its machine can handle, whatever the load, and cells that share a
//! machine starve each other. The signal is that of delay-based congestion control (RFC 6817): an entry's latency above
//! the recent minimum. So a distant follower or a slow disk, which delay all entries alike, cause no waiting.

use std::time::Duration;

/// The longest interval between two entries. With four cells of three replicas on two cores at 5,000 messages/s, one
/// entry every 15 ms left the cores 20% idle instead of 0%, and cut send latency (p50 / p99) from 21 / 45 ms to 15 / 30
/// ms. The interval adapts because an idle cell responds in 2 ms. The cost: with uneven disk or network latency, a send
/// may wait this much longer although cores are free.
const INTERVAL_MAX: Duration = Duration::from_millis(20);

/// After an entry of at least `LARGE_BATCH` commands, the interval may grow to `LARGE_BATCH_INTERVAL_MAX`. Smaller
/// entries may come from clients that each wait for their response, so a longer interval would not batch more. In two
/// clusters run side by side on saturated cores, 35 ms instead of 20 saved about 13% of the CPU per message and added
/// about 9 ms to the median send. By calculation, 16 to 63 senders that each wait for their response get 29 per second
/// instead of 50.
const LARGE_BATCH: usize = 16;
const LARGE_BATCH_INTERVAL_MAX: Duration = Duration::from_millis(35);

/// The normal variation of latency on an idle machine.
const NORMAL_JITTER: Duration = Duration::from_micros(1_500);

/// The interval, as a multiple of the queueing delay above that variation.
const GAIN: u32 = 8;

/// The queueing delay is averaged over about this many entries.
const SMOOTHING: u32 = 16;

/// The minimum latency is taken over the last one or two windows of this many entries, because networks and disks
/// change.
const WINDOW_ENTRIES: u32 = 512;

/// Estimates the queueing delay from the latency of recent entries.
pub(crate) struct Pacer {
    /// The minimum latency in the previous window and in the current one.
    min_latency: [Duration; 2],
    in_window: u32,
    queueing: Duration,
}

impl Pacer {
    pub(crate) fn new() -> Self {
        Self { min_latency: [Duration::MAX; 2], in_window: 0, queueing: Duration::ZERO }
    }

    /// Records the latency of an entry, from proposal to apply.
    pub(crate) fn record(&mut self, latency: Duration) {
        self.in_window = (self.in_window + 1) % WINDOW_ENTRIES;
        let [last, this] = self.min_latency;
        self.min_latency = if self.in_window == 0 { [this, latency] } else { [last, this.min(latency)] };
        // The sample is capped, because one long stall does not predict the next entry.
        let queueing = (latency - self.min_latency[0].min(self.min_latency[1])).min(INTERVAL_MAX);
        self.queueing = (self.queueing * (SMOOTHING - 1) + queueing) / SMOOTHING;
    }

    /// Records an entry that [`cell_core::Command::is_bulk`], or that was queued behind one. Such entries are slow on
    /// an idle machine too, so they may lower the estimated queueing delay but never raise it. Otherwise the target of
    /// a move would mistake them for CPU saturation and delay every command by up to 35 ms.
    pub(crate) fn record_bulk(&mut self, latency: Duration) {
        let before = self.queueing;
        self.record(latency);
        self.queueing = self.queueing.min(before);
    }

    /// The time from proposing an entry with this many commands to proposing the next.
    pub(crate) fn interval(&self, commands: usize) -> Duration {
        let max = if commands >= LARGE_BATCH { LARGE_BATCH_INTERVAL_MAX } else { INTERVAL_MAX };
        (self.queueing.saturating_sub(NORMAL_JITTER) * GAIN).min(max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a pacer from runs of `(entries, latency in milliseconds)`.
    fn pace(runs: &[(u32, u64)]) -> Pacer {
        let mut pace = Pacer::new();
        for (count, ms) in runs {
            (0..*count).for_each(|_| pace.record(Duration::from_millis(*ms)));
        }
        pace
    }

    fn interval(runs: &[(u32, u64)]) -> Duration {
        pace(runs).interval(1)
    }

    #[test]
    fn commands_are_batched_only_while_entries_queue() {
        assert_eq!(interval(&[(10, 1), (30, 9)]), INTERVAL_MAX);
        assert_eq!(interval(&[(10, 1), (30, 9), (30, 1)]), Duration::ZERO);
    }

    #[test]
    fn a_large_batch_waits_longer_only_if_the_queueing_delay_is_long() {
        let (quiet, busy, full) = (pace(&[(40, 1)]), pace(&[(10, 1), (30, 4)]), pace(&[(10, 1), (30, 9)]));
        assert_eq!(quiet.interval(LARGE_BATCH), Duration::ZERO);
        assert_eq!(busy.interval(LARGE_BATCH), busy.interval(1));
        assert_eq!(
            [LARGE_BATCH - 1, LARGE_BATCH].map(|commands| full.interval(commands)),
            [INTERVAL_MAX, LARGE_BATCH_INTERVAL_MAX]
        );
    }

    #[test]
    fn bulk_entries_never_raise_the_interval_but_may_lower_it() {
        let after_bulk = |mut pace: Pacer, ms| {
            (0..40).for_each(|_| pace.record_bulk(Duration::from_millis(ms)));
            pace.interval(1)
        };
        assert_eq!(after_bulk(pace(&[(10, 1)]), 9), Duration::ZERO);
        assert_eq!([9, 1].map(|ms| after_bulk(pace(&[(10, 1), (30, 9)]), ms)), [INTERVAL_MAX, Duration::ZERO]);
    }

    #[test]
    fn one_stall_is_no_reason_to_wait() {
        assert_eq!(interval(&[(10, 1), (1, 5_000)]), Duration::ZERO);
    }

    #[test]
    fn constant_high_latency_is_no_reason_to_wait_even_if_it_was_low_once() {
        assert_eq!(interval(&[(100, 12)]), Duration::ZERO);
        assert_eq!(interval(&[(10, 1), (3 * WINDOW_ENTRIES, 12)]), Duration::ZERO);
    }
}
