//! The weight of a range: one number that combines its messages, bytes, sessions and keys, with the uncertain part kept
//! separate.
//!
//! The unit is a fully loaded cell. Each resource is divided by the amount that fills a cell, and the results are
//! added. So the scarce resource decides, and a plentiful one hardly matters.

use std::iter::Sum;
use std::ops::{Add, AddAssign, SubAssign};

use cell_types::{KeyRange, RangeLoad};

/// A quarter of what three replicas on two cores sustain. The rest is for peaks, and for the time after a failover.
const MESSAGES_PER_S_FULL: f64 = 10_000.0;

/// A replica that lost its volume copies this much in minutes over an ordinary network.
const BYTES_FULL: f64 = 100e9;

/// These sessions take about 1 GB of memory, with their windows and caches.
const SESSIONS_FULL: f64 = 100_000.0;

/// The weight of an average cell's keys alone. Users are spread evenly over the keys, so under little load an even
/// split of keys is the best guess. From 100 messages a second per cell, the load decides.
const KEYS: f64 = 0.01;

/// The relative error of a measurement of messages or sessions. A minute is a short sample, and load varies over the
/// day.
const ERROR_MARGIN: f64 = 0.2;

/// At this weight a cell may be saturated, so the demand may be higher than the measured load.
const SATURATED: f64 = 2.0;

/// A smaller measured weight has no noticeable effect on a cell. It equals 50 messages a second, or 500 sessions.
const NOTICEABLE: f64 = 0.005;

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct Weight {
    /// Keys and bytes.
    certain: f64,
    /// Messages and sessions.
    measured: f64,
    /// Messages and sessions at the cell's recent peak.
    peak: f64,
}

impl Weight {
    /// The weight of the keys alone, in a cluster of this many cells.
    pub(crate) fn of_keys(range: KeyRange, cells: usize) -> Self {
        Self { certain: KEYS * cells as f64 * share(range, KeyRange::ALL), ..Self::default() }
    }

    /// The weight of the part of a measured range that lies in `range`.
    pub(crate) fn of_load(load: &RangeLoad, range: KeyRange) -> Self {
        let part = load.range.intersection(range).map_or(0.0, |both| share(both, load.range));
        let sessions = f64::from(load.sessions) / SESSIONS_FULL;
        let with = |millimessages: u64| part * (millimessages as f64 / 1_000.0 / MESSAGES_PER_S_FULL + sessions);
        let (measured, peak) = (with(load.millimessages_per_s), with(load.peak_millimessages_per_s));
        Self { certain: part * load.bytes as f64 / BYTES_FULL, measured, peak }
    }

    /// The weight of bytes alone.
    pub(crate) fn of_bytes(bytes: u64) -> Self {
        Self { certain: bytes as f64 / BYTES_FULL, ..Self::default() }
    }

    pub(crate) fn total(self) -> f64 {
        self.certain + self.measured
    }

    /// The total at the recent peak, which may be now.
    pub(crate) fn at_peak(self) -> f64 {
        self.certain + self.peak.max(self.measured)
    }

    /// Whether a cell with this weight may be saturated. It then cannot show that it is busier than other cells have
    /// been.
    pub(crate) fn may_be_saturated(self) -> bool {
        self.measured >= SATURATED
    }

    /// The lower bound, if every measurement was too high.
    pub(crate) fn at_least(self) -> f64 {
        self.certain + self.measured / (1.0 + ERROR_MARGIN)
    }

    /// The upper bound, if every measurement was too low.
    pub(crate) fn at_most(self) -> f64 {
        self.certain + self.measured / (1.0 - ERROR_MARGIN)
    }

    /// Whether moving this part of the source's weight to the target helps: it has noticeable messages or sessions, or
    /// else it balances the keys and bytes. A range that moved only to make room for a load that stays would have to
    /// move back when that load stops.
    pub(crate) fn relieves(self, source: Self, target: Self) -> bool {
        self.measured >= NOTICEABLE || self.certain < source.certain - target.certain
    }

    /// Caps the weight of keys and bytes.
    pub(crate) fn certain_up_to(self, most: f64) -> Self {
        Self { certain: self.certain.min(most), ..self }
    }

    /// Whether most of the weight comes from messages and sessions, which may be uneven over the keys.
    pub(crate) fn is_mostly_measured(self) -> bool {
        self.measured > self.certain
    }
}

/// The fraction of the keys of `whole` that `part` has.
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
        // Rounding errors must not make a weight negative.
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
    fn only_measured_load_has_an_error_margin() {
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
