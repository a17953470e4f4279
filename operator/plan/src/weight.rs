//! How heavy a range is: one number made of its messages, bytes, sessions and keys, with what is uncertain of it kept apart.
//!
//! The unit is a cell that carries as much as it should. Each part is divided by what fills a cell, and the parts are added:
//! so the one that a cluster is short of decides, and one that there is plenty of hardly matters.

use std::iter::Sum;
use std::ops::{Add, AddAssign, SubAssign};

use cell_types::{KeyRange, RangeLoad};

/// A quarter of what three replicas on two cores do: the rest is for peaks, and for the time after a failover.
const MESSAGES_PER_S_FULL: f64 = 10_000.0;

/// A replica that lost its volume copies this much in minutes over an ordinary network.
const BYTES_FULL: f64 = 100e9;

/// About 1 GB of memory, with their windows and caches.
const SESSIONS_FULL: f64 = 100_000.0;

/// What the keys of a mean cell weigh by themselves. Users are spread evenly over the keys, so where there is little load yet,
/// even keys are the best guess; from 100 messages a second and cell on, the load decides.
const KEYS: f64 = 0.01;

/// A measurement of messages or sessions may be off by this part of what is true: a minute is short, and days have their tides.
const DOUBT: f64 = 0.2;

/// From here on a cell may be doing all that it can, and its load may be more than is measured.
const SATURATED: f64 = 2.0;

/// Fewer messages and sessions than this are not felt in a cell: 50 messages a second, or 500 sessions.
const FELT: f64 = 0.005;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Weight {
    /// Keys and bytes.
    certain: f64,
    /// Messages and sessions.
    measured: f64,
    /// The same when its cell was busiest lately.
    peak: f64,
}

impl Weight {
    /// Of the keys alone, in a cluster of this many cells.
    pub(crate) fn of_keys(range: KeyRange, cells: usize) -> Self {
        Self { certain: KEYS * cells as f64 * share(range, KeyRange::ALL), ..Self::default() }
    }

    /// Of the part of a measured range that lies in `range`.
    pub(crate) fn of_load(load: &RangeLoad, range: KeyRange) -> Self {
        let part = load.range.intersection(range).map_or(0.0, |both| share(both, load.range));
        let sessions = f64::from(load.sessions) / SESSIONS_FULL;
        let with = |millimessages: u64| part * (millimessages as f64 / 1_000.0 / MESSAGES_PER_S_FULL + sessions);
        let (measured, peak) = (with(load.millimessages_per_s), with(load.peak_millimessages_per_s));
        Self { certain: part * load.bytes as f64 / BYTES_FULL, measured, peak }
    }

    /// Of bytes alone.
    pub(crate) fn of_bytes(bytes: u64) -> Self {
        Self { certain: bytes as f64 / BYTES_FULL, ..Self::default() }
    }

    pub(crate) fn total(self) -> f64 {
        self.certain + self.measured
    }

    /// The total when it was heaviest lately, which may be now.
    pub(crate) fn at_peak(self) -> f64 {
        self.certain + self.peak.max(self.measured)
    }

    /// Of a cell: then it cannot show that it is busier than others have been.
    pub(crate) fn may_be_saturated(self) -> bool {
        self.measured >= SATURATED
    }

    /// If everything measured was an overstatement.
    pub(crate) fn at_least(self) -> f64 {
        self.certain + self.measured / (1.0 + DOUBT)
    }

    /// If everything measured was an understatement.
    pub(crate) fn at_most(self) -> f64 {
        self.certain + self.measured / (1.0 - DOUBT)
    }

    /// Whether this part of a giver's weight is better off at the taker: it has messages or sessions that are felt, or else it evens out
    /// the keys and bytes. Sent away only to make room for a load that stays, it would have to come back when that ends.
    pub(crate) fn relieves(self, giver: Self, taker: Self) -> bool {
        self.measured >= FELT || self.certain < giver.certain - taker.certain
    }

    /// With no more keys and bytes than this.
    pub(crate) fn certain_up_to(self, most: f64) -> Self {
        Self { certain: self.certain.min(most), ..self }
    }

    /// Most of it comes from messages and sessions, so it need not lie evenly over the keys.
    pub(crate) fn is_mostly_measured(self) -> bool {
        self.measured > self.certain
    }
}

/// Which part of a range's keys another one has.
fn share(part: KeyRange, whole: KeyRange) -> f64 {
    part.len() as f64 / whole.len() as f64
}

impl Add for Weight {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            certain: self.certain + other.certain,
            measured: self.measured + other.measured,
            peak: self.peak + other.peak,
        }
    }
}

impl AddAssign for Weight {
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl SubAssign for Weight {
    fn sub_assign(&mut self, other: Self) {
        // Never below nothing, whatever is lost in the last digits.
        self.certain = (self.certain - other.certain).max(0.0);
        self.measured = (self.measured - other.measured).max(0.0);
        self.peak = (self.peak - other.peak).max(0.0);
    }
}

impl Sum for Weight {
    fn sum<I: Iterator<Item = Self>>(weights: I) -> Self {
        weights.fold(Self::default(), Add::add)
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, PlacementKey};

    use super::*;

    fn load(messages_per_s: u64, bytes: u64, sessions: u32) -> RangeLoad {
        let range = KeyRange::ALL;
        let millimessages_per_s = messages_per_s * 1_000;
        RangeLoad {
            range,
            epoch: Epoch::new(1),
            millimessages_per_s,
            peak_millimessages_per_s: 0,
            bytes,
            sessions,
            middle: None,
        }
    }

    fn weight(load: &RangeLoad) -> f64 {
        Weight::of_load(load, KeyRange::ALL).total()
    }

    #[test]
    fn a_cell_is_full_by_any_of_its_loads() {
        for full in [load(10_000, 0, 0), load(0, 100_000_000_000, 0), load(0, 0, 100_000)] {
            assert!((weight(&full) - 1.0).abs() < 1e-9, "{full:?}");
        }
    }

    #[test]
    fn without_load_the_keys_decide_and_under_load_they_hardly_matter() {
        let (half, _) = KeyRange::ALL.split(PlacementKey::new(1 << 63)).unwrap();
        let keys = |range| Weight::of_keys(range, 4).total();
        assert!((keys(half) * 2.0 - keys(KeyRange::ALL)).abs() < 1e-9);
        assert!(keys(KeyRange::ALL) < weight(&load(4_000, 0, 0)) / 5.0);
    }

    #[test]
    fn only_what_is_measured_is_in_doubt() {
        let (busy, big) = (load(1_200, 0, 0), load(0, 9_000_000_000, 0));
        let of = |load| Weight::of_load(load, KeyRange::ALL);
        assert!((of(&busy).at_least() - 0.1).abs() < 1e-9 && (of(&busy).at_most() - 0.15).abs() < 1e-9);
        assert_eq!((of(&big).at_least(), of(&big).at_most()), (of(&big).total(), of(&big).total()));
    }

    #[test]
    fn half_of_a_range_has_half_of_its_load() {
        let (half, _) = KeyRange::ALL.split(PlacementKey::new(1 << 63)).unwrap();
        let load = load(800, 1_000, 10);
        assert!((Weight::of_load(&load, half).total() * 2.0 - weight(&load)).abs() < 1e-12);
    }
}
