//! What people do in a world beyond writing to each other.

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

/// The shortest that messages can stay.
pub const STAY_MS_MIN: u64 = 5_000;

/// More, and people would find little left to read.
const PRIVATE_MAX: u32 = 300;
const TIMERS_MAX: u32 = 50;

/// Drawn for a whole world: in some nobody does any of it. Shares are of a thousand things that people do besides writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Customs {
    /// So many concern themselves alone: they block somebody, hide a message, mute a conversation or put it into their archive.
    pub private: u32,
    /// So many are about how long messages stay.
    pub timers: u32,
    /// The longest that messages stay where they end by themselves.
    pub stay_ms_max: u64,
    /// Whether devices are told by push.
    pub pushes: bool,
    /// Whether people want to know who is there.
    pub watches: bool,
    /// Whether at last one of them goes for good, and is missed.
    pub ends_with_farewell: bool,
    /// Whether much is deleted in groups.
    #[serde(default)]
    pub regrets: bool,
    /// Whether some answer a message that is not there: that is refused for good, with the next ones on their way behind it.
    #[serde(default)]
    pub misquotes: bool,
}

impl Customs {
    /// Everything that there is, as often as in any world.
    pub(super) const LIVELY: Self = Self {
        private: PRIVATE_MAX,
        timers: TIMERS_MAX,
        stay_ms_max: STAY_MS_MIN,
        pushes: true,
        watches: true,
        ends_with_farewell: true,
        regrets: true,
        misquotes: true,
    };

    pub(super) fn draw(random: &mut SmallRng) -> Self {
        if random.random_bool(0.4) {
            return Self::default();
        }
        let mut sometimes = |share_max| if random.random_bool(0.6) { random.random_range(1..=share_max) } else { 0 };
        let (private, timers) = (sometimes(PRIVATE_MAX), sometimes(TIMERS_MAX));
        Self {
            private,
            timers,
            stay_ms_max: random.random_range(STAY_MS_MIN..=30_000),
            pushes: random.random_bool(0.5),
            watches: random.random_bool(0.5),
            ends_with_farewell: random.random_bool(0.3),
            regrets: random.random_bool(0.4),
            misquotes: random.random_bool(0.2),
        }
    }

    pub(super) fn are_none(&self) -> bool {
        *self == Self::default()
    }
}
