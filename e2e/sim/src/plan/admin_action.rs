//! Administrative actions and node failures in a cluster on Kubernetes, other than changing the number of cells.

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use serde::{Deserialize, Serialize};

/// More actions would only keep the cluster busy, without covering anything new.
const ACTIONS_MAX: usize = 4;

/// An action and its start time, counted from when users begin to chat.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminAction {
    pub at_ms: u64,
    pub what: AdminActionKind,
}

/// The kinds of actions. Those that disrupt a replica wait until its cell is healthy, as a disruption budget would
/// require.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AdminActionKind {
    /// An administrator changes the image.
    Upgrade,
    /// A node is drained, which evicts a replica's pod.
    Drain,
    /// A node is lost permanently, with its replica and volume.
    LoseNode,
    /// An administrator deletes a replica's volume and pod.
    LoseVolume,
    /// The operator's process is killed, and another one takes over.
    RestartOperator,
    /// An administrator requests a range move to the first cell.
    Move,
}

impl AdminActionKind {
    pub const ALL: [Self; 6] =
        [Self::Upgrade, Self::Drain, Self::LoseNode, Self::LoseVolume, Self::RestartOperator, Self::Move];
}

impl AdminAction {
    /// Draws the actions for a run of this length.
    pub(super) fn draw(random: &mut SmallRng, chaos_ms: u64) -> Vec<Self> {
        let count = random.random_range(1..=ACTIONS_MAX);
        let mut action = || Self {
            at_ms: random.random_range(0..chaos_ms),
            what: *AdminActionKind::ALL.choose(random).expect("there are some"),
        };
        (0..count).map(|_| action()).collect()
    }
}
