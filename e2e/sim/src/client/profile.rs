//! A device's usage profile. Each is drawn once at random, so that a run has many kinds of users.

use rand::RngExt;
use rand::rngs::SmallRng;

use crate::plan::Behaviors;

/// Longer than any run.
const NEVER_MS: u64 = 1 << 40;

/// How a user uses a device. Times are means, in milliseconds.
#[derive(Debug, Clone)]
pub struct Profile {
    pub sends_ms: u64,
    /// The time between actions such as marking as read, paging through history and listing conversations.
    pub browses_ms: u64,
    /// How long the app takes to consume an event.
    pub consume_ms: u64,
    /// How long the device stays online, and then offline.
    pub online_ms: u64,
    pub offline_ms: u64,
    /// The largest number of messages in an occasional burst.
    pub burst_max: u32,
    /// The length of the longest message, in bytes.
    pub body_len_max: usize,
    /// Whether the cursor survives a restart of the app.
    pub keeps_cursor: bool,
    /// Whether sends set `after`, as our client's do.
    pub sets_after: bool,
    /// Whether the user stops sending while many messages are pending. Under a rate limit, they would otherwise outlast
    /// the run.
    pub is_patient: bool,
    /// Whether the user creates, writes to, joins and leaves groups.
    pub uses_groups: bool,
    /// Whether the user pins messages, which needs feature level 2.
    pub pins: bool,
    /// The optional behaviors of this run.
    pub behaviors: Behaviors,
}

impl Profile {
    /// Draws a profile for a run whose mean time between sends is `sends_ms`.
    pub fn draw(random: &mut SmallRng, sends_ms: u64, body_len_max: usize) -> Self {
        let is_slow = random.random_bool(0.1);
        let reconnects_often = random.random_bool(0.3);
        Self {
            sends_ms: random.random_range(sends_ms / 2..=sends_ms * 2),
            browses_ms: random.random_range(sends_ms / 2..=sends_ms * 3),
            // A slow app lets its window fill.
            consume_ms: match random.random_range(500..=20_000) {
                // This app consumes nothing until the quiet phase.
                15_000.. if is_slow => NEVER_MS,
                ms if is_slow => ms,
                ms => ms % 4,
            },
            online_ms: if reconnects_often {
                random.random_range(1_000..=8_000)
            } else {
                random.random_range(20_000..=90_000)
            },
            offline_ms: random.random_range(100..=10_000),
            burst_max: if random.random_bool(0.1) { 100 } else { 6 },
            body_len_max: if random.random_bool(0.2) { body_len_max } else { body_len_max.min(60) },
            keeps_cursor: random.random_bool(0.7),
            sets_after: true,
            is_patient: false,
            uses_groups: false,
            pins: false,
            behaviors: Behaviors::default(),
        }
    }

    /// Switches to the final phase's profile: the device stays online, consumes events at once and starts nothing new.
    pub fn quiesce(&mut self) {
        (self.sends_ms, self.browses_ms, self.online_ms) = (NEVER_MS, NEVER_MS, NEVER_MS);
        self.consume_ms = 0;
    }
}
