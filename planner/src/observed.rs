//! The observed state: bootstrap records, volumes, processes, and the status of each replica.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::restore::BackupStatus;
use cell_types::status::{OwnedRange, ReplicaStatus};
use cell_types::{
    CellName, ClusterId, Incarnation, Lifecycle, MovePhase, MoveStatus, ReplicaCount, ReplicaName, Role, VolumeId,
};

use crate::Recovery;
use crate::restore::Restore;

/// One observation of a cluster by an executor. Anything that could not be queried is absent, never guessed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observed {
    /// Every cell that has a record, a volume or a process, and is not forgotten.
    pub cells: BTreeMap<CellName, ObservedCell>,
    /// The number for the next cell's name. It is above every number that was ever used.
    pub next_cell: u32,
    /// The waiting period before an automatic finalization has not passed yet. The executor measures it.
    pub is_finalize_deferred: bool,
    /// The stored record of the latest restore.
    pub restore: Option<Restore>,
}

impl Observed {
    /// The restore that is running or has failed.
    pub fn open_restore(&self) -> Option<&Restore> {
        self.restore.as_ref().filter(|restore| restore.is_open())
    }

    /// Whether this cell has a serving leader.
    pub fn serves(&self, cell: &CellName) -> bool {
        self.cells.get(cell).and_then(ObservedCell::serving_leader).is_some()
    }

    /// Whether the move's range is frozen for a target that does not serve. No cell serves the range in that case.
    pub fn is_stuck(&self, in_flight: &MoveStatus) -> bool {
        in_flight.phase == MovePhase::HandingOver && !self.serves(&in_flight.to)
    }
}

/// The observed state of one cell.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedCell {
    pub bootstrap: Option<BootstrapRecord>,
    /// The bootstrap is known to be committed. Never goes back to false.
    pub bootstrap_confirmed: bool,
    /// The cell is known to be decommissioned. Never goes back to false.
    pub decommission_confirmed: bool,
    /// The name was used before, but the cell has no record: it was cleaned up and a part has reappeared, or the record
    /// is lost.
    pub forgotten: bool,
    /// The cell's latest recovery, if any.
    pub recovery: Option<Recovery>,
    /// Every slot that has a process or a volume.
    pub slots: BTreeMap<ReplicaName, Slot>,
}

/// A replica whose volume keeps its cell from accepting ranges.
#[derive(Clone, Copy)]
pub(crate) enum VolumeObstacle<'a> {
    Full(&'a ReplicaName),
    Deleted(&'a ReplicaName),
}

impl ObservedCell {
    /// The replicas that responded, with their statuses.
    pub fn statuses(&self) -> impl Iterator<Item = (&ReplicaName, &ReplicaStatus)> {
        self.slots.iter().filter_map(|(replica, slot)| Some((replica, slot.status.as_ref()?)))
    }

    /// The leader. If two replicas claim the role, the higher term wins, and within a term the higher node ID.
    pub fn leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        let leaders = self.statuses().filter(|(_, status)| status.role == Role::Leader);
        leaders.max_by_key(|(_, status)| (status.raft_term, status.node))
    }

    /// The leader, if it has a quorum and serves requests.
    pub fn serving_leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        self.elected_leader().filter(|(_, status)| status.serving)
    }

    /// The leader, if a majority follows it. It can commit entries even while it serves no clients.
    pub(crate) fn elected_leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        // A voter in a later term may follow another leader, which does not respond.
        self.leader()
            .filter(|(_, leader)| self.majority_runs(&leader.voters, |voter| voter.raft_term <= leader.raft_term))
    }

    /// Whether a majority of the voters responds. A leader without a quorum still reports its role, but can do nothing.
    pub(crate) fn has_quorum(&self, voters: &BTreeSet<ReplicaName>) -> bool {
        self.majority_runs(voters, |_| true)
    }

    /// Whether a majority of the voters runs and satisfies `counts`.
    fn majority_runs(&self, voters: &BTreeSet<ReplicaName>, counts: impl Fn(&ReplicaStatus) -> bool) -> bool {
        let runs = |replica: &&ReplicaName| {
            let status = self.slots.get(*replica).and_then(|slot| slot.status.as_ref());
            status.is_some_and(|status| status.lifecycle == Lifecycle::Running && counts(status))
        };
        2 * voters.iter().filter(runs).count() > voters.len()
    }

    /// Whether every slot with a readable volume has reported its status.
    pub(crate) fn all_responded(&self) -> bool {
        self.slots.values().all(|slot| slot.status.is_some() || !slot.volume_exists || slot.volume_unreadable)
    }

    /// Why the cell counts as restored from old volumes.
    pub(crate) fn rolled_back(&self) -> Option<&str> {
        self.statuses().find_map(|(_, status)| status.durability.rolled_back.as_deref())
    }

    /// The state of its backup, as its leader reports it.
    pub(crate) fn backup(&self) -> Option<&BackupStatus> {
        self.leader()?.1.durability.backup.as_ref()
    }

    /// Whether the cell is bootstrapped and not decommissioned.
    pub fn is_live(&self) -> bool {
        self.is_bootstrapped() && !self.is_decommissioned() && !self.may_be_decommissioned()
    }

    /// Whether the replica's volume is being deleted and disappears with its process, while no intact, serving majority
    /// could rebuild it.
    pub(crate) fn has_last_volume(&self, replica: &ReplicaName) -> bool {
        let others_serve = self.serving_leader().is_some_and(|(_, leader)| {
            let others =
                self.statuses().filter(|(other, status)| *other != replica && status.serving && !status.damaged);
            others.filter(|(other, _)| leader.voters.contains(*other)).count() > leader.voters.len() / 2
        });
        self.is_bootstrapped() && self.slots.get(replica).is_some_and(|slot| slot.volume_deleting) && !others_serve
    }

    /// The replicas of a live cell whose volume is being deleted and is kept only by their process.
    pub fn deleting_volumes(&self) -> impl Iterator<Item = &ReplicaName> {
        let deleting = self.slots.iter().filter(|(_, slot)| slot.volume_exists && slot.volume_deleting && !slot.lost);
        deleting.filter(|_| self.is_live()).map(|(replica, _)| replica)
    }

    /// Why the cell must not receive ranges, if there is a reason.
    pub(crate) fn volume_obstacle(&self) -> Option<VolumeObstacle<'_>> {
        let voters = self.leader().map(|(_, leader)| &leader.voters);
        let deleted = voters.and_then(|voters| {
            let deleting: Vec<_> =
                voters.iter().filter(|voter| self.slots.get(*voter).is_some_and(|slot| slot.volume_deleting)).collect();
            deleting.first().copied().filter(|_| deleting.len() > voters.len() / 2)
        });
        let full = || {
            self.statuses().find(|(_, status)| status.lacks_room()).map(|(replica, _)| VolumeObstacle::Full(replica))
        };
        deleted.map(VolumeObstacle::Deleted).or_else(full)
    }

    /// Whether the bootstrap is committed. The report of one replica is enough.
    pub(crate) fn is_bootstrapped(&self) -> bool {
        self.bootstrap_confirmed || self.statuses().any(|(_, status)| status.has_applied_bootstrap())
    }

    /// Whether the cell is decommissioned. One replica that has applied the entry is enough.
    pub fn is_decommissioned(&self) -> bool {
        self.decommission_confirmed || self.statuses().any(|(_, status)| status.decommissioned)
    }

    /// Whether the cell is forgotten and no replica knows its fate. A replica learns of the decommissioning only after
    /// its peers have confirmed its start.
    pub(crate) fn may_be_decommissioned(&self) -> bool {
        self.forgotten
            && !self.is_decommissioned()
            && !self.statuses().any(|(_, status)| status.lifecycle == Lifecycle::Running)
    }

    /// Whether initial members are recorded or the cell is bootstrapped, so that it exists or will.
    pub(crate) fn is_created(&self) -> bool {
        self.bootstrap.is_some() || self.is_bootstrapped()
    }

    /// Whether the cell was created and is not decommissioned, but no volume has its data.
    pub(crate) fn has_lost_all_data(&self) -> bool {
        self.is_created() && !self.is_decommissioned() && self.has_no_data()
    }

    /// Whether every existing volume reports that it has no state of the cell, and none belongs to an initial member.
    pub(crate) fn has_no_data(&self) -> bool {
        let initial_members = self.bootstrap.iter().flat_map(|record| record.initial_members.values());
        let initial_members: Vec<&VolumeId> = initial_members.collect();
        self.slots.values().all(|slot| match &slot.status {
            Some(status) => !status.has_cell_state() && !initial_members.contains(&&status.volume),
            None => !slot.volume_exists,
        })
    }
}

/// The initial members of a cell. The record is written once, by compare-and-swap, before any member is called, and is
/// kept as long as the volumes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrapRecord {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub initial_members: BTreeMap<ReplicaName, VolumeId>,
    pub voters: ReplicaCount,
    /// The initial ranges: the whole key space at epoch 1 for the first cell, and none for a later one.
    pub ranges: Vec<OwnedRange>,
}

/// The observed state of one slot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Slot {
    /// The slot has a volume, whatever it contains.
    pub volume_exists: bool,
    /// The volume is being deleted, and disappears whenever the process exits.
    pub volume_deleting: bool,
    /// Its volume has been in deletion for a while, and nothing has stopped its process, so the planner has to act.
    pub needs_new_volume: bool,
    /// The volume cannot be inspected: it is not provisioned yet, or it is being deleted and has no process.
    pub volume_unreadable: bool,
    pub process: Process,
    /// Why the process cannot be scheduled.
    pub unschedulable: Option<String>,
    /// The last error of a process that keeps exiting.
    pub failure: Option<String>,
    /// Another container that keeps clients from the replica, and makes a disruption budget count it as missing.
    pub unready_sidecar: Option<String>,
    /// The process was asked to terminate, and may still respond.
    pub terminating: bool,
    /// The process was started with settings or an image that differ from the current spec.
    pub outdated: bool,
    /// The process was started before its cell was recovered, and does not know of the recovery.
    pub of_earlier_incarnation: bool,
    /// The volume has been unreachable for so long that it may be abandoned.
    pub lost: bool,
    /// None if the replica does not respond. A replica that is catching up does not count as `serving` here.
    pub status: Option<ReplicaStatus>,
}

/// The state of a slot's process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Process {
    /// There is no process, and one may be started.
    #[default]
    Absent,
    /// The process has exited by itself, and is restarted after a delay.
    BackingOff,
    Running,
}
