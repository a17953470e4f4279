//! Rate limiting with one token bucket per key.
//!
//! A bucket is a single number, the time at which it is full again (the "generic cell rate algorithm" of ATM, ITU-T
//! I.371), and full buckets are dropped. Existing libraries read the system clock, which a simulated machine does not
//! have.

use std::collections::HashMap;
use std::hash::Hash;
use std::num::NonZeroU32;
use std::sync::{Mutex, PoisonError};

/// A bucket holds the tokens of this many seconds, because users and programs act in bursts.
pub const BURST_S: u64 = 10;

/// The number of buckets from which full ones are pruned.
const PRUNE_AT_MIN: usize = 1_024;

/// Limits each key to an average rate per second.
#[derive(Debug)]
pub struct Rates<K> {
    /// The time between two tokens, in microseconds.
    interval_us: u64,
    buckets: Mutex<Buckets<K>>,
}

#[derive(Debug)]
struct Buckets<K> {
    full_at_us: HashMap<K, u64>,
    /// Full buckets are pruned when there are this many buckets.
    prune_at: usize,
}

impl<K: Eq + Hash> Rates<K> {
    pub fn new(per_second: NonZeroU32) -> Self {
        let buckets = Buckets { full_at_us: HashMap::new(), prune_at: PRUNE_AT_MIN };
        Self { interval_us: (1_000_000 / u64::from(per_second.get())).max(1), buckets: Mutex::new(buckets) }
    }

    /// Takes a token. `now_ms` must come from a monotonic clock.
    ///
    /// # Errors
    ///
    /// If the bucket is empty, returns the milliseconds until the next token.
    pub fn take(&self, key: K, now_ms: u64) -> Result<(), u64> {
        self.take_many(key, 1, now_ms)
    }

    /// Takes several tokens, all or none. A request for more than a bucket holds needs a full bucket, and leaves it in
    /// debt.
    ///
    /// # Errors
    ///
    /// As for [`Self::take`].
    pub fn take_many(&self, key: K, tokens: u64, now_ms: u64) -> Result<(), u64> {
        let now = now_ms * 1_000;
        let mut buckets = self.buckets.lock().unwrap_or_else(PoisonError::into_inner);
        if buckets.full_at_us.len() >= buckets.prune_at {
            buckets.full_at_us.retain(|_, full_at| *full_at > now);
            buckets.prune_at = PRUNE_AT_MIN.max(2 * buckets.full_at_us.len());
        }
        let full_at = buckets.full_at_us.entry(key).or_insert(now);
        let then = (*full_at).max(now) + tokens * self.interval_us;
        let early = then.saturating_sub(now + BURST_S * 1_000_000).min(full_at.saturating_sub(now));
        if early > 0 {
            return Err(early.div_ceil(1_000));
        }
        *full_at = then;
        Ok(())
    }

    /// Returns tokens that were taken for something that did not happen.
    pub fn refund(&self, key: &K, tokens: u64) {
        if let Some(full_at) = self.buckets.lock().unwrap_or_else(PoisonError::into_inner).full_at_us.get_mut(key) {
            *full_at = full_at.saturating_sub(tokens * self.interval_us);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_burst_is_allowed_and_then_the_rate() {
        let rates = Rates::new(NonZeroU32::new(5).unwrap());
        assert!((0..50).all(|_| rates.take("alice", 1_000).is_ok()));
        assert_eq!(rates.take("alice", 1_000), Err(200));
        assert_eq!(rates.take("alice", 1_150), Err(50));
        assert_eq!((rates.take("alice", 1_200), rates.take("alice", 1_200)), (Ok(()), Err(200)));
        assert_eq!(rates.take("bob", 1_200), Ok(()));
        assert!((0..50).all(|_| rates.take("alice", 12_000).is_ok()));
    }

    #[test]
    fn buckets_of_one_time_clients_are_pruned() {
        let rates = Rates::new(NonZeroU32::new(1_000).unwrap());
        for client in 0..100_000_u64 {
            rates.take(client, client).unwrap();
        }
        assert!(rates.buckets.lock().unwrap().full_at_us.len() <= PRUNE_AT_MIN);
    }
}
