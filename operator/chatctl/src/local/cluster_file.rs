//! `cluster.json`: what is wanted of this local cluster and which addresses its replicas have, across starts.

mod version_2;

use std::collections::BTreeMap;
use std::net::SocketAddr;

use cell_types::{CellName, ClusterId, Incarnation, ReplicaName};
use crds::chat_cluster::Spec;
use operator_admin_bridge::number_after;
use planner::restore::Restore;
use planner::{Desired, Recovery};
use serde::{Deserialize, Serialize};

use super::data_dir::DataDir;
use super::file;
use super::move_list::MoveList;

/// The format version that this release writes. Older versions are read, and newer ones are refused.
const VERSION: u32 = 3;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error("failed to read the spec and state in {}, which a newer version of chatctl may have written: {source}", .dir.display())]
    Invalid { dir: std::path::PathBuf, source: serde_json::Error },
    #[error(
        "the data directory was written by a newer version of chatctl (format {version}; supported: up to {VERSION})"
    )]
    Newer { version: u32 },
    #[error("invalid spec in cluster.json: {0}")]
    Spec(#[from] planner::Error),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct ClusterFile {
    version: u32,
    pub(crate) cluster: ClusterId,
    /// Increases with every `up`, so that a replica can reject an earlier planner.
    pub(crate) operator_term: u64,
    /// The requested address. The first replica's client address may differ if the port was 0, or was in use at a later
    /// start.
    pub(crate) listen: SocketAddr,

    pub(crate) spec: Spec,
    /// The number of the next cell. It is above every number that was ever used, including those of forgotten cells.
    #[serde(default)]
    next_cell: u32,
    pub(crate) replicas: BTreeMap<ReplicaName, Addresses>,
    /// Their addresses are chosen with the replicas', and `peer` stays unused.
    #[serde(default)]
    pub(crate) gateways: BTreeMap<ReplicaName, Addresses>,
    #[serde(default)]
    pub(crate) moves: MoveList,
    /// The cells that were recovered after losing most of their volumes.
    #[serde(default)]
    pub(crate) recoveries: BTreeMap<CellName, Recovery>,
    /// A rebalance was requested and has not finished.
    #[serde(default)]
    pub(crate) rebalancing: bool,
    /// The newest restore.
    pub(crate) restore: Option<Restore>,
    /// The autoscaler's state.
    pub(crate) autoscaling: Option<planner::autoscale::State>,
}

/// The listen addresses of one replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Addresses {
    pub(crate) client: SocketAddr,
    pub(crate) peer: SocketAddr,
    pub(crate) admin: SocketAddr,
    pub(crate) metrics: SocketAddr,
    /// None for a gateway, and in a directory of a release without the server API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) api: Option<SocketAddr>,
}

impl Addresses {
    pub(crate) fn all(&self) -> impl Iterator<Item = SocketAddr> + use<> {
        [self.client, self.peer, self.admin, self.metrics].into_iter().chain(self.api)
    }
}

impl ClusterFile {
    /// `processes` are the replicas and the gateways.
    pub(crate) fn new(
        desired: &Desired,
        operator_term: u64,
        listen: SocketAddr,
        processes: BTreeMap<ReplicaName, Addresses>,
    ) -> Self {
        let (mut gateways, replicas): (BTreeMap<_, _>, _) =
            processes.into_iter().partition(|(name, _)| name.is_gateway());
        gateways.values_mut().for_each(|addresses| addresses.api = None);
        let mut file = Self {
            version: VERSION,
            cluster: desired.cluster.clone(),
            operator_term,
            listen,
            spec: Spec::from(desired),
            next_cell: 0,
            replicas: BTreeMap::new(),
            gateways,
            moves: MoveList::default(),
            recoveries: BTreeMap::new(),
            rebalancing: false,
            restore: None,
            autoscaling: None,
        };
        file.add(replicas);
        file
    }

    /// Carries over the state of the previous start: everything except the spec and the addresses.
    #[must_use]
    pub(crate) fn carry_over(mut self, previous: Self) -> Self {
        self.next_cell = self.next_cell.max(previous.next_cell());
        (self.moves, self.rebalancing) = (previous.moves, previous.rebalancing);
        (self.recoveries, self.restore) = (previous.recoveries, previous.restore);
        self.autoscaling = previous.autoscaling;
        self
    }

    /// Stores a restore record and applies its consequences: its cell names are used, and their replicas start in its
    /// era.
    pub(crate) fn set_restore(&mut self, record: Restore) {
        self.next_cell = self.next_cell.max(record.next_cell);
        self.recoveries.extend(record.recoveries.clone());
        self.restore = Some(record);
    }

    /// True if `restore --store` has prepared the directory, and no `up` has run in it yet.
    pub(crate) fn is_only_prepared(&self) -> bool {
        self.operator_term == 0
    }

    pub(crate) fn incarnation(&self, cell: &CellName) -> Incarnation {
        Recovery::incarnation_after(self.recoveries.get(cell))
    }

    /// The replicas and the gateways.
    pub(crate) fn processes(&self) -> BTreeMap<ReplicaName, Addresses> {
        self.replicas.iter().chain(&self.gateways).map(|(name, addresses)| (name.clone(), *addresses)).collect()
    }

    pub(crate) fn next_cell(&self) -> u32 {
        let cells: Vec<CellName> = self.replicas.keys().filter_map(ReplicaName::cell).collect();
        self.next_cell.max(number_after(&cells))
    }

    pub(crate) fn add(&mut self, replicas: BTreeMap<ReplicaName, Addresses>) {
        self.replicas.extend(replicas);
        self.next_cell = self.next_cell();
    }

    /// Removes a decommissioned cell. Its number is never reused.
    pub(crate) fn forget(&mut self, cell: &CellName) {
        self.next_cell = self.next_cell().max(number_after([cell]));
        self.replicas.retain(|replica, _| replica.cell().as_ref() != Some(cell));
        self.moves.forget(cell);
        self.recoveries.remove(cell);
        if let Some(offline) = &mut self.spec.offline {
            offline.remove(cell);
        }
    }

    /// Returns `None` before the first start.
    pub(crate) fn read(dir: &DataDir) -> Result<Option<Self>, Error> {
        let Some(mut json) = file::read_json::<serde_json::Value>(&dir.cluster())? else { return Ok(None) };
        let invalid = |source| Error::Invalid { dir: dir.root().into(), source };
        match VersionOnly::deserialize(&json).map_err(invalid)?.version {
            VERSION => {}
            stored_version if stored_version > VERSION => return Err(Error::Newer { version: stored_version }),
            _ => version_2::join(dir, &mut json)?,
        }
        let mut cluster: Self = serde_json::from_value(json).map_err(invalid)?;
        // In version 2, a crash may have come between two files.
        if let Some(record) = cluster.restore.clone().filter(|record| cluster.version < VERSION && record.is_open()) {
            cluster.set_restore(record);
        }
        Ok(Some(Self { version: VERSION, ..cluster }))
    }

    pub(crate) fn write(&self, dir: &DataDir) -> Result<(), Error> {
        file::replace_json(&dir.cluster(), self)?;
        Ok(version_2::remove_files(dir)?)
    }

    pub(crate) fn desired(&self) -> Result<Desired, Error> {
        let mut desired = self.spec.over(&Desired::default_of(self.cluster.clone()))?;
        if let Some(state) = self.autoscaling {
            desired.set_autoscaled_cells(state.cells);
        }
        Ok(desired)
    }
}

#[derive(Deserialize)]
struct VersionOnly {
    version: u32,
}

#[cfg(test)]
mod tests {
    use planner::Policy;
    use serde_json::{Value, json};

    use super::*;

    /// A file of version 2 with every key of the first release.
    const RELEASED: &str = r#"{
        "version": 2, "cluster": "local", "operatorTerm": 3, "listen": "127.0.0.1:8080", "nextCell": 2, "rebalancing": true,
        "spec": {
            "cells": 2, "offline": ["c1"], "balance": "manual", "updates": "manual", "replicas": 1,
            "tokens": {"issuer": "me", "audience": "chat", "jwksUrl": "https://id.example/keys"},
            "limits": {"connectionsMax": 1, "moveRateMb": 2, "userConnectionsMax": 3, "userRate": 4,
                       "conversationRate": 5, "addressRate": 6},
            "origins": ["https://chat.example"], "push": {"file": "/etc/push.json"},
            "retention": {"directDays": 50, "groupDays": 60}
        },
        "replicas": {"c0-0": {"client": "127.0.0.1:1", "peer": "127.0.0.1:2", "admin": "127.0.0.1:3", "metrics": "127.0.0.1:4"}},
        "moves": {"wanted": [{"range": "0000000000000000-0000000000000010", "to": "c0"}], "arrived": []},
        "recoveries": {"c0": {"incarnation": 2, "from": "00000000000000000000000000000007", "leader": "c0-0",
                              "claims": ["0000000000000000-0000000000000080=c0@2"], "without": ["c1"]}}
    }"#;

    fn dir() -> (tempfile::TempDir, DataDir) {
        let temp = tempfile::tempdir().unwrap();
        let dir = DataDir::create(temp.path()).unwrap();
        (temp, dir)
    }

    #[test]
    fn the_spec_is_read_back() {
        let (_temp, dir) = dir();
        assert_eq!(ClusterFile::read(&dir).unwrap(), None);
        let desired = Desired::default_of("local".parse().unwrap());
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let addresses = Addresses { client: at(1), peer: at(2), admin: at(3), metrics: at(4), api: Some(at(5)) };
        let replicas = BTreeMap::from([("c0-0".parse().unwrap(), addresses)]);
        let written = ClusterFile::new(&desired, 7, at(8080), replicas);
        written.write(&dir).unwrap();
        let read = ClusterFile::read(&dir).unwrap().unwrap();
        assert_eq!(read, written);
        assert_eq!(read.desired().unwrap(), desired);
    }

    #[test]
    fn a_directory_of_version_2_is_converted_when_it_is_written() {
        let (_temp, dir) = dir();
        std::fs::write(dir.cluster(), RELEASED).unwrap();
        std::fs::write(dir.root().join("spec.json"), r#"{"upgrade": {"finalize": "manual"}}"#).unwrap();
        std::fs::write(dir.root().join("api-addresses.json"), r#"{"c0-0": "127.0.0.1:5"}"#).unwrap();
        let cluster = ClusterFile::read(&dir).unwrap().unwrap();
        let desired = cluster.desired().unwrap();
        assert_eq!((desired.finalize, desired.cells()), (Policy::Manual, 2));
        assert_eq!(cluster.replicas.values().next().unwrap().api, "127.0.0.1:5".parse().ok());

        cluster.write(&dir).unwrap();

        let stored = file::read_json::<Value>(&dir.cluster()).unwrap().unwrap();
        assert_eq!((&stored["version"], ClusterFile::read(&dir).unwrap()), (&json!(3), Some(cluster)));
        assert_eq!(std::fs::read_dir(dir.root()).unwrap().count(), 1);
    }

    #[test]
    fn the_number_of_a_forgotten_cell_is_never_used_again() {
        let (_temp, dir) = dir();
        let mut desired = Desired::default_of("local".parse().unwrap());
        desired.offline = ["c1".parse().unwrap()].into();
        let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let addresses = Addresses { client: at(1), peer: at(2), admin: at(3), metrics: at(4), api: None };
        let replicas = ["c0-0", "c1-0"].map(|name| (name.parse().unwrap(), addresses));
        let mut file = ClusterFile::new(&desired, 7, at(8080), BTreeMap::from(replicas));
        assert_eq!(file.next_cell(), 2);
        file.forget(&"c1".parse().unwrap());
        file.write(&dir).unwrap();
        let read = ClusterFile::read(&dir).unwrap().unwrap();
        assert_eq!((read.next_cell(), read.replicas.len()), (2, 1));
        assert!(read.desired().unwrap().offline.is_empty());
        assert_eq!(ClusterFile::new(&desired, 8, at(8080), read.replicas.clone()).carry_over(read).next_cell(), 2);
    }

    #[test]
    fn a_file_of_the_first_version_is_read() {
        let (_temp, dir) = dir();
        let text = r#"{"version":1,"cluster":"local","operatorTerm":3,"listen":"127.0.0.1:8080","spec":{"cells":1},
            "replicas":{"c0-0":{"client":"127.0.0.1:1","peer":"127.0.0.1:2","admin":"127.0.0.1:3","metrics":"127.0.0.1:4"}}}"#;
        std::fs::write(dir.cluster(), text).unwrap();
        let read = ClusterFile::read(&dir).unwrap().unwrap();
        assert_eq!((read.next_cell(), read.moves.wanted().len(), read.desired().unwrap().cells()), (1, 0, 1));
    }

    #[test]
    fn a_folder_of_a_newer_version_is_refused_with_a_clear_error() {
        let (_temp, dir) = dir();
        std::fs::write(dir.cluster(), r#"{"version":4,"what":"is this"}"#).unwrap();
        let error = ClusterFile::read(&dir).unwrap_err().to_string();
        assert!(error.contains("newer version") && error.contains('4'), "{error}");
    }
}
