//! Two cells whose `cell` processes the test starts itself, so that it can replace one binary at a time.
//!
//! No planner runs: the test makes the admin calls. Each replica
//! has its own copy of the peer token and the TLS files, as a pod has.

use std::collections::BTreeMap;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};

use anyhow::{Context, ensure};
use cell_admin::rotation::{self, Rotation};
use cell_admin::tls::Tls;
use cell_admin::{Client, Fence, MoveRange, Token, TransferLeadership};
use cell_types::{CellIdentity, Incarnation, KeyRange, Lifecycle, OperatorTerm, ReplicaStatus, Role};
use e2e_load::net::Target;
use rustix::process::Signal;

use crate::chatctl::Release;
use crate::cluster::{DOWN_LIMIT, HEAL_LIMIT, Options};
use crate::manual::{Addresses, ManualCluster, cell_of, die_with_parent};
use crate::permit::ClusterPermit;
use crate::pid::Pid;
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
    manual: ManualCluster,
    secrets: BTreeMap<String, Secret>,
    _permit: ClusterPermit,
}

impl MixedCluster {
    /// Starts every replica with the previous release, and waits until all are healthy.
    pub async fn start() -> anyhow::Result<Self> {
        Self::start_with(Release::Old).await
    }

    /// Like [`Self::start`], with any release.
    pub async fn start_with(release: Release) -> anyhow::Result<Self> {
        let manual =
            ManualCluster::bootstrap(2, Options { chatctl: Some(release.chatctl()?), ..Options::default() }).await?;

        // Nothing reserves the ports while a replica restarts, so no other cluster may run.
        let permit = ClusterPermit::acquire_all().await;

        let secret =
            Secret::from([(PEER_TOKEN.to_owned(), std::fs::read_to_string(manual.data().join("peer.token"))?)]);
        let mut cluster = Self { manual, secrets: BTreeMap::new(), _permit: permit };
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
        self.manual.addresses.keys().cloned().collect()
    }

    /// Where clients connect, and the key of their tokens.
    pub fn target(&self) -> anyhow::Result<Target> {
        self.manual.target()
    }

    /// The IDs of the running processes.
    pub fn pids(&self) -> Vec<Pid> {
        self.manual.pids()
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
        let mut command = Command::new(release.chatctl()?.path().with_file_name("cell"));
        command.args([&die_with_parent(), "--peer-token"]).arg(self.keys_of(replica).join(PEER_TOKEN));
        command.arg("--token-key").arg(self.manual.data().join("token.key"));
        self.manual.spawn(replica, &mut command, None)
    }

    /// Sends SIGTERM, and waits for a clean exit.
    pub async fn stop(&mut self, replica: &str) -> anyhow::Result<()> {
        self.manual
            .processes
            .get(replica)
            .with_context(|| format!("{replica} is not running"))?
            .pid()
            .signal(Signal::TERM)?;
        let status = self.wait_exited(replica).await?;
        ensure!(status.success(), "{replica} stopped with {status}");
        Ok(())
    }

    /// Waits until the process of a replica exits.
    pub async fn wait_exited(&mut self, replica: &str) -> anyhow::Result<ExitStatus> {
        let mut process = self.manual.processes.remove(replica).with_context(|| format!("{replica} is not running"))?;
        process.wait(DOWN_LIMIT).await.with_context(|| format!("{replica} did not exit"))
    }

    /// Waits until a replica is a voter that has caught up and serves clients.
    pub async fn wait_healthy(&self, replica: &str) -> anyhow::Result<ReplicaStatus> {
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
        accept: impl Fn(&ReplicaStatus) -> bool,
    ) -> anyhow::Result<ReplicaStatus> {
        let admin = self.admin(replica)?;
        await_condition(&format!("{replica} {what}"), HEAL_LIMIT, async || match admin.status().await {
            Ok(status) if accept(&status) => Ok(status),
            other => Err(format!("{other:?}")),
        })
        .await
    }

    /// A client of the admin port of a cell's leader.
    pub async fn leader(&self, cell: &str) -> anyhow::Result<Client> {
        let replicas = self.manual.processes.keys().filter(|replica| cell_of(replica) == cell);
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
            if !target.status().await?.ranges.iter().any(|(owned, _)| owned.covers(range)) {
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
    pub fn finish(self) {
        self.manual.finish();
    }

    fn keys_of(&self, replica: &str) -> PathBuf {
        self.manual.folder().join("keys").join(replica)
    }

    pub fn addresses_of(&self, replica: &str) -> anyhow::Result<Addresses> {
        self.manual.addresses_of(replica)
    }
}

/// Repeats idempotent admin calls until they succeed, as a planner does.
async fn retry(what: &str, attempt: impl AsyncFn() -> anyhow::Result<()>) -> anyhow::Result<()> {
    await_condition(what, HEAL_LIMIT, async || attempt().await.map_err(|error| format!("{error:#}"))).await
}
