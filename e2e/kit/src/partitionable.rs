//! A cell whose replicas run in separate network namespaces, so that they can be partitioned from each other while
//! clients still reach them.

use std::net::SocketAddr;
use std::time::Duration;

use e2e_load::net::Target;

use crate::chatctl::Chatctl;
use crate::manual::{Addresses, ManualCluster, die_with_parent};
use crate::network::{Network, Site};
use crate::permit::ClusterPermit;
use crate::pid::Pid;
use crate::wait::await_condition;
use crate::{Options, metrics};

/// Every site has an address of its own, so the ports are the same everywhere.
const CLIENT: u16 = 8080;
const PEER: u16 = 7000;
const ADMIN: u16 = 7001;
const METRICS: u16 = 7002;

/// One for each site.
const REPLICAS: [&str; 3] = ["c0-0", "c0-1", "c0-2"];

const START_LIMIT: Duration = Duration::from_secs(20);

/// An election takes a second. A site that has lost its leader needs longer to find the new one.
const ROLE_LIMIT: Duration = Duration::from_secs(20);

/// Three replicas in three networks.
#[derive(Debug)]
pub struct PartitionableCell {
    cluster: ManualCluster,
    pub network: Network,
    _permit: ClusterPermit,
}

impl PartitionableCell {
    /// Needs root.
    pub async fn start() -> anyhow::Result<Self> {
        let mut cluster = ManualCluster::bootstrap(1, Options::default()).await?;
        let (permit, data) = (ClusterPermit::acquire_all().await, cluster.data());
        let network = Network::create(REPLICAS.len() as Site)?;
        for (site, replica) in (0..).zip(REPLICAS) {
            let [client, peer, admin, metrics] =
                [CLIENT, PEER, ADMIN, METRICS].map(|port| (network.address(site), port).into());
            cluster.addresses.insert(replica.to_owned(), Addresses { client, peer, admin, metrics });
        }
        for (site, replica) in (0..).zip(REPLICAS) {
            let mut command = network.at(site, Chatctl::find()?.path());
            command.args(["cell", &die_with_parent(), "--peer-token"]).arg(data.join("peer.token"));
            cluster.spawn(replica, command.arg("--token-key").arg(data.join("token.key")), None)?;
        }
        let cell = Self { cluster, network, _permit: permit };
        cell.leader(START_LIMIT, None).await?;
        Ok(cell)
    }

    pub fn client(&self, site: Site) -> SocketAddr {
        (self.network.address(site), CLIENT).into()
    }

    pub fn target(&self) -> anyhow::Result<Target> {
        self.cluster.target()
    }

    pub fn pids(&self) -> Vec<Pid> {
        self.cluster.pids()
    }

    /// Waits for a leader that is not `other_than`, and returns its site.
    pub async fn leader(&self, limit: Duration, other_than: Option<Site>) -> anyhow::Result<Site> {
        await_condition("a site leads", limit, async || {
            for site in (0..REPLICAS.len() as Site).filter(|site| Some(*site) != other_than) {
                if self.has_role(site, "leader").await.unwrap_or(false) {
                    return Ok(site);
                }
            }
            Err("none does".to_owned())
        })
        .await
    }

    /// Waits until a site reports this role.
    pub async fn wait_role(&self, site: Site, role: &str) -> anyhow::Result<()> {
        await_condition(&format!("site {site} is a {role}"), ROLE_LIMIT, async || {
            match self.has_role(site, role).await {
                Ok(true) => Ok(()),
                Ok(false) => Err("it is something else".to_owned()),
                Err(error) => Err(format!("{error:#}")),
            }
        })
        .await
    }

    async fn has_role(&self, site: Site, role: &str) -> anyhow::Result<bool> {
        Ok(self.metric(site, &format!(r#"chatcells_raft_role{{role="{role}"}}"#)).await? == 1)
    }

    /// Whether a site reports that it cannot reach a leader or a quorum.
    pub async fn is_cut_off(&self, site: Site) -> anyhow::Result<bool> {
        Ok(self.metric(site, "chatcells_raft_cut_off").await? == 1)
    }

    /// Waits until a site's admin status reports that it is caught up, or that it is not.
    pub async fn wait_caught_up(&self, site: Site, is_caught_up: bool) -> anyhow::Result<()> {
        let address = format!("{}:{ADMIN}", self.network.address(site));
        let admin = crate::admin::client(&self.cluster.data(), ("local", "c0"), &address)?;
        await_condition("a site says whether it is up to date", ROLE_LIMIT, async || match admin.status().await {
            Ok(status) if status.catching_up != is_caught_up => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await
    }

    /// The Raft term that a site knows.
    pub async fn term(&self, site: Site) -> anyhow::Result<u64> {
        self.metric(site, "chatcells_raft_term").await
    }

    async fn metric(&self, site: Site, name: &str) -> anyhow::Result<u64> {
        metrics::value(&format!("http://{}:{METRICS}/metrics", self.network.address(site)), name).await
    }

    /// Marks the test as passed, so that no logs are printed.
    pub fn finish(self) {
        self.cluster.finish();
    }
}
