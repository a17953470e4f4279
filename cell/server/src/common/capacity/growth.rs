//! The net growth of a cell's data, as a moving average.

use std::time::Duration;

const DAY: Duration = Duration::from_hours(24);

/// After this time a sample has a weight of 1/e. The daily cycle then changes the average by a few percent.
const DECAY_TIME: Duration = Duration::from_hours(72);

/// Sizes change only at checkpoints, which a quiet cell writes every 30 s.
const MEASURED_MIN: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct Growth {
    bytes: f64,
    seconds: f64,
}

impl Growth {
    /// Records that the data grew by `bytes` during `elapsed`, or shrank if `bytes` is negative.
    pub(crate) fn record(&mut self, bytes: f64, elapsed: Duration) {
        let factor = (-elapsed.div_duration_f64(DECAY_TIME)).exp();
        self.bytes = self.bytes * factor + bytes;
        self.seconds = self.seconds * factor + elapsed.as_secs_f64();
    }

    /// `None` until enough time has been measured.
    pub(crate) fn bytes_per_day(&self) -> Option<u64> {
        let per_day = || (self.bytes / self.seconds * DAY.as_secs_f64()).max(0.0).round() as u64;
        (self.seconds >= MEASURED_MIN.as_secs_f64()).then(per_day)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn growth_is_unknown_at_first_and_zero_while_the_data_shrinks() {
        let mut growth = Growth::default();
        growth.record(50.0, Duration::from_secs(50));
        assert_eq!(growth.bytes_per_day(), None);
        growth.record(50.0, Duration::from_secs(50));
        assert_eq!(growth.bytes_per_day(), Some(86_400));
        growth.record(-500.0, Duration::from_secs(50));
        assert_eq!(growth.bytes_per_day(), Some(0));
    }

    #[test]
    fn day_and_night_average_out() {
        let mut growth = Growth::default();
        for hour in 0..24 * 14 {
            growth.record(if hour % 24 < 12 { 2_000.0 } else { 0.0 }, Duration::from_hours(1));
            assert!(hour < 24 * 7 || (21_000..27_000).contains(&growth.bytes_per_day().unwrap()), "{growth:?}");
        }
    }
}
