//! The observed state: bootstrap records, volumes, processes, and the status of each replica.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::restore::{BackupStatus, CellRestore, CopiedVolume, Load, LogEnd, StoreUse};
use cell_types::{
    ArrivedMove, CapacityReport, CellName, Claim, ClusterId, Epoch, Incarnation, KeyRange, Level, Lifecycle, MovePhase,
    MoveStatus, NodeId, RangeLoad, ReplicaCount, ReplicaName, Role, Space, VolumeId,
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
    pub fn is_stuck(&self, under_way: &MoveStatus) -> bool {
        under_way.phase == MovePhase::HandingOver && !self.serves(&under_way.to)
    }
}

/// The observed state of one cell.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedCell {
    pub founding: Option<FoundingRecord>,
    /// The bootstrap is known to be committed. Never goes back to false.
    pub founding_confirmed: bool,
    /// The cell is known to be decommissioned. Never goes back to false.
    pub end_confirmed: bool,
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
pub(crate) enum Unfit<'a> {
    Full(&'a ReplicaName),
    Deleted(&'a ReplicaName),
}

impl ObservedCell {
    /// The replicas that responded, with their statuses.
    pub fn answers(&self) -> impl Iterator<Item = (&ReplicaName, &ReplicaStatus)> {
        self.slots.iter().filter_map(|(replica, slot)| Some((replica, slot.status.as_ref()?)))
    }

    /// The leader. If two replicas claim the role, the higher term wins, and within a term the higher node ID.
    pub fn leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        let leaders = self.answers().filter(|(_, status)| status.role == Role::Leader);
        leaders.max_by_key(|(_, status)| (status.raft_term, status.node))
    }

    /// The leader, if it has a quorum and serves requests.
    pub fn serving_leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        self.elected_leader().filter(|(_, status)| status.serving)
    }

    /// The leader, if a majority follows it. It can commit entries even while it serves no clients.
    pub(crate) fn elected_leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        // A voter in a later term may follow another leader, which does not respond.
        self.leader().filter(|(_, leader)| self.most_run(&leader.voters, |voter| voter.raft_term <= leader.raft_term))
    }

    /// Whether a majority of the voters responds. A leader without a quorum still reports its role, but can do nothing.
    pub(crate) fn has_quorum(&self, voters: &BTreeSet<ReplicaName>) -> bool {
        self.most_run(voters, |_| true)
    }

    /// Whether a majority of the voters runs and satisfies `counts`.
    fn most_run(&self, voters: &BTreeSet<ReplicaName>, counts: impl Fn(&ReplicaStatus) -> bool) -> bool {
        let runs = |replica: &&ReplicaName| {
            let status = self.slots.get(*replica).and_then(|slot| slot.status.as_ref());
            status.is_some_and(|status| status.lifecycle == Lifecycle::Running && counts(status))
        };
        2 * voters.iter().filter(runs).count() > voters.len()
    }

    /// Whether every slot with a readable volume has reported its status.
    pub(crate) fn is_all_heard(&self) -> bool {
        self.slots.values().all(|slot| slot.status.is_some() || !slot.volume_exists || slot.volume_unreadable)
    }

    /// Why the cell counts as restored from old volumes.
    pub(crate) fn rolled_back(&self) -> Option<&str> {
        self.answers().find_map(|(_, status)| status.durability.rolled_back.as_deref())
    }

    /// The state of its backup, as its leader reports it.
    pub(crate) fn backup(&self) -> Option<&BackupStatus> {
        self.leader()?.1.durability.backup.as_ref()
    }

    /// Whether the cell is bootstrapped and not decommissioned.
    pub fn is_living(&self) -> bool {
        self.is_founded() && !self.has_ended() && !self.may_have_ended()
    }

    /// Whether the replica's volume is being deleted and disappears with its process, while no intact, serving majority
    /// could rebuild it.
    pub(crate) fn has_last_volume(&self, replica: &ReplicaName) -> bool {
        let others_serve = self.serving_leader().is_some_and(|(_, leader)| {
            let others =
                self.answers().filter(|(other, status)| *other != replica && status.serving && !status.damaged);
            others.filter(|(other, _)| leader.voters.contains(*other)).count() > leader.voters.len() / 2
        });
        self.is_founded() && self.slots.get(replica).is_some_and(|slot| slot.volume_ending) && !others_serve
    }

    /// The replicas of a live cell whose volume is being deleted and is kept only by their process.
    pub fn deleting_volumes(&self) -> impl Iterator<Item = &ReplicaName> {
        let deleting = self.slots.iter().filter(|(_, slot)| slot.volume_exists && slot.volume_ending && !slot.lost);
        deleting.filter(|_| self.is_living()).map(|(replica, _)| replica)
    }

    /// Why the cell must not receive ranges, if there is a reason.
    pub(crate) fn unfit(&self) -> Option<Unfit<'_>> {
        let voters = self.leader().map(|(_, leader)| &leader.voters);
        let deleted = voters.and_then(|voters| {
            let ending: Vec<_> =
                voters.iter().filter(|voter| self.slots.get(*voter).is_some_and(|slot| slot.volume_ending)).collect();
            ending.first().copied().filter(|_| ending.len() > voters.len() / 2)
        });
        let full = || self.answers().find(|(_, status)| status.lacks_room).map(|(replica, _)| Unfit::Full(replica));
        deleted.map(Unfit::Deleted).or_else(full)
    }

    /// Whether the bootstrap is committed. The report of one replica is enough.
    pub(crate) fn is_founded(&self) -> bool {
        self.founding_confirmed || self.answers().any(|(_, status)| status.has_seen_founding())
    }

    /// Whether the cell is decommissioned. One replica that has applied the entry is enough.
    pub fn has_ended(&self) -> bool {
        self.end_confirmed || self.answers().any(|(_, status)| status.retired)
    }

    /// Whether the cell is forgotten and no replica knows its fate. A replica learns of the decommissioning only after
    /// its peers have confirmed its start.
    pub(crate) fn may_have_ended(&self) -> bool {
        self.forgotten && !self.has_ended() && !self.answers().any(|(_, status)| status.lifecycle == Lifecycle::Running)
    }

    /// Whether initial members are recorded or the cell is bootstrapped, so that it exists or will.
    pub(crate) fn has_begun(&self) -> bool {
        self.founding.is_some() || self.is_founded()
    }

    /// Whether the cell was created and is not decommissioned, but no volume has its data.
    pub(crate) fn has_lost_all(&self) -> bool {
        self.has_begun() && !self.has_ended() && self.nothing_is_left()
    }

    /// Whether every existing volume reports that it has no state of the cell, and none belongs to an initial member.
    pub(crate) fn nothing_is_left(&self) -> bool {
        let founders = self.founding.iter().flat_map(|record| record.founders.values());
        let founders: Vec<&VolumeId> = founders.collect();
        self.slots.values().all(|slot| match &slot.status {
            Some(status) => !status.holds_a_part() && !founders.contains(&&status.volume),
            None => !slot.volume_exists,
        })
    }
}

/// The initial members of a cell. The record is written once, by compare-and-swap, before any member is called, and is
/// kept as long as the volumes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FoundingRecord {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub founders: BTreeMap<ReplicaName, VolumeId>,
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
    pub volume_ending: bool,
    /// Its volume has been in deletion for a while, and nothing has stopped its process, so the planner has to act.
    pub needs_new_volume: bool,
    /// The volume cannot be inspected: it is not provisioned yet, or it is being deleted and has no process.
    pub volume_unreadable: bool,
    pub process: Process,
    /// Why the process cannot be scheduled.
    pub unplaced: Option<String>,
    /// The last error of a process that keeps exiting.
    pub failure: Option<String>,
    /// Another container that keeps clients from the replica, and makes a disruption budget count it as missing.
    pub unready_sidecar: Option<String>,
    /// The process was asked to terminate, and may still respond.
    pub ending: bool,
    /// The process was started with settings or an image that differ from the current spec.
    pub outdated: bool,
    /// The process was started before its cell was recovered, and does not know of the recovery.
    pub of_earlier_incarnation: bool,
    /// The volume has been unreachable for so long that it may be abandoned.
    pub lost: bool,
    /// None if the replica does not respond.
    pub status: Option<ReplicaStatus>,
}

/// A range, and the epoch at which a cell owns it.
pub type OwnedRange = (KeyRange, Epoch);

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

/// A replica's report on itself and its cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    pub volume: VolumeId,
    /// None if this volume has never been a member of the cell.
    pub node: Option<NodeId>,
    pub lifecycle: Lifecycle,
    pub role: Role,
    pub raft_term: u64,
    /// The feature level of its cell, as far as it has applied the log.
    pub level: Level,
    /// The highest feature level that its program supports.
    pub level_supported: Level,
    pub voters: BTreeSet<ReplicaName>,
    /// The bootstrap commits this value, so a replica that reports it knows that its cell is bootstrapped.
    pub voters_wanted: Option<ReplicaCount>,
    pub ranges: Vec<OwnedRange>,
    /// From the leader: the load of each of its cell's ranges.
    pub loads: Vec<RangeLoad>,
    /// From the leader: it was elected only recently, so the messages and sessions in `loads` may be far too low or too
    /// high.
    pub measuring: bool,
    /// The cell's outgoing moves. Only the leader knows their progress.
    pub moves: Vec<MoveStatus>,
    /// From the leader: outgoing moves that have completed recently.
    pub arrived: Vec<ArrivedMove>,
    /// From the leader: ranges whose cutover has timed out recently.
    pub took_too_long: Vec<KeyRange>,
    /// From the leader: known claims of other cells on its ranges, at a later epoch.
    pub outranked: Vec<Claim>,
    /// Ranges that other cells are sending here.
    pub receives: Vec<KeyRange>,
    /// The cell is decommissioned: it owns nothing and never will again.
    pub retired: bool,
    /// The replica accepts clients, and has caught up with its cell since it started.
    pub serving: bool,
    /// The replica has none of the identity provider's keys, so it admits only clients that resume.
    pub lacks_token_keys: bool,
    /// The scrub has detected damage in the replica's state. The replica stays only because its cell cannot spare it
    /// yet.
    pub damaged: bool,
    /// Its volume is nearly full.
    pub lacks_room: bool,
    /// How full its volume is, if it knows.
    pub space: Option<Space>,
    /// Clients that are connected to this process, whatever their home cell is.
    pub connections: u32,
    pub capacity: CapacityReport,
    pub messages: Vec<String>,
    pub durability: Durability,
}

/// What a replica reports about backups and restores.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Durability {
    pub restore: Option<CellRestore>,
    pub load: Option<Load>,
    /// From the leader, while backups are on.
    pub backup: Option<BackupStatus>,
    /// Why its cell counts as restored from old volumes.
    pub rolled_back: Option<String>,
    pub log_end: LogEnd,
    /// From a replica that does not vote, because its volume is a copy or belongs to another cluster.
    pub copied: Option<CopiedVolume>,
    /// From an empty replica, once it has read the folder or bucket of the backup.
    pub store_use: Option<StoreUse>,
    /// From the leader: why the cluster may not delete attachments from their store.
    pub foreign_files: Option<String>,
}

impl ReplicaStatus {
    /// Whether the replica has applied the bootstrap entry, which is therefore committed.
    pub(crate) fn has_seen_founding(&self) -> bool {
        self.voters_wanted.is_some()
    }

    /// Whether the volume holds state of the cell, unlike an empty volume that is only discovering its peers.
    pub(crate) fn holds_a_part(&self) -> bool {
        self.node.is_some() || matches!(self.lifecycle, Lifecycle::Running | Lifecycle::Founding)
    }
}
