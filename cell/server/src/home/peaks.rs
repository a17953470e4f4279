//! What a cell carried when it was busiest lately: so that the planner can tell a lull from room to spare (ADR 0056).
//!
//! The keys are kept, not a sum: ranges are cut and leave, and their part of the peak goes with them.

use std::time::Duration;

use cell_core::view::OwnedRange;
use cell_types::{KeyRange, PlacementKey};
use tokio::time::Instant;

/// A peak is remembered for one to two of these.
const WINDOW: Duration = Duration::from_mins(30);

/// Keys, with the entries that each stands for; by key.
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
    /// Of the window before this one.
    last: Weights,
    this: Weights,
    /// Of this window.
    began: Option<Instant>,
}

impl Peaks {
    /// The cell, which owns these ranges, carries so much now.
    pub(super) fn note(&mut self, now: &Weights, owned: &[OwnedRange]) {
        let began = self.began.get_or_insert_with(Instant::now);
        // Twice if nobody has asked for long.
        while began.elapsed() >= WINDOW {
            *began += WINDOW;
            self.last = std::mem::take(&mut self.this);
        }
        if now.of_all(owned) > self.this.of_all(owned) {
            self.this.clone_from(now);
        }
    }

    /// A range comes with this load, which it would have had at the peaks too.
    pub(super) fn replace(&mut self, range: KeyRange, load: &Weights) {
        for peak in [&mut self.last, &mut self.this] {
            *peak = peak.0.iter().filter(|(key, _)| !range.contains(*key)).chain(&load.0).copied().collect();
        }
    }

    pub(super) fn highest(&self, owned: &[OwnedRange]) -> &Weights {
        if self.last.of_all(owned) > self.this.of_all(owned) { &self.last } else { &self.this }
    }
}
