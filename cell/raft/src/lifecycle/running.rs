//! A replica that takes part in Raft: the state of one run, with its startup and shutdown.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use cell_types::{NodeId, ReplicaName, Timestamp};
use openraft::LogIdOptionExt;
use openraft::async_runtime::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::compaction::Compactor;
use super::peers::PeerTicks;
use super::{Inner, Storage, clock};
use crate::bootstrap::BootstrapRecord;
use crate::fault::{Fault, Faults};
use crate::log::Log;
use crate::machine::Machine;
use crate::network::{Network, RunEnd, SnapshotReceiver};
use crate::propose::Proposals;
use crate::read::Reads;
use crate::types::{Member, Metrics, TypeConfig};
use crate::{propose, read};

pub(crate) type Raft = openraft::Raft<TypeConfig, Machine>;

/// One run of a replica with a node id.
pub(crate) struct Running {
    pub(crate) node: NodeId,
    pub(crate) raft: Raft,
    pub(crate) machine: Machine,
    pub(crate) log: Log,
    pub(crate) proposals: Proposals,
    pub(crate) reads: Reads,
    pub(crate) peer_ticks: PeerTicks,
    pub(crate) receiver: SnapshotReceiver,
    pub(crate) faults: Faults,
    /// The result of the last round of the scrub.
    pub(super) is_damaged: AtomicBool,
    pub(super) compactor: Compactor,
    /// The process is about to stop, and accepts no more commands.
    pub(crate) is_closed: AtomicBool,
    /// Set once the cell has reached [`cell_types::Level::NEWEST`], so that a send need not lock the state to read the level.
    pub(crate) is_at_newest_level: AtomicBool,
    /// Signals the end of the run to openraft's network clients.
    is_over: watch::Sender<bool>,
}

/// Tasks that are aborted when the run ends. A panic in one of them ends the run.
pub(super) struct Tasks {
    faults: Faults,
    started: Vec<JoinHandle<()>>,
}

impl Tasks {
    pub(super) fn new(faults: Faults) -> Self {
        Self { faults, started: Vec::new() }
    }

    pub(super) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.started.push(self.faults.spawn(task));
    }
}

impl Drop for Tasks {
    fn drop(&mut self) {
        self.started.iter().for_each(JoinHandle::abort);
    }
}

impl Running {
    /// Starts Raft on an open volume.
    pub(super) async fn start(
        inner: &Arc<Inner>,
        storage: &Arc<Storage>,
        node: NodeId,
        machine: Machine,
        faults: Faults,
        tasks: &mut Tasks,
    ) -> Result<Arc<Self>, Fault> {
        let log = {
            let (store, faults, bytes) = (storage.store.clone(), faults.clone(), inner.options.log_cache_bytes);
            Log::open(store, faults, bytes).await.map_err(|e| Fault::from_io("failed to open the log", &e))?
        };
        let config = inner.options.raft_config().map_err(|e| Fault::Raft(e.to_string()))?;
        let (is_over, end) = watch::channel(false);
        let network = Network { links: inner.links.clone(), machine: machine.clone(), end: RunEnd(end) };
        let raft = Box::pin(Raft::new(node.get(), Arc::new(config), network, log.clone(), machine.clone()))
            .await
            .map_err(|e| faults.first().unwrap_or_else(|| Fault::Raft(e.to_string())))?;
        let (proposals, waiting) = Proposals::new();
        let (reads, readers) = Reads::new();
        let receiver = SnapshotReceiver::new(inner.seams.volume.clone(), inner.options.state_cache_bytes);
        let (peer_ticks, is_damaged) = (PeerTicks::default(), AtomicBool::new(false));
        let running = Arc::new(Self {
            node,
            raft,
            machine,
            log,
            proposals,
            reads,
            peer_ticks,
            receiver,
            faults,
            is_damaged,
            compactor: Compactor::default(),
            is_closed: AtomicBool::new(false),
            is_at_newest_level: AtomicBool::new(false),
            is_over,
        });
        let (stamping, seams) = (running.clone(), inner.seams.clone());
        let stamp = move || Some((stamping.stamp(seams.clock.now())?, stamping.level()));
        tasks.spawn(propose::run(waiting, running.raft.clone(), running.machine.clone(), stamp));
        tasks.spawn(read::run(readers, running.raft.clone(), inner.options.election.1));
        tasks.spawn(crate::machine::run_checkpoints(
            running.machine.clone(),
            running.log.clone(),
            running.raft.clone(),
        ));
        Ok(running)
    }

    /// All initial members initialize Raft with the same voters. A node that is already initialized is left unchanged.
    pub(super) async fn initialise(&self, record: &BootstrapRecord) -> Result<(), Fault> {
        let members: BTreeMap<u64, Member> = (1..)
            .zip(&record.initial_members)
            .map(|(node, (replica, _))| (node, Member { replica: replica.clone() }))
            .collect();
        if !members.contains_key(&self.node.get()) {
            return Ok(());
        }
        match self.raft.initialize(members).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(error) => Err(Fault::Raft(error.to_string())),
        }
    }

    pub(crate) fn metrics(&self) -> Metrics {
        self.raft.metrics().borrow_watched().clone()
    }

    /// On the leader, the highest committed index that a member has acknowledged.
    pub(crate) fn acknowledged(&self, node: NodeId) -> Option<u64> {
        let metrics = self.raft.metrics();
        let matched = metrics.borrow_watched().replication.as_ref()?.get(&node.get())?.as_ref()?.index;
        let applied = self.machine.read(|state| state.applied().0)?.index;
        Some(matched.min(applied))
    }

    /// Whether the backlog of committed entries exceeds `bytes`. Uncommitted entries do not count, because committing
    /// them may take further entries.
    pub(super) fn has_more_to_apply_than(&self, bytes: u64) -> bool {
        let (applied, committed) = {
            let metrics = self.raft.metrics();
            let metrics = metrics.borrow_watched();
            (metrics.last_applied.next_index(), metrics.local_committed.next_index())
        };
        // openraft's metrics advance only by whole batches. The state is exact, but its lock can be slow to acquire.
        self.log.is_longer_than(applied..committed, bytes)
            && self.log.is_longer_than(self.machine.read(|state| state.applied_index()) + 1..committed, bytes)
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.raft.is_leader()
    }

    /// The slot of the leader, as far as known.
    pub(crate) fn leader(&self) -> Option<ReplicaName> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader?;
        metrics.membership_config.get_node(&leader).map(|member| member.replica.clone())
    }

    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        self.raft.voter_ids().map(NodeId::new).collect()
    }

    /// The estimated clocks of the other voters that have sent a tick.
    pub(crate) fn voters_clocks(&self) -> Vec<Timestamp> {
        self.voters_clocks_except(None)
    }

    pub(super) fn voters_clocks_except(&self, except: Option<NodeId>) -> Vec<Timestamp> {
        let others = self.voters().into_iter().filter(|node| *node != self.node && Some(*node) != except);
        others.filter_map(|node| self.peer_ticks.get(node)?.clock_now()).collect()
    }

    /// The timestamp for a new entry, or `None` until the clocks of a majority are known. Log time never goes
    /// backwards, so one entry stamped years ahead would be permanent.
    fn stamp(&self, own: Timestamp) -> Option<Timestamp> {
        let others = self.voters_clocks();
        (others.len() >= self.raft.voter_ids().count() / 2).then(|| clock::stamp(own, &others))
    }

    /// Stops openraft, and waits until its network clients are dropped.
    pub(super) async fn shut_down(&self) {
        if let Err(error) = self.raft.try_shutdown().await {
            tracing::warn!(%error, "openraft did not shut down cleanly");
        }
        self.is_over.send_replace(true);
        self.is_over.closed().await;
    }

    /// Returns when openraft has stopped by itself.
    pub(super) async fn stopped(&self) -> Fault {
        // This channel closes when openraft stops. The reason is available only after that.
        let mut server_metrics = self.raft.server_metrics();
        while server_metrics.changed().await.is_ok() {}
        let running = self.metrics().running_state;
        let why = running.map_or_else(|fatal| fatal.to_string(), |()| "openraft exited".to_owned());
        // A local fault also stops openraft, and is then the real cause.
        self.faults.first().unwrap_or(Fault::Raft(why))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_panics_is_a_fault_but_an_aborted_one_is_not() {
        let faults = Faults::new();
        let mut tasks = Tasks::new(faults.clone());
        tasks.spawn(std::future::pending());
        tokio::task::yield_now().await;
        tasks.started[0].abort();
        assert!(tasks.started.remove(0).await.unwrap_err().is_cancelled());
        assert_eq!(faults.first(), None);
        tasks.spawn(async { panic!("a bug") });
        assert!(tasks.started.remove(0).await.unwrap_err().is_panic());
        assert_eq!(faults.first(), Some(Fault::Panicked));
    }
}
