//! A cell's write-once bootstrap record, and the marker files for a committed bootstrap and for a decommissioned cell.

use cell_types::CellName;
use operator_admin_bridge::StoredBootstrap;
use planner::BootstrapRecord;

use super::data_dir::DataDir;
use super::file;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error("the bootstrap record of {cell} is corrupt: {why}")]
    Corrupt { cell: CellName, why: String },
}

/// Returns `None` if the cell's initial members were never recorded.
pub(crate) fn read(dir: &DataDir, cell: &CellName) -> Result<Option<BootstrapRecord>, Error> {
    let written: Option<StoredBootstrap> = file::read_json(&dir.bootstrap_record(cell))?;
    let corrupt = |why: String| Error::Corrupt { cell: cell.clone(), why };
    let record = written.map(BootstrapRecord::try_from).transpose().map_err(corrupt)?;
    match record {
        Some(record) if record.cell != *cell => Err(corrupt(format!("it belongs to cell {}", record.cell))),
        record => Ok(record),
    }
}

/// Returns false if a record already exists. That record is kept.
pub(crate) fn record(dir: &DataDir, record: &BootstrapRecord) -> Result<bool, Error> {
    Ok(file::write_json_once(&dir.bootstrap_record(&record.cell), &StoredBootstrap::from(record))?)
}

pub(crate) fn is_confirmed(dir: &DataDir, cell: &CellName) -> bool {
    dir.bootstrapped_marker(cell).exists()
}

pub(crate) fn confirm(dir: &DataDir, cell: &CellName) -> Result<(), Error> {
    file::write_once(&dir.bootstrapped_marker(cell), b"")?;
    Ok(())
}

pub(crate) fn is_decommissioned(dir: &DataDir, cell: &CellName) -> bool {
    dir.decommissioned_marker(cell).exists()
}

pub(crate) fn confirm_decommission(dir: &DataDir, cell: &CellName) -> Result<(), Error> {
    file::write_once(&dir.decommissioned_marker(cell), b"")?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use cell_types::{Epoch, Incarnation, KeyRange, ReplicaCount, VolumeId};

    use super::*;

    fn example(volume: u128) -> BootstrapRecord {
        BootstrapRecord {
            cluster: "local".parse().unwrap(),
            cell: "c0".parse().unwrap(),
            incarnation: Incarnation::new(1),
            initial_members: BTreeMap::from([("c0-0".parse().unwrap(), VolumeId::new(volume))]),
            voters: ReplicaCount::One,
            ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        }
    }

    #[test]
    fn the_first_record_stays() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let cell: CellName = "c0".parse().unwrap();
        assert_eq!(read(&dir, &cell).unwrap(), None);
        assert!(record(&dir, &example(1)).unwrap());
        assert!(!record(&dir, &example(2)).unwrap());
        assert_eq!(read(&dir, &cell).unwrap(), Some(example(1)));
    }

    #[test]
    fn a_bootstrap_confirmation_is_idempotent() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let cell: CellName = "c0".parse().unwrap();
        assert!(!is_confirmed(&dir, &cell));
        confirm(&dir, &cell).unwrap();
        confirm(&dir, &cell).unwrap();
        assert!(is_confirmed(&dir, &cell));
    }

    #[test]
    fn a_corrupt_record_is_never_treated_as_missing() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        std::fs::write(dir.bootstrap_record(&"c0".parse().unwrap()), "{").unwrap();
        assert!(read(&dir, &"c0".parse().unwrap()).is_err());
    }
}
