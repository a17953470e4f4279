//! Counts the bytes that each user has sent today. It performs no I/O. A new leader starts from zero.

use std::collections::HashMap;
use std::time::Duration;

use cell_types::{Timestamp, UserKey};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// The most users that are counted, at about 40 bytes each. Beyond that, the half that has sent least is dropped.
const USERS_MAX: usize = 400_000;

pub(super) struct DailyQuota {
    bytes_max: u64,
    /// Days since 1970, in UTC.
    day: u64,
    used: HashMap<UserKey, u64>,
}

impl DailyQuota {
    pub(super) fn new(bytes_max: u64) -> Self {
        Self { bytes_max, day: 0, used: HashMap::new() }
    }

    /// Charges the user's quota.
    ///
    /// # Errors
    /// When the quota is used up, with the time until it resets. Nothing is charged then.
    pub(super) fn take(&mut self, user: UserKey, bytes: u64, now: Timestamp) -> Result<(), Duration> {
        if now.as_millis() / DAY_MS > self.day {
            (self.day, self.used) = (now.as_millis() / DAY_MS, HashMap::new());
        }
        if self.used.len() >= USERS_MAX {
            let mut amounts: Vec<u64> = self.used.values().copied().collect();
            let median = *amounts.select_nth_unstable(USERS_MAX / 2).1;
            self.used.retain(|_, used| *used > median);
        }
        let used = self.used.entry(user).or_default();
        // The last message may exceed the quota. Otherwise one that is larger than the whole quota would wait forever.
        if *used >= self.bytes_max {
            return Err(Duration::from_millis(DAY_MS - now.as_millis() % DAY_MS));
        }
        *used += bytes;
        Ok(())
    }

    pub(super) fn refund(&mut self, user: UserKey, bytes: u64) {
        self.used.entry(user).and_modify(|used| *used = used.saturating_sub(bytes));
    }
}

#[cfg(test)]
mod tests {
    use cell_types::UserId;

    use super::*;

    #[test]
    fn a_user_who_has_used_the_quota_waits_for_midnight_and_others_do_not() {
        let [alice, bob] = ["alice", "bob"].map(|name| name.parse::<UserId>().unwrap().key());
        let (mut quota, evening) = (DailyQuota::new(1_000), Timestamp::from_millis(10 * DAY_MS - 500));
        assert_eq!([quota.take(alice, 900, evening), quota.take(alice, 900, evening)], [Ok(()), Ok(())]);
        assert_eq!(quota.take(alice, 1, evening), Err(Duration::from_millis(500)));
        assert_eq!(quota.take(bob, 1, evening), Ok(()));
        assert_eq!(quota.take(alice, 1, Timestamp::from_millis(10 * DAY_MS)), Ok(()));
    }
}
