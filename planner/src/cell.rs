//! One cell's desired and observed state, with the queries that several rules share.

use std::collections::BTreeSet;

use cell_types::{CellName, Lifecycle, ReplicaCount, ReplicaName, ReplicaStatus};

use crate::{Desired, ObservedCell, Process, Slot};

/// A slot that was not observed.
const NO_SLOT: Slot = Slot {
    volume_exists: false,
    volume_deleting: false,
    needs_new_volume: false,
    volume_unreadable: false,
    process: Process::Absent,
    unschedulable: None,
    failure: None,
    unready_sidecar: None,
    terminating: false,
    outdated: false,
    of_earlier_incarnation: false,
    lost: false,
    status: None,
};

/// The planner's intent for a cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The cell should own ranges.
    Serving,
    /// An administrator has taken the cell offline, so it should own nothing for now.
    Offline,
    /// The cell is surplus, or its only volume is being deleted. It is drained and then decommissioned.
    Leaving,
    /// The cell is decommissioned, or was never bootstrapped and is not needed. Its remains are cleaned up.
    Obsolete,
}

pub(crate) struct Cell<'a> {
    pub(crate) desired: &'a Desired,
    pub(crate) name: CellName,
    pub(crate) observed: &'a ObservedCell,
    pub(crate) purpose: Purpose,
    /// Some cell of this cluster is recorded, so the key space is already assigned.
    pub(crate) cluster_is_created: bool,
}

impl<'a> Cell<'a> {
    /// The slots of a cell of this size.
    pub(crate) fn slots_of(&self, count: ReplicaCount) -> BTreeSet<ReplicaName> {
        (0..count.get()).map(|ordinal| ReplicaName::in_cell(&self.name, ordinal)).collect()
    }

    pub(crate) fn slot(&self, replica: &ReplicaName) -> &'a Slot {
        self.observed.slots.get(replica).unwrap_or(&NO_SLOT)
    }

    pub(crate) fn status(&self, replica: &ReplicaName) -> Option<&'a ReplicaStatus> {
        self.slot(replica).status.as_ref()
    }

    pub(crate) fn statuses(&self) -> impl Iterator<Item = (&'a ReplicaName, &'a ReplicaStatus)> {
        self.observed.statuses()
    }

    pub(crate) fn leader(&self) -> Option<(&'a ReplicaName, &'a ReplicaStatus)> {
        self.observed.leader()
    }

    /// The leader, if it has a quorum and serves requests.
    pub(crate) fn serving_leader(&self) -> Option<(&'a ReplicaName, &'a ReplicaStatus)> {
        self.observed.serving_leader()
    }

    /// Whether the cell should serve but has no serving leader, so that its load is unknown.
    pub(crate) fn is_unresponsive(&self) -> bool {
        self.purpose == Purpose::Serving && self.serving_leader().is_none()
    }

    /// Whether the cell is bootstrapped, is not obsolete, and has no serving leader.
    pub(crate) fn is_down(&self) -> bool {
        self.purpose != Purpose::Obsolete && self.is_bootstrapped() && self.serving_leader().is_none()
    }

    pub(crate) fn runs(&self, replica: &ReplicaName) -> bool {
        self.status(replica).is_some_and(|status| status.lifecycle == Lifecycle::Running)
    }

    /// Whether the replica's volume may be abandoned, and the replica is not running.
    pub(crate) fn is_lost(&self, replica: &ReplicaName) -> bool {
        self.slot(replica).lost && !self.runs(replica)
    }

    /// Whether the replica's volume may be abandoned, and the replica does not even respond.
    pub(crate) fn is_unreachable(&self, replica: &ReplicaName) -> bool {
        self.slot(replica).lost && self.status(replica).is_none()
    }

    /// Whether the leader lists the replica as a voter.
    pub(crate) fn votes(&self, replica: &ReplicaName) -> bool {
        self.leader().is_some_and(|(_, leader)| leader.voters.contains(replica))
    }

    /// Whether the replica runs, has caught up with a leader, and accepts clients.
    pub(crate) fn serves(&self, replica: &ReplicaName) -> bool {
        self.runs(replica) && self.status(replica).is_some_and(|status| status.serving)
    }

    /// Whether the bootstrap is committed. The report of one replica is enough.
    pub(crate) fn is_bootstrapped(&self) -> bool {
        self.observed.is_bootstrapped()
    }

    /// The desired slots. A cell that shrinks from five replicas to one first needs three healthy ones.
    pub(crate) fn needed(&self) -> BTreeSet<ReplicaName> {
        let has_five = self.leader().is_some_and(|(_, leader)| leader.desired_voters == Some(ReplicaCount::Five));
        let is_between = has_five && self.desired.replicas == ReplicaCount::One;
        self.slots_of(if is_between { ReplicaCount::Three } else { self.desired.replicas })
    }

    /// The slots that should have a process: the needed ones, awaited initial members, and every volume that the cell
    /// has not released. Existing volumes are always inspected first, even surplus ones, because they may be all that
    /// is left of the cell.
    pub(crate) fn must_run(&self) -> BTreeSet<ReplicaName> {
        let mut slots = self.needed();
        let bootstrap = self.observed.bootstrap.iter().filter(|_| !self.is_bootstrapped());
        slots.extend(bootstrap.flat_map(|record| record.initial_members.keys().cloned()));
        slots.extend(
            self.observed.slots.iter().filter(|(_, slot)| slot.volume_exists).map(|(replica, _)| replica.clone()),
        );
        slots.retain(|replica| !self.has_left(replica));
        slots
    }

    /// Whether the replica is surplus, and the leader reports that it is not a voter and will not become one. Only a
    /// serving leader counts, because the cell may have grown since a leader was deposed.
    pub(crate) fn has_left(&self, replica: &ReplicaName) -> bool {
        let Some((leader, status)) = self.serving_leader() else { return false };
        let beyond = |count: ReplicaCount| !self.slots_of(count).contains(replica);
        beyond(self.desired.replicas)
            && status.desired_voters.is_some_and(beyond)
            && !status.voters.contains(replica)
            && leader != replica
    }
}
