//! Implements [`Cells`] for a local cluster, for the commands that call the cells' admin ports.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Context;
use cell_admin::Client;
use cell_types::{ReplicaName, ReplicaStatus};
use operator_commands::Cells;

use super::admin_clients::AdminClients;
use super::cluster_file::ClusterFile;
use super::data_dir::DataDir;
use super::keys;
use super::lock::{Holder, holder_of};

pub(crate) struct LocalCells {
    dir: DataDir,
    cluster: ClusterFile,
    admin_clients: AdminClients,
}

impl LocalCells {
    /// Returns `None` if no cluster is running. Must be called within a runtime.
    pub(crate) fn open(data: &Path) -> anyhow::Result<Option<Self>> {
        let Some(dir) = DataDir::open(data)? else { return Ok(None) };
        let Some(cluster) = ClusterFile::read(&dir)? else { return Ok(None) };
        if holder_of(&dir)? == Holder::Unlocked || !dir.peer_token().exists() {
            return Ok(None);
        }
        let token = keys::peer_token(&dir)?;
        let admin_clients = AdminClients::new(&cluster, &token)?;
        Ok(Some(Self { dir, cluster, admin_clients }))
    }
}

impl Cells for LocalCells {
    fn cluster(&self) -> String {
        self.cluster.cluster.to_string()
    }

    async fn statuses(&mut self) -> anyhow::Result<BTreeMap<ReplicaName, ReplicaStatus>> {
        self.cluster = ClusterFile::read(&self.dir)?.context("cluster.json is missing from the data directory")?;
        self.admin_clients.sync(&self.cluster)?;
        Ok(self.admin_clients.statuses(|_| true).await)
    }

    fn client(&self, replica: &ReplicaName) -> Option<&Client> {
        self.admin_clients.client(replica)
    }

    fn status_command(&self) -> &'static str {
        "chatctl status"
    }
}
