//! The calls and status fields for backup and restore. The procedure that uses them is in `operator_plan::restore`.

mod client;
pub(crate) mod requests;
mod status;

use std::collections::BTreeSet;

use cell_types::restore::{BackupStatus, CellRestore, CopiedVolume, Load, StoreUse};
use cell_types::{CellName, Era};

/// A loaded source lists every erasure and revocation since its restore point: several hundred thousand fit.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// A replica's backup and restore status. Release 0.1.0 does not send it, which reads as the default.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Durability {
    pub restore: Option<CellRestore>,
    /// Reported even by an empty replica.
    pub load: Option<Load>,
    /// Reported by the leader while backups are enabled.
    pub backup: Option<BackupStatus>,
    /// Why the cell is considered restored from old volumes. Such a cell does not serve.
    pub rolled_back: Option<String>,
    /// The term of the entry at [`crate::Status::log_index`].
    pub log_term: u64,
    pub copied: Option<CopiedVolume>,
    /// Reported by an empty replica whose backup store is a folder or a bucket.
    pub store_use: Option<StoreUse>,
    /// Leader only: why the cluster may not delete attachments.
    pub foreign_files: Option<String>,
}

/// What the store of `spec.restore` holds.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoredCluster {
    pub cells: BTreeSet<CellName>,
    pub highest_era: Era,
    /// Every cell that has objects in the store, including decommissioned ones.
    pub names_used: BTreeSet<CellName>,
    /// The JSON of `cell_backup::ClusterSettings`.
    pub settings: Option<String>,
}
