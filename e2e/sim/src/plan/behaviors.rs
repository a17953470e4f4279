//! The optional client behaviors of a run, beyond sending and reading messages.

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

/// The shortest message timer.
pub const TTL_MS_MIN: u64 = 5_000;

/// Higher shares would leave users little to read.
const SETTINGS_MAX: u32 = 300;
const TIMERS_MAX: u32 = 50;

/// Drawn once per run, and disabled entirely in some runs. Shares are per thousand actions other than sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Behaviors {
    /// The share of actions that change user settings: block a user, hide a message, or mute or archive a conversation.
    #[serde(rename = "private")]
    pub settings: u32,
    /// The share of actions that change a message timer.
    pub timers: u32,
    /// The longest message timer.
    #[serde(rename = "stay_ms_max")]
    pub ttl_ms_max: u64,
    /// Whether devices register for push.
    pub pushes: bool,
    /// Whether users watch each other's presence.
    pub watches: bool,
    /// Whether one user finally leaves, to test offline presence and push.
    #[serde(rename = "ends_with_farewell")]
    pub ends_with_departure: bool,
    /// Whether users often delete messages in groups.
    #[serde(default)]
    #[serde(rename = "regrets")]
    pub deletes_in_groups: bool,
    /// Whether users sometimes reply to a missing message. That send is rejected permanently, while later sends are in
    /// flight behind it.
    #[serde(default)]
    #[serde(rename = "misquotes")]
    pub replies_to_missing: bool,
}

impl Behaviors {
    /// Every behavior, at its highest frequency.
    pub(super) const ALL: Self = Self {
        settings: SETTINGS_MAX,
        timers: TIMERS_MAX,
        ttl_ms_max: TTL_MS_MIN,
        pushes: true,
        watches: true,
        ends_with_departure: true,
        deletes_in_groups: true,
        replies_to_missing: true,
    };

    pub(super) fn draw(random: &mut SmallRng) -> Self {
        if random.random_bool(0.4) {
            return Self::default();
        }
        let mut sometimes = |share_max| if random.random_bool(0.6) { random.random_range(1..=share_max) } else { 0 };
        let (settings, timers) = (sometimes(SETTINGS_MAX), sometimes(TIMERS_MAX));
        Self {
            settings,
            timers,
            ttl_ms_max: random.random_range(TTL_MS_MIN..=30_000),
            pushes: random.random_bool(0.5),
            watches: random.random_bool(0.5),
            ends_with_departure: random.random_bool(0.3),
            deletes_in_groups: random.random_bool(0.4),
            replies_to_missing: random.random_bool(0.2),
        }
    }

    pub(super) fn are_none(&self) -> bool {
        *self == Self::default()
    }
}
