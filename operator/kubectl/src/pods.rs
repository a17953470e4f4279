//! A cluster's replicas, for what is asked of them about one user: each by a port of this machine that the API server forwards to the
//! pod, as `kubectl port-forward` does.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use cell_admin::{CellIdentity, Client, Fence, OperatorTerm, Status, Token};
use cell_types::{CellName, Incarnation, ReplicaName};
use futures_util::future::join_all;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::api::Api;
use operator_users::Cells;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::place::Place;

/// Through the API server and a kubelet.
const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// What the operator calls the port that takes questions.
const PORT_NAME: &str = "admin";

pub(crate) struct Pods {
    place: Place,
    token: Token,
    /// With the pod's uid: one of the same name may follow it.
    clients: BTreeMap<ReplicaName, (String, Client)>,
    /// They end with this.
    forwarded: JoinSet<()>,
}

impl Pods {
    pub(crate) async fn of(place: Place) -> anyhow::Result<Self> {
        let name = format!("{}-keys", place.name);
        let secret = place.api::<Secret>().get(&name).await.with_context(|| {
            format!("failed to read the Secret {name}: these commands need the right to read it, and to forward ports to pods")
        })?;
        let token = secret.data.as_ref().and_then(|data| data.get("peer-token"));
        let token = token.and_then(|token| std::str::from_utf8(&token.0).ok()?.parse().ok());
        let token = token.with_context(|| format!("the Secret {name} holds no usable peer-token"))?;
        Ok(Self { place, token, clients: BTreeMap::new(), forwarded: JoinSet::new() })
    }

    /// By the incarnation that each cell has now.
    async fn incarnations(&self) -> anyhow::Result<BTreeMap<CellName, Incarnation>> {
        let cells = self.place.cells().await?.into_iter();
        let incarnation = |cell: crds::ChatCellObject| {
            let incarnation = cell.status.and_then(|status| status.incarnation).unwrap_or(1);
            Some((cell.spec.cell.parse().ok()?, Incarnation::new(incarnation.into())))
        };
        Ok(cells.filter_map(incarnation).collect())
    }

    /// A client of this pod, if it is a replica that runs.
    async fn reach(&mut self, pod: &Pod, of: &BTreeMap<CellName, Incarnation>) -> anyhow::Result<Option<ReplicaName>> {
        let (Some(name), Some(uid)) = (&pod.metadata.name, &pod.metadata.uid) else { return Ok(None) };
        let replica = name.strip_prefix(&self.place.name).and_then(|rest| rest.strip_prefix('-')?.parse().ok());
        let Some(replica): Option<ReplicaName> = replica else { return Ok(None) };
        let Some((cell, port)) = replica.cell().zip(port_of(pod)) else { return Ok(None) };
        if self.clients.get(&replica).is_some_and(|(known, _)| known == uid) {
            return Ok(Some(replica));
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.context("failed to open a port of this machine")?;
        let address = listener.local_addr()?.to_string();
        self.forwarded.spawn(forward(listener, self.place.api(), name.clone(), port));
        let incarnation = of.get(&cell).copied().unwrap_or(Incarnation::FIRST);
        let cluster = self.place.name.parse().context("the ChatCluster's name is no cluster's")?;
        let fence = Fence { identity: CellIdentity { cluster, cell, incarnation }, term: OperatorTerm::new(0) };
        self.clients.insert(replica.clone(), (uid.clone(), Client::new(&address, &self.token, fence)?));
        Ok(Some(replica))
    }
}

impl Cells for Pods {
    fn cluster(&self) -> String {
        format!("{}/{}", self.place.namespace, self.place.name)
    }

    async fn statuses(&mut self) -> anyhow::Result<BTreeMap<ReplicaName, Status>> {
        let incarnations = self.incarnations().await?;
        let pods = self.place.api::<Pod>().list(&self.place.ours()).await.context("failed to list the pods")?;
        let mut there = Vec::new();
        for pod in &pods.items {
            there.extend(self.reach(pod, &incarnations).await?);
        }
        self.clients.retain(|replica, _| there.contains(replica));
        let answers = join_all(self.clients.iter().map(async |(replica, (_, client))| {
            let status = timeout(STATUS_TIMEOUT, client.status()).await.ok()?.ok()?;
            Some((replica.clone(), status))
        }));
        Ok(answers.await.into_iter().flatten().collect())
    }

    fn client(&self, replica: &ReplicaName) -> Option<&Client> {
        self.clients.get(replica).map(|(_, client)| client)
    }

    fn says_more(&self) -> &'static str {
        "kubectl chat status"
    }
}

/// None while it does not run.
fn port_of(pod: &Pod) -> Option<u16> {
    pod.status.as_ref().filter(|status| status.phase.as_deref() == Some("Running"))?;
    let mut ports = pod.spec.as_ref()?.containers.iter().flat_map(|container| container.ports.iter().flatten());
    let port = ports.find(|port| port.name.as_deref() == Some(PORT_NAME))?;
    port.container_port.try_into().ok()
}

/// Until it is dropped. A connection that fails is one that the client makes anew.
async fn forward(listener: TcpListener, pods: Api<Pod>, name: String, port: u16) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let Ok((socket, _)) = accepted else { return };
                let (pods, name) = (pods.clone(), name.clone());
                connections.spawn(async move {
                    if let Err(error) = carry(socket, &pods, &name, port).await {
                        eprintln!("the way to {name} broke: {error:#}");
                    }
                });
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

async fn carry(mut socket: TcpStream, pods: &Api<Pod>, name: &str, port: u16) -> anyhow::Result<()> {
    let mut forwarder = pods.portforward(name, &[port]).await?;
    let mut stream = forwarder.take_stream(port).context("the API server forwards another port")?;
    copy_bidirectional(&mut socket, &mut stream).await?;
    drop(stream);
    Ok(forwarder.join().await?)
}
