//! What a machine needs for backups and restores: its stores, and the incarnation that its process is started with.

use cell_server::durability::backup::{self, Stores};
use cell_types::{CellIdentity, Incarnation};
use planner::Recovery;

use super::Replica;
use crate::cluster::CLUSTER;
use crate::network::cell_name;

#[derive(Default)]
pub(super) struct Settings {
    backup: Option<backup::Settings>,
    cold: Option<cell_server::durability::cold::Settings>,
    /// The executor's record, and the flags of the last process that started.
    recorded: Option<Recovery>,
    started_with: Option<Recovery>,
    is_unmanaged: bool,
}

impl Replica {
    /// The incarnation of the last process that started.
    pub fn incarnation(&self) -> Incarnation {
        Recovery::incarnation_after(self.inner().restore.started_with.as_ref())
    }

    /// Whether that is the incarnation that the executor has recorded.
    pub fn is_current(&self) -> bool {
        let settings = &self.inner().restore;
        settings.recorded == settings.started_with
    }

    /// How many processes have started on this machine.
    pub fn starts(&self) -> u64 {
        self.inner().starts
    }

    /// Whether the executor reaches this machine. If not, its processes keep starting with their old flags.
    pub fn is_managed(&self) -> bool {
        !self.inner().restore.is_unmanaged
    }

    pub fn set_managed(&self, is_managed: bool) {
        self.inner().restore.is_unmanaged = !is_managed;
    }

    pub(in crate::cluster) fn identity(&self) -> CellIdentity {
        let cluster = CLUSTER.parse().expect("a cluster's name");
        CellIdentity { cluster, cell: cell_name(self.slot.cell), incarnation: self.incarnation() }
    }

    pub(in crate::cluster) fn set_backup(&self, backup: backup::Settings) {
        self.inner().restore.backup = Some(backup);
    }

    pub(in crate::cluster) fn set_cold(&self, cold: cell_server::durability::cold::Settings) {
        self.inner().restore.cold = Some(cold);
    }

    pub(in crate::cluster) fn set_recovery(&self, recovery: Recovery) {
        self.inner().restore.recorded = Some(recovery);
    }

    /// Returns the recovery flags for a process that starts now.
    pub(super) fn read_recovery(&self) -> Option<Recovery> {
        let settings = &mut self.inner().restore;
        if !settings.is_unmanaged {
            settings.started_with.clone_from(&settings.recorded);
        }
        settings.started_with.clone()
    }

    pub(super) fn stores(&self) -> Stores {
        let settings = &self.inner().restore;
        Stores { backup: settings.backup.clone(), cold: settings.cold.clone(), ..Stores::default() }
    }
}
