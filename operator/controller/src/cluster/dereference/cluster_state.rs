//! The cluster state that the operator must not lose: each cell's initial members, the decommissioned cells, and the
//! next cell number.
//!
//! It is one ConfigMap, written with the resource version that was read. It has no owner, so it is kept as long as the
//! volumes, even if a `ChatCluster` is deleted and applied again.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, Incarnation};
use k8s_openapi::ByteString;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use operator_admin_bridge::{StoredBootstrap, number_after, number_of};
use planner::restore::{Restore, Source};
use planner::{BootstrapRecord, Recovery};
use serde::{Deserialize, Serialize};

use crate::cluster::build::observe::{cell_of, is_recovered};
use crate::cluster::dereference::packed;

const NEXT_CELL: &str = "nextCell";
/// The addresses at which a starting process finds other cells. The pods read this key too.
pub(crate) const SEEDS: &str = "seeds";
const KNOWN: &str = ".known";
const BOOTSTRAPPED: &str = ".founded";
const DECOMMISSIONED: &str = ".ended";
const RECOVERY: &str = ".recovery";
/// These two exist only once a restore was ordered, because release 0.1.0 rejects them.
const RESTORE: &str = "restore";
const REQUEST: &str = "restoreRequest";
/// The binary key that holds the packed cells of a large cluster.
const PACKED: &str = "cells";
/// The cluster ID of the packed cells. An operator that does not know packing fails on this key, and changes nothing.
const CLUSTER: &str = "cluster";

/// The cell numbers that are skipped after the ConfigMap was lost. No more cells than this can have been decommissioned
/// above the newest existing one, and their names must not be reused.
const NAMES_SKIPPED: u32 = 1_000;

/// The content of the cluster-state ConfigMap, in the planner's types.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ClusterState {
    pub(crate) next_cell: u32,
    /// Cells that were started and are not forgotten, even if they have no objects yet, because the operator may crash
    /// in between.
    pub(crate) known: BTreeSet<CellName>,
    pub(crate) bootstrap_records: BTreeMap<CellName, BootstrapRecord>,
    pub(crate) bootstrapped: BTreeSet<CellName>,
    pub(crate) decommissioned: BTreeSet<CellName>,
    /// Cells that continued without most of their volumes.
    pub(crate) recoveries: BTreeMap<CellName, Recovery>,
    /// The newest restore.
    pub(crate) restore: Option<Restore>,
    /// The request that ordered `restore`, so that it is not carried out twice.
    pub(crate) request: Option<RequestId>,
    pub(crate) seeds: String,
}

/// One version of the spec of a `ChatCell` or `ChatCluster`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestId {
    uid: Option<String>,
    generation: Option<i64>,
}

impl RequestId {
    pub(crate) fn of(object: &ObjectMeta) -> Self {
        Self { uid: object.uid.clone(), generation: object.generation }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("the cluster-state ConfigMap is corrupt at `{key}`: {why}; restore it from a backup")]
pub struct Damaged {
    key: String,
    why: String,
}

/// The `data` and `binaryData` of a ConfigMap.
pub(crate) type Encoded = (BTreeMap<String, String>, BTreeMap<String, ByteString>);

impl ClusterState {
    /// Without a ConfigMap, the cluster is new.
    pub(crate) fn read(map: Option<&ConfigMap>) -> Result<Self, Damaged> {
        let mut cluster_state = Self::default();
        let bytes = map.and_then(|map| map.binary_data.as_ref());
        for (key, text) in map.and_then(|map| map.data.as_ref()).into_iter().flatten() {
            let damaged = |why: String| Damaged { key: key.clone(), why };
            let cell = |name: &str| name.parse::<CellName>().map_err(|error| damaged(error.to_string()));
            if key == NEXT_CELL {
                cluster_state.next_cell = text.parse().map_err(|error| damaged(format!("{error}")))?;
            } else if key == SEEDS {
                cluster_state.seeds.clone_from(text);
            } else if key == RESTORE {
                cluster_state.restore = Some(serde_json::from_str(text).map_err(|error| damaged(error.to_string()))?);
            } else if key == REQUEST {
                cluster_state.request = Some(serde_json::from_str(text).map_err(|error| damaged(error.to_string()))?);
            } else if key == CLUSTER {
                let cluster = text.parse().map_err(|error: cell_types::Error| damaged(error.to_string()))?;
                let bytes = bytes.and_then(|bytes| bytes.get(PACKED));
                let bytes = bytes.ok_or_else(|| damaged(format!("binaryData.{PACKED} is missing")))?;
                packed::unpack(&mut cluster_state, &cluster, &bytes.0).map_err(damaged)?;
            } else if let Some(name) = key.strip_suffix(KNOWN) {
                cluster_state.known.insert(cell(name)?);
            } else if let Some(name) = key.strip_suffix(BOOTSTRAPPED) {
                cluster_state.bootstrapped.insert(cell(name)?);
            } else if let Some(name) = key.strip_suffix(DECOMMISSIONED) {
                cluster_state.decommissioned.insert(cell(name)?);
            } else if let Some(name) = key.strip_suffix(RECOVERY) {
                let recovery = serde_json::from_str(text).map_err(|error| damaged(error.to_string()))?;
                cluster_state.recoveries.insert(cell(name)?, recovery);
            } else {
                let stored: StoredBootstrap = serde_json::from_str(text).map_err(|error| damaged(error.to_string()))?;
                cluster_state.bootstrap_records.insert(cell(key)?, stored.try_into().map_err(damaged)?);
            }
        }
        Ok(cluster_state)
    }

    /// Rebuilds the state after the ConfigMap `name` was deleted while cells exist, because no pod starts without it.
    /// All cells count as bootstrapped, so that none is bootstrapped twice. The volume that a cell was recovered from
    /// cannot be reconstructed.
    pub(crate) fn after_loss(name: &str, sets: &[StatefulSet]) -> Result<Self, Damaged> {
        if sets.iter().any(is_recovered) {
            return Err(Damaged {
                key: name.to_owned(),
                why: "the ConfigMap is missing and cannot be rebuilt because a cell was recovered".to_owned(),
            });
        }
        let known: BTreeSet<CellName> = sets.iter().filter_map(cell_of).collect();
        Ok(Self {
            next_cell: number_after(&known) + NAMES_SKIPPED,
            bootstrapped: known.clone(),
            known,
            ..Self::default()
        })
    }

    /// Whether the name was used before, but the cell has no record. Older operators recorded the bootstrap of cells
    /// without listing them in `known`.
    pub(crate) fn has_forgotten(&self, cell: &CellName) -> bool {
        let is_recorded =
            self.known.contains(cell) || self.bootstrapped.contains(cell) || self.bootstrap_records.contains_key(cell);
        !is_recorded && number_of(cell).is_some_and(|number| number < self.next_cell)
    }

    /// Stores a restore. Its cells become known, even one that was forgotten or never ran here.
    pub(crate) fn note_restore(&mut self, restore: &Restore) {
        if self.restore.as_ref().is_some_and(|stored| stored.era > restore.era) {
            return;
        }
        self.known.extend(restore.order.cells.keys().cloned());
        self.next_cell = self.next_cell.max(restore.next_cell);
        self.bootstrapped.extend(restore.recoveries.keys().cloned());
        self.recoveries.extend(restore.recoveries.clone());
        self.restore = Some(restore.clone());
    }

    pub(crate) fn was_requested_by(&self, object: &ObjectMeta) -> bool {
        self.request == Some(RequestId::of(object))
    }

    /// Whether the request came from this object, and its spec has changed since.
    pub(crate) fn was_requested_by_earlier(&self, object: &ObjectMeta) -> bool {
        self.request.as_ref().is_some_and(|request| request.uid == object.uid && request.generation < object.generation)
    }

    /// Whether `spec.restore` applies: no cell was ever bootstrapped, or the newest restore is from that store.
    pub(crate) fn reads_other_store(&self) -> bool {
        match &self.restore {
            Some(restore) => restore.order.cells.values().any(|source| matches!(source, Source::OtherStore { .. })),
            None => self.bootstrap_records.is_empty() && self.bootstrapped.is_empty(),
        }
    }

    pub(crate) fn incarnation(&self, cell: &CellName) -> Incarnation {
        Recovery::incarnation_after(self.recoveries.get(cell))
    }

    pub(crate) fn encode(&self) -> Encoded {
        let mut unpacked = self.clone();
        let packed = packed::pack(&mut unpacked);
        let mut data = unpacked.data();
        let bytes = packed.map(|(cluster, bytes)| {
            data.insert(CLUSTER.to_owned(), cluster.to_string());
            (PACKED.to_owned(), ByteString(bytes))
        });
        (data, bytes.into_iter().collect())
    }

    fn data(&self) -> BTreeMap<String, String> {
        let to_text = |bootstrap_record: &BootstrapRecord| {
            serde_json::to_string(&StoredBootstrap::from(bootstrap_record)).expect("a record is valid JSON")
        };
        let mut data: BTreeMap<String, String> = self
            .bootstrap_records
            .iter()
            .map(|(cell, bootstrap_record)| (cell.to_string(), to_text(bootstrap_record)))
            .collect();
        data.extend(self.known.iter().map(|cell| (format!("{cell}{KNOWN}"), String::new())));
        data.extend(self.bootstrapped.iter().map(|cell| (format!("{cell}{BOOTSTRAPPED}"), String::new())));
        data.extend(self.decommissioned.iter().map(|cell| (format!("{cell}{DECOMMISSIONED}"), String::new())));
        let recovery = |recovery| serde_json::to_string(recovery).expect("a recovery is valid JSON");
        data.extend(self.recoveries.iter().map(|(cell, last)| (format!("{cell}{RECOVERY}"), recovery(last))));
        let restore = self.restore.iter().map(|restore| (RESTORE, serde_json::to_string(restore)));
        let request = self.request.iter().map(|request| (REQUEST, serde_json::to_string(request)));
        data.extend(restore.chain(request).map(|(key, text)| (key.to_owned(), text.expect("an order is valid JSON"))));
        data.insert(NEXT_CELL.to_owned(), self.next_cell.to_string());
        data.insert(SEEDS.to_owned(), self.seeds.clone());
        data
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, Era, KeyRange, ReplicaCount, ReplicaName, VolumeId};

    use super::*;

    fn order_for(cell: &str, now_s: u64) -> Restore {
        Restore::of_cluster([cell.parse().unwrap()].into(), "s3://old", None, Era::ZERO, now_s)
    }

    fn example() -> ClusterState {
        let cell: CellName = "c0".parse().unwrap();
        let bootstrap = BootstrapRecord {
            cluster: "demo".parse().unwrap(),
            cell: cell.clone(),
            incarnation: Incarnation::new(1),
            initial_members: BTreeMap::from([("c0-0".parse().unwrap(), VolumeId::new(7))]),
            voters: ReplicaCount::One,
            ranges: vec![(KeyRange::ALL, Epoch::new(1))],
        };
        ClusterState {
            next_cell: 4,
            known: [cell.clone(), "c3".parse().unwrap()].into(),
            bootstrap_records: BTreeMap::from([(cell.clone(), bootstrap)]),
            bootstrapped: [cell.clone()].into(),
            recoveries: [(
                cell,
                Recovery {
                    incarnation: Incarnation::new(2),
                    from: VolumeId::new(7),
                    leader: "c0-0".parse().ok(),
                    claims: vec!["80-10000000000000000=c1@2".parse().unwrap()],
                    without: vec!["c3".parse().unwrap()],
                },
            )]
            .into(),
            decommissioned: ["c3".parse().unwrap()].into(),
            restore: Some(order_for("c0", 1_800_000_000)),
            request: Some(RequestId { uid: Some("uid-1".into()), generation: Some(2) }),
            seeds: "c0-0=demo-c0-0.demo-c0:7000".into(),
        }
    }

    fn encode(cluster_state: &ClusterState) -> ConfigMap {
        let (data, bytes) = cluster_state.encode();
        ConfigMap { data: Some(data), binary_data: Some(bytes), ..ConfigMap::default() }
    }

    /// The first cell owns all keys, and the last one has only just been started.
    fn of_many(cells: u32, voters: ReplicaCount) -> ClusterState {
        let name = |number: u32| format!("c{number}").parse::<CellName>().unwrap();
        let bootstrap = |number: u32| {
            let volume = |ordinal: u32| VolumeId::new(u128::MAX - u128::from(number * 8 + ordinal));
            let initial_members =
                (0..voters.get()).map(|at| (ReplicaName::in_cell(&name(number), at), volume(at))).collect();
            BootstrapRecord {
                cell: name(number),
                initial_members,
                voters,
                ranges: Vec::new(),
                ..example().bootstrap_records[&name(0)].clone()
            }
        };
        let mut cluster_state = ClusterState {
            next_cell: cells + 1,
            known: (0..=cells).map(name).collect(),
            bootstrap_records: (0..cells).map(|number| (name(number), bootstrap(number))).collect(),
            bootstrapped: (0..cells - 1).map(name).collect(),
            decommissioned: [name(7)].into(),
            ..example()
        };
        cluster_state.bootstrap_records.get_mut(&name(0)).unwrap().ranges = vec![(KeyRange::ALL, Epoch::new(1))];
        cluster_state
    }

    #[test]
    fn the_cluster_state_round_trips() {
        for cluster_state in [example(), of_many(1_000, ReplicaCount::Three), of_many(1_001, ReplicaCount::Three)] {
            assert_eq!(ClusterState::read(Some(&encode(&cluster_state))).unwrap(), cluster_state);
        }
        assert_eq!(ClusterState::read(None).unwrap(), ClusterState::default());
    }

    #[test]
    fn a_bootstrapped_or_recovered_cell_is_not_forgotten() {
        let [c1, c2] = ["c1", "c2"].map(|name| name.parse::<CellName>().unwrap());
        let mut cluster_state = example();
        assert!(cluster_state.has_forgotten(&c1) && cluster_state.has_forgotten(&c2));
        cluster_state.bootstrapped.insert(c1.clone());
        cluster_state.note_restore(&order_for("c2", 1_800_000_001));
        assert!(!cluster_state.has_forgotten(&c1) && !cluster_state.has_forgotten(&c2));
    }

    #[test]
    fn only_a_later_order_replaces_the_stored_one_and_reserves_its_names() {
        let mut cluster_state = example();
        cluster_state.note_restore(&order_for("c9", 1_700_000_000));
        assert_eq!(cluster_state, example());
        cluster_state.note_restore(&order_for("c9", 1_900_000_000));
        assert_eq!((cluster_state.next_cell, cluster_state.restore.unwrap().era), (10, Era::new(1_900_000_000)));
    }

    #[test]
    fn ten_thousand_cells_of_five_replicas_are_not_too_much_for_kubernetes() {
        let (data, bytes) = of_many(10_000, ReplicaCount::Five).encode();
        let texts = data.iter().map(|(key, text)| key.len() + text.len()).sum::<usize>();
        let size = texts + bytes.values().map(|bytes| bytes.0.len()).sum::<usize>();
        assert!(size < 1 << 20, "{size}");
    }

    #[test]
    fn a_corrupt_cluster_state_is_never_read_as_empty() {
        for (key, text) in [("c0", "{"), (NEXT_CELL, "many"), ("C!", "{}"), (CLUSTER, "demo")] {
            let mut map = encode(&example());
            map.data.as_mut().unwrap().insert(key.into(), text.into());
            let error = ClusterState::read(Some(&map)).unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        }
    }

    #[test]
    fn packed_cells_are_whole_or_refused() {
        let whole = encode(&of_many(1_001, ReplicaCount::Three));
        let damage: [fn(&mut Vec<u8>); 3] = [|bytes| bytes.truncate(99), |bytes| bytes.push(0), |bytes| bytes.clear()];
        for damage in damage {
            let mut map = whole.clone();
            damage(&mut map.binary_data.as_mut().unwrap().get_mut(PACKED).unwrap().0);
            assert!(ClusterState::read(Some(&map)).unwrap_err().to_string().contains(CLUSTER));
        }
        // An operator that does not know packing must not take the unpacked cells for all of them.
        let text = &whole.data.as_ref().unwrap()[CLUSTER];
        assert!(serde_json::from_str::<StoredBootstrap>(text).is_err());
    }
}
