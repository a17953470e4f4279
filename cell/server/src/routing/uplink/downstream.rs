//! The messages that a gateway receives on a session link: a home's messages to sessions, and routing updates.

use cell_gateway::home::FromHome;
use cell_types::{CellName, Claim, ReplicaName};
use serde::{Deserialize, Serialize};

use super::weight::Weigh;
use crate::cluster::gossip::Descriptor;

/// A message from the process that was dialed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Downstream {
    /// The replica leads its cell, and accepts sessions.
    Leading,
    /// The replica does not lead, and `leader` may. The link closes.
    Elsewhere {
        leader: Option<ReplicaName>,
    },
    Session(FromHome),
    /// Ranges have a new owner. The sender is the former owner, so it knows first.
    Moved(Vec<Claim>),
    Descriptors(Vec<Descriptor>),
    /// A range is about to move to this cell. A link that is opened now saves a delay at the cutover.
    Expect(CellName),
}

impl Weigh for Downstream {
    const IS_PACED: bool = true;

    fn weight(&self) -> usize {
        match self {
            Self::Session(message) => message.weight(),
            Self::Leading | Self::Elsewhere { .. } | Self::Expect(_) => 64,
            Self::Moved(claims) => 64 * claims.len(),
            Self::Descriptors(descriptors) => descriptors.iter().map(Descriptor::weight).sum(),
        }
    }
}
