//! The users who are scheduled for a check, each once, and when. It performs no I/O.

use std::collections::{BTreeSet, HashMap};

use cell_types::UserKey;
use tokio::time::Instant;

/// The most users without a device that one round skips, at a fraction of a microsecond each. That is more than a cell
/// delivers messages to in a round. Members of groups need not exist, so these users must not displace others.
const SKIPPED_MAX: usize = 20_000;

#[derive(Debug, Default)]
pub(super) struct CheckQueue {
    order: BTreeSet<(Instant, UserKey)>,
    users: HashMap<UserKey, Instant>,
}

impl CheckQueue {
    /// Schedules a check of the user at `at`, unless an earlier one is scheduled.
    pub(super) fn schedule(&mut self, user: UserKey, at: Instant) {
        match self.users.get(&user) {
            Some(known) if *known <= at => return,
            Some(known) => drop(self.order.remove(&(*known, user))),
            None => {}
        }
        self.users.insert(user, at);
        self.order.insert((at, user));
    }

    /// Takes up to `count_max` due users who have a device, and the users before them who have none.
    pub(super) fn take(
        &mut self,
        now: Instant,
        count_max: usize,
        has_device: impl Fn(UserKey) -> bool,
    ) -> (Vec<UserKey>, Vec<UserKey>) {
        let (mut taken, mut skipped) = (Vec::new(), Vec::new());
        while let Some(&(at, user)) = self.order.first()
            && at <= now
            && taken.len() < count_max
            && skipped.len() < SKIPPED_MAX
        {
            self.order.pop_first();
            self.users.remove(&user);
            if has_device(user) { taken.push(user) } else { skipped.push(user) }
        }
        (taken, skipped)
    }

    pub(super) fn len(&self) -> usize {
        self.users.len()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_user_waits_once_and_for_the_sooner_moment() {
        let (now, mut waiting) = (Instant::now(), CheckQueue::default());
        let [alice, bob] = ["alice", "bob"].map(|id| id.parse::<cell_types::UserId>().unwrap().key());
        let at = |seconds| now + Duration::from_secs(seconds);
        waiting.schedule(alice, at(5));
        waiting.schedule(alice, at(9));
        waiting.schedule(bob, at(9));
        waiting.schedule(bob, at(3));
        assert_eq!((waiting.len(), waiting.take(at(2), 9, |_| true).0), (2, vec![]));
        assert_eq!(waiting.take(at(9), 1, |_| true).0, [bob]);
        assert_eq!((waiting.take(at(9), 9, |_| true).0, waiting.len()), (vec![alice], 0));
    }

    #[test]
    fn users_without_devices_displace_no_others() {
        let (now, mut waiting) = (Instant::now(), CheckQueue::default());
        let key = |number: usize| format!("u{number}").parse::<cell_types::UserId>().unwrap().key();
        (1..=SKIPPED_MAX + 5).for_each(|number| waiting.schedule(key(number), now));
        let (bob, later) = (key(0), now + Duration::from_secs(1));
        waiting.schedule(bob, later);
        let rounds = [(); 2].map(|()| waiting.take(later, 1, |user| user == bob));
        assert_eq!(rounds.map(|(taken, skipped)| (taken, skipped.len())), [(vec![], SKIPPED_MAX), (vec![bob], 5)]);
    }
}
