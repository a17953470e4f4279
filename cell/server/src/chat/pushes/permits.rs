//! Limits the pushes in flight to one provider, and queues the users who wait for a permit. It performs no I/O.

use std::collections::{HashSet, VecDeque};

use cell_types::UserKey;

/// The most pushes in flight to one provider. Its further devices wait, without delaying those of other providers.
const IN_FLIGHT_MAX: usize = 128;

#[derive(Debug, Default)]
pub(super) struct Permits {
    in_flight: usize,
    /// These users are not checked while they wait. Otherwise the users of a hung provider would use up all checks.
    waiting: VecDeque<UserKey>,
    is_waiting: HashSet<UserKey>,
}

impl Permits {
    /// Whether a push may begin. It holds a permit until [`Self::end`]. If it may not, [`Self::next`] returns its user
    /// later.
    pub(super) fn begin(&mut self, user: UserKey) -> bool {
        let has_permit = self.in_flight < IN_FLIGHT_MAX;
        if has_permit {
            self.in_flight += 1;
        } else if self.is_waiting.insert(user) {
            self.waiting.push_back(user);
        }
        has_permit
    }

    /// The push may have begun before the state was reset.
    pub(super) fn end(&mut self) {
        self.in_flight = self.in_flight.saturating_sub(1);
    }

    /// The user who has waited longest, if a permit is free.
    pub(super) fn next(&mut self) -> Option<UserKey> {
        let user = if self.in_flight < IN_FLIGHT_MAX { self.waiting.pop_front()? } else { return None };
        self.is_waiting.remove(&user);
        Some(user)
    }

    pub(super) fn waiting(&self) -> usize {
        self.waiting.len()
    }
}

#[cfg(test)]
mod tests {
    use cell_types::PlacementKey;

    use super::*;

    #[test]
    fn waiting_users_get_permits_in_order_and_may_pass_them_on() {
        let user = |key| UserKey { placement: PlacementKey::new(key), tag: 0 };
        let mut permits = Permits::default();
        assert!((0..IN_FLIGHT_MAX).all(|_| permits.begin(user(0))));
        assert_eq!([3, 1, 3, 2].map(|key| permits.begin(user(key))), [false; 4]);
        assert_eq!((permits.waiting(), permits.next()), (3, None));
        permits.end();
        assert_eq!([permits.next(), permits.next()], [Some(user(3)), Some(user(1))], "the first has read it meanwhile");
        assert!(permits.begin(user(1)));
        assert_eq!((permits.waiting(), permits.next()), (1, None));
    }
}
