//! A compact encoding of the bootstrap records of thousands of cells. The cluster state must change atomically, so it
//! stays in one ConfigMap, which Kubernetes limits to 1 MiB.

use std::collections::BTreeMap;

use cell_types::{CellName, ClusterId, Incarnation, ReplicaCount, ReplicaName, VolumeId};
use operator_adapter::number_of;
use operator_plan::FoundingRecord;
use serde::{Deserialize, Serialize};

use super::record::Record;

/// Up to this many cells, the records are stored as readable text.
pub(crate) const IN_WORDS_MAX: usize = 1_000;

/// The packed form of a typical cell: one that was bootstrapped without ranges, by replicas with the usual names.
#[derive(Serialize, Deserialize)]
struct Packed {
    number: u32,
    known: bool,
    founded: bool,
    ended: bool,
    /// The volumes of the initial members, in order.
    volumes: Vec<[u8; 16]>,
}

/// Removes the packable cells from the cluster state, and returns the cluster ID and the bytes. None if there are few
/// cells.
pub(crate) fn pack(record: &mut Record) -> Option<(ClusterId, Vec<u8>)> {
    let cluster = record.founders.values().next()?.cluster.clone();
    if record.founders.len() <= IN_WORDS_MAX {
        return None;
    }
    let founders = std::mem::take(&mut record.founders);
    let mut all = Vec::with_capacity(founders.len());
    for (cell, founding) in founders {
        let volumes: Vec<VolumeId> = founding.founders.values().copied().collect();
        // Only a record that unpacks to exactly the same value is packed.
        match number_of(&cell).filter(|number| founded_by(&cluster, *number, &volumes).as_ref() == Some(&founding)) {
            None => drop(record.founders.insert(cell, founding)),
            Some(number) => all.push(Packed {
                number,
                known: record.known.remove(&cell),
                founded: record.founded.remove(&cell),
                ended: record.ended.remove(&cell),
                volumes: volumes.iter().map(|volume| volume.get().to_be_bytes()).collect(),
            }),
        }
    }
    Some((cluster, postcard::to_stdvec(&all).expect("numbers and bytes can be written")))
}

/// Restores the cells that [`pack`] has removed. The error is a readable message.
pub(crate) fn unpack(record: &mut Record, cluster: &ClusterId, bytes: &[u8]) -> Result<(), String> {
    let (all, rest): (Vec<Packed>, _) = postcard::take_from_bytes(bytes).map_err(|error| error.to_string())?;
    if !rest.is_empty() {
        return Err(format!("{} unexpected trailing bytes", rest.len()));
    }
    for Packed { number, known, founded, ended, volumes } in all {
        let volumes: Vec<VolumeId> =
            volumes.into_iter().map(|bytes| VolumeId::new(u128::from_be_bytes(bytes))).collect();
        let founding = founded_by(cluster, number, &volumes)
            .ok_or_else(|| format!("c{number} cannot have {} initial members", volumes.len()))?;
        let cell = &founding.cell;
        let marks = [(known, &mut record.known), (founded, &mut record.founded), (ended, &mut record.ended)];
        marks.into_iter().filter(|(is_so, _)| *is_so).for_each(|(_, cells)| cells.extend([cell.clone()]));
        if let Some(twice) = record.founders.insert(cell.clone(), founding) {
            return Err(format!("duplicate entry for {}", twice.cell));
        }
    }
    Ok(())
}

/// The bootstrap record of a typical cell. None if no cell can have this many replicas.
fn founded_by(cluster: &ClusterId, number: u32, volumes: &[VolumeId]) -> Option<FoundingRecord> {
    let cell: CellName = format!("c{number}").parse().expect("a letter and digits are a valid name");
    let voters = ReplicaCount::try_from(u32::try_from(volumes.len()).ok()?).ok()?;
    let founders: BTreeMap<ReplicaName, VolumeId> =
        (0..).zip(volumes).map(|(ordinal, volume)| (ReplicaName::in_cell(&cell, ordinal), *volume)).collect();
    let (cluster, incarnation, ranges) = (cluster.clone(), Incarnation::FIRST, Vec::new());
    Some(FoundingRecord { cluster, cell, incarnation, founders, voters, ranges })
}
