//! Ranges whose users are all checked once, because the previous leader or owner may not have notified them yet. It
//! performs no I/O.

use std::collections::BTreeMap;

use cell_types::{KeyRange, PlacementKey, UserKey};

/// For each range, the last user who was returned, or a key before its first user.
#[derive(Debug, Default)]
pub(super) struct Scans(BTreeMap<KeyRange, Option<UserKey>>);

impl Scans {
    /// Scans a range from its start, even if it is already being scanned.
    pub(super) fn begin(&mut self, range: KeyRange) {
        let before = range.start().get().checked_sub(1).map(PlacementKey::new);
        self.0.insert(range, before.map(|placement| UserKey { placement, ..UserKey::LAST }));
    }

    /// The next users of one range. `read` returns the users after a key in order: `count_max` of them, unless there
    /// are fewer.
    pub(super) fn next(
        &mut self,
        count_max: usize,
        read: impl FnOnce(Option<UserKey>) -> Vec<UserKey>,
    ) -> Vec<UserKey> {
        let Some((range, after)) = self.0.pop_first() else { return Vec::new() };
        let mut users = read(after);
        users.retain(|user| range.contains(user.placement));
        if users.len() == count_max {
            self.0.insert(range, users.last().copied().or(after));
        }
        users
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_user_of_a_range_comes_once_and_no_other() {
        let users: Vec<_> = (0..12).map(|key| UserKey { placement: PlacementKey::new(key), tag: 0 }).collect();
        let read = |after: Option<UserKey>| users.iter().copied().filter(|user| Some(*user) > after).take(2).collect();
        let mut scans = Scans::default();
        for (start, end) in [(2, 4), (5, 10)] {
            scans.begin(KeyRange::new(PlacementKey::new(start), end).unwrap());
        }
        assert_eq!(scans.next(0, |_| Vec::new()), [], "no room in this round");
        let given: Vec<_> = (0..9).flat_map(|_| scans.next(2, read)).map(|user| user.placement.get()).collect();
        assert_eq!(given, [2, 3, 5, 6, 7, 8, 9]);
    }
}
