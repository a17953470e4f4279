//! What is seen: the record of the founding, volumes, processes, and what each replica says.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::restore::{BackupStatus, CellRestore, CopiedVolume, Load, LogEnd, StoreUse};
use cell_types::{
    ArrivedMove, CapacityReport, CellName, Claim, ClusterId, Epoch, Incarnation, KeyRange, Level, Lifecycle, MovePhase,
    MoveStatus, NodeId, RangeLoad, ReplicaCount, ReplicaName, Role, Space, VolumeId,
};

use crate::Recovery;
use crate::restore::Restore;

/// Everything an executor saw in one look. What it could not ask is absent, never guessed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observed {
    /// Every cell that has a record, a volume or a process, and is not forgotten.
    pub cells: BTreeMap<CellName, ObservedCell>,
    /// The number of the next cell's name: above every one that was ever used.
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

    /// Whether this cell has a leader that can do what it is asked.
    pub fn serves(&self, cell: &CellName) -> bool {
        self.cells.get(cell).and_then(ObservedCell::serving_leader).is_some()
    }

    /// Whether the move's range is frozen for a cell that does not serve: then nobody serves that range either.
    pub fn is_stuck(&self, under_way: &MoveStatus) -> bool {
        under_way.phase == MovePhase::HandingOver && !self.serves(&under_way.to)
    }
}

/// One cell, as seen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ObservedCell {
    pub founding: Option<FoundingRecord>,
    /// The founding is known to be committed. Never goes back to false.
    pub founding_confirmed: bool,
    /// The cell is known to have ended. Never goes back to false.
    pub end_confirmed: bool,
    /// Its name was given out, and nothing is on record of it: it was cleared away and something has come back, or the record is lost.
    pub forgotten: bool,
    /// Its last one, if it had any.
    pub recovery: Option<Recovery>,
    /// Every slot that has a process or a volume.
    pub slots: BTreeMap<ReplicaName, Slot>,
}

/// The replica whose volume keeps its cell from taking ranges.
#[derive(Clone, Copy)]
pub(crate) enum Unfit<'a> {
    Full(&'a ReplicaName),
    Deleted(&'a ReplicaName),
}

impl ObservedCell {
    /// The replicas that answered.
    pub fn answers(&self) -> impl Iterator<Item = (&ReplicaName, &ReplicaStatus)> {
        self.slots.iter().filter_map(|(replica, slot)| Some((replica, slot.status.as_ref()?)))
    }

    /// Of two that say they lead, the one with the higher term does; in one term, the one with the higher node id.
    pub fn leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        let leaders = self.answers().filter(|(_, status)| status.role == Role::Leader);
        leaders.max_by_key(|(_, status)| (status.raft_term, status.node))
    }

    /// The leader of a cell that can do what it is asked.
    pub fn serving_leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        self.elected_leader().filter(|(_, status)| status.serving)
    }

    /// The leader, if a majority follows it. It can commit entries even while it serves no clients.
    pub(crate) fn elected_leader(&self) -> Option<(&ReplicaName, &ReplicaStatus)> {
        // A voter of a later term may follow another one, which does not answer.
        self.leader().filter(|(_, leader)| self.most_run(&leader.voters, |voter| voter.raft_term <= leader.raft_term))
    }

    /// A majority of the voters answers: a leader without them goes on calling itself one, and can do nothing.
    pub(crate) fn has_quorum(&self, voters: &BTreeSet<ReplicaName>) -> bool {
        self.most_run(voters, |_| true)
    }

    /// The same, of those for which `counts` holds.
    fn most_run(&self, voters: &BTreeSet<ReplicaName>, counts: impl Fn(&ReplicaStatus) -> bool) -> bool {
        let runs = |replica: &&ReplicaName| {
            let status = self.slots.get(*replica).and_then(|slot| slot.status.as_ref());
            status.is_some_and(|status| status.lifecycle == Lifecycle::Running && counts(status))
        };
        2 * voters.iter().filter(runs).count() > voters.len()
    }

    /// Every slot that has a volume has said what is on it.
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

    /// It is bootstrapped and not decommissioned.
    pub fn is_living(&self) -> bool {
        self.is_founded() && !self.has_ended() && !self.may_have_ended()
    }

    /// Its volume is deleted and goes when its process ends, and without it no majority serves and is whole that would rebuild it.
    pub(crate) fn has_last_volume(&self, replica: &ReplicaName) -> bool {
        let others_serve = self.serving_leader().is_some_and(|(_, leader)| {
            let others =
                self.answers().filter(|(other, status)| *other != replica && status.serving && !status.damaged);
            others.filter(|(other, _)| leader.voters.contains(*other)).count() > leader.voters.len() / 2
        });
        self.is_founded() && self.slots.get(replica).is_some_and(|slot| slot.volume_ending) && !others_serve
    }

    /// The replicas of a living cell whose volume is being deleted and is kept only by their process.
    pub fn deleting_volumes(&self) -> impl Iterator<Item = &ReplicaName> {
        let deleting = self.slots.iter().filter(|(_, slot)| slot.volume_exists && slot.volume_ending && !slot.lost);
        deleting.filter(|_| self.is_living()).map(|(replica, _)| replica)
    }

    /// Why it is to get no ranges, if so.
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

    /// The founding is committed. One replica that has seen the cell alive is enough.
    pub(crate) fn is_founded(&self) -> bool {
        self.founding_confirmed || self.answers().any(|(_, status)| status.has_seen_founding())
    }

    /// One replica that has applied the end is enough.
    pub fn has_ended(&self) -> bool {
        self.end_confirmed || self.answers().any(|(_, status)| status.retired)
    }

    /// It is forgotten, and no replica can tell: one knows of its cell's end only when its peers have confirmed its start.
    pub(crate) fn may_have_ended(&self) -> bool {
        self.forgotten && !self.has_ended() && !self.answers().any(|(_, status)| status.lifecycle == Lifecycle::Running)
    }

    /// Founders are recorded, so the cell exists or will.
    pub(crate) fn has_begun(&self) -> bool {
        self.founding.is_some() || self.is_founded()
    }

    /// It has begun and not ended, and no volume knows of it.
    pub(crate) fn has_lost_all(&self) -> bool {
        self.has_begun() && !self.has_ended() && self.nothing_is_left()
    }

    /// Every volume there is says that it knows nothing of the cell, and none is a founder's.
    pub(crate) fn nothing_is_left(&self) -> bool {
        let founders = self.founding.iter().flat_map(|record| record.founders.values());
        let founders: Vec<&VolumeId> = founders.collect();
        self.slots.values().all(|slot| match &slot.status {
            Some(status) => !status.holds_a_part() && !founders.contains(&&status.volume),
            None => !slot.volume_exists,
        })
    }
}

/// Who founds a cell. Written once, by compare-and-swap, before any founder is told; it lives as long as the volumes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FoundingRecord {
    pub cluster: ClusterId,
    pub cell: CellName,
    pub incarnation: Incarnation,
    pub founders: BTreeMap<ReplicaName, VolumeId>,
    pub voters: ReplicaCount,
    /// What the cell is born with: everything at epoch 1 for the first cell, nothing for a later one.
    pub ranges: Vec<OwnedRange>,
}

/// One slot, as seen.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Slot {
    /// There is a volume, whatever is on it.
    pub volume_exists: bool,
    /// It is deleted, and goes when the process ends, however much later.
    pub volume_ending: bool,
    /// Its volume has been in deletion for a while, and nothing has stopped its process, so the planner has to act.
    pub needs_new_volume: bool,
    /// Nothing can be learned from it: it is only asked for so far, or is deleted and has no process any more.
    pub volume_unreadable: bool,
    pub process: Process,
    /// No machine takes its process: why.
    pub unplaced: Option<String>,
    /// Its process ends again and again: what it said last.
    pub failure: Option<String>,
    /// Another container that keeps clients from the replica, and makes a disruption budget count it as missing.
    pub unready_sidecar: Option<String>,
    /// Its process was asked to end, and may still answer.
    pub ending: bool,
    /// Its process was started by older settings than those wished for now, or from an older image.
    pub outdated: bool,
    /// Its process was started before its cell was recovered, and does not know.
    pub of_earlier_incarnation: bool,
    /// Its volume has been out of reach for so long that it may be given up.
    pub lost: bool,
    /// None: it does not answer.
    pub status: Option<ReplicaStatus>,
}

/// By which epoch a cell owns a range.
pub type OwnedRange = (KeyRange, Epoch);

/// What is known of a slot's process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Process {
    /// None; it may be started.
    #[default]
    Absent,
    /// It ended by itself, and is started again after a while.
    BackingOff,
    Running,
}

/// What a replica says of itself and its cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    pub volume: VolumeId,
    /// None: its cell has never known this volume.
    pub node: Option<NodeId>,
    pub lifecycle: Lifecycle,
    pub role: Role,
    pub raft_term: u64,
    /// The feature level of its cell, as far as it has applied the log.
    pub level: Level,
    /// The highest feature level that its program supports.
    pub level_supported: Level,
    pub voters: BTreeSet<ReplicaName>,
    /// Part of what the founding commits: a replica that knows it has seen its cell founded.
    pub voters_wanted: Option<ReplicaCount>,
    pub ranges: Vec<OwnedRange>,
    /// From the leader: how heavy each of its cell's ranges is.
    pub loads: Vec<RangeLoad>,
    /// From the leader: it has taken over only just now, so the messages and sessions in `loads` may be far too few or too many.
    pub measuring: bool,
    /// Ranges on their way out of its cell. Only the leader knows how far they are.
    pub moves: Vec<MoveStatus>,
    /// From the leader: moves out of its cell that arrived lately.
    pub arrived: Vec<ArrivedMove>,
    /// From the leader: ranges that could not be handed over in time lately.
    pub took_too_long: Vec<KeyRange>,
    /// From the leader: what it has heard of other cells that own some of its ranges by a later epoch.
    pub outranked: Vec<Claim>,
    /// Ranges that other cells are sending here.
    pub receives: Vec<KeyRange>,
    /// The cell has ended: it owns nothing and never will again.
    pub retired: bool,
    /// It takes clients, and has caught up with its cell since it started.
    pub serving: bool,
    /// It knows no key of the identity provider: only who resumes gets in there.
    pub lacks_token_keys: bool,
    /// Its scrub has found damage in its state, and it stays only because its cell cannot spare it yet.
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
    /// It has applied the founding, so the founding is committed.
    pub(crate) fn has_seen_founding(&self) -> bool {
        self.voters_wanted.is_some()
    }

    /// Its volume holds a part in the cell: more than an empty volume that only looks for one.
    pub(crate) fn holds_a_part(&self) -> bool {
        self.node.is_some() || matches!(self.lifecycle, Lifecycle::Running | Lifecycle::Founding)
    }
}
