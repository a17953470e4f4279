//! The delay before the next attempt: exponential backoff with full jitter, as the protocol requires of clients.

use std::time::Duration;

use crate::mix::Prng;

/// The protocol's first bound.
const FIRST_MS: u64 = 200;

/// A bound that doubles with each failure.
#[derive(Debug, Clone)]
pub struct Backoff {
    bound_ms: u64,
    max_ms: u64,
}

impl Backoff {
    /// The protocol's cap is 30 s, but a run that lasts a minute needs a lower `max_ms`.
    pub fn new(max_ms: u64) -> Self {
        Self { bound_ms: FIRST_MS.min(max_ms), max_ms }
    }

    /// Resets the bound after a session became live.
    pub fn reset(&mut self) {
        self.bound_ms = FIRST_MS.min(self.max_ms);
    }

    /// Returns the delay after a failed attempt.
    pub fn next(&mut self, rng: &mut Prng) -> Duration {
        let wait = rng.below(self.bound_ms + 1);
        self.bound_ms = (self.bound_ms * 2).min(self.max_ms);
        Duration::from_millis(wait)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bound_doubles_up_to_the_cap_and_starts_over_when_live() {
        let mut rng = Prng::new(1);
        let mut backoff = Backoff::new(1000);
        for bound in [200, 400, 800, 1000, 1000] {
            assert_eq!(backoff.bound_ms, bound);
            assert!(backoff.next(&mut rng) <= Duration::from_millis(bound));
        }
        backoff.reset();
        assert_eq!(backoff.bound_ms, 200);
    }
}
