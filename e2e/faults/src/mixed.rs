//! Two cells whose `cell` processes the test starts itself, so that it can replace one binary at a time.
//!
//! The cells are bootstrapped as a [`LocalCluster`]. After that no planner runs: the test makes the admin calls. Each replica
//! has its own copy of the peer token and the TLS files, as a pod has.

use std::collections::BTreeMap;
use std::fs::File;
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};

use anyhow::{Context, ensure};
use cell_admin::rotation::{self, Rotation};
use cell_admin::tls::Tls;
use cell_admin::{CellIdentity, Client, Fence, MoveRange, OperatorTerm, Status, Token, TransferLeadership};
use cell_types::{Incarnation, KeyRange, Lifecycle, Role};
use e2e_load::net::{Target, Url};
use rustix::process::Signal;
use serde::Deserialize;
use tempfile::TempDir;

use crate::chatctl::Release;
use crate::cluster::{DOWN_LIMIT, HEAL_LIMIT, LocalCluster, Options};
use crate::logs;
use crate::permit::ClusterPermit;
use crate::process::Pid;
use crate::wait::await_condition;

/// Replicas of each cell.
const VOTERS: usize = 3;

/// The name of the peer token in a [`Secret`].
pub const PEER_TOKEN: &str = "peer-token";

/// The contents of a replica's key files, by name.
pub type Secret = BTreeMap<String, String>;

/// The cells `c0` and `c1`. The processes exit with the test, and a failed test prints their logs.
#[derive(Debug)]
pub struct MixedCluster {
    addresses: BTreeMap<String, Addresses>,
    processes: BTreeMap<String, Child>,
    secrets: BTreeMap<String, Secret>,
    data: PathBuf,
    passed: bool,
    folder: TempDir,
    _permit: ClusterPermit,
}

/// The part of `cluster.json` that lists the ports which `chatctl up` chose.
#[derive(Deserialize)]
struct ClusterFile {
    replicas: BTreeMap<String, Addresses>,
}

/// A replica's ports.
#[derive(Debug, Deserialize)]
pub struct Addresses {
    pub client: SocketAddr,
    pub peer: SocketAddr,
    pub admin: SocketAddr,
    pub metrics: SocketAddr,
}

impl MixedCluster {
    /// Starts every replica with the previous release, and waits until all are healthy.
    pub async fn start() -> anyhow::Result<Self> {
        Self::start_with(Release::Old).await
    }

    /// Like [`Self::start`], with any release.
    pub async fn start_with(release: Release) -> anyhow::Result<Self> {
        let folder = tempfile::Builder::new().prefix("chatcells-mixed-").tempdir()?;
        let data = folder.path().join("data");
        let options = Options { data: Some(data.clone()), release, ..Options::default() };
        let mut bootstrap = LocalCluster::start(options).await?;
        bootstrap.scale(2).await?;
        bootstrap.down().await?;
        bootstrap.forget();

        // Nothing reserves the ports while a replica restarts, so no other cluster may run.
        let permit = ClusterPermit::acquire_all().await;
        let file: ClusterFile = serde_json::from_slice(&std::fs::read(data.join("cluster.json"))?)?;
        let secret = Secret::from([(PEER_TOKEN.to_owned(), std::fs::read_to_string(data.join("peer.token"))?)]);
        let (addresses, processes, secrets) = (file.replicas, BTreeMap::new(), BTreeMap::new());
        let mut cluster = Self { addresses, processes, secrets, data, passed: false, folder, _permit: permit };
        for replica in cluster.replicas() {
            cluster.mount(&replica, &secret)?;
            cluster.spawn(&replica, release)?;
        }
        for replica in cluster.replicas() {
            cluster.wait_healthy(&replica).await?;
        }
        Ok(cluster)
    }

    /// The names of all replicas.
    pub fn replicas(&self) -> Vec<String> {
        self.addresses.keys().cloned().collect()
    }

    /// Where clients connect, and the key of their tokens.
    pub fn target(&self) -> anyhow::Result<Target> {
        let key = std::fs::read_to_string(self.data.join("token.key"))?;
        let urls = self.addresses.values().map(|addresses| addresses.client.to_string().parse::<Url>());
        Ok(Target::new(urls.collect::<Result<Vec<_>, _>>()?, &key)?)
    }

    /// The IDs of the running processes.
    pub fn pids(&self) -> Vec<Pid> {
        self.processes.values().map(|child| Pid::new(child.id())).collect()
    }

    /// The key files that a replica was last given.
    pub fn secret_of(&self, replica: &str) -> anyhow::Result<&Secret> {
        self.secrets.get(replica).with_context(|| format!("there is no replica {replica}"))
    }

    /// Replaces a replica's key files as a kubelet does, by switching the link `..data` to a new folder.
    pub fn mount(&mut self, replica: &str, secret: &Secret) -> anyhow::Result<()> {
        let root = self.keys_of(replica);
        std::fs::create_dir_all(&root)?;
        let version = tempfile::Builder::new().prefix("..").tempdir_in(&root)?.keep();
        secret.iter().try_for_each(|(name, content)| std::fs::write(version.join(name), content))?;
        symlink(version.strip_prefix(&root)?, root.join("..data_tmp"))?;
        std::fs::rename(root.join("..data_tmp"), root.join("..data"))?;
        for name in secret.keys().filter(|name| !root.join(name).is_symlink()) {
            symlink(format!("..data/{name}"), root.join(name))?;
        }
        self.secrets.insert(replica.to_owned(), secret.clone());
        Ok(())
    }

    /// A client of a replica's admin port.
    pub fn admin(&self, replica: &str) -> anyhow::Result<Client> {
        self.admin_with(replica, self.secret_of(replica)?)
    }

    /// A client that has these key files, which may differ from the replica's.
    pub fn admin_with(&self, replica: &str, secret: &Secret) -> anyhow::Result<Client> {
        let state = secret.get(&format!("{PEER_TOKEN}{}", rotation::SUFFIX)).map(String::as_str);
        let token = Token::try_from(&Rotation::read(&secret[PEER_TOKEN], state)?)?;
        let tls = Tls::from_files(|name| secret.get(name).map(String::as_bytes))?;
        let identity = CellIdentity {
            cluster: "local".parse()?,
            cell: cell_of(replica).parse()?,
            incarnation: Incarnation::FIRST,
        };
        let address = self.addresses_of(replica)?.admin.to_string();
        Ok(Client::with_tls(&address, &token, &tls, Fence { identity, term: OperatorTerm::new(1) })?)
    }

    /// Starts the process of a replica that is stopped.
    pub fn spawn(&mut self, replica: &str, release: Release) -> anyhow::Result<()> {
        ensure!(!self.processes.contains_key(replica), "{replica} is already running");
        let cell = cell_of(replica);
        let Addresses { client, peer, admin, metrics } = self.addresses_of(replica)?;
        let all = self.addresses.iter().map(|(name, addresses)| format!("{name}={}", addresses.peer));
        let (peers, seeds): (Vec<_>, Vec<_>) = all.partition(|entry| cell_of(entry) == cell);
        let log = File::options().create(true).append(true).open(self.folder.path().join(format!("{replica}.log")))?;

        let mut command = Command::new(release.chatctl()?.path().with_file_name("cell"));
        command.arg(format!("--die-with-parent={}", std::process::id()));
        command.args(["--cluster", "local", "--cell", cell, "--replica", replica]);
        command.arg("--data").arg(self.data.join(replica));
        for (flag, address) in [("--client", client), ("--peer", peer), ("--admin", admin), ("--metrics", metrics)] {
            command.arg(flag).arg(address.to_string());
        }
        command.arg("--peers").arg(peers.join(",")).arg("--seeds").arg(seeds.join(","));
        command.arg("--peer-token").arg(self.keys_of(replica).join(PEER_TOKEN));
        command.arg("--token-key").arg(self.data.join("token.key"));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let child = command.spawn().with_context(|| format!("failed to start {replica}"))?;
        self.processes.insert(replica.to_owned(), child);
        Ok(())
    }

    /// Sends SIGTERM, and waits for a clean exit.
    pub async fn stop(&mut self, replica: &str) -> anyhow::Result<()> {
        let child = self.processes.get(replica).with_context(|| format!("{replica} is not running"))?;
        Pid::new(child.id()).signal(Signal::TERM)?;
        let status = self.wait_exited(replica).await?;
        ensure!(status.success(), "{replica} stopped with {status}");
        Ok(())
    }

    /// Waits until the process of a replica exits.
    pub async fn wait_exited(&mut self, replica: &str) -> anyhow::Result<ExitStatus> {
        let child = self.processes.get_mut(replica).with_context(|| format!("{replica} is not running"))?;
        Pid::new(child.id()).wait_exited(DOWN_LIMIT).await.with_context(|| format!("{replica} did not exit"))?;
        let status = child.wait()?;
        self.processes.remove(replica);
        Ok(status)
    }

    /// Waits until a replica is a voter that has caught up and serves clients.
    pub async fn wait_healthy(&self, replica: &str) -> anyhow::Result<Status> {
        self.wait_for(replica, "is healthy", |status| {
            let is_voter = matches!(status.role, Role::Leader | Role::Follower) && status.voters.len() == VOTERS;
            let is_current = status.lifecycle == Lifecycle::Running && !status.catching_up;
            is_voter && is_current && status.serving && status.leader.is_some()
        })
        .await
    }

    /// Waits for a status of this replica that satisfies `accept`.
    pub async fn wait_for(
        &self,
        replica: &str,
        what: &str,
        accept: impl Fn(&Status) -> bool,
    ) -> anyhow::Result<Status> {
        let admin = self.admin(replica)?;
        await_condition(&format!("{replica} {what}"), HEAL_LIMIT, async || match admin.status().await {
            Ok(status) if accept(&status) => Ok(status),
            other => Err(format!("{other:?}")),
        })
        .await
    }

    /// A client of the admin port of a cell's leader.
    pub async fn leader(&self, cell: &str) -> anyhow::Result<Client> {
        let replicas = self.processes.keys().filter(|replica| cell_of(replica) == cell);
        let admins = replicas.map(|replica| self.admin(replica)).collect::<anyhow::Result<Vec<_>>>()?;
        await_condition(&format!("{cell} has a leader"), HEAL_LIMIT, async || {
            for admin in &admins {
                if admin.status().await.is_ok_and(|status| status.role == Role::Leader) {
                    return Ok(admin.clone());
                }
            }
            Err("no replica is the leader".to_owned())
        })
        .await
    }

    /// Transfers the leadership of its cell to this replica.
    pub async fn make_leader(&self, replica: &str) -> anyhow::Result<()> {
        let (admin, transfer) = (self.admin(replica)?, TransferLeadership { to: Some(replica.parse()?) });
        retry(&format!("{replica} is the leader"), async || {
            if admin.status().await?.role != Role::Leader {
                self.leader(cell_of(replica)).await?.transfer_leadership(&transfer).await?;
            }
            ensure!(admin.status().await?.role == Role::Leader, "the transfer has not finished");
            Ok(())
        })
        .await
    }

    /// Moves a range that the cell `from` owns as a whole, and waits until both cells have finished.
    pub async fn move_range(&self, range: KeyRange, from: &str, to: &str) -> anyhow::Result<()> {
        let request = MoveRange { range, to: to.parse()? };
        retry(&format!("{range} has moved to {to}"), async || {
            let (source, target) = (self.leader(from).await?, self.leader(to).await?);
            if !target.status().await?.ranges.iter().any(|owned| owned.range.covers(range)) {
                source.move_range(&request).await?;
                anyhow::bail!("{to} does not own the range");
            }
            let moves = source.status().await?.moves;
            ensure!(moves.is_empty(), "{from} has not finished: {moves:?}");
            Ok(())
        })
        .await
    }

    /// Marks the test as passed, so that no logs are printed.
    pub fn finish(mut self) {
        self.passed = true;
    }

    fn keys_of(&self, replica: &str) -> PathBuf {
        self.folder.path().join("keys").join(replica)
    }

    pub fn addresses_of(&self, replica: &str) -> anyhow::Result<&Addresses> {
        self.addresses.get(replica).with_context(|| format!("there is no replica {replica}"))
    }
}

impl Drop for MixedCluster {
    fn drop(&mut self) {
        if !self.passed {
            eprintln!("{}", logs::tails(&[self.folder.path()]));
        }
        for (replica, child) in &mut self.processes {
            if let Err(error) = child.kill().and_then(|()| child.wait()) {
                eprintln!("failed to stop {replica}: {error}");
            }
        }
    }
}

/// The cell in a text that starts with a replica's name.
fn cell_of(replica: &str) -> &str {
    replica.split_once('-').map_or(replica, |(cell, _)| cell)
}

/// Repeats idempotent admin calls until they succeed, as a planner does.
async fn retry(what: &str, attempt: impl AsyncFn() -> anyhow::Result<()>) -> anyhow::Result<()> {
    await_condition(what, HEAL_LIMIT, async || attempt().await.map_err(|error| format!("{error:#}"))).await
}
