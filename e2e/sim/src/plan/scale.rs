//! The desired number of cells over time. The planner bootstraps and decommissions cells to match it.

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

/// More cells are slow to simulate, and cover nothing new.
const CELLS_MAX: u32 = 4;

/// The most changes in one run.
const CHANGES_MAX: u32 = 4;

/// A change within this time interrupts the previous one.
const HALF_WAY_MS: u64 = 6_000;

/// A change of the desired number of cells.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scale {
    /// The time since users began to chat. The first value applies from the start of the run.
    pub at_ms: u64,
    pub cells: u32,
}

impl Scale {
    /// Draws the changes for a run of this length. Each differs from the previous one, and some interrupt it.
    pub(super) fn draw(random: &mut SmallRng, chaos_ms: u64) -> Vec<Self> {
        let mut scales = vec![Self { at_ms: 0, cells: random.random_range(1..=CELLS_MAX - 1) }];
        for _ in 0..random.random_range(1..=CHANGES_MAX) {
            let before = scales[scales.len() - 1];
            let later = if random.random_bool(0.5) { HALF_WAY_MS } else { chaos_ms / 2 };
            let at_ms = before.at_ms + random.random_range(0..=later);
            // Draws any number except the previous one.
            let cells = (before.cells + random.random_range(1..CELLS_MAX) - 1) % CELLS_MAX + 1;
            scales.push(Self { at_ms: at_ms.min(chaos_ms), cells });
        }
        scales
    }

    /// The total number of cells that these changes can create. A decommissioned cell is never reused.
    pub(super) fn cells_ever(scales: &[Self]) -> u32 {
        let more = scales.windows(2).map(|pair| pair[1].cells.saturating_sub(pair[0].cells));
        scales.first().map_or(0, |first| first.cells) + more.sum::<u32>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine::Seed;

    #[test]
    fn every_change_differs_and_every_cell_has_machines() {
        for seed in 0..100 {
            let scales = Scale::draw(&mut Seed(seed).rng(), 30_000);
            assert!(scales.windows(2).all(|pair| pair[0].cells != pair[1].cells && pair[0].at_ms <= pair[1].at_ms));
            assert!(scales.iter().all(|scale| (1..=CELLS_MAX).contains(&scale.cells)), "{scales:?}");
        }
        let scales = [1, 4, 2, 3].map(|cells| Scale { at_ms: 0, cells });
        assert_eq!(Scale::cells_ever(&scales), 5);
    }
}
