//! What comes down a session link: more than what a home says to sessions.

use cell_gateway::home::FromHome;
use cell_types::{CellName, Claim, ReplicaName};
use serde::{Deserialize, Serialize};

use super::weight::Weigh;
use crate::gossip::Card;

/// From the process that was dialled.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum Down {
    /// It leads its cell: sessions may come.
    Leading,
    /// It does not, and this one may. The link ends.
    Elsewhere {
        leader: Option<ReplicaName>,
    },
    Session(FromHome),
    /// Ranges have another owner: heard here first, because it is the old one.
    Moved(Vec<Claim>),
    News(Vec<Card>),
    /// A range is about to go to this cell: a link that is opened now keeps nobody waiting then.
    Expect(CellName),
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
