//! The messages that a gateway receives on a session link: a home's messages to sessions, and routing updates.

use cell_gateway::home::FromHome;
use cell_types::{CellName, Claim, ReplicaName};
use serde::{Deserialize, Serialize};

use super::weight::Weigh;
use crate::gossip::Card;

/// A message from the process that was dialed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Down<M = FromHome> {
    /// The replica leads its cell, and accepts sessions.
    Leading,
    /// The replica does not lead, and `leader` may. The link closes.
    Elsewhere {
        leader: Option<ReplicaName>,
    },
    Session(M),
    /// Ranges have a new owner. The sender is the former owner, so it knows first.
    Moved(Vec<Claim>),
    News(Vec<Card>),
    /// A range is about to move to this cell. A link that is opened now saves a delay at the cutover.
    Expect(CellName),
}

impl<M> Down<M> {
    fn map<N>(self, convert: impl FnOnce(M) -> N) -> Down<N> {
        match self {
            Self::Leading => Down::Leading,
            Self::Elsewhere { leader } => Down::Elsewhere { leader },
            Self::Session(message) => Down::Session(convert(message)),
            Self::Moved(claims) => Down::Moved(claims),
            Self::News(news) => Down::News(news),
            Self::Expect(cell) => Down::Expect(cell),
        }
    }
}

impl crate::compat::Encoded for Down {
    type Level6 = Down<crate::compat::FromHome6>;

    fn downgrade(self) -> Self::Level6 {
        self.map(Into::into)
    }

    fn upgrade(old: Self::Level6) -> Self {
        old.map(Into::into)
    }
}

impl Weigh for Down {
    const IS_PACED: bool = true;

    fn weight(&self) -> usize {
        match self {
            Self::Session(message) => message.weight(),
            Self::Leading | Self::Elsewhere { .. } | Self::Expect(_) => 64,
            Self::Moved(claims) => 64 * claims.len(),
            Self::News(cards) => cards.iter().map(Card::weight).sum(),
        }
    }
}
