//! Builds the planner's observation of the local cluster.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, ReplicaName, ReplicaStatus};
use operator_admin_bridge::Observation;
use planner::{Observed, Process};

use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::{bootstrap, file};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error(transparent)]
    Bootstrap(#[from] bootstrap::Error),
}

/// Combines the contents of the data directory, the process states and the replicas' statuses. `processes` lists every
/// slot that has an address, and `next_cell` is the next unused cell number.
pub(crate) fn collect(
    dir: &DataDir,
    next_cell: u32,
    processes: &BTreeMap<ReplicaName, Process>,
    statuses: &BTreeMap<ReplicaName, ReplicaStatus>,
) -> Result<Observation, Error> {
    let volumes: BTreeSet<ReplicaName> = dir.volumes()?.into_iter().collect();
    let mut records = BTreeMap::new();
    for cell in dir.recorded_cells()? {
        records.extend(bootstrap::read(dir, &cell)?.map(|record| (cell, record)));
    }
    let cells: BTreeSet<CellName> = volumes.iter().chain(processes.keys()).filter_map(ReplicaName::cell).collect();
    let cells = || cells.iter().chain(records.keys());
    let bootstrapped = cells().filter(|cell| bootstrap::is_confirmed(dir, cell)).cloned().collect();
    let decommissioned = cells().filter(|cell| bootstrap::is_decommissioned(dir, cell)).cloned().collect();
    let (processes, statuses) = (processes.clone(), statuses.clone());
    Ok(Observation {
        volumes,
        processes,
        statuses,
        bootstrap_records: records,
        bootstrapped,
        decommissioned,
        next_cell,
        ..Observation::default()
    })
}

/// Completes an observation with the restore and recovery records.
pub(crate) fn with_records(observation: Observation, cluster: &ClusterFile) -> Observed {
    Observation { recoveries: cluster.recoveries.clone(), restore: cluster.restore.clone(), ..observation }.into()
}

#[cfg(test)]
mod tests {
    use cell_types::{Incarnation, ReplicaCount};
    use planner::BootstrapRecord;

    use super::*;

    #[test]
    fn volumes_records_and_markers_are_read_from_the_data_directory() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        std::fs::create_dir(dir.root().join("c1-0")).unwrap();
        std::fs::write(dir.root().join("c1-0").join("state"), "x").unwrap();
        let record = BootstrapRecord {
            cluster: "local".parse().unwrap(),
            cell: "c4".parse().unwrap(),
            incarnation: Incarnation::new(1),
            initial_members: BTreeMap::new(),
            voters: ReplicaCount::One,
            ranges: Vec::new(),
        };
        bootstrap::record(&dir, &record).unwrap();
        bootstrap::confirm(&dir, &record.cell).unwrap();
        let processes = BTreeMap::from([("c0-0".parse().unwrap(), Process::Absent)]);
        let observed = Observed::from(collect(&dir, 0, &processes, &BTreeMap::new()).unwrap());
        let cells: Vec<_> = observed
            .cells
            .iter()
            .map(|(cell, observed_cell)| (cell.as_str(), observed_cell.bootstrap_confirmed))
            .collect();
        assert_eq!(cells, [("c0", false), ("c1", false), ("c4", true)]);
        assert_eq!(observed.cells[&record.cell].bootstrap, Some(record));
    }
}
