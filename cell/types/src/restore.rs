//! The messages that the planner and cells exchange about backups and restores. See `docs/dev/restore.md`.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{CellName, DeviceId, Epoch, Era, KeyRange, ReplicaName, Timestamp, UserId};

/// A step of a restore that a planner asks of a cell's leader. It enters the log, and may be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestoreStep {
    /// Refuses older incarnations of these cells from now on, and starts no move until [`Self::Finish`].
    Fence {
        cells: BTreeSet<CellName>,
    },
    /// Serves these ranges in the new era, after repeating the revocations in them. The cell has a complete copy of
    /// each.
    Enter {
        ranges: Vec<KeyRange>,
        revocations: Vec<Revocation>,
    },
    /// Brings every mailbox up to date whose user or conversation lies in a range of era `since` or later. `eras` lists all ranges
    /// of the cluster that were ever restored.
    Resync {
        since: Era,
        eras: Vec<(KeyRange, Era)>,
    },
    /// Once every cell is [`RestoreStage::Resynced`]: forgets the conversations that no resync has confirmed.
    Sweep,
    Finish,
}

/// A cell's progress in a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RestoreStage {
    /// A restored cell starts here, and does not serve yet.
    Fenced,
    Entered,
    /// Its leader walks the conversations.
    Resyncing,
    /// Its leader waits until the other cells have acknowledged what the walk sent.
    Delivering,
    Resynced,
    /// Its leader walks the users.
    Sweeping,
    Swept,
    Done,
}

/// A cell's part in the newest restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CellRestore {
    pub era: Era,
    /// The cells that are restored, and those of a replaced restore that this cell never entered. Empty in a restored
    /// cell until its own [`RestoreStep::Fence`].
    pub cells: BTreeSet<CellName>,
    pub stage: RestoreStage,
    /// Complete copies of ranges that the cell does not serve: frozen for a move, or kept after one.
    pub copies: Vec<(KeyRange, Epoch)>,
}

/// Tokens of a user, or of one device, that were issued before a time are refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    pub user: UserId,
    pub device: Option<DeviceId>,
    pub before: Timestamp,
}

/// The source from which a replica loads the state for its cell's restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum LoadSource {
    /// The cluster's own store, up to a log time or to its end.
    Backup {
        at: Option<Timestamp>,
    },
    /// The store of an earlier or another cluster: `spec.restore`. The cell gets new signing keys.
    OtherStore {
        at: Option<Timestamp>,
    },
    /// This replica's volume, with its whole log.
    Replica,
    Nothing,
}

/// A replica's progress in loading the state for an era.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Load {
    pub era: Era,
    pub state: LoadState,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LoadState {
    Running {
        bytes_done: u64,
        bytes_total: u64,
    },
    Loaded(Loaded),
    /// A message for the administrator, which names the missing or damaged object.
    Failed(String),
}

/// What a source holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loaded {
    /// The log time of its last entry; none for [`LoadSource::Nothing`].
    pub until: Option<Timestamp>,
    /// Every range of which it has a complete copy, served or not.
    pub copies: Vec<(KeyRange, Epoch)>,
    /// The highest era that the source or its store knows.
    pub highest_era: Era,
    /// From the store's notes: what may have happened after `until`.
    pub revocations: Vec<Revocation>,
    pub erasures: Vec<UserId>,
    /// When the last erasure of each of them ended.
    pub erased_at: std::collections::BTreeMap<UserId, Timestamp>,
    /// Why those lists are incomplete. The restore then fails, unless it was requested without them.
    pub notes_error: Option<String>,
    /// What the loaded state refers to and cannot find.
    #[serde(default)]
    pub warning: Option<String>,
    /// For [`LoadSource::Nothing`]: the ranges that the other cells remember as this cell's.
    pub last_owned: Vec<KeyRange>,
}

/// The last entry of a replica's log. Among a cell's replicas, the one with the greatest value has the most committed
/// entries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    pub term: u64,
    pub index: u64,
}

/// From a replica that does not vote, because its volume is not the one on which it last ran.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopiedVolume {
    /// It belongs to another cluster of the same name.
    pub is_foreign: bool,
    /// The replica's clock.
    pub now: Timestamp,
    /// The last log index in the cell's folder or bucket, zero if there is none, or why that is unknown.
    pub backup_end: Result<u64, String>,
}

/// From an empty replica: what the folder or bucket of `spec.backup` holds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StoreUse {
    Vacant,
    /// With the name of the cluster.
    Occupied(String),
    Unknown(String),
}

/// From a leader: the state of its cell's backup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BackupStatus {
    /// The log time up to which a restore is possible.
    pub stored_until: Option<Timestamp>,
    /// The age of the oldest entry that is not stored, or zero.
    pub lag_ms: u64,
    /// The log time of the newest complete base.
    pub base_at: Option<Timestamp>,
    /// The earliest time to which a restore is possible.
    pub restorable_from: Option<Timestamp>,
    /// The size of the cell's objects in the store.
    pub bytes: u64,
    /// For the store `cells`, such as `6+3`.
    pub code: Option<String>,
    pub last_verified: Option<Timestamp>,
    /// Why the backup is unhealthy, with a message for the administrator.
    pub problem: Option<(BackupProblem, String)>,
    /// The base that is being written, or the verification that is running.
    pub progress: Option<BackupProgress>,
    /// The index of the last entry in the newest complete base, or zero.
    pub base_index: u64,
    /// The last verification that this leader finished.
    pub verification: Option<Verification>,
    /// For the store `cells`: the replicas that hold pieces of the newest chain, while other cells could take them.
    pub holders: BTreeSet<ReplicaName>,
}

/// The outcome of reading the newest backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verification {
    /// It answers the requests up to this number.
    pub number: u64,
    /// Each names an object or a piece. Empty if the verification passed.
    pub problems: Vec<String>,
}

/// The reasons of the condition `BackedUp` that only a leader knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupProblem {
    StoreUnreachable,
    StoreInUse,
    Damaged,
    NoOtherCell,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BackupProgress {
    pub bytes_done: u64,
    pub bytes_total: u64,
}

impl BackupProgress {
    /// Counts work that the total did not include.
    pub fn add(&mut self, bytes: u64) {
        self.bytes_done += bytes;
        self.bytes_total += bytes;
    }
}
