//! Rate limits that are low enough to be reached, so that part of a burst is rejected while other sends are in flight.

use std::num::NonZeroU32;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

/// Limits per second, with bursts of ten times as many. At least one of the two is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rates {
    /// The limit on messages to one conversation.
    pub conversation: Option<NonZeroU32>,
    /// The limit on one user's commands at one gateway.
    pub user: Option<NonZeroU32>,
}

impl Rates {
    pub(super) fn draw(random: &mut SmallRng) -> Self {
        let conversation = NonZeroU32::new(random.random_range(2..=6));
        let user = NonZeroU32::new(random.random_range(4..=12));
        match random.random_range(0..4) {
            0 => Self { conversation: None, user },
            1 => Self { conversation, user },
            _ => Self { conversation, user: None },
        }
    }
}
