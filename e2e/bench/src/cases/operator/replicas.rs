//! Serves the admin ports of all replicas from one process. Each pod has its own address in 127.0.0.0/8.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use anyhow::{Context as _, Result};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use cell_admin::{Admin, Bootstrap, MoveRange, Refusal, SetVoters, StoredCluster, Token, TransferLeadership, service};
use cell_types::compaction::Compaction;
use cell_types::restore::{LoadSource, Loaded, RestoreStep};
use cell_types::{
    CellIdentity, ClusterId, Era, Incarnation, KeyRange, Level, PlacementKey, ReplicaName, ReplicaStatus,
};
use e2e_operator::{Api, Cells, controllers, text};
use futures_util::stream;
use operator_admin_bridge::Call;
use serde_json::{Value, json};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::sleep;

use super::server::Server;

/// The admin port of every replica.
const PORT: u16 = 7001;

/// The number of StatefulSets that are reconciled under one lock, during which the API server is blocked.
const SETS_AT_ONCE: usize = 100;

/// The operator dials hundreds of replicas at once, and they all share one listener.
const BACKLOG: u32 = 4_096;

/// The cells of all clusters, and the address of each pod.
#[derive(Clone)]
pub(crate) struct Replicas {
    server: Arc<Server>,
    inner: Arc<Mutex<Inner>>,
}

#[derive(Default)]
struct Inner {
    clusters: HashMap<ClusterId, Cells>,
    pods: HashMap<IpAddr, Pod>,
    addresses: u32,
}

#[derive(Debug, Clone)]
struct Pod {
    cluster: ClusterId,
    replica: ReplicaName,
}

impl Pod {
    /// Returns the pod with its address, or `None` if it has no address.
    fn of(name: &str, pod: &Value) -> Option<(IpAddr, Self)> {
        let cluster = text(&pod["metadata"]["labels"]["chatcells.dev/cluster"]);
        let replica = name.strip_prefix(cluster)?.strip_prefix('-')?.parse().ok()?;
        Some((text(&pod["status"]["podIP"]).parse().ok()?, Self { cluster: cluster.parse().ok()?, replica }))
    }
}

/// The address of the nth started pod.
fn address(number: u32) -> IpAddr {
    let [_, high, middle, low] = (256 + number).to_be_bytes();
    [127, high + 1, middle, low].into()
}

impl Replicas {
    pub(crate) fn new(server: Arc<Server>) -> Self {
        Self { server, inner: Arc::default() }
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no panic happens under this lock")
    }

    /// Advances the nodes, controllers and cells by one tick.
    pub(crate) async fn tick(&self) {
        // Each step locks separately, because it takes a while with thousands of cells, and requests are waiting.
        self.server.with(controllers::terminate_pods);
        {
            let inner = &mut *self.inner();
            self.server.with(|api| {
                let before = inner.addresses;
                controllers::start_pods(api, || {
                    inner.addresses += 1;
                    address(inner.addresses).to_string()
                });
                if inner.addresses > before {
                    let is_new =
                        |pod: &Value| !pod["status"]["podIP"].is_null() && pod["status"]["conditions"].is_null();
                    for name in controllers::names(api, "pods", is_new) {
                        let ready = json!([{ "type": "Ready", "status": "True" }]);
                        api.change("pods", &name, |pod| pod["status"]["conditions"] = ready);
                    }
                    inner.pods = api.named("pods", "").filter_map(|(name, pod)| Pod::of(name, pod)).collect();
                }
            });
        }
        self.server.with(controllers::clean_up);
        let sets = self.server.with(|api| controllers::names(api, "statefulsets", |_| true));
        for some in sets.chunks(SETS_AT_ONCE) {
            self.server.with(|api| some.iter().for_each(|set| controllers::reconcile_stateful_set(api, set)));
            sleep(Duration::from_millis(1)).await;
        }
        let inner = &mut *self.inner();
        self.server.with(|api| inner.clusters.values_mut().for_each(|cells| cells.tick(api)));
    }

    /// Serves until the process exits.
    pub(crate) async fn serve(self) -> Result<()> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv4Addr::UNSPECIFIED, PORT).into()).with_context(|| format!("port {PORT} is taken"))?;
        let listener = socket.listen(BACKLOG)?;
        loop {
            let (connection, peer) = listener.accept().await?;
            if peer.ip().is_loopback() {
                // A connection to a deleted pod gets no response.
                tokio::spawn(self.clone().serve_connection(connection));
            }
        }
    }

    async fn serve_connection(self, connection: TcpStream) -> Option<()> {
        let ip = connection.local_addr().ok()?.ip();
        let (pod, token) = self.find(ip)?;
        let replica = ReplicaService { replicas: self, pod };
        let router = tonic::transport::Server::builder().add_service(service(replica, token.into()));
        router.serve_with_incoming(stream::iter([Ok::<_, std::io::Error>(connection)])).await.ok()
    }

    /// The pod that has this address, and its cluster's peer token.
    fn find(&self, ip: IpAddr) -> Option<(Pod, Token)> {
        let pod = self.inner().pods.get(&ip).cloned()?;
        let token = self.server.with(|api| {
            let keys = api.get("secrets", &format!("{}-keys", pod.cluster))?;
            BASE64_STANDARD.decode(text(&keys["data"]["peer-token"])).ok()
        })?;
        Some((pod, String::from_utf8(token).ok()?.parse().ok()?))
    }
}

/// The admin service of one replica.
struct ReplicaService {
    replicas: Replicas,
    pod: Pod,
}

impl ReplicaService {
    fn with_cells<T>(&self, ask: impl FnOnce(&mut Cells, &Api) -> T) -> T {
        let (mut inner, cluster) = (self.replicas.inner(), &self.pod.cluster);
        let cells = inner.clusters.entry(cluster.clone()).or_insert_with(|| Cells::of(cluster.clone()));
        self.replicas.server.with(|api| ask(cells, api))
    }

    fn current_status(&self) -> Option<ReplicaStatus> {
        self.with_cells(|cells, api| cells.status(api, &self.pod.replica))
    }

    fn execute(&self, call: &Call) -> Result<(), Refusal> {
        self.with_cells(|cells, api| cells.execute(api, &self.pod.replica, 0, call))
    }
}

impl Admin for ReplicaService {
    fn identity(&self) -> CellIdentity {
        let cell = self.pod.replica.cell().expect("a pod of a cell is called like it");
        CellIdentity { cluster: self.pod.cluster.clone(), cell, incarnation: Incarnation::new(1) }
    }

    async fn status(&self) -> ReplicaStatus {
        match self.current_status() {
            Some(status) => status,
            // The replica has stopped meanwhile.
            None => std::future::pending().await,
        }
    }

    async fn bootstrap(&self, request: Bootstrap) -> Result<(), Refusal> {
        self.execute(&Call::Bootstrap(request))
    }

    async fn transfer_leadership(&self, transfer: TransferLeadership) -> Result<(), Refusal> {
        self.execute(&Call::TransferLeadership(transfer))
    }

    async fn set_voters(&self, set: SetVoters) -> Result<(), Refusal> {
        self.execute(&Call::SetVoters(set))
    }

    async fn split(&self, at: PlacementKey) -> Result<(), Refusal> {
        self.execute(&Call::Split(at))
    }

    async fn merge(&self, at: PlacementKey) -> Result<(), Refusal> {
        self.execute(&Call::Merge(at))
    }

    async fn move_range(&self, move_range: MoveRange) -> Result<(), Refusal> {
        self.execute(&Call::MoveRange(move_range))
    }

    async fn abort_move(&self, range: KeyRange) -> Result<(), Refusal> {
        self.execute(&Call::AbortMove(range))
    }

    async fn activate(&self, level: Level) -> Result<(), Refusal> {
        self.execute(&Call::Activate(level))
    }

    async fn decommission(&self) -> Result<(), Refusal> {
        self.execute(&Call::Decommission)
    }

    async fn restore_step(&self, era: Era, step: RestoreStep) -> Result<(), Refusal> {
        self.execute(&Call::RestoreStep(era, step))
    }

    async fn inspect(&self, source: LoadSource) -> Result<Loaded, Refusal> {
        self.with_cells(|cells, api| cells.inspect(api, &self.pod.replica, source))
    }

    async fn load(&self, era: Era, source: LoadSource) -> Result<(), Refusal> {
        self.execute(&Call::Load(era, source))
    }

    async fn stored_cluster(&self) -> Result<StoredCluster, Refusal> {
        self.with_cells(|cells, api| cells.stored_cluster(api, &self.pod.replica))
    }

    async fn backup_now(&self) -> Result<u64, Refusal> {
        Err(Refusal::Conflict("backups are off".to_owned()))
    }

    async fn backup_verify(&self) -> Result<u64, Refusal> {
        self.backup_now().await
    }

    async fn compact(&self) -> Result<Compaction, Refusal> {
        Err(Refusal::Conflict("this replica has no state file".to_owned()))
    }

    async fn compaction(&self) -> Result<Compaction, Refusal> {
        self.compact().await
    }
}
