//! A compact encoding of the bootstrap records of thousands of cells. The cluster state must change atomically, so it
//! stays in one ConfigMap, which Kubernetes limits to 1 MiB.

use std::collections::BTreeMap;

use cell_types::{CellName, ClusterId, Incarnation, ReplicaCount, ReplicaName, VolumeId};
use operator_admin_bridge::number_of;
use planner::BootstrapRecord;
use serde::{Deserialize, Serialize};

use crate::cluster::dereference::cluster_state::ClusterState;

/// Up to this many cells, the records are stored as readable text.
pub(crate) const UNPACKED_MAX: usize = 1_000;

/// The packed form of a typical cell: one that was bootstrapped without ranges, by replicas with the usual names.
#[derive(Serialize, Deserialize)]
struct Packed {
    number: u32,
    known: bool,
    bootstrapped: bool,
    decommissioned: bool,
    /// The volumes of the initial members, in order.
    volumes: Vec<[u8; 16]>,
}

/// Removes the packable cells from the cluster state, and returns the cluster ID and the bytes. None if there are few
/// cells.
pub(crate) fn pack(cluster_state: &mut ClusterState) -> Option<(ClusterId, Vec<u8>)> {
    let cluster = cluster_state.bootstrap_records.values().next()?.cluster.clone();
    if cluster_state.bootstrap_records.len() <= UNPACKED_MAX {
        return None;
    }
    let bootstrap_records = std::mem::take(&mut cluster_state.bootstrap_records);
    let mut all = Vec::with_capacity(bootstrap_records.len());
    for (cell, bootstrap) in bootstrap_records {
        let volumes: Vec<VolumeId> = bootstrap.initial_members.values().copied().collect();
        // Only a record that unpacks to exactly the same value is packed.
        match number_of(&cell).filter(|number| typical_record(&cluster, *number, &volumes).as_ref() == Some(&bootstrap))
        {
            None => drop(cluster_state.bootstrap_records.insert(cell, bootstrap)),
            Some(number) => all.push(Packed {
                number,
                known: cluster_state.known.remove(&cell),
                bootstrapped: cluster_state.bootstrapped.remove(&cell),
                decommissioned: cluster_state.decommissioned.remove(&cell),
                volumes: volumes.iter().map(|volume| volume.get().to_be_bytes()).collect(),
            }),
        }
    }
    Some((cluster, postcard::to_vec(&all).expect("numbers and bytes can be written")))
}

/// Restores the cells that [`pack`] has removed. The error is a readable message.
pub(crate) fn unpack(cluster_state: &mut ClusterState, cluster: &ClusterId, bytes: &[u8]) -> Result<(), String> {
    let (all, rest): (Vec<Packed>, _) = postcard::take_from_bytes(bytes).map_err(|error| error.to_string())?;
    if !rest.is_empty() {
        return Err(format!("{} unexpected trailing bytes", rest.len()));
    }
    for Packed { number, known, bootstrapped, decommissioned, volumes } in all {
        let volumes: Vec<VolumeId> =
            volumes.into_iter().map(|bytes| VolumeId::new(u128::from_be_bytes(bytes))).collect();
        let bootstrap = typical_record(cluster, number, &volumes)
            .ok_or_else(|| format!("c{number} cannot have {} initial members", volumes.len()))?;
        let cell = &bootstrap.cell;
        let flags = [
            (known, &mut cluster_state.known),
            (bootstrapped, &mut cluster_state.bootstrapped),
            (decommissioned, &mut cluster_state.decommissioned),
        ];
        flags.into_iter().filter(|(is_set, _)| *is_set).for_each(|(_, cells)| cells.extend([cell.clone()]));
        if let Some(duplicate) = cluster_state.bootstrap_records.insert(cell.clone(), bootstrap) {
            return Err(format!("duplicate entry for {}", duplicate.cell));
        }
    }
    Ok(())
}

/// The bootstrap record of a typical cell. None if no cell can have this many replicas.
fn typical_record(cluster: &ClusterId, number: u32, volumes: &[VolumeId]) -> Option<BootstrapRecord> {
    let cell: CellName = format!("c{number}").parse().expect("a letter and digits are a valid name");
    let voters = ReplicaCount::try_from(u32::try_from(volumes.len()).ok()?).ok()?;
    let initial_members: BTreeMap<ReplicaName, VolumeId> =
        (0..).zip(volumes).map(|(ordinal, volume)| (ReplicaName::in_cell(&cell, ordinal), *volume)).collect();
    let (cluster, incarnation, ranges) = (cluster.clone(), Incarnation::FIRST, Vec::new());
    Some(BootstrapRecord { cluster, cell, incarnation, initial_members, voters, ranges })
}
