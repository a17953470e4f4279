//! A cell's write-once bootstrap record, and the marker files for a committed bootstrap and for a decommissioned cell.

use cell_types::CellName;
use operator_adapter::WrittenFounding;
use operator_plan::FoundingRecord;

use super::data_dir::DataDir;
use super::file;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error("the bootstrap record of {cell} is corrupt: {why}")]
    Damaged { cell: CellName, why: String },
}

/// Returns `None` if the cell's initial members were never recorded.
pub(crate) fn read(dir: &DataDir, cell: &CellName) -> Result<Option<FoundingRecord>, Error> {
    let written: Option<WrittenFounding> = file::read_json(&dir.founding(cell))?;
    let damaged = |why: String| Error::Damaged { cell: cell.clone(), why };
    let record = written.map(FoundingRecord::try_from).transpose().map_err(damaged)?;
    match record {
        Some(record) if record.cell != *cell => Err(damaged(format!("it belongs to cell {}", record.cell))),
        record => Ok(record),
    }
}

/// Returns false if a record already exists. That record is kept.
pub(crate) fn record(dir: &DataDir, record: &FoundingRecord) -> Result<bool, Error> {
    Ok(file::write_json_once(&dir.founding(&record.cell), &WrittenFounding::from(record))?)
}

pub(crate) fn is_confirmed(dir: &DataDir, cell: &CellName) -> bool {
    dir.founded(cell).exists()
}

pub(crate) fn confirm(dir: &DataDir, cell: &CellName) -> Result<(), Error> {
    file::write_once(&dir.founded(cell), b"")?;
    Ok(())
}

pub(crate) fn is_ended(dir: &DataDir, cell: &CellName) -> bool {
    dir.ended(cell).exists()
}

pub(crate) fn confirm_end(dir: &DataDir, cell: &CellName) -> Result<(), Error> {
    file::write_once(&dir.ended(cell), b"")?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use cell_types::{Epoch, Incarnation, KeyRange, ReplicaCount, VolumeId};

    use super::*;

    fn example(volume: u128) -> FoundingRecord {
        FoundingRecord {
            cluster: "local".parse().unwrap(),
            cell: "c0".parse().unwrap(),
            incarnation: Incarnation::new(1),
            founders: BTreeMap::from([("c0-0".parse().unwrap(), VolumeId::new(volume))]),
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
    fn a_founding_is_confirmed_once_and_stays_so() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        let cell: CellName = "c0".parse().unwrap();
        assert!(!is_confirmed(&dir, &cell));
        confirm(&dir, &cell).unwrap();
        confirm(&dir, &cell).unwrap();
        assert!(is_confirmed(&dir, &cell));
    }

    #[test]
    fn a_damaged_record_is_never_taken_for_none() {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        std::fs::write(dir.founding(&"c0".parse().unwrap()), "{").unwrap();
        assert!(read(&dir, &"c0".parse().unwrap()).is_err());
    }
}
