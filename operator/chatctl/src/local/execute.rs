//! Performs the planner's actions on this machine. Every action is idempotent.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use cell_types::{Incarnation, ReplicaName};
use operator_admin_bridge::Call;
use planner::{BootstrapRecord, Desired, Process, Verb};

use super::admin_clients::AdminClients;
use super::cluster_file::{self, ClusterFile};
use super::data_dir::DataDir;
use super::port_blocks::PortBlocks;
use super::processes::{Processes, Stopped};
use super::restoring::Erasures;
use super::{addresses, bootstrap, file, replica_command};

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    File(#[from] file::Error),
    #[error(transparent)]
    Bootstrap(#[from] bootstrap::Error),
    #[error(transparent)]
    Cluster(#[from] cluster_file::Error),
    #[error(transparent)]
    Addresses(#[from] addresses::Error),
    #[error("failed to spawn the process: {0}")]
    Start(io::Error),
    #[error("{0} is in use; free the port, or restart `chatctl up` to choose another one")]
    AddressInUse(SocketAddr),
    #[error("failed to stop {replica}: {source}")]
    Stop { replica: ReplicaName, source: io::Error },
    #[error("{replica}: {source}")]
    Admin { replica: ReplicaName, source: cell_admin::client::Error },
    #[error("failed to create the admin client for a replica: {0}")]
    Connection(#[from] cell_admin::client::Error),
    #[error("{replica} has no address")]
    NoAddress { replica: ReplicaName },
    #[error("{0:#}")]
    Erasure(anyhow::Error),
}

/// The result of an action, with a note for the administrator if it differs from what the action describes.
pub(crate) type Outcome = Result<Option<String>, Error>;

/// The state on which actions are performed.
pub(crate) struct Executor {
    pub(crate) dir: DataDir,
    pub(crate) desired: Desired,
    pub(crate) cluster: ClusterFile,
    pub(crate) admin_clients: AdminClients,
    /// The replicas' log filter.
    pub(crate) log: Option<String>,
    pub(crate) processes: Processes,
    pub(crate) port_blocks: PortBlocks,
    /// The incarnation of its cell with which each process was started.
    pub(crate) started_incarnations: BTreeMap<ReplicaName, Incarnation>,
    pub(crate) erasures: Erasures,
}

impl Executor {
    /// Performs an action that is local to this machine. Admin calls go through [`Self::call`].
    pub(crate) async fn perform(&mut self, verb: &Verb) -> Outcome {
        match verb {
            Verb::StartReplica { replica } => self.start(replica).map(|()| None),
            // The next observation shows that the process has exited.
            Verb::StopReplica { replica } | Verb::RestartReplica { replica, .. } => self.stop(replica).await,
            Verb::ReleaseVolume { replica } | Verb::ReplaceReplica { replica } => self.quarantine_volume(replica).await,
            Verb::RecordInitialMembers(record) => Ok(self.record_initial_members(record)?),
            Verb::ConfirmBootstrap { cell } => Ok(bootstrap::confirm(&self.dir, cell).map(|()| None)?),
            Verb::ConfirmDecommission { cell } => Ok(bootstrap::confirm_decommission(&self.dir, cell).map(|()| None)?),
            Verb::ForgetCell { cell } => self.forget_cell(cell).await.map(|()| None),
            Verb::RecordRestore(record) => self.record_restore((**record).clone()).map(|()| None),
            Verb::RepeatErasure { era, user, erased_at: ended, ranges } => {
                self.repeat_erasure(*era, user, *ended, ranges).await
            }
            _ => Ok(None),
        }
    }

    /// Makes an admin call to a replica. The future borrows nothing, so that all calls of a plan can run while
    /// processes are supervised.
    pub(crate) fn call(&self, replica: ReplicaName, call: Call) -> impl Future<Output = Result<(), Error>> + use<> {
        let client = self.admin_clients.client(&replica).cloned();
        async move {
            let client = client.ok_or_else(|| Error::NoAddress { replica: replica.clone() })?;
            call.send(&client).await.map_err(|source| Error::Admin { replica, source })
        }
    }

    /// Changes the cluster file. It writes to disk first, so that whatever was started or accepted survives a crash.
    pub(crate) fn write(&mut self, change: impl FnOnce(&mut ClusterFile)) -> Result<(), Error> {
        let mut cluster = self.cluster.clone();
        change(&mut cluster);
        cluster.write(&self.dir)?;
        (self.desired, self.cluster) = (cluster.desired()?, cluster);
        Ok(self.admin_clients.sync(&self.cluster)?)
    }

    fn start(&mut self, replica: &ReplicaName) -> Result<(), Error> {
        if !replica.is_gateway() && !self.cluster.replicas.contains_key(replica) {
            self.assign_addresses(replica)?;
        }
        if self.processes.state(replica) != Process::Running
            && let Some(address) = self.cluster.processes().get(replica).and_then(addresses::first_taken)
        {
            return Err(Error::AddressInUse(address));
        }
        let log = self.log.as_deref();
        let mut command = replica_command::build(&self.dir, &self.desired, &self.cluster, replica, log)?;
        self.processes.start(replica, &mut command).map_err(Error::Start)?;
        self.started_incarnations.extend(replica.cell().map(|cell| (replica.clone(), self.cluster.incarnation(&cell))));
        Ok(())
    }

    /// Assigns addresses for the whole cell, because a replica gets its peers' addresses when it starts.
    fn assign_addresses(&mut self, replica: &ReplicaName) -> Result<(), Error> {
        let cell = replica.cell().ok_or_else(|| Error::NoAddress { replica: replica.clone() })?;
        let slots = (0..self.desired.replicas.get()).map(|ordinal| ReplicaName::in_cell(&cell, ordinal));
        let mut slots: Vec<ReplicaName> = slots.filter(|slot| slot != replica).chain([replica.clone()]).collect();
        slots.retain(|slot| !self.cluster.replicas.contains_key(slot));
        slots.sort();
        let (listen, others) = (self.cluster.listen, self.cluster.processes());
        let assigned =
            addresses::add(&slots, listen, &others, (addresses::seed(), &mut self.port_blocks), addresses::is_free)?;
        self.write(|cluster| cluster.add(assigned))
    }

    pub(super) async fn stop(&mut self, replica: &ReplicaName) -> Outcome {
        self.processes.stop(replica).await.transpose().map_or(Ok(None), |stopped| outcome(replica, stopped))
    }

    /// Stops the processes of these replicas concurrently, and returns the outcome of each.
    pub(super) async fn stop_together(&mut self, replicas: &[&ReplicaName]) -> BTreeMap<ReplicaName, Outcome> {
        let stopped = self.processes.stop_together(|replica| replicas.contains(&replica)).await;
        stopped.into_iter().map(|(replica, stopped)| (replica.clone(), outcome(&replica, stopped))).collect()
    }

    fn record_initial_members(&self, record: &BootstrapRecord) -> Result<Option<String>, bootstrap::Error> {
        let written = bootstrap::record(&self.dir, record)?;
        Ok((!written).then(|| format!("keeping the existing bootstrap record of {}", record.cell)))
    }
}

fn outcome(replica: &ReplicaName, stopped: io::Result<Stopped>) -> Outcome {
    let stopped = stopped.map_err(|source| Error::Stop { replica: replica.clone(), source })?;
    Ok((stopped == Stopped::Killed).then(|| format!("{replica} did not exit in time and was killed")))
}
