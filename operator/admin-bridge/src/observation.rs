//! One observation of a cluster, and its conversion into the planner's observed state, grouped by cell.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, Incarnation, ReplicaName, ReplicaStatus, Role};
use planner::restore::Restore;
use planner::{BootstrapRecord, Observed, ObservedCell, Process, Recovery, Slot};

use crate::number_after;

/// A follower that lacks more entries of its leader's last checkpoint is far behind. It is not 0, because the two
/// respond at different times.
const BEHIND_ENTRIES_MAX: u64 = 1_000;

/// The raw facts that an executor has observed. Anything that could not be queried is absent.
#[derive(Debug, Clone, Default)]
pub struct Observation {
    /// The slots that have a volume, whatever it contains.
    pub volumes: BTreeSet<ReplicaName>,
    /// Slots whose volume is being deleted, and disappears when their process exits.
    pub volumes_deleting: BTreeSet<ReplicaName>,
    /// Slots whose volume has been in deletion for a while, and whose process nothing has stopped.
    pub need_new_volumes: BTreeSet<ReplicaName>,
    /// Slots whose volume is not provisioned yet, or is being deleted and has no process.
    pub volumes_unreadable: BTreeSet<ReplicaName>,
    /// Every slot that has a process or can have one.
    pub processes: BTreeMap<ReplicaName, Process>,
    /// Slots whose process cannot be scheduled, with the reason.
    pub unschedulable: BTreeMap<ReplicaName, String>,
    /// Slots whose process keeps exiting, with its last error.
    pub failures: BTreeMap<ReplicaName, String>,
    /// Slots with another container that is not ready, and its name.
    pub unready_sidecars: BTreeMap<ReplicaName, String>,
    /// Slots whose process was asked to terminate, and may still respond.
    pub terminating: BTreeSet<ReplicaName>,
    /// Slots whose process was started with outdated settings or an outdated image.
    pub outdated: BTreeSet<ReplicaName>,
    /// The incarnation that each process was started with, for slots in which a restart would apply the recorded one.
    pub started_as: BTreeMap<ReplicaName, Incarnation>,
    /// Slots whose volume has been unreachable for so long that it may be abandoned.
    pub lost: BTreeSet<ReplicaName>,
    /// The statuses of the replicas that responded.
    pub statuses: BTreeMap<ReplicaName, ReplicaStatus>,
    /// The stored bootstrap record of each cell.
    pub bootstrap_records: BTreeMap<CellName, BootstrapRecord>,
    /// Cells whose bootstrap is known to be committed.
    pub bootstrapped: BTreeSet<CellName>,
    /// Cells that are known to be decommissioned.
    pub decommissioned: BTreeSet<CellName>,
    /// The last recovery of each cell that had one.
    pub recoveries: BTreeMap<CellName, Recovery>,
    /// The record of the latest restore.
    pub restore: Option<Restore>,
    /// A number that no cell has had, according to the executor's stored state.
    pub next_cell: u32,
}

impl From<Observation> for Observed {
    fn from(mut observation: Observation) -> Self {
        flag_lagging_followers(&mut observation.statuses);
        // Any trace of a cell makes it known: a process slot, a volume, or its bootstrap record.
        let slots: BTreeSet<&ReplicaName> = observation.volumes.iter().chain(observation.processes.keys()).collect();
        let mut cells: BTreeMap<CellName, ObservedCell> = BTreeMap::new();
        for replica in slots {
            let Some(cell) = replica.cell() else { continue };
            let incarnation = Recovery::incarnation_after(observation.recoveries.get(&cell));
            let slot = Slot {
                volume_exists: observation.volumes.contains(replica),
                volume_deleting: observation.volumes_deleting.contains(replica),
                needs_new_volume: observation.need_new_volumes.contains(replica),
                volume_unreadable: observation.volumes_unreadable.contains(replica),
                process: observation.processes.get(replica).copied().unwrap_or_default(),
                unschedulable: observation.unschedulable.remove(replica),
                failure: observation.failures.remove(replica),
                unready_sidecar: observation.unready_sidecars.remove(replica),
                terminating: observation.terminating.contains(replica),
                outdated: observation.outdated.contains(replica),
                of_earlier_incarnation: observation
                    .started_as
                    .get(replica)
                    .is_some_and(|started_with| *started_with < incarnation),
                lost: observation.lost.contains(replica),
                status: observation
                    .statuses
                    .remove(replica)
                    .map(|status| ReplicaStatus { serving: status.serving && !status.catching_up, ..status }),
            };
            cells.entry(cell).or_default().slots.insert(replica.clone(), slot);
        }
        for (cell, record) in observation.bootstrap_records {
            cells.entry(cell).or_default().bootstrap = Some(record);
        }
        // The cells of a restored cluster exist only in the order at first.
        for cell in
            observation.restore.iter().filter(|restore| restore.is_open()).flat_map(|restore| restore.loaders.keys())
        {
            cells.entry(cell.clone()).or_default();
        }
        for (cell, state) in &mut cells {
            state.bootstrap_confirmed = observation.bootstrapped.contains(cell);
            state.decommission_confirmed = observation.decommissioned.contains(cell);
            state.recovery = observation.recoveries.remove(cell);
        }
        let next_cell = observation.next_cell.max(number_after(cells.keys()));
        Self { cells, next_cell, is_finalize_deferred: false, restore: observation.restore }
    }
}

/// A follower that was cut off for long and waits for a snapshot does not know that it is behind, and its vote commits
/// nothing.
fn flag_lagging_followers(statuses: &mut BTreeMap<ReplicaName, ReplicaStatus>) {
    let leaders = statuses.values().filter(|status| status.role == Role::Leader);
    let durable: BTreeMap<_, _> = leaders.map(|leader| (leader.replica.clone(), leader.durable_index)).collect();
    for status in statuses.values_mut() {
        let leader_index = status.leader.as_ref().and_then(|leader| durable.get(leader));
        status.catching_up |=
            leader_index.is_some_and(|index| index.saturating_sub(status.log_index) > BEHIND_ENTRIES_MAX);
    }
}

#[cfg(test)]
mod tests {
    use cell_types::ReplicaCount;

    use super::*;

    #[test]
    fn any_trace_of_a_cell_makes_it_known() {
        let cell: CellName = "c4".parse().unwrap();
        let record = BootstrapRecord {
            cluster: "local".parse().unwrap(),
            cell: cell.clone(),
            incarnation: Incarnation::new(1),
            initial_members: BTreeMap::new(),
            voters: ReplicaCount::One,
            ranges: Vec::new(),
        };
        let observation = Observation {
            volumes: ["c1-0".parse().unwrap()].into(),
            processes: BTreeMap::from([("c0-0".parse().unwrap(), Process::Absent)]),
            bootstrap_records: BTreeMap::from([(cell.clone(), record)]),
            // Only this flag is left of a cell that was being forgotten.
            bootstrapped: [cell, "c7".parse().unwrap()].into(),
            ..Observation::default()
        };
        let observed = Observed::from(observation.clone());
        let cells: Vec<_> =
            observed.cells.iter().map(|(cell, state)| (cell.as_str(), state.bootstrap_confirmed)).collect();
        assert_eq!((cells, observed.next_cell), (vec![("c0", false), ("c1", false), ("c4", true)], 5));
        assert_eq!(Observed::from(Observation { next_cell: 9, ..observation }).next_cell, 9);
    }

    #[test]
    fn a_process_is_stale_if_it_was_started_before_the_recorded_incarnation() {
        let [old, new, unsure, other] =
            ["c0-0", "c0-1", "c0-2", "c1-0"].map(|name| name.parse::<ReplicaName>().unwrap());
        let (first, second) = (Incarnation::new(1), Incarnation::new(2));
        let recovery = Recovery {
            incarnation: second,
            from: cell_types::VolumeId::new(7),
            leader: Some(old.clone()),
            claims: Vec::new(),
            without: Vec::new(),
        };
        let observed = Observed::from(Observation {
            volumes: [old.clone(), new.clone(), unsure, other.clone()].into(),
            started_as: [(old.clone(), first), (new, second), (other, first)].into(),
            recoveries: [("c0".parse().unwrap(), recovery)].into(),
            ..Observation::default()
        });
        let slots = observed.cells.values().flat_map(|state| &state.slots);
        let stale: Vec<_> = slots.filter(|(_, slot)| slot.of_earlier_incarnation).map(|(name, _)| name).collect();
        let leaders: Vec<_> = observed.cells.values().map(|state| state.recovery.as_ref()?.leader.as_ref()).collect();
        assert_eq!((stale, leaders), (vec![&old], vec![Some(&old), None]));
    }
}
