//! Short constructors for the observed state of cells that own ranges.

use std::collections::BTreeMap;

use cell_types::{
    CellName, Epoch, KeyRange, Level, Lifecycle, MovePhase, MoveStatus, NodeId, ReplicaCount, ReplicaName,
    ReplicaStatus, Role, VolumeId,
};
use planner::{Observed, ObservedCell, Process, Slot};

pub(crate) fn range(text: &str) -> KeyRange {
    text.parse().unwrap()
}

pub(crate) fn cell(name: &str) -> CellName {
    name.parse().unwrap()
}

/// A leader that serves these ranges at epoch 1.
pub(crate) fn leader(replica: &ReplicaName, ranges: &[&str]) -> ReplicaStatus {
    ReplicaStatus {
        volume: VolumeId::new(1),
        node: Some(NodeId::new(1)),
        lifecycle: Lifecycle::Running,
        role: Role::Leader,
        raft_term: 1,
        level: Level::NEWEST,
        level_supported: Level::NEWEST,
        voters: [replica.clone()].into(),
        desired_voters: Some(ReplicaCount::One),
        ranges: ranges.iter().map(|text| (range(text), Epoch::new(1))).collect(),
        serving: true,
        ..blank()
    }
}

/// Cells of one replica each, from their names and ranges.
pub(crate) fn observed(cells: &[(&str, &[&str])]) -> Observed {
    let state = |(name, ranges): &(&str, &[&str])| {
        let replica = ReplicaName::in_cell(&cell(name), 0);
        let status = Some(leader(&replica, ranges));
        let slots = BTreeMap::from([(
            replica,
            Slot { volume_exists: true, process: Process::Running, status, ..Slot::default() },
        )]);
        (cell(name), ObservedCell { bootstrap_confirmed: true, slots, ..Default::default() })
    };
    Observed {
        cells: cells.iter().map(state).collect(),
        next_cell: u32::try_from(cells.len()).unwrap(),
        ..Observed::default()
    }
}

/// The status of a cell's only replica, for a test to change.
pub(crate) fn status<'a>(observed: &'a mut Observed, name: &str) -> &'a mut ReplicaStatus {
    let state = observed.cells.get_mut(&cell(name)).unwrap();
    state.slots.values_mut().next().unwrap().status.as_mut().unwrap()
}

pub(crate) fn in_flight(text: &str, to: &str, phase: MovePhase, permille: u32) -> MoveStatus {
    MoveStatus { range: range(text), to: cell(to), phase, permille }
}

/// The planner reads neither the identity nor the name in a status.
pub(crate) fn blank() -> ReplicaStatus {
    ReplicaStatus::new(
        cell_types::CellIdentity {
            cluster: "chat".parse().unwrap(),
            cell: "c0".parse().unwrap(),
            incarnation: cell_types::Incarnation::FIRST,
        },
        "c0-0".parse().unwrap(),
    )
}
