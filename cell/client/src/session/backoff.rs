//! Exponential backoff with full jitter, from 0.2 s to at most 30 s.

use std::time::Duration;

use rand::{Rng, RngExt};

/// The upper bound of the first delay.
pub const BACKOFF_FIRST: Duration = Duration::from_millis(200);

/// The upper bound of every delay: all clients reconnect within this time after a cluster has recovered.
pub const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// Counts consecutive failed attempts.
#[derive(Debug, Clone, Default)]
pub(super) struct Backoff {
    failures: u32,
}

impl Backoff {
    /// Counts a failure and returns the delay. It is random between zero and the bound, so that clients spread out.
    pub(super) fn next(&mut self, rng: &mut impl Rng) -> Duration {
        let bound = cell_types::Backoff { first: BACKOFF_FIRST, max: BACKOFF_MAX }.delay(self.failures);
        self.failures = self.failures.saturating_add(1);
        bound.mul_f64(rng.random_range(0.0..=1.0))
    }

    /// Like [`Self::next`], but does not count a failure.
    pub(super) fn peek(&self, rng: &mut impl Rng) -> Duration {
        self.clone().next(rng)
    }

    pub(super) fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    use super::*;

    #[test]
    fn waits_stay_below_a_bound_that_doubles_from_200_ms_to_30_s_and_use_all_of_it() {
        let mut rng = StdRng::seed_from_u64(1);
        for failures in 0..12_u32 {
            let bound = Duration::from_millis((200 << failures.min(20)).min(30_000));
            let waits: Vec<_> = (0..200).map(|_| Backoff { failures }.next(&mut rng)).collect();
            let (least, most) = (waits.iter().min().unwrap(), waits.iter().max().unwrap());
            assert!(
                *most <= bound && *most > bound.mul_f64(0.9) && *least < bound.mul_f64(0.1),
                "{failures}: {least:?} {most:?}"
            );
        }
    }

    #[test]
    fn a_reset_starts_over() {
        let mut backoff = Backoff { failures: 9 };
        backoff.reset();
        assert!(backoff.next(&mut StdRng::seed_from_u64(1)) <= BACKOFF_FIRST);
        assert_eq!(backoff.failures, 1);
    }
}
