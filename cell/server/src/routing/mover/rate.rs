//! How fast ranges are copied out of this cell.

use std::time::Duration;

/// The size of one log entry at the target, which other commands wait behind.
pub(super) const CHUNK_BYTES: usize = 256 << 10;

/// The maximum rate of an adaptive copy, in bytes per second.
const ADAPTIVE_MAX: u64 = 10_000_000;

/// The minimum rate, however busy the target is. An overloaded source cell must be able to shed load.
const ADAPTIVE_MIN: u64 = 2_000_000;

/// The copy keeps the target busy for one part in this many of the time.
const PARTS: u32 = 5;

/// A copy is this many times as fast as its range grows. Each round of changes is then shorter than the previous one by
/// this factor.
const GROWTH_FACTOR: u64 = 5;

/// The steps per second of a fixed rate, each of which waits for the disk. At a very low rate there are four, because a
/// whole chunk would take seconds, in which nothing else is sent.
const FIXED_STEPS_PER_S: u64 = 20;
const FIXED_STEPS_PER_S_MIN: u64 = 4;

/// Steps per second at the minimum adaptive rate, which makes a step of a quiet range 62 kB. With three replicas, a
/// move raised the send p99 of other ranges 1.7 times with 64 KiB steps and 2.6 times with 128 KiB steps; the target is
/// at most twice. The cost is a slower copy while either cell has traffic: 2 to 3 MB/s on two cores.
const ADAPTIVE_STEPS_PER_S: u64 = 32;

/// How fast a range may be copied.
#[derive(Debug, Clone, Copy)]
pub enum MoveRate {
    /// 10 MB/s, and down to 2 MB/s while the target responds slowly, because users then wait for the same disk and
    /// cores. It exceeds both if the range grows so fast that the copy would not catch up.
    Adaptive,
    /// This many bytes per second, regardless of the effect on users.
    Fixed(u64),
}

impl MoveRate {
    pub(super) fn bytes_per_s(self) -> u64 {
        match self {
            Self::Adaptive => ADAPTIVE_MAX,
            Self::Fixed(rate) => rate.max(1),
        }
    }

    /// The interval from one message to the next. The target `took` this long for the message, and the range grows by
    /// `growth` bytes per second.
    pub(super) fn interval(self, bytes: usize, took: Duration, growth: u64) -> Duration {
        let at = |rate: u64| Duration::from_secs_f64(bytes as f64 / rate as f64);
        match self {
            Self::Adaptive => at(ADAPTIVE_MAX).max(took * PARTS).min(at(min_rate(growth))),
            Self::Fixed(_) => at(self.bytes_per_s()),
        }
    }

    /// The size of the next step if the last one `took` this long. It `affects_users` if either cell has traffic. A
    /// step exceeds one chunk only if the rate requires it.
    pub(super) fn step_bytes(self, took: Duration, growth: u64, affects_users: bool) -> u64 {
        let (usual, needed) = match self {
            Self::Adaptive => {
                let usual = if affects_users { min_rate(growth) / ADAPTIVE_STEPS_PER_S } else { u64::MAX };
                (usual, self.catch_up_bytes(took, growth))
            }
            Self::Fixed(rate) => (rate / FIXED_STEPS_PER_S_MIN, rate / FIXED_STEPS_PER_S),
        };
        usual.min(CHUNK_BYTES as u64).max(needed)
    }

    /// The bytes that a step needs to keep the minimum rate if the last one `took` this long. With a slow log, steps of
    /// a constant size would fall below that rate. A fixed rate has no minimum.
    pub(super) fn catch_up_bytes(self, took: Duration, growth: u64) -> u64 {
        match self {
            Self::Adaptive => (min_rate(growth) as f64 * took.as_secs_f64()) as u64,
            Self::Fixed(_) => 0,
        }
    }
}

/// The minimum rate, in bytes per second.
fn min_rate(growth: u64) -> u64 {
    ADAPTIVE_MIN.max(growth.saturating_mul(GROWTH_FACTOR))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The intervals with a fast, a busy and a stuck target.
    fn intervals(rate: MoveRate, growth: u64) -> [u128; 3] {
        [1, 10, 60_000].map(|ms| rate.interval(200_000, Duration::from_millis(ms), growth).as_millis())
    }

    #[test]
    fn an_adaptive_copy_yields_to_a_busy_target_and_a_fixed_one_does_not() {
        assert_eq!(intervals(MoveRate::Adaptive, 0), [20, 50, 100]);
        assert_eq!(intervals(MoveRate::Fixed(10_000_000), 0), [20, 20, 20]);
    }

    #[test]
    fn an_adaptive_copy_outruns_a_busy_range_and_a_fixed_one_keeps_its_rate() {
        assert_eq!(intervals(MoveRate::Adaptive, 1_000_000), [20, 40, 40]);
        assert_eq!(intervals(MoveRate::Adaptive, 10_000_000), [4, 4, 4]);
        assert_eq!(intervals(MoveRate::Fixed(10_000_000), 10_000_000), [20, 20, 20]);
    }

    #[test]
    fn steps_are_small_unless_no_user_is_affected_or_the_rate_needs_more() {
        let adaptive = |(ms, growth, affects_users)| {
            MoveRate::Adaptive.step_bytes(Duration::from_millis(ms), growth, affects_users)
        };
        let steps = [(4, 0, true), (4, 0, false), (4, 2_000_000, true), (250, 0, true)];
        assert_eq!(steps.map(adaptive), [62_500, 256 << 10, 256 << 10, 500_000]);
        let fixed = |rate| MoveRate::Fixed(rate).step_bytes(Duration::ZERO, 0, true);
        assert_eq!([4_000, 2_000_000, 20_000_000].map(fixed), [1_000, 256 << 10, 1_000_000]);
    }

    #[test]
    fn slow_steps_are_large_enough_for_the_minimum_rate() {
        let catch_up_bytes = |growth| MoveRate::Adaptive.catch_up_bytes(Duration::from_millis(250), growth);
        assert_eq!([0, 1_000_000].map(catch_up_bytes), [500_000, 1_250_000]);
    }
}
