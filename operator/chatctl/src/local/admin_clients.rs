//! Admin clients for the replicas and gateways, one per admin port. Statuses are requested concurrently.

use std::collections::BTreeMap;
use std::time::Duration;

use cell_admin::client::Error;
use cell_admin::{Client, Fence, Token};
use cell_types::{CellIdentity, Incarnation, OperatorTerm, ReplicaName, ReplicaStatus};
use futures_util::future::join_all;
use tokio::time::timeout;

use super::cluster_file::ClusterFile;

/// A status is served from memory on this machine. The timeout is short, so that a paused process does not delay the
/// observation of the others.
const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct AdminClients {
    token: Token,
    /// Each client, with the incarnation of the cell that it is fenced to.
    clients: BTreeMap<ReplicaName, (Incarnation, Client)>,
}

impl AdminClients {
    pub(crate) fn new(cluster: &ClusterFile, token: &Token) -> Result<Self, Error> {
        let mut admin_clients = Self { token: token.clone(), clients: BTreeMap::new() };
        admin_clients.sync(cluster)?;
        Ok(admin_clients)
    }

    /// Keeps a client for exactly the processes that have an address. Addresses do not change while `up` runs.
    pub(crate) fn sync(&mut self, cluster: &ClusterFile) -> Result<(), Error> {
        let incarnation = |replica: &ReplicaName| replica.cell().map(|cell| cluster.incarnation(&cell));
        let processes = cluster.processes();
        self.clients.retain(|replica, (fenced_to, _)| {
            processes.contains_key(replica) && incarnation(replica) == Some(*fenced_to)
        });
        for (replica, addresses) in &processes {
            let Some(cell) = replica.cell().filter(|_| !self.clients.contains_key(replica)) else { continue };
            let incarnation = cluster.incarnation(&cell);
            let identity = CellIdentity { cluster: cluster.cluster.clone(), cell, incarnation };
            let fence = Fence { identity, term: OperatorTerm::new(cluster.operator_term) };
            let client = Client::new(&addresses.admin.to_string(), &self.token, fence)?;
            self.clients.insert(replica.clone(), (incarnation, client));
        }
        Ok(())
    }

    pub(crate) fn client(&self, replica: &ReplicaName) -> Option<&Client> {
        self.clients.get(replica).map(|(_, client)| client)
    }

    /// The statuses of the selected replicas that respond in time.
    pub(crate) async fn statuses(
        &self,
        selected: impl Fn(&ReplicaName) -> bool,
    ) -> BTreeMap<ReplicaName, ReplicaStatus> {
        let mut statuses = self.poll(|name| !name.is_gateway() && selected(name)).await;
        statuses.retain(|_, status| status.has_opened_volume());
        statuses
    }

    /// The statuses of the selected gateways that respond in time.
    pub(crate) async fn gateway_statuses(
        &self,
        selected: impl Fn(&ReplicaName) -> bool,
    ) -> BTreeMap<ReplicaName, ReplicaStatus> {
        self.poll(|name| name.is_gateway() && selected(name)).await
    }

    async fn poll(&self, selected: impl Fn(&ReplicaName) -> bool) -> BTreeMap<ReplicaName, ReplicaStatus> {
        let selected = self.clients.iter().filter(|(replica, _)| selected(replica));
        let responses = join_all(selected.map(|(replica, (_, client))| async move {
            let status = timeout(STATUS_TIMEOUT, client.status()).await.ok()?.ok()?;
            // Another replica may have been assigned this port in the meantime.
            (status.replica == *replica).then(|| (replica.clone(), status))
        }));
        responses.await.into_iter().flatten().collect()
    }
}
