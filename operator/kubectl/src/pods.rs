//! Implements [`Cells`] on Kubernetes. Each replica is reached through a local port that the API server forwards to its
//! pod, as `kubectl port-forward` does.

use std::collections::BTreeMap;
use std::future::ready;
use std::time::Duration;

use anyhow::Context;
use cell_admin::tls::Tls;
use cell_admin::{Client, Fence, Token};
use cell_types::{CellIdentity, CellName, Incarnation, OperatorTerm, ReplicaName, ReplicaStatus};
use futures_util::future::join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use operator_commands::Cells;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster_handle::ClusterHandle;
use crate::forward::{self, Target};
use crate::keys;

/// Allows for the path through the API server and a kubelet.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// The operator's name for the admin port.
const PORT_NAME: &str = "admin";

pub(crate) struct Pods {
    handle: ClusterHandle,
    credentials: Credentials,
    clients: BTreeMap<ReplicaName, Connection>,
    /// The port-forwarding tasks, which are aborted when this value is dropped.
    forwarded: JoinSet<std::io::Error>,
}

/// The credentials from the keys Secret. They are read again while a command runs, because a rotation may replace them.
struct Credentials {
    /// The Secret's resource version.
    version: Option<String>,
    token: Token,
    tls: Tls,
}

impl Credentials {
    async fn read(handle: &ClusterHandle) -> anyhow::Result<Self> {
        let secret = keys::secret(handle).await?;
        let tls = Tls::from_files(|name| Some(secret.data.as_ref()?.get(name)?.0.as_slice()));
        let tls = tls.with_context(|| format!("the Secret {} has unusable TLS files", secret.name_any()))?;
        Ok(Self { version: secret.resource_version(), token: keys::peer_token(&secret)?, tls })
    }
}

struct Connection {
    /// Distinguishes the pod from a later one of the same name.
    pod_uid: String,
    /// The version of the [`Credentials`] with which the client was created.
    version: Option<String>,
    client: Client,
}

impl Pods {
    pub(crate) async fn of(handle: ClusterHandle) -> anyhow::Result<Self> {
        let credentials = Credentials::read(&handle).await?;
        Ok(Self { handle, credentials, clients: BTreeMap::new(), forwarded: JoinSet::new() })
    }

    /// The current incarnation of each cell.
    async fn incarnations(&self) -> anyhow::Result<BTreeMap<CellName, Incarnation>> {
        let cells = self.handle.cells().await?.into_iter();
        let incarnation = |cell: crds::ChatCellObject| {
            let incarnation = cell.status.and_then(|status| status.incarnation).unwrap_or(1);
            Some((cell.spec.cell.parse().ok()?, Incarnation::new(incarnation.into())))
        };
        Ok(cells.filter_map(incarnation).collect())
    }

    /// Creates a client for this pod, if it is a running replica, and returns the replica's name.
    async fn connect(
        &mut self,
        pod: &Pod,
        incarnations: &BTreeMap<CellName, Incarnation>,
    ) -> anyhow::Result<Option<ReplicaName>> {
        let (Some(name), Some(uid)) = (&pod.metadata.name, &pod.metadata.uid) else { return Ok(None) };
        let replica = name.strip_prefix(&self.handle.name).and_then(|rest| rest.strip_prefix('-')?.parse().ok());
        let is_gateway = pod.labels().contains_key("chatcells.dev/gateway");
        let Some(replica): Option<ReplicaName> = replica.filter(|_| !is_gateway) else { return Ok(None) };
        let Some((cell, target)) = replica.cell().zip(Target::of(pod, PORT_NAME)) else { return Ok(None) };
        let Credentials { version, token, tls } = &self.credentials;
        if self.clients.get(&replica).is_some_and(|known| known.pod_uid == *uid && known.version == *version) {
            return Ok(Some(replica));
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.context("failed to open a local port")?;
        let address = listener.local_addr()?.to_string();
        self.forwarded.spawn(forward::serve(listener, self.handle.api(), move || ready(Ok(target.clone()))));
        let incarnation = incarnations.get(&cell).copied().unwrap_or(Incarnation::FIRST);
        let cluster = self.handle.name.parse().context("the ChatCluster's name is not valid")?;
        let fence = Fence { identity: CellIdentity { cluster, cell, incarnation }, term: OperatorTerm::new(0) };
        let client = Client::with_tls(&address, token, tls, fence)?;
        self.clients.insert(replica.clone(), Connection { pod_uid: uid.clone(), version: version.clone(), client });
        Ok(Some(replica))
    }
}

impl Cells for Pods {
    fn cluster(&self) -> String {
        format!("{}/{}", self.handle.namespace, self.handle.name)
    }

    async fn statuses(&mut self) -> anyhow::Result<BTreeMap<ReplicaName, ReplicaStatus>> {
        self.credentials = Credentials::read(&self.handle).await?;
        let incarnations = self.incarnations().await?;
        let pods = self.handle.api::<Pod>().list(&self.handle.selector()).await.context("failed to list the pods")?;
        let mut running = Vec::new();
        for pod in &pods.items {
            running.extend(self.connect(pod, &incarnations).await?);
        }
        self.clients.retain(|replica, _| running.contains(replica));
        let responses = join_all(self.clients.iter().map(async |(replica, Connection { client, .. })| {
            let status = timeout(STATUS_TIMEOUT, client.status()).await.ok()?.ok()?;
            Some((replica.clone(), status))
        }));
        Ok(responses.await.into_iter().flatten().collect())
    }

    fn client(&self, replica: &ReplicaName) -> Option<&Client> {
        self.clients.get(replica).map(|connection| &connection.client)
    }

    fn status_command(&self) -> &'static str {
        "kubectl chat status"
    }
}
