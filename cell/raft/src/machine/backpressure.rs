//! Slows `apply` down while a checkpoint lags, so that it need not stop for seconds when the next one is due (ADR
//! 0041). Pure.

use std::time::Duration;

use tokio::time::Instant;

/// Backpressure begins when the next checkpoint is this full.
const BEGINS_AT: f64 = 0.75;

/// The remaining capacity is spread over this multiple of the time since backpressure began, because the checkpoint's
/// own progress is unknown.
const HORIZON_FACTOR: f64 = 3.0;

/// The longest pause between two entries. It is far below the 3 s after which gateways consider a silent cell down.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The backpressure state while one checkpoint is being written.
#[derive(Debug, Default)]
pub(super) struct Backpressure {
    began: Option<Instant>,
    /// How full the next checkpoint was after the last entry; it is due at 1.
    fullness: f64,
    next_at: Option<Instant>,
}

impl Backpressure {
    /// Records the fullness of the next checkpoint after an entry.
    pub(super) fn note_applied(&mut self, fullness: f64, now: Instant) {
        let increase = fullness - std::mem::replace(&mut self.fullness, fullness);
        if (BEGINS_AT..1.0).contains(&fullness) {
            let horizon = HORIZON_FACTOR * (now - *self.began.get_or_insert(now)).as_secs_f64();
            let pause = (horizon * increase / (1.0 - fullness)).clamp(0.0, PAUSE_MAX.as_secs_f64());
            self.next_at = Some(now + Duration::from_secs_f64(pause));
        }
    }

    /// When the next entry may be applied, unless that is now.
    pub(super) fn paused_until(&self, now: Instant) -> Option<Instant> {
        self.next_at.filter(|at| *at > now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The times, in milliseconds, at which entries are applied if `entries` make a checkpoint due and each takes
    /// `each_ms`.
    fn applied_at(entries: u32, each_ms: u64) -> Vec<u128> {
        let (mut backpressure, began) = (Backpressure::default(), Instant::now());
        let mut now = began;
        let apply = |entry| {
            let ready = now + Duration::from_millis(each_ms);
            now = backpressure.paused_until(ready).unwrap_or(ready);
            backpressure.note_applied(f64::from(entry) / f64::from(entries), now);
            (now - began).as_millis()
        };
        (1..=entries).map(apply).collect()
    }

    #[test]
    fn a_checkpoint_that_ends_in_time_holds_nothing_up() {
        assert_eq!(applied_at(128, 30)[..104], (1..=104).map(|entry| entry * 30).collect::<Vec<_>>());
    }

    #[test]
    fn the_remaining_capacity_lasts_for_seconds_without_a_long_gap() {
        for each_ms in [5, 30] {
            let times = applied_at(128, each_ms);
            assert!(times[127] > 7_000, "it was used up after {} ms", times[127]);
            assert!(times.windows(2).all(|two| two[1] - two[0] <= 1_000), "{times:?}");
        }
    }
}
