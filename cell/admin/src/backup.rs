//! The calls and status fields for backup and restore. The procedure that uses them is in `planner::restore`.

mod client;
pub(crate) mod requests;
mod status;

use std::collections::BTreeSet;

use cell_types::{CellName, Era};

/// A loaded source lists every erasure and revocation since its restore point: several hundred thousand fit.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;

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
