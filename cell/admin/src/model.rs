//! The domain types of admin requests and responses.

use std::collections::BTreeMap;

use cell_types::{
    CellIdentity, CellName, KeyRange, Level, OperatorTerm, OwnedRange, ReplicaCount, ReplicaName, VolumeId,
};

/// The cell identity and operator term that every call carries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fence {
    pub identity: CellIdentity,
    pub term: OperatorTerm,
}

/// Bootstraps a cell. The call is idempotent: a replica that has applied the same request responds as it did then.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bootstrap {
    /// The slots and volumes of the initial members. A replica refuses the request if its own volume is not listed.
    pub initial_members: BTreeMap<ReplicaName, VolumeId>,
    /// The desired number of voters.
    pub voters: ReplicaCount,
    /// The first cell starts with the whole key space at epoch 1, and every later cell with no range.
    pub ranges: Vec<OwnedRange>,
    /// The feature level at which the cell starts. An initial member keeps the level of the first request.
    pub level: Level,
}

/// Transfers leadership to another voter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransferLeadership {
    /// `None` selects the most up-to-date other voter.
    pub to: Option<ReplicaName>,
}

/// Sets the number of voters. If the cell has too many, it removes unresponsive voters first, then the highest slots,
/// and never its leader. To remove the leader, transfer leadership first. If it has too few, it promotes replicas that
/// have joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SetVoters {
    pub voters: ReplicaCount,
}

/// Moves a range to another cell while both serve. It must match an owned range exactly, so split first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MoveRange {
    pub range: KeyRange,
    /// The target cell.
    pub to: CellName,
}
