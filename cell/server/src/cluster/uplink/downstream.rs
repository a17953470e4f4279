//! The messages that a gateway receives on a session link: a home's messages to sessions, and routing updates.

use cell_gateway::home::FromHome;
use cell_types::{CellName, Claim, ReplicaName};
use serde::{Deserialize, Serialize};

use super::weight::Weigh;
use crate::cluster::gossip::Descriptor;

/// A message from the process that was dialed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Downstream<M = FromHome> {
    /// The replica leads its cell, and accepts sessions.
    Leading,
    /// The replica does not lead, and `leader` may. The link closes.
    Elsewhere {
        leader: Option<ReplicaName>,
    },
    Session(M),
    /// Ranges have a new owner. The sender is the former owner, so it knows first.
    Moved(Vec<Claim>),
    Descriptors(Vec<Descriptor>),
    /// A range is about to move to this cell. A link that is opened now saves a delay at the cutover.
    Expect(CellName),
}

impl<M> Downstream<M> {
    fn map<N>(self, convert: impl FnOnce(M) -> N) -> Downstream<N> {
        match self {
            Self::Leading => Downstream::Leading,
            Self::Elsewhere { leader } => Downstream::Elsewhere { leader },
            Self::Session(message) => Downstream::Session(convert(message)),
            Self::Moved(claims) => Downstream::Moved(claims),
            Self::Descriptors(news) => Downstream::Descriptors(news),
            Self::Expect(cell) => Downstream::Expect(cell),
        }
    }
}

impl crate::cluster::compat::Encoded for Downstream {
    type Level6 = Downstream<crate::cluster::compat::FromHome6>;

    fn downgrade(self) -> Self::Level6 {
        self.map(Into::into)
    }

    fn upgrade(old: Self::Level6) -> Self {
        old.map(Into::into)
    }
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
