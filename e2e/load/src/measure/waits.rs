//! The longest wait of any sender over time, for correlation with other events.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use super::Gap;

const SLOT_MS: u64 = 50;

/// Enough slots for the last hour.
const SLOTS_MAX: usize = 72_000;

/// The longest wait in milliseconds, keyed by the slot of Unix time in which it ended.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Waits(BTreeMap<u64, u64>);

impl Waits {
    pub fn record(&mut self, end_unix_ms: u64, length_ms: u64) {
        let longest = self.0.entry(end_unix_ms / SLOT_MS).or_default();
        *longest = length_ms.max(*longest);
        if self.0.len() > SLOTS_MAX {
            self.0.pop_first();
        }
    }

    /// Merges the waits of another process.
    pub fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(slot, length_ms)| self.record(slot * SLOT_MS, *length_ms));
    }

    /// The longest wait that overlaps this range of Unix milliseconds, or comes within 50 ms of it.
    pub fn longest_ms(&self, during: RangeInclusive<u64>) -> Option<u64> {
        let later = self.0.range(during.start() / SLOT_MS..);
        later.filter(|(slot, length_ms)| *slot * SLOT_MS <= during.end() + *length_ms).map(|(_, ms)| *ms).max()
    }

    /// [`Self::longest_ms`] for each part of `part_ms` in this range, in ascending order.
    pub fn longest_by_part_ms(&self, during: RangeInclusive<u64>, part_ms: u16) -> Vec<u64> {
        let parts = during.step_by(part_ms.into()).map(|start| start..=start + u64::from(part_ms) - 1);
        let mut longest: Vec<_> = parts.filter_map(|part| self.longest_ms(part)).collect();
        longest.sort_unstable();
        longest
    }

    /// The waits of at least this length, in order. Where they overlap, only the longest is kept. Their times are
    /// accurate to 50 ms.
    pub fn at_least(&self, length_ms_min: u64) -> Vec<Gap> {
        let (mut waits, mut last_end) = (Vec::<Gap>::new(), 0);
        for (slot, &length_ms) in self.0.iter().filter(|(_, length_ms)| **length_ms >= length_ms_min) {
            let end = slot * SLOT_MS + SLOT_MS / 2;
            let wait = Gap { start_unix_ms: end.saturating_sub(length_ms), length_ms };
            match waits.last_mut().filter(|_| wait.start_unix_ms <= last_end) {
                Some(last) if last.length_ms < length_ms => *last = wait,
                Some(_) => {}
                None => waits.push(wait),
            }
            last_end = end;
        }
        waits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_counts_for_all_the_time_that_it_lasts() {
        let mut waits = Waits::default();
        for (end, length) in [(900, 700), (1_010, 30), (1_020, 5), (2_000, 400)] {
            waits.record(end, length);
        }
        assert_eq!(waits.longest_ms(1_000..=1_100), Some(30));
        assert_eq!(waits.longest_ms(1_000..=1_600), Some(400));
        assert_eq!(waits.longest_ms(3_000..=3_100), None);
        assert_eq!(waits.longest_by_part_ms(700..=2_000, 300), [30, 400, 400, 700]);
        waits.record(2_060, 150);
        let long = waits.at_least(100).into_iter().map(|wait| (wait.start_unix_ms, wait.length_ms));
        assert_eq!(long.collect::<Vec<_>>(), [(225, 700), (1_625, 400)]);
    }
}
