//! How the operator reaches replicas. A seam: in a test the replicas are simulated.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context;
use cell_admin::client::Error;
use cell_admin::tls::Tls;
use cell_admin::{Client, Fence, StoredCluster, Token};
use cell_types::restore::{LoadSource, Loaded};
use cell_types::{KeyRange, ReplicaName, ReplicaStatus, UserId};
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, stream};
use operator_admin_bridge::Call;
use tokio::sync::oneshot;
use tokio::time::timeout;

/// The admin port of every replica.
pub const ADMIN_PORT: u16 = 7001;

/// A status is served from memory, and a lost node must not delay the polling of the others.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// The most replicas of one cluster that are called concurrently. Each call needs a connection.
pub(crate) const CONCURRENT_CALLS_MAX: usize = 256;

/// One replica, and what a call to it carries.
#[derive(Debug, Clone)]
pub struct Address {
    pub replica: ReplicaName,
    /// The DNS name of its pod. Requests carry it as their authority, by which a service mesh routes them.
    pub host: String,
    /// Where to connect: the pod's IPv4 or IPv6 address, or `host` if DNS is to resolve it.
    pub ip: String,
    pub token: Token,
    pub tls: Tls,
    pub fence: Fence,
    /// The UID of its PVC, by which it recognizes a copied volume.
    pub pvc: Option<String>,
}

/// Calls to replicas.
pub trait Replicas: Send + Sync {
    /// None if the replica does not respond in time, or a different one responds.
    fn status<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, Option<ReplicaStatus>>;

    /// Every call is idempotent.
    fn call<'a>(&'a self, address: &'a Address, call: &'a Call) -> BoxFuture<'a, Result<(), Error>>;

    /// What a restore from `source` would load. Changes nothing.
    fn inspect<'a>(&'a self, address: &'a Address, source: LoadSource) -> BoxFuture<'a, Result<Loaded, Error>>;

    /// What the store of `spec.restore` holds.
    fn stored_cluster<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, Result<StoredCluster, Error>>;

    /// Erases a user again in the restored `ranges`. `cluster` has all replicas.
    fn erase(
        &self,
        cluster: Vec<Address>,
        erased: (UserId, Option<cell_types::Timestamp>),
        ranges: Vec<KeyRange>,
    ) -> BoxFuture<'static, anyhow::Result<()>>;
}

/// Calls replicas over the pod network.
#[derive(Debug)]
pub struct OverNetwork;

impl Replicas for OverNetwork {
    fn status<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, Option<ReplicaStatus>> {
        async move {
            let client = client(address).ok()?;
            let status = timeout(STATUS_TIMEOUT, client.status_with_pvc(address.pvc.clone())).await.ok()?.ok()?;
            // Another pod may have been given this address meanwhile.
            (status.replica == address.replica && (address.replica.is_gateway() || status.has_opened_volume()))
                .then_some(status)
        }
        .boxed()
    }

    fn call<'a>(&'a self, address: &'a Address, call: &'a Call) -> BoxFuture<'a, Result<(), Error>> {
        async move { call.send(&client(address)?).await }.boxed()
    }

    fn inspect<'a>(&'a self, address: &'a Address, source: LoadSource) -> BoxFuture<'a, Result<Loaded, Error>> {
        async move { client(address)?.inspect(source).await }.boxed()
    }

    fn stored_cluster<'a>(&'a self, address: &'a Address) -> BoxFuture<'a, Result<StoredCluster, Error>> {
        async move { client(address)?.stored_cluster().await }.boxed()
    }

    fn erase(
        &self,
        cluster: Vec<Address>,
        (user, erased_at): (UserId, Option<cell_types::Timestamp>),
        ranges: Vec<KeyRange>,
    ) -> BoxFuture<'static, anyhow::Result<()>> {
        // The procedure's future is not `Send`. Unlike a blocking task, a thread does not delay the operator's exit.
        let erase = move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
            runtime.block_on(async {
                operator_commands::repeat_erasure(Cluster::of(cluster)?, &user, erased_at, &ranges).await
            })
        };
        async move {
            let (sender, erased) = oneshot::channel();
            // The receiver is gone only if the operator is exiting.
            std::thread::Builder::new().name("erasure".to_owned()).spawn(move || drop(sender.send(erase())))?;
            erased.await.context("the erasure's thread panicked")?
        }
        .boxed()
    }
}

/// The replicas of one cluster, at the addresses that they had when an erasure began.
struct Cluster(BTreeMap<ReplicaName, (Address, Client)>);

impl Cluster {
    fn of(addresses: Vec<Address>) -> Result<Self, Error> {
        let connect = |address: Address| client(&address).map(|client| (address.replica.clone(), (address, client)));
        addresses.into_iter().map(connect).collect::<Result<_, _>>().map(Self)
    }
}

impl operator_commands::Cells for Cluster {
    fn cluster(&self) -> String {
        self.0.values().next().map(|(address, _)| address.fence.identity.cluster.to_string()).unwrap_or_default()
    }

    async fn statuses(&mut self) -> anyhow::Result<BTreeMap<ReplicaName, ReplicaStatus>> {
        let requests = self.0.values().map(|(address, _)| OverNetwork.status(address));
        let responses: Vec<Option<ReplicaStatus>> =
            stream::iter(requests).buffer_unordered(CONCURRENT_CALLS_MAX).collect().await;
        Ok(responses.into_iter().flatten().map(|status| (status.replica.clone(), status)).collect())
    }

    fn client(&self, replica: &ReplicaName) -> Option<&Client> {
        self.0.get(replica).map(|(_, client)| client)
    }

    fn status_command(&self) -> &'static str {
        "kubectl chat status"
    }
}

fn client(address: &Address) -> Result<Client, Error> {
    let Address { host, ip, token, tls, fence, .. } = address;
    let authority_address =
        if ip.contains(':') { format!("[{ip}]:{ADMIN_PORT}") } else { format!("{ip}:{ADMIN_PORT}") };
    Client::with_authority(&authority_address, &format!("{host}:{ADMIN_PORT}"), token, tls, fence.clone())
}
