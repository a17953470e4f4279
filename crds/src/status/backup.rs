//! The parts of a `ChatCluster`'s status that describe its backup, its cold storage and its last restore.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// State of the continuous backup. Absent while backups are off. Times are RFC 3339 with milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BackupStatus {
    /// The store that cells write to.
    pub store: String,
    /// Earliest time to which all cells can be restored. Absent until every cell has a base backup.
    pub restorable_from: Option<String>,
    /// The highest `lagS` of any cell.
    pub lag_s: Option<i64>,
    /// Time since which the backup of every cell has passed a verification.
    pub last_verified: Option<String>,
    /// Time at which these values and `members[].backup` last changed. They are updated at most every 15 seconds, and
    /// whenever the condition `BackedUp` changes. `kubectl chat backup list` shows current values.
    pub updated_at: Time,
}

/// What is sealed in cold storage. Absent while that is off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ColdStatus {
    /// The store that has the segments.
    #[schemars(length(max = 1024))]
    pub store: String,
    /// Number of sealed messages.
    pub messages: i64,
    /// Bytes in the store, including parity and segments that wait for their deletion.
    pub bytes: i64,
    /// Number of segments.
    pub segments: i64,
    /// Number of segments that lack a piece. Only the store `cells` has pieces.
    pub degraded: i64,
}

/// State of one cell's backup. Absent while backups are off or the cell has no leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CellBackup {
    /// Log time up to which the cell can be restored.
    pub stored_until: Option<String>,
    /// Age in seconds of the oldest log entry that is not stored, or 0.
    pub lag_s: i64,
    /// Log time of the newest complete base backup.
    pub base_at: Option<String>,
    /// Numbers of data and parity pieces, for example `6+3`. Only for the store `cells`.
    pub code: Option<String>,
}

/// The newest restore. It stays after it is done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RestoreStatus {
    /// Number of the restore, which becomes the incarnation of the restored cells.
    pub era: i64,
    /// Names of the cells that are restored.
    pub cells: Vec<String>,
    /// `Fencing`, `Loading`, `Starting`, `Resyncing`, `Done` or `Failed`.
    pub phase: String,
    /// Log time of the last restored entry, by cell. A cell is absent until it is loaded, and if it starts empty.
    #[serde(default)]
    pub restored_until: BTreeMap<String, String>,
    /// Ranges of which no copy was left.
    pub empty_ranges: Vec<String>,
    /// Progress of the restore, or the cause of its failure.
    pub message: String,
}
