//! A replica's response to a gateway's request for a grant.

use cell_core::cell::SigningKey;
use cell_types::{CellName, Era, Level, Timestamp};
use serde::{Deserialize, Serialize};

/// Below this level, a cell does not serve.
pub(super) const LEVEL_MIN: Level = Level::OLDEST;

pub(super) type Response = Result<Grant, Denial>;

/// The state of one cell, as far as a gateway needs it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Grant {
    pub(super) time: Timestamp,
    pub(super) level: Level,
    /// Includes the secret halves. The peer token that the caller has presented already lets it act as any user.
    pub(super) keys: Vec<SigningKey>,
    /// Empty if they are the same as in the previous grant on this connection.
    pub(super) fences: Vec<(CellName, Era)>,
}

/// Why a replica denies a grant. The gateway then tries another replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Denial {
    #[error("its cell is at feature level {0}, and gateways need level {LEVEL_MIN}; finalize the upgrade")]
    Level(Level),
    #[error("it is not in contact with a quorum of its cell")]
    NoQuorum,
    #[error("its cell has no signing key for resume tokens yet")]
    NoKey,
    #[error("its cell is decommissioned")]
    Retired,
}
