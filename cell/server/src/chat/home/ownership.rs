//! Tracks since when this leader has been the home of a user. Before that, the user may have been connected without its
//! knowledge. It performs no I/O.

use cell_types::OwnedRange;
use cell_types::{KeyRange, PlacementKey};
use tokio::time::Instant;

use super::leaving::is_within;
use super::presence::OFFLINE_AFTER_MAX;

#[derive(Default)]
pub(super) struct OwnershipPeriods {
    /// The ranges at the last update. An incoming range shows in the state a moment before it is announced.
    ranges: Vec<OwnedRange>,
    /// The periods that began recently, with the latest last.
    begun: Vec<(KeyRange, Instant)>,
}

impl OwnershipPeriods {
    pub(super) fn begin(&mut self, range: KeyRange, now: Instant) {
        self.remove_expired(now);
        self.begun.push((range, now));
    }

    /// Expires old periods, and records the cell's current ranges.
    pub(super) fn update(&mut self, ranges: &[OwnedRange], now: Instant) {
        self.remove_expired(now);
        ranges.clone_into(&mut self.ranges);
    }

    /// `None` if the period began long enough ago for any user to count as offline.
    pub(super) fn since(&self, key: PlacementKey, now: Instant) -> Option<Instant> {
        if !is_within(&self.ranges, key) {
            return Some(now);
        }
        self.begun.iter().rfind(|(range, _)| range.contains(key)).map(|(_, at)| *at)
    }

    fn remove_expired(&mut self, now: Instant) {
        self.begun.retain(|(_, at)| now < *at + OFFLINE_AFTER_MAX);
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_types::Epoch;

    use super::*;

    #[test]
    fn a_range_is_new_from_before_it_is_announced_until_long_after() {
        let (mut ownership, began) = (OwnershipPeriods::default(), Instant::now());
        let at = |secs| began + Duration::from_secs(secs);
        let [old, new] = [0, 1].map(KeyRange::of_slice);
        let since =
            |ownership: &OwnershipPeriods, secs| [old, new].map(|range| ownership.since(range.start(), at(secs)));
        let both = [old, new].map(|range| (range, Epoch::new(1)));
        ownership.begin(KeyRange::ALL, at(0));
        ownership.update(&both[..1], at(1));
        assert_eq!(since(&ownership, 2), [Some(at(0)), Some(at(2))]);
        ownership.begin(new, at(10));
        ownership.update(&both, at(39));
        assert_eq!(since(&ownership, 39), [Some(at(0)), Some(at(10))]);
        ownership.update(&both, at(40));
        assert_eq!(since(&ownership, 40), [None, Some(at(10))]);
    }
}
