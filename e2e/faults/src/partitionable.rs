//! A cell whose replicas run in separate network namespaces, so that they can be partitioned from each other while
//! clients still reach them. It is bootstrapped as a [`LocalCluster`], and then restarted at other addresses.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::Duration;

use anyhow::Context;
use e2e_load::net::Target;
use tempfile::TempDir;

use crate::chatctl::Chatctl;
use crate::cluster::LocalCluster;
use crate::network::{Network, Site};
use crate::permit::ClusterPermit;
use crate::process::Pid;
use crate::wait::await_condition;
use crate::{logs, metrics};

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
    pub network: Network,
    replicas: Vec<Child>,
    data: PathBuf,
    passed: bool,
    folder: TempDir,
    _permit: ClusterPermit,
}

impl PartitionableCell {
    /// Needs root.
    pub async fn start() -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new().prefix("chatcells-scattered-").tempdir()?;
        let data = folder.path().join("data");
        let options = crate::Options { data: Some(data.clone()), ..crate::Options::default() };
        let mut bootstrap = LocalCluster::start(options).await?;
        bootstrap.down().await?;
        bootstrap.forget();

        let permit = ClusterPermit::acquire_all().await;
        let network = Network::create(REPLICAS.len() as Site)?;
        let mut cell = Self { network, replicas: Vec::new(), data, passed: false, folder, _permit: permit };
        let chatctl = Chatctl::find()?;
        for site in 0..REPLICAS.len() as Site {
            let child = cell.start_replica(&chatctl, site)?;
            cell.replicas.push(child);
        }
        cell.leader(START_LIMIT, None).await?;
        Ok(cell)
    }

    fn start_replica(&self, chatctl: &Chatctl, site: Site) -> anyhow::Result<Child> {
        let name = REPLICAS[usize::from(site)];
        let at = |port| SocketAddr::from((self.network.address(site), port)).to_string();
        let peer = |site: Site| format!("{}={}:{PEER}", REPLICAS[usize::from(site)], self.network.address(site));
        let peers: Vec<_> = (0..REPLICAS.len() as Site).map(peer).collect();
        let log = File::options().create(true).append(true).open(self.folder.path().join(format!("{name}.log")))?;
        let mut command = self.network.at(site, chatctl.path());
        command.arg("cell").arg(format!("--die-with-parent={}", std::process::id()));
        command.args(["--cluster", "local", "--cell", "c0", "--replica", name]);
        command.arg("--data").arg(self.data.join(name));
        command.args(["--client", &at(CLIENT), "--peer", &at(PEER), "--admin", &at(ADMIN), "--metrics", &at(METRICS)]);
        command.args(["--peers", &peers.join(",")]);
        command.arg("--peer-token").arg(self.data.join("peer.token"));
        command.arg("--token-key").arg(self.data.join("token.key"));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        command.spawn().with_context(|| format!("failed to start {name}"))
    }

    pub fn client(&self, site: Site) -> SocketAddr {
        (self.network.address(site), CLIENT).into()
    }

    pub fn target(&self) -> anyhow::Result<Target> {
        let key = std::fs::read_to_string(self.data.join("token.key"))?;
        let url = |site| Ok(self.client(site).to_string().parse()?);
        let urls = (0..REPLICAS.len() as Site).map(url).collect::<anyhow::Result<_>>()?;
        Ok(Target::new(urls, &key)?)
    }

    pub fn pids(&self) -> Vec<Pid> {
        self.replicas.iter().map(|child| Pid::new(child.id())).collect()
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
        let admin = crate::admin::client(&self.data, ("local", "c0"), &address)?;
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
    pub fn finish(mut self) {
        self.passed = true;
    }
}

impl Drop for PartitionableCell {
    fn drop(&mut self) {
        if !self.passed {
            let folders: [&Path; 1] = [self.folder.path()];
            eprintln!("{}", logs::tails(&folders));
        }
        for child in &mut self.replicas {
            if let Err(error) = child.kill().and_then(|()| child.wait()) {
                eprintln!("failed to end a replica: {error}");
            }
        }
    }
}
