//! The actions that make up a plan.

use std::fmt;

use cell_types::restore::{LoadSource, RestoreStep};
use cell_types::{CellName, Era, KeyRange, Level, PlacementKey, ReplicaCount, ReplicaName, UserId};

use crate::BootstrapRecord;
use crate::restore::Restore;

/// One step of a plan, with the reason that administrators are shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    pub verb: Verb,
    pub why: String,
}

/// The operation of an action. Each is idempotent, and harmless if the observed state has changed in the meantime.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verb {
    StartReplica {
        replica: ReplicaName,
    },
    /// Stops the replica gracefully: the process first transfers leadership and flushes.
    StopReplica {
        replica: ReplicaName,
    },
    /// Stops the replica gracefully, and starts it again at once with the current settings.
    RestartReplica {
        replica: ReplicaName,
        restart: Restart,
    },
    /// Abandons a replica's unreachable volume, and starts the replica on an empty one.
    ReplaceReplica {
        replica: ReplicaName,
    },
    /// Stops the process, then releases a volume that its cell does not need any more. A local cluster quarantines the
    /// directory. On Kubernetes the PVC is deleted, unless `storage.whenScaled` retains that of a decommissioned cell.
    ReleaseVolume {
        replica: ReplicaName,
    },
    /// Writes the bootstrap record if there is none. An existing record takes precedence.
    RecordInitialMembers(BootstrapRecord),
    /// Sends the bootstrap request to one initial member. Only the stored record may be sent.
    Bootstrap {
        replica: ReplicaName,
        record: BootstrapRecord,
        /// The feature level at which the cell starts. It is not recorded, so a repeated request may name another one.
        level: Level,
    },
    /// Records permanently that the bootstrap is committed.
    ConfirmBootstrap {
        cell: CellName,
    },
    /// Records permanently that the cell is decommissioned, before the last volume that knows this is removed.
    ConfirmDecommission {
        cell: CellName,
    },
    /// Asks the leader to transfer leadership to another voter.
    TransferLeadership {
        cell: CellName,
        leader: ReplicaName,
        to: ReplicaName,
    },
    /// Asks the leader to change the number of voters.
    SetVoters {
        cell: CellName,
        leader: ReplicaName,
        voters: ReplicaCount,
    },
    /// Asks the leader to split the range that contains this key. The key starts the second part.
    Split {
        cell: CellName,
        leader: ReplicaName,
        at: PlacementKey,
    },
    /// Asks the leader to merge the two ranges that meet at this key.
    Merge {
        cell: CellName,
        leader: ReplicaName,
        at: PlacementKey,
    },
    /// Asks the leader to move a whole range to another cell, while both cells serve.
    Move {
        cell: CellName,
        leader: ReplicaName,
        range: KeyRange,
        to: CellName,
    },
    /// Asks the leader to abort an outgoing move, unless the range has already changed its owner.
    AbortMove {
        cell: CellName,
        leader: ReplicaName,
        range: KeyRange,
    },
    /// Asks the leader to raise its cell's feature level, which cannot be undone. Refused unless every member supports the level.
    Activate {
        cell: CellName,
        leader: ReplicaName,
        level: Level,
    },
    /// Asks the leader to decommission its cell permanently. Refused unless the cell owns, sends and receives no
    /// ranges.
    Decommission {
        cell: CellName,
        leader: ReplicaName,
    },
    /// Tells a replica that started as a guest that its cluster was promoted.
    Promote {
        replica: ReplicaName,
    },
    /// Stops managing a decommissioned cell of which only records are left.
    ForgetCell {
        cell: CellName,
    },
    /// Replaces the stored record of the restore, unless that has a higher era. [`Restore::recoveries`] are stored with it, or before.
    RecordRestore(Box<Restore>),
    /// Asks the leader to commit a step of a restore.
    RestoreStep {
        cell: CellName,
        leader: ReplicaName,
        era: Era,
        step: RestoreStep,
    },
    /// Asks a replica to load the state that its cell is restored to.
    Load {
        replica: ReplicaName,
        era: Era,
        source: LoadSource,
    },
    /// Erases the user in the restored ranges, then stores the record after [`Restore::note_erased`].
    RepeatErasure {
        era: Era,
        user: UserId,
        /// When the original erasure finished. Newer data belongs to the ID's next owner.
        erased_at: Option<cell_types::Timestamp>,
        ranges: Vec<KeyRange>,
    },
    /// Nothing can be done before the next observation.
    Wait {
        object: Object,
    },
    /// Nothing can be done until an administrator acts.
    Blocked {
        /// The rule that blocks progress.
        gate: Gate,
        object: Object,
        /// What the administrator can do to unblock it.
        remedy: String,
    },
}

/// The object that is awaited or blocked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Object {
    Cell(CellName),
    Replica(ReplicaName),
    Range(KeyRange),
}

impl Object {
    /// The cell itself, or the cell that the replica belongs to.
    pub fn cell(&self) -> Option<CellName> {
        match self {
            Self::Cell(cell) => Some(cell.clone()),
            Self::Replica(replica) => replica.cell(),
            Self::Range(_) => None,
        }
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Cell(cell) => cell.fmt(f),
            Self::Replica(replica) => replica.fmt(f),
            Self::Range(range) => range.fmt(f),
        }
    }
}

/// When a replica is restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// Immediately: the replica is of no use to its cell as it is, or the restart makes the cell healthy.
    Now,
    /// As soon as the cell can spare the replica. A node drain, for example, may be removing another one right now.
    WhenSafe,
}

/// Rules that block the planner until an administrator decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    /// A cell is bootstrapped only once, and an initial member's volume differs from the recorded one.
    BootstrapOnce,
    /// The cell has lost more volumes than it can tolerate.
    QuorumLost,
    /// A replica reports that it cannot continue.
    ReplicaFailed,
    /// Ranges must move, but every possible target is being drained or is out of space.
    NoTarget,
    /// A cell runs on old copies of its volumes, and has stopped serving.
    RolledBack,
    /// The cluster is older than the previous release, and must be upgraded through that one.
    ReleaseSkipped,
    /// A restore cannot continue until a new order replaces it.
    RestoreFailed,
    /// `spec.restore` names a backup that the cluster did not start from.
    RestoreNotFollowed,
    /// A new cluster would start empty although its store holds a backup, or may hold one.
    StoreHoldsBackup,
    /// Another cluster has succeeded this one in a store.
    Replaced,
}

impl Gate {
    /// The `reason` of the condition.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::BootstrapOnce => "FoundingOnce",
            Self::QuorumLost => "QuorumLost",
            Self::ReplicaFailed => "ReplicaFailed",
            Self::NoTarget => "NobodyTakes",
            Self::RolledBack => "RolledBack",
            Self::Replaced => "Replaced",
            Self::ReleaseSkipped => "ReleaseSkipped",
            Self::RestoreFailed => "RestoreFailed",
            Self::RestoreNotFollowed => "RestoreNotFollowed",
            Self::StoreHoldsBackup => "StoreHoldsBackup",
        }
    }
}

impl Verb {
    /// The metric label for all actions of this kind.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::StartReplica { .. } => "StartReplica",
            Self::StopReplica { .. } => "StopReplica",
            Self::RestartReplica { .. } => "RestartReplica",
            Self::ReplaceReplica { .. } => "ReplaceReplica",
            Self::ReleaseVolume { .. } => "SetVolumeAside",
            Self::RecordInitialMembers(_) => "RecordFounders",
            Self::Bootstrap { .. } => "Found",
            Self::ConfirmBootstrap { .. } => "ConfirmFounding",
            Self::ConfirmDecommission { .. } => "ConfirmEnd",
            Self::TransferLeadership { .. } => "HandOver",
            Self::SetVoters { .. } => "SetVoters",
            Self::Split { .. } => "Split",
            Self::Merge { .. } => "Merge",
            Self::Move { .. } => "Move",
            Self::AbortMove { .. } => "TakeBack",
            Self::Activate { .. } => "Activate",
            Self::Decommission { .. } => "Retire",
            Self::Promote { .. } => "Promote",
            Self::ForgetCell { .. } => "ForgetCell",
            Self::RecordRestore(_) => "RecordRestore",
            Self::RestoreStep { .. } => "RestoreStep",
            Self::Load { .. } => "Load",
            Self::RepeatErasure { .. } => "RepeatErasure",
            Self::Wait { .. } => "Wait",
            Self::Blocked { .. } => "Blocked",
        }
    }
}

impl fmt::Display for Verb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StartReplica { replica } => write!(f, "start {replica}"),
            Self::StopReplica { replica } => write!(f, "stop {replica}"),
            Self::RestartReplica { replica, .. } => write!(f, "restart {replica}"),
            Self::ReplaceReplica { replica } => write!(f, "replace {replica}"),
            Self::ReleaseVolume { replica } => write!(f, "release the volume of {replica}"),
            Self::RecordInitialMembers(record) => write!(f, "record the initial members of {}", record.cell),
            Self::Bootstrap { replica, .. } => write!(f, "bootstrap {replica}"),
            Self::ConfirmBootstrap { cell } => write!(f, "mark {cell} as bootstrapped"),
            Self::ConfirmDecommission { cell } => write!(f, "mark {cell} as decommissioned"),
            Self::TransferLeadership { leader, to, .. } => write!(f, "transfer leadership from {leader} to {to}"),
            Self::SetVoters { cell, voters, .. } => write!(f, "set the voters of {cell} to {voters}"),
            Self::Split { cell, at, .. } => write!(f, "split the range of {cell} at {at}"),
            Self::Merge { cell, at, .. } => write!(f, "merge the ranges of {cell} that meet at {at}"),
            Self::Move { cell, range, to, .. } => write!(f, "move {range} from {cell} to {to}"),
            Self::AbortMove { cell, range, .. } => write!(f, "abort the move of {range} from {cell}"),
            Self::Activate { cell, level, .. } => write!(f, "raise {cell} to feature level {level}"),
            Self::Promote { replica } => write!(f, "promote {replica}"),
            Self::Decommission { cell, .. } => write!(f, "decommission {cell}"),
            Self::ForgetCell { cell } => write!(f, "remove {cell} from the cluster state"),
            Self::RecordRestore(restore) => write!(f, "record the restore phase {}", restore.phase),
            Self::RestoreStep { cell, step, .. } => match step {
                RestoreStep::Fence { .. } => write!(f, "commit the fence in {cell}"),
                RestoreStep::Enter { .. } => write!(f, "start the new era in {cell}"),
                RestoreStep::Resync { .. } => write!(f, "resynchronize {cell}"),
                RestoreStep::Sweep => write!(f, "remove lost conversations from {cell}"),
                RestoreStep::Finish => write!(f, "finish the restore in {cell}"),
            },
            Self::Load { replica, .. } => write!(f, "load the restored state into {replica}"),
            // Actions appear in logs and conditions, which must not keep the ID of an erased user.
            Self::RepeatErasure { .. } => f.write_str("repeat the erasure of a user"),
            Self::Wait { object } => write!(f, "wait for {object}"),
            Self::Blocked { object, .. } => write!(f, "blocked at {object}"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.verb, self.why)?;
        if let Verb::Blocked { remedy, .. } = &self.verb {
            write!(f, ". {remedy}")?;
        }
        Ok(())
    }
}
