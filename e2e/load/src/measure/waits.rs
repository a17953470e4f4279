//! The longest wait of any sender, moment by moment: to hold against what happened then.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

const SLOT_MS: u64 = 50;

/// The last hour.
const SLOTS_MAX: usize = 72_000;

/// Milliseconds, by the slot of Unix time in which the wait ended.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Waits(BTreeMap<u64, u64>);

impl Waits {
    pub fn note(&mut self, end_unix_ms: u64, length_ms: u64) {
        let longest = self.0.entry(end_unix_ms / SLOT_MS).or_default();
        *longest = length_ms.max(*longest);
        if self.0.len() > SLOTS_MAX {
            self.0.pop_first();
        }
    }

    /// Those of another process.
    pub fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(slot, length_ms)| self.note(slot * SLOT_MS, *length_ms));
    }

    /// Of all waits that touch these Unix milliseconds, or come within 50 ms of them.
    pub fn longest_ms(&self, during: RangeInclusive<u64>) -> Option<u64> {
        let later = self.0.range(during.start() / SLOT_MS..);
        later.filter(|(slot, length_ms)| *slot * SLOT_MS <= during.end() + *length_ms).map(|(_, ms)| *ms).max()
    }

    /// [`Self::longest_ms`] of each part of this time, which has parts of so many milliseconds; the shortest first.
    pub fn longest_by_part_ms(&self, during: RangeInclusive<u64>, part_ms: u16) -> Vec<u64> {
        let parts = during.step_by(part_ms.into()).map(|start| start..=start + u64::from(part_ms) - 1);
        let mut longest: Vec<_> = parts.filter_map(|part| self.longest_ms(part)).collect();
        longest.sort_unstable();
        longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_counts_for_all_the_time_that_it_lasts() {
        let mut waits = Waits::default();
        for (end, length) in [(900, 700), (1_010, 30), (1_020, 5), (2_000, 400)] {
            waits.note(end, length);
        }
        assert_eq!(waits.longest_ms(1_000..=1_100), Some(30));
        assert_eq!(waits.longest_ms(1_000..=1_600), Some(400));
        assert_eq!(waits.longest_ms(3_000..=3_100), None);
        assert_eq!(waits.longest_by_part_ms(700..=2_000, 300), [30, 400, 400, 700]);
    }
}
