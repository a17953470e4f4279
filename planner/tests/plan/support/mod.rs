//! Shared fixtures: short constructors for desired and observed states.

pub(crate) mod cluster;
pub(crate) mod example;
pub(crate) mod restoring;
pub(crate) mod users;

use cell_types::{
    Epoch, Incarnation, KeyRange, Level, Lifecycle, NodeId, ReplicaCount, ReplicaName, ReplicaStatus, Role, VolumeId,
};
use planner::{Action, BootstrapRecord, Desired, Limits, Observed, ObservedCell, Process, Slot, Tokens, plan};

pub(crate) fn count(replicas: u32) -> ReplicaCount {
    replicas.try_into().unwrap()
}

pub(crate) fn desired(replicas: u32) -> Desired {
    Desired::new("local".parse().unwrap(), 1, count(replicas), Tokens::default(), Limits::default()).unwrap()
}

pub(crate) fn replica(ordinal: u32) -> ReplicaName {
    ReplicaName::in_cell(&"c0".parse().unwrap(), ordinal)
}

/// The volume that each slot gets first.
pub(crate) fn volume(ordinal: u32) -> VolumeId {
    VolumeId::new(u128::from(ordinal) + 100)
}

pub(crate) fn record(replicas: u32) -> BootstrapRecord {
    BootstrapRecord {
        cluster: "local".parse().unwrap(),
        cell: "c0".parse().unwrap(),
        incarnation: Incarnation::new(1),
        initial_members: (0..replicas).map(|ordinal| (replica(ordinal), volume(ordinal))).collect(),
        voters: count(replicas),
        ranges: vec![(KeyRange::ALL, Epoch::new(1))],
    }
}

pub(crate) fn status(ordinal: u32, lifecycle: Lifecycle) -> ReplicaStatus {
    ReplicaStatus {
        volume: volume(ordinal),
        node: (lifecycle == Lifecycle::Running).then(|| NodeId::new(u64::from(ordinal) + 1)),
        lifecycle,
        role: Role::Follower,
        raft_term: 1,
        level: Level::NEWEST,
        level_supported: Level::NEWEST,
        ..crate::support::example::blank()
    }
}

/// The observed state of one cell, which a test builds step by step.
#[derive(Clone, Default)]
pub(crate) struct CellFixture(pub(crate) ObservedCell);

impl CellFixture {
    /// A cell in which nothing has been started yet.
    pub(crate) fn nothing() -> Self {
        Self::default()
    }

    /// All processes respond, on empty volumes.
    pub(crate) fn empty(replicas: u32) -> Self {
        (0..replicas).fold(Self::default(), |state, ordinal| state.answering(ordinal, Lifecycle::Empty))
    }

    /// A bootstrapped, serving cell that slot 0 leads.
    pub(crate) fn serving(replicas: u32) -> Self {
        let state = (0..replicas).fold(Self::default(), |state, ordinal| state.answering(ordinal, Lifecycle::Running));
        let mut state = state.recorded(replicas).led(0, 0..replicas, replicas);
        state.0.bootstrap_confirmed = true;
        state
    }

    pub(crate) fn answering(mut self, ordinal: u32, lifecycle: Lifecycle) -> Self {
        let slot = Slot {
            volume_exists: true,
            process: Process::Running,
            status: Some(status(ordinal, lifecycle)),
            ..Slot::default()
        };
        self.0.slots.insert(replica(ordinal), slot);
        self
    }

    pub(crate) fn unresponsive(mut self, ordinal: u32) -> Self {
        let slot = Slot { volume_exists: true, process: Process::Running, status: None, ..Slot::default() };
        self.0.slots.insert(replica(ordinal), slot);
        self
    }

    pub(crate) fn stopped(mut self, ordinal: u32) -> Self {
        let slot = Slot { volume_exists: true, process: Process::Absent, status: None, ..Slot::default() };
        self.0.slots.insert(replica(ordinal), slot);
        self
    }

    pub(crate) fn backing_off(mut self, ordinal: u32) -> Self {
        let slot = Slot { volume_exists: true, process: Process::BackingOff, status: None, ..Slot::default() };
        self.0.slots.insert(replica(ordinal), slot);
        self
    }

    /// The slot responds, on a volume that is not its first.
    pub(crate) fn wiped(mut self, ordinal: u32, lifecycle: Lifecycle) -> Self {
        self = self.answering(ordinal, lifecycle);
        self.status(ordinal).volume = VolumeId::new(u128::from(ordinal) + 900);
        self
    }

    pub(crate) fn recorded(mut self, replicas: u32) -> Self {
        self.0.bootstrap = Some(record(replicas));
        self
    }

    pub(crate) fn confirmed(mut self) -> Self {
        self.0.bootstrap_confirmed = true;
        self
    }

    /// Makes the slot the leader, with voters that every member agrees on.
    pub(crate) fn led(mut self, ordinal: u32, voters: impl IntoIterator<Item = u32>, desired_count: u32) -> Self {
        let voters: std::collections::BTreeSet<_> = voters.into_iter().map(replica).collect();
        for slot in self.0.slots.values_mut() {
            if let Some(status) = slot.status.as_mut().filter(|status| status.lifecycle == Lifecycle::Running) {
                status.voters = voters.clone();
                status.desired_voters = Some(count(desired_count));
                (status.role, status.serving) = (Role::Follower, true);
            }
        }
        let status = self.status(ordinal);
        status.role = Role::Leader;
        status.serving = true;
        status.ranges = vec![(KeyRange::ALL, Epoch::new(1))];
        self
    }

    pub(crate) fn status(&mut self, ordinal: u32) -> &mut ReplicaStatus {
        self.0.slots.get_mut(&replica(ordinal)).unwrap().status.as_mut().unwrap()
    }

    pub(crate) fn observed(&self) -> Observed {
        Observed { cells: [("c0".parse().unwrap(), self.0.clone())].into(), next_cell: 1, ..Observed::default() }
    }

    /// The plan's verbs as text.
    pub(crate) fn planned(&self, replicas: u32) -> Vec<String> {
        self.actions(replicas).iter().map(|action| action.verb.to_string()).collect()
    }

    pub(crate) fn actions(&self, replicas: u32) -> Vec<Action> {
        plan(&desired(replicas), &self.observed())
    }
}

pub(crate) const FULL: cell_types::Space = cell_types::Space { used_bytes: 100 << 30, size_bytes: 100 << 30 };
