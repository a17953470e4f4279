//! What a plan consists of.

use std::fmt;

use cell_types::restore::{LoadSource, RestoreStep};
use cell_types::{CellName, Era, KeyRange, Level, PlacementKey, ReplicaCount, ReplicaName, UserId};

use crate::FoundingRecord;
use crate::restore::Restore;

/// One thing to do, and the reason in words, which people are shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    pub verb: Verb,
    pub why: String,
}

/// Every verb is idempotent, and harmless if what was seen has changed meanwhile.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verb {
    StartReplica {
        replica: ReplicaName,
    },
    /// Gracefully: the process hands over and flushes first.
    StopReplica {
        replica: ReplicaName,
    },
    /// Gracefully, and at once started again, by the newest settings.
    RestartReplica {
        replica: ReplicaName,
        restart: Restart,
    },
    /// Gives a replica up with its volume, which is out of reach, and starts it on an empty one.
    ReplaceReplica {
        replica: ReplicaName,
    },
    /// Moves a volume that its cell has given up out of the way, after stopping its process. Nothing is deleted.
    SetVolumeAside {
        replica: ReplicaName,
    },
    /// Writes the record if there is none. If there is one already, that one counts.
    RecordFounders(FoundingRecord),
    /// Tells one founder. Only what is recorded may be sent.
    Found {
        replica: ReplicaName,
        record: FoundingRecord,
        /// The feature level at which the cell starts. It is not recorded, so a repeated request may name another one.
        level: Level,
    },
    /// Remembers for ever that the founding is committed.
    ConfirmFounding {
        cell: CellName,
    },
    /// Remembers for ever that the cell has ended, before the last volume that knows it is gone.
    ConfirmEnd {
        cell: CellName,
    },
    /// Asks the leader to let another voter lead.
    HandOver {
        cell: CellName,
        leader: ReplicaName,
        to: ReplicaName,
    },
    /// Asks the leader.
    SetVoters {
        cell: CellName,
        leader: ReplicaName,
        voters: ReplicaCount,
    },
    /// Asks the leader to make two ranges of the one that holds this key; the key begins the second.
    Split {
        cell: CellName,
        leader: ReplicaName,
        at: PlacementKey,
    },
    /// Asks the leader to make one range of the two that meet at this key.
    Merge {
        cell: CellName,
        leader: ReplicaName,
        at: PlacementKey,
    },
    /// Asks the leader to hand a whole range over to another cell, while both serve.
    Move {
        cell: CellName,
        leader: ReplicaName,
        range: KeyRange,
        to: CellName,
    },
    /// Asks the leader to keep a range that is on its way out, if it is not gone yet.
    TakeBack {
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
    /// Asks the leader to end its cell for ever. Refused unless it owns, sends and receives nothing.
    Retire {
        cell: CellName,
        leader: ReplicaName,
    },
    /// Nothing is left of a retired cell but its records: they need no looking after any more.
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
        /// What is newer belongs to the ID's next owner.
        ended: Option<cell_types::Timestamp>,
        ranges: Vec<KeyRange>,
    },
    /// Nothing to do but look again.
    Wait {
        object: Object,
    },
    /// Nothing can be done until a person acts.
    Blocked {
        /// The rule that forbids to go on.
        gate: Gate,
        object: Object,
        /// What clears it.
        clears: String,
    },
}

/// What is waited for, or blocked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Object {
    Cell(CellName),
    Replica(ReplicaName),
    Range(KeyRange),
}

impl Object {
    /// The cell that it is, or is a replica of.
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
    /// Now: its cell has nothing of it as it is, or gets well by it.
    Now,
    /// As soon as its cell can spare it. Somebody else may be taking another replica away at this moment.
    WhenSpared,
}

/// Rules that stop a planner until a person decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gate {
    /// A cell is founded once: a founder's volume is not what was recorded.
    FoundingOnce,
    /// More volumes are gone than the cell can lose.
    QuorumLost,
    /// A replica says that it cannot go on.
    ReplicaFailed,
    /// Ranges are to move, and every cell that could take them is to be empty or has no room.
    NobodyTakes,
    /// A cell runs on old copies of its volumes, and has stopped serving.
    RolledBack,
    /// A restore cannot continue until a new order replaces it.
    RestoreFailed,
    /// `spec.restore` names a backup that the cluster did not start from.
    RestoreNotFollowed,
    /// A new cluster would start empty although its store holds a backup, or may hold one.
    StoreHoldsBackup,
}

impl Gate {
    /// For conditions: one word.
    pub const fn reason(self) -> &'static str {
        match self {
            Self::FoundingOnce => "FoundingOnce",
            Self::QuorumLost => "QuorumLost",
            Self::ReplicaFailed => "ReplicaFailed",
            Self::NobodyTakes => "NobodyTakes",
            Self::RolledBack => "RolledBack",
            Self::RestoreFailed => "RestoreFailed",
            Self::RestoreNotFollowed => "RestoreNotFollowed",
            Self::StoreHoldsBackup => "StoreHoldsBackup",
        }
    }
}

impl Verb {
    /// One word, the same for every action of this kind: for metrics.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::StartReplica { .. } => "StartReplica",
            Self::StopReplica { .. } => "StopReplica",
            Self::RestartReplica { .. } => "RestartReplica",
            Self::ReplaceReplica { .. } => "ReplaceReplica",
            Self::SetVolumeAside { .. } => "SetVolumeAside",
            Self::RecordFounders(_) => "RecordFounders",
            Self::Found { .. } => "Found",
            Self::ConfirmFounding { .. } => "ConfirmFounding",
            Self::ConfirmEnd { .. } => "ConfirmEnd",
            Self::HandOver { .. } => "HandOver",
            Self::SetVoters { .. } => "SetVoters",
            Self::Split { .. } => "Split",
            Self::Merge { .. } => "Merge",
            Self::Move { .. } => "Move",
            Self::TakeBack { .. } => "TakeBack",
            Self::Activate { .. } => "Activate",
            Self::Retire { .. } => "Retire",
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
            Self::SetVolumeAside { replica } => write!(f, "release the volume of {replica}"),
            Self::RecordFounders(record) => write!(f, "record the initial members of {}", record.cell),
            Self::Found { replica, .. } => write!(f, "bootstrap {replica}"),
            Self::ConfirmFounding { cell } => write!(f, "mark {cell} as bootstrapped"),
            Self::ConfirmEnd { cell } => write!(f, "mark {cell} as decommissioned"),
            Self::HandOver { leader, to, .. } => write!(f, "transfer leadership from {leader} to {to}"),
            Self::SetVoters { cell, voters, .. } => write!(f, "set the voters of {cell} to {voters}"),
            Self::Split { cell, at, .. } => write!(f, "split the range of {cell} at {at}"),
            Self::Merge { cell, at, .. } => write!(f, "merge the ranges of {cell} that meet at {at}"),
            Self::Move { cell, range, to, .. } => write!(f, "move {range} from {cell} to {to}"),
            Self::TakeBack { cell, range, .. } => write!(f, "abort the move of {range} from {cell}"),
            Self::Activate { cell, level, .. } => write!(f, "raise {cell} to feature level {level}"),
            Self::Retire { cell, .. } => write!(f, "decommission {cell}"),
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
        if let Verb::Blocked { clears, .. } = &self.verb {
            write!(f, ". {clears}")?;
        }
        Ok(())
    }
}
