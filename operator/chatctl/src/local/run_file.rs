//! `run.json`: the processes of the running `up`, for other commands to read.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::ReplicaName;
use serde::{Deserialize, Serialize};

use super::data_dir::DataDir;
use super::file;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunFile {
    /// The PID of the `up` that wrote the file.
    pub(crate) up: u32,
    /// The PIDs of the replicas and the gateways.
    pub(crate) replicas: BTreeMap<ReplicaName, u32>,
    /// The actions that failed in the last pass and will be retried, for waiting commands to print.
    #[serde(default)]
    pub(crate) failed: BTreeSet<String>,
    /// The replicas that are in a crash loop.
    #[serde(default)]
    pub(crate) failing: BTreeSet<ReplicaName>,
}

impl RunFile {
    /// Whether `up` is stopped by a signal, as after Ctrl-Z. Its replicas keep serving.
    pub(crate) fn is_suspended(&self) -> bool {
        super::other_process::is_suspended(self.up)
    }

    /// Returns `None` if the file is missing or invalid. Nothing essential depends on this file alone.
    pub(crate) fn read(dir: &DataDir) -> Option<Self> {
        file::read_json(&dir.run()).ok().flatten()
    }

    pub(crate) fn write(&self, dir: &DataDir) -> Result<(), file::Error> {
        file::replace_json(&dir.run(), self)
    }

    pub(crate) fn remove(dir: &DataDir) -> Result<(), file::Error> {
        match std::fs::remove_file(dir.run()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(file::Error::new("remove", &dir.run(), error))
            }
            _ => Ok(()),
        }
    }
}
