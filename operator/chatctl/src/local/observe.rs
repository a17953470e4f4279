//! Builds the planner's observation of the local cluster.

use std::collections::{BTreeMap, BTreeSet};

use cell_admin::Status;
use cell_types::{CellName, ReplicaName};
use operator_adapter::Look;
use operator_plan::{Observed, Process};

use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::{file, founding};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error(transparent)]
    Founding(#[from] founding::Error),
}

/// Combines the contents of the data directory, the process states and the replicas' statuses. `processes` lists every
/// slot that has an address, and `next_cell` is the next unused cell number.
pub(crate) fn look(
    dir: &DataDir,
    next_cell: u32,
    processes: &BTreeMap<ReplicaName, Process>,
    statuses: &BTreeMap<ReplicaName, Status>,
) -> Result<Look, Error> {
    let volumes: BTreeSet<ReplicaName> = dir.volumes()?.into_iter().collect();
    let mut founders = BTreeMap::new();
    for cell in dir.recorded_cells()? {
        founders.extend(founding::read(dir, &cell)?.map(|record| (cell, record)));
    }
    let cells: BTreeSet<CellName> = volumes.iter().chain(processes.keys()).filter_map(ReplicaName::cell).collect();
    let cells = || cells.iter().chain(founders.keys());
    let founded = cells().filter(|cell| founding::is_confirmed(dir, cell)).cloned().collect();
    let ended = cells().filter(|cell| founding::is_ended(dir, cell)).cloned().collect();
    let (processes, statuses) = (processes.clone(), statuses.clone());
    Ok(Look { volumes, processes, statuses, founders, founded, ended, next_cell, ..Look::default() })
}

/// Completes an observation with the restore and recovery records.
pub(crate) fn with_records(look: Look, cluster: &ClusterFile) -> Observed {
    Look { recoveries: cluster.recoveries.clone(), restore: cluster.restore.clone(), ..look }.into()
}

#[cfg(test)]
mod tests {
    use cell_types::{Incarnation, ReplicaCount};
    use operator_plan::FoundingRecord;

    use super::*;

    #[test]
    fn the_folder_tells_of_volumes_records_and_marks() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        std::fs::create_dir(dir.root().join("c1-0")).unwrap();
        std::fs::write(dir.root().join("c1-0").join("state"), "x").unwrap();
        let record = FoundingRecord {
            cluster: "local".parse().unwrap(),
            cell: "c4".parse().unwrap(),
            incarnation: Incarnation::new(1),
            founders: BTreeMap::new(),
            voters: ReplicaCount::One,
            ranges: Vec::new(),
        };
        founding::record(&dir, &record).unwrap();
        founding::confirm(&dir, &record.cell).unwrap();
        let processes = BTreeMap::from([("c0-0".parse().unwrap(), Process::Absent)]);
        let observed = Observed::from(look(&dir, 0, &processes, &BTreeMap::new()).unwrap());
        let cells: Vec<_> =
            observed.cells.iter().map(|(cell, seen)| (cell.as_str(), seen.founding_confirmed)).collect();
        assert_eq!(cells, [("c0", false), ("c1", false), ("c4", true)]);
        assert_eq!(observed.cells[&record.cell].founding, Some(record));
    }
}
