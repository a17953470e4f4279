//! The stored form of a cell's bootstrap record, in a file or in a Kubernetes object.

use std::collections::BTreeMap;

use cell_types::{
    CellName, ClusterId, Epoch, Incarnation, KeyRange, PlacementKey, ReplicaCount, ReplicaName, VolumeId,
};
use planner::BootstrapRecord;
use serde::{Deserialize, Serialize};

/// The record as it is stored, in JSON. Release 0.1.0 refuses unknown keys here, so it never gains one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct StoredBootstrap {
    cluster: ClusterId,
    cell: CellName,
    incarnation: Incarnation,
    #[serde(rename = "founders")]
    initial_members: BTreeMap<ReplicaName, VolumeId>,
    voters: ReplicaCount,
    ranges: Vec<StoredRange>,
}

/// The bounds are hexadecimal text, because JSON numbers cannot represent the last one, `10000000000000000`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredRange {
    start: String,
    end: String,
    epoch: u64,
}

impl From<&BootstrapRecord> for StoredBootstrap {
    fn from(record: &BootstrapRecord) -> Self {
        let range = |(range, epoch): &(KeyRange, Epoch)| StoredRange {
            start: range.start().to_string(),
            end: format!("{:016x}", range.end()),
            epoch: epoch.get(),
        };
        Self {
            cluster: record.cluster.clone(),
            cell: record.cell.clone(),
            incarnation: record.incarnation,
            initial_members: record.initial_members.clone(),
            voters: record.voters,
            ranges: record.ranges.iter().map(range).collect(),
        }
    }
}

/// The error is a readable message.
impl TryFrom<StoredBootstrap> for BootstrapRecord {
    type Error = String;

    fn try_from(stored: StoredBootstrap) -> Result<Self, String> {
        let range = |range: StoredRange| {
            let start: PlacementKey = range.start.parse().map_err(|error: cell_types::Error| error.to_string())?;
            let end = u128::from_str_radix(&range.end, 16).map_err(|error| error.to_string())?;
            let keys = KeyRange::new(start, end).map_err(|error| error.to_string())?;
            Ok((keys, Epoch::new(range.epoch)))
        };
        Ok(Self {
            cluster: stored.cluster,
            cell: stored.cell,
            incarnation: stored.incarnation,
            initial_members: stored.initial_members,
            voters: stored.voters,
            ranges: stored.ranges.into_iter().map(range).collect::<Result<_, String>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_round_trips() {
        let record = BootstrapRecord {
            cluster: "local".parse().unwrap(),
            cell: "c0".parse().unwrap(),
            incarnation: Incarnation::new(1),
            initial_members: BTreeMap::from([("c0-0".parse().unwrap(), VolumeId::new(7))]),
            voters: ReplicaCount::One,
            ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        };
        assert_eq!(BootstrapRecord::try_from(StoredBootstrap::from(&record)), Ok(record));
    }
}
