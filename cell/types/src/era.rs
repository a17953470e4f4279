//! Eras. Every restored cell and range continues in a new era.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{Epoch, Incarnation};

/// An era has this many bits of epochs. Each move adds one, so the era travels with a range.
const EPOCH_BITS: u32 = 20;

/// The lowest era other than zero. Smaller epochs and incarnations are those of release 0.1.0.
const FIRST_NUMBER: u64 = 1 << 20;

/// The time of a restore request in Unix seconds, or one more than the highest known era if that is greater.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Era(u32);

impl Era {
    /// The era of everything that was never restored.
    pub const ZERO: Self = Self(0);

    pub const fn new(number: u32) -> Self {
        Self(number)
    }

    pub const fn get(self) -> u32 {
        self.0
    }

    /// The era for a restore that is requested at this time.
    pub fn after(highest: Self, now_s: u64) -> Self {
        Self::numbered(now_s.max(u64::from(highest.0) + 1).max(FIRST_NUMBER))
    }

    /// The era of a range with this epoch.
    pub fn of_epoch(epoch: Epoch) -> Self {
        Self::numbered(epoch.get() >> EPOCH_BITS)
    }

    /// The era of a cell with this incarnation.
    pub fn of_incarnation(incarnation: Incarnation) -> Self {
        Self::numbered(incarnation.get())
    }

    /// The epoch with which a range enters this era.
    pub fn epoch(self) -> Epoch {
        Epoch::new(u64::from(self.0) << EPOCH_BITS)
    }

    /// The incarnation of a cell that is restored in this era.
    pub fn incarnation(self) -> Incarnation {
        Incarnation::new(self.0.into())
    }

    fn numbered(number: u64) -> Self {
        if number < FIRST_NUMBER { Self::ZERO } else { Self(u32::try_from(number).unwrap_or(u32::MAX)) }
    }
}

impl fmt::Display for Era {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_era_follows_the_clock_never_goes_back_and_survives_moves() {
        let era = Era::after(Era::ZERO, 1_800_000_000);
        assert_eq!([era, Era::after(era, 5)].map(Era::get), [1_800_000_000, 1_800_000_001]);
        assert_eq!([Era::of_epoch(era.epoch().next()), Era::of_incarnation(era.incarnation())], [era; 2]);
        // Release 0.1.0 used the time in seconds as the epoch of a range that began empty.
        assert_eq!(
            [Era::of_epoch(Epoch::new(1_800_000_000)), Era::of_incarnation(Incarnation::new(3))],
            [Era::ZERO; 2]
        );
    }
}
