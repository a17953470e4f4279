//! The admission rule of every pool that users share: **a user gets more only while holding less than is still free.**
//!
//! So one user takes at most half of a pool, two take two thirds, and the heaviest is refused first as the pool fills up. A user
//! who holds nothing is admitted for as long as anything is free.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard};

use cell_types::PlacementKey;

/// The most users that are counted, at about 20 bytes each. Beyond that, the lighter half is dropped.
const USERS_MAX: usize = 400_000;

/// The amount that each user holds of one pool, by placement key. Clones share the counts.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shares(Arc<Mutex<HashMap<PlacementKey, u64>>>);

/// A user's share, which is released when it is dropped.
#[derive(Debug)]
pub(crate) struct Share {
    shares: Shares,
    user: PlacementKey,
    amount: u64,
}

impl Shares {
    /// `None` if the user holds too much, or the amount is more than is free.
    pub(crate) fn take(&self, user: PlacementKey, amount: u64, free: u64) -> Option<Share> {
        let mut all = self.lock();
        if amount > free || all.get(&user).is_some_and(|held| *held >= free) {
            return None;
        }
        if all.len() >= USERS_MAX {
            let mut amounts: Vec<u64> = all.values().copied().collect();
            let median = *amounts.select_nth_unstable(USERS_MAX / 2).1;
            all.retain(|_, held| *held > median);
        }
        *all.entry(user).or_default() += amount;
        Some(Share { shares: self.clone(), user, amount })
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<PlacementKey, u64>> {
        self.0.lock().expect("no panic happens under this lock")
    }
}

impl Share {
    /// Keeps the share until the process exits, for data that is stored.
    pub(crate) fn keep(mut self) {
        self.amount = 0;
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        let mut all = self.shares.lock();
        match all.get_mut(&self.user) {
            Some(held) if *held > self.amount => *held -= self.amount,
            _ => drop(all.remove(&self.user)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_heavy_user_takes_half_of_what_is_left_and_gets_more_after_giving_back() {
        let (shares, mut held) = (Shares::default(), Vec::new());
        for (user, all_after) in [(1, 50), (2, 75), (3, 88)] {
            while let Some(share) = shares.take(PlacementKey::new(user), 1, 100 - held.len() as u64) {
                held.push(share);
            }
            assert_eq!(held.len(), all_after);
        }
        assert!(shares.take(PlacementKey::new(4), 13, 12).is_none());
        shares.take(PlacementKey::new(4), 12, 12).unwrap().keep();
        held.clear();
        assert_eq!(*shares.lock(), [(PlacementKey::new(4), 12)].into());
    }
}
