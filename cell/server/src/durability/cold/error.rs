//! Why cold storage failed, and what clients and the status show of that.

use cell_backup::store::{self, Cause};
use cell_core::Rejection;
use cell_core::cold::{Damaged, SegmentId};
use cell_raft::Unavailable;
use cell_types::cold::ColdProblem;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("cold storage is off; set spec.coldStorage.store")]
    Off,
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Rejected(Rejection),
    #[error(transparent)]
    Store(#[from] store::Error),
    #[error("failed to check the owner of the store: {0}")]
    Owner(#[from] cell_backup::cluster::Error),
    #[error("{0} is damaged: {1}")]
    Damaged(SegmentId, Damaged),
    #[error("{0} is damaged: it has another length or checksum than when it was written")]
    Checksum(SegmentId),
    #[error("sealed history is in {0}, and not in this store; set spec.coldStorage.store to that again")]
    OtherStore(String),
    #[error("another cell did not answer: {0}")]
    Peer(String),
    #[error("the store did not respond in time")]
    Timeout,
    #[error("a range moved while it was being sealed")]
    Moved,
}

impl Error {
    pub(super) const NOT_LEADER: Self = Self::Unavailable(Unavailable::NotLeader { leader: None });

    /// Whether it concerns one segment, and will last.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self.problem(), Some((ColdProblem::Damaged, _)))
    }

    /// `None` if the cause is not the store.
    pub(crate) fn problem(&self) -> Option<(ColdProblem, String)> {
        let problem = match self {
            Self::Store(error) => match error.cause {
                Cause::NotFound | Cause::Damaged(_) => ColdProblem::Damaged,
                Cause::Full(_) => ColdProblem::StoreFull,
                _ => ColdProblem::StoreUnreachable,
            },
            Self::Owner(_) | Self::Timeout => ColdProblem::StoreUnreachable,
            Self::Damaged(..) | Self::Checksum(_) => ColdProblem::Damaged,
            Self::OtherStore(_) => ColdProblem::StoreChanged,
            Self::Off | Self::Unavailable(_) | Self::Rejected(_) | Self::Peer(_) | Self::Moved => return None,
        };
        Some((problem, self.to_string()))
    }
}
