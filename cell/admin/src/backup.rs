//! The calls and status fields for backup and restore. The procedure that uses them is in `operator_plan::restore`.

mod client;
pub(crate) mod requests;
mod status;

use std::collections::BTreeSet;

use cell_types::restore::{BackupStatus, CellRestore, CopiedVolume, Load, StoreUse};
use cell_types::{CellName, Era};

/// A loaded source lists every erasure and revocation since its restore point: several hundred thousand fit.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// What a replica reports about backups and restores. The default is what release 0.1.0 means.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Durability {
    pub restore: Option<CellRestore>,
    /// Also from an empty replica.
    pub load: Option<Load>,
    /// From the leader, while backups are on.
    pub backup: Option<BackupStatus>,
    /// Why the cell counts as restored from old volumes. It does not serve then.
    pub rolled_back: Option<String>,
    /// The term of the entry at [`crate::Status::log_index`].
    pub log_term: u64,
    pub copied: Option<CopiedVolume>,
    /// From an empty replica whose backup store is a folder or a bucket.
    pub store_use: Option<StoreUse>,
    /// From the leader: why the cluster may not delete attachments.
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
