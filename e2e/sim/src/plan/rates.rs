//! Rate limits, low enough to be met: a burst is refused in its middle, while other sends are on their way.

use std::num::NonZeroU32;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

/// In a second; ten times as many may come at once. At least one of the two is set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rates {
    /// Messages into one conversation.
    pub conversation: Option<NonZeroU32>,
    /// Commands of one user at one gateway.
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
