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
    #[error("{0} is missing or cut short; put it back, or give up its messages with `cold lose`")]
    Missing(SegmentId),
    #[error(
        "sealed history is in {0}, and not all of it is in this store; copy all objects, or set spec.coldStorage.store to that again"
    )]
    OtherStore(String),
    #[error("the store belongs to the cluster {}, so nothing is sealed or deleted; use a copy of the store, or run `promote`", .0.cluster)]
    StoreInUse(cell_backup::ClusterFile),
    #[error("a guest cannot change the original's store; run `promote` first")]
    Guest,
    #[error("placeholders for lost messages need a finalized upgrade")]
    OldLevel,
    #[error("the volume has no room for thawed history")]
    NoRoom,
    #[error("{}", .0.message)]
    Refused(cell_protocol::Failure),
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
            Self::StoreInUse(_) => ColdProblem::StoreInUse,
            Self::Damaged(..) | Self::Checksum(_) | Self::Missing(_) => ColdProblem::Damaged,
            Self::OtherStore(_) => ColdProblem::StoreChanged,
            Self::Off
            | Self::Unavailable(_)
            | Self::Rejected(_)
            | Self::Peer(_)
            | Self::Moved
            | Self::Guest
            | Self::OldLevel
            | Self::NoRoom
            | Self::Refused(_) => return None,
        };
        Some((problem, self.to_string()))
    }
}
