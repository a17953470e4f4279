//! The retry policy: a delay that doubles after each failure, up to a limit. Callers add jitter where many of them retry together.

use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    pub first: Duration,
    pub max: Duration,
}

impl Backoff {
    pub const fn from_millis(first: u64, max: u64) -> Self {
        Self { first: Duration::from_millis(first), max: Duration::from_millis(max) }
    }

    /// The delay after a failure that follows so many others.
    pub fn delay(self, earlier_failures: u32) -> Duration {
        self.first.saturating_mul(2_u32.saturating_pow(earlier_failures)).min(self.max)
    }

    /// The delay that follows this one.
    pub fn after(self, delay: Duration) -> Duration {
        delay.saturating_mul(2).min(self.max)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_the_limit() {
        let backoff = Backoff::from_millis(100, 500);

        assert_eq!(
            [0, 1, 2, 3, u32::MAX].map(|failures| backoff.delay(failures).as_millis()),
            [100, 200, 400, 500, 500]
        );
        assert_eq!([0, 2].map(|failures| backoff.after(backoff.delay(failures)).as_millis()), [200, 500]);
    }
}
