//! The cell's recent peak load, which lets the planner distinguish an idle period from spare capacity.
//!
//! With only the current load, ranges move back and forth next to a user or group that is busy periodically. In the
//! planner's model of 30 such loads, 990 moves started in the last 15 of 30 periods without peaks, and none with them.
//! Averaging over half an hour would also stop that, but would delay relief for a cell whose load has doubled by about
//! 25 minutes.
//!
//! The sampled keys are kept instead of a sum, because ranges split and leave, and take their share of the peak with
//! them. Sessions have no peak, and a range that moves while it is idle leaves its peak behind.

use std::time::Duration;

use cell_types::OwnedRange;
use cell_types::{KeyRange, PlacementKey};
use tokio::time::Instant;

/// A peak is remembered for one to two windows, so a cell whose load has dropped permanently still counts as busy for
/// 30 to 60 minutes.
const WINDOW: Duration = Duration::from_mins(30);

/// Sampled keys in order, each with the number of entries that it represents.
#[derive(Clone, Default)]
pub(super) struct Weights(Vec<(PlacementKey, f64)>);

impl FromIterator<(PlacementKey, f64)> for Weights {
    fn from_iter<I: IntoIterator<Item = (PlacementKey, f64)>>(weights: I) -> Self {
        let mut weights: Vec<_> = weights.into_iter().collect();
        weights.sort_unstable_by_key(|(key, _)| *key);
        Self(weights)
    }
}

impl Weights {
    pub(super) fn inside(&self, range: KeyRange) -> &[(PlacementKey, f64)] {
        let rest = &self.0[self.0.partition_point(|(key, _)| *key < range.start())..];
        &rest[..rest.partition_point(|(key, _)| range.contains(*key))]
    }

    pub(super) fn of(&self, range: KeyRange) -> f64 {
        self.inside(range).iter().map(|(_, weight)| weight).sum()
    }

    fn of_all(&self, ranges: &[OwnedRange]) -> f64 {
        ranges.iter().map(|(range, _)| self.of(*range)).sum()
    }
}

#[derive(Default)]
pub(super) struct Peaks {
    /// The peak of the previous window.
    previous: Weights,
    current: Weights,
    /// The start of the current window.
    began: Option<Instant>,
}

impl Peaks {
    /// Records the current load of the cell, which owns these ranges.
    pub(super) fn record(&mut self, now: &Weights, owned: &[OwnedRange]) {
        let began = self.began.get_or_insert_with(Instant::now);
        // The loop runs more than once if there was no call for a long time.
        while began.elapsed() >= WINDOW {
            *began += WINDOW;
            self.previous = std::mem::take(&mut self.current);
        }
        if now.of_all(owned) > self.current.of_all(owned) {
            self.current.clone_from(now);
        }
    }

    /// Sets the load of an incoming range, which it is assumed to have had at the peaks too.
    pub(super) fn replace(&mut self, range: KeyRange, load: &Weights) {
        for peak in [&mut self.previous, &mut self.current] {
            *peak = peak.0.iter().filter(|(key, _)| !range.contains(*key)).chain(&load.0).copied().collect();
        }
    }

    pub(super) fn highest(&self, owned: &[OwnedRange]) -> &Weights {
        if self.previous.of_all(owned) > self.current.of_all(owned) { &self.previous } else { &self.current }
    }
}
