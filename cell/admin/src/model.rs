//! The domain types of admin requests and responses.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use cell_types::{
    CapacityReport, CellName, Claim, ClusterId, CompletedMove, Epoch, Incarnation, KeyRange, Level, Lifecycle,
    MoveStatus, NodeId, RangeLoad, ReplicaCount, ReplicaName, Role, Space, VolumeId,
};

use crate::Durability;
use crate::keys::LoadedKeys;

/// Identifies the cell that a call is addressed to, or that a process belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CellIdentity {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
}

impl fmt::Display for CellIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {}, cell {}, incarnation {}", self.cluster, self.cell, self.incarnation)
    }
}

/// A fencing token that increases whenever another planner takes over. Changes with an older term are refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct OperatorTerm(u64);

impl OperatorTerm {
    pub const fn new(term: u64) -> Self {
        Self(term)
    }

    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for OperatorTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The cell identity and operator term that every call carries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fence {
    pub identity: CellIdentity,
    pub term: OperatorTerm,
}

/// A range that a cell owns, with its ownership epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnedRange {
    pub range: KeyRange,
    pub epoch: Epoch,
}

/// One replica's view of itself and its cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub identity: CellIdentity,
    pub replica: ReplicaName,
    pub volume: VolumeId,
    /// None until the cell has given this volume a node id.
    pub node: Option<NodeId>,
    pub lifecycle: Lifecycle,
    pub role: Role,
    /// The slot that leads, as far as this replica knows.
    pub leader: Option<ReplicaName>,
    pub raft_term: u64,
    pub ranges: Vec<OwnedRange>,
    /// Leader only: the load of each owned range.
    pub loads: Vec<RangeLoad>,
    /// Leader only: it was elected so recently that the message and session figures in `loads` are unreliable.
    pub measuring: bool,
    /// Unfinished moves to other cells. Only the leader knows their progress.
    pub moves: Vec<MoveStatus>,
    /// Leader only: the latest moves to other cells that have completed since this process started.
    pub arrived: Vec<CompletedMove>,
    /// Leader only: ranges whose cutover timed out recently. They must be split before they move.
    pub cutover_timed_out: Vec<KeyRange>,
    /// Leader only: other cells' claims to own some of this cell's ranges at a later epoch.
    pub outranked: Vec<Claim>,
    /// Ranges that other cells are sending here.
    pub incoming: Vec<KeyRange>,
    /// The cell is decommissioned: it owns no range and never will again.
    pub decommissioned: bool,
    /// Slots that vote, as far as this replica knows.
    pub voters: BTreeSet<ReplicaName>,
    /// The desired number of voters. `None` before bootstrap.
    pub desired_voters: Option<ReplicaCount>,
    pub log_index: u64,
    pub committed_index: u64,
    pub applied_index: u64,
    /// The last index that is both applied and in a durable checkpoint.
    pub durable_index: u64,
    /// The usage of the replica's volume, if known.
    pub space: Option<Space>,
    /// The replica accepts client connections and can serve them.
    pub serving: bool,
    /// The replica has not caught up with a leader since it started, or is partitioned. The cell cannot tolerate the
    /// loss of another replica yet.
    pub catching_up: bool,
    /// The replica has no key of the identity provider, so it admits only clients that resume.
    pub lacks_token_keys: bool,
    /// A scrub has detected damage in the replica's state. It keeps running only because the cell still needs it.
    pub damaged: bool,
    /// The cell's feature level, as this replica has applied it.
    pub level: Level,
    /// The highest feature level that the replica's binary supports.
    pub level_supported: Level,
    pub durability: Durability,
    /// None from a release that reads its key files only at startup and has no mutual TLS.
    pub keys: Option<LoadedKeys>,
    /// Human-readable descriptions of problems, and of what the replica is waiting for.
    pub messages: Vec<String>,
    pub connections: u32,
    pub capacity: CapacityReport,
    pub process: u32,
    /// The highest operator term seen. [`crate::service`] fills it in.
    pub operator_term: OperatorTerm,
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
