//! Tracks since when this leader has been the home of a user. Before that, the user may have been connected without its
//! knowledge. It performs no I/O.

use cell_core::stored::OwnedRange;
use cell_types::{KeyRange, PlacementKey};
use tokio::time::Instant;

use super::leaving::is_within;
use super::presence::OFFLINE_AFTER_MAX;

#[derive(Default)]
pub(super) struct Tenure {
    /// The ranges at the last update. An incoming range shows in the state a moment before it is announced.
    ranges: Vec<OwnedRange>,
    /// The periods that began recently, with the latest last.
    begun: Vec<(KeyRange, Instant)>,
}

impl Tenure {
    pub(super) fn begin(&mut self, range: KeyRange, now: Instant) {
        self.forget_old(now);
        self.begun.push((range, now));
    }

    /// Expires old periods, and records the cell's current ranges.
    pub(super) fn look(&mut self, ranges: &[OwnedRange], now: Instant) {
        self.forget_old(now);
        ranges.clone_into(&mut self.ranges);
    }

    /// `None` if the period began long enough ago for any user to count as offline.
    pub(super) fn since(&self, key: PlacementKey, now: Instant) -> Option<Instant> {
        if !is_within(&self.ranges, key) {
            return Some(now);
        }
        self.begun.iter().rfind(|(range, _)| range.contains(key)).map(|(_, at)| *at)
    }

    fn forget_old(&mut self, now: Instant) {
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
        let (mut tenure, began) = (Tenure::default(), Instant::now());
        let at = |secs| began + Duration::from_secs(secs);
        let [old, new] = [0, 1].map(KeyRange::of_slice);
        let since = |tenure: &Tenure, secs| [old, new].map(|range| tenure.since(range.start(), at(secs)));
        let both = [old, new].map(|range| (range, Epoch::new(1)));
        tenure.begin(KeyRange::ALL, at(0));
        tenure.look(&both[..1], at(1));
        assert_eq!(since(&tenure, 2), [Some(at(0)), Some(at(2))]);
        tenure.begin(new, at(10));
        tenure.look(&both, at(39));
        assert_eq!(since(&tenure, 39), [Some(at(0)), Some(at(10))]);
        tenure.look(&both, at(40));
        assert_eq!(since(&tenure, 40), [None, Some(at(10))]);
    }
}
