//! What a replica reports about itself and its cell. The admin API carries it, and planners and command lines read it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use sha2::{Digest, Sha256};

use crate::restore::{BackupStatus, CellRestore, CopiedVolume, Load, LogEnd, StoreUse};
use crate::{
    CapacityReport, CellName, Claim, ClusterId, CompletedMove, Epoch, Incarnation, KeyRange, Level, Lifecycle,
    MoveStatus, NodeId, RangeLoad, ReplicaCount, ReplicaName, Role, Space, VolumeId,
};

/// One replica's view of itself and its cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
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
    pub cutover_timeouts: Vec<KeyRange>,
    /// Leader only: other cells' claims to own some of this cell's ranges at a later epoch.
    pub superseding_claims: Vec<Claim>,
    /// Ranges that other cells are sending here.
    pub incoming: Vec<KeyRange>,
    /// The cell is decommissioned: it owns no range and never will again.
    pub decommissioned: bool,
    /// Slots that vote, as far as this replica knows.
    pub voters: BTreeSet<ReplicaName>,
    /// The desired number of voters. The bootstrap commits it, so it is `None` before.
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
    /// `None` from a process without key files, such as a simulated one.
    pub keys: Option<LoadedKeys>,
    /// Human-readable descriptions of problems, and of what the replica is waiting for.
    pub messages: Vec<String>,
    pub connections: u32,
    pub capacity: CapacityReport,
    pub process: u32,
    /// The highest operator term seen. The admin service fills it in.
    pub operator_term: OperatorTerm,
}

impl ReplicaStatus {
    /// The status of a process that has not opened a volume.
    pub fn new(identity: CellIdentity, replica: ReplicaName) -> Self {
        Self {
            identity,
            replica,
            volume: VolumeId::new(0),
            node: None,
            lifecycle: Lifecycle::Empty,
            role: Role::Down,
            leader: None,
            raft_term: 0,
            ranges: Vec::new(),
            loads: Vec::new(),
            measuring: false,
            moves: Vec::new(),
            arrived: Vec::new(),
            cutover_timeouts: Vec::new(),
            superseding_claims: Vec::new(),
            incoming: Vec::new(),
            decommissioned: false,
            voters: BTreeSet::new(),
            desired_voters: None,
            log_index: 0,
            committed_index: 0,
            applied_index: 0,
            durable_index: 0,
            space: None,
            serving: false,
            catching_up: false,
            lacks_token_keys: false,
            damaged: false,
            level: Level::default(),
            level_supported: Level::default(),
            durability: Durability::default(),
            keys: None,
            messages: Vec::new(),
            connections: 0,
            capacity: CapacityReport::default(),
            process: 0,
            operator_term: OperatorTerm::default(),
        }
    }

    /// Until it has, the rest of the status is meaningless.
    pub fn has_opened_volume(&self) -> bool {
        self.volume != VolumeId::new(0)
    }

    /// Whether the replica has applied the bootstrap entry, which is therefore committed.
    pub fn has_applied_bootstrap(&self) -> bool {
        self.desired_voters.is_some()
    }

    /// Whether the volume holds state of the cell, unlike an empty volume that is only discovering its peers.
    pub fn has_cell_state(&self) -> bool {
        self.node.is_some() || matches!(self.lifecycle, Lifecycle::Running | Lifecycle::Bootstrapping)
    }

    /// Whether its volume is nearly full.
    pub fn lacks_room(&self) -> bool {
        self.space.is_some_and(Space::is_nearly_full)
    }

    pub fn log_end(&self) -> LogEnd {
        LogEnd { term: self.durability.log_term, index: self.log_index }
    }
}

/// A range, and the epoch at which a cell owns it.
pub type OwnedRange = (KeyRange, Epoch);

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

/// A replica's backup and restore status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Durability {
    pub restore: Option<CellRestore>,
    /// Reported even by an empty replica.
    pub load: Option<Load>,
    /// Reported by the leader while backups are enabled.
    pub backup: Option<BackupStatus>,
    /// Why the cell is considered restored from old volumes. Such a cell does not serve.
    pub rolled_back: Option<String>,
    /// The term of the entry at [`ReplicaStatus::log_index`].
    pub log_term: u64,
    pub copied: Option<CopiedVolume>,
    /// Reported by an empty replica whose backup store is a folder or a bucket.
    pub store_use: Option<StoreUse>,
    /// Leader only: why the cluster may not delete attachments.
    pub foreign_files: Option<String>,
    /// Reported by the leader while cold storage is enabled.
    pub cold: Option<crate::cold::ColdStatus>,
    pub standing: crate::custody::Standing,
    /// The cluster that has succeeded this one in a store. This one does not serve any more.
    pub successor: Option<String>,
    /// Why deleted data may have been on this volume for too long.
    pub wipe_overdue: Option<String>,
}

/// What a replica has loaded from its key files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LoadedKeys {
    /// The [`fingerprint`] of each file of mutual TLS that exists, by file name.
    pub files: BTreeMap<String, String>,
    /// The fingerprint of the peer token's rotation.
    pub peer_token: Option<String>,
    /// The same for the token key. `None` if user tokens are verified with a key set.
    pub token_key: Option<String>,
    /// Why present files cannot be used. The fingerprints are then those of the last good ones.
    pub errors: Vec<String>,
}

impl LoadedKeys {
    /// Whether the replica has loaded exactly this content of a file. None stands for a file that does not exist.
    pub fn has(&self, file: &str, content: Option<&[u8]>) -> bool {
        self.files.get(file) == content.map(fingerprint).as_ref()
    }
}

/// The first 16 hexadecimal digits of the content's SHA-256 hash.
pub fn fingerprint(content: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(&Sha256::digest(content)[..8])
}
