//! The handle of a replica: start, bootstrap, serve peers, propose, read, transfer leadership and shut down.

use std::sync::Arc;
use std::time::Duration;

use cell_core::{Command, Reply, State};
use cell_types::compaction::Compaction;
use cell_types::{Level, ReplicaName, Space, Timestamp};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

use crate::bootstrap::BootstrapRecord;
use crate::error::{Error, RaiseLevelError, Unavailable};
use crate::lifecycle::{self, BootstrapRequest, Inner};
use crate::machine::EffectSink;
use crate::network;
use crate::options::Options;
use crate::runtime::spawn;
use crate::seams::{Channel, Connection, Seams};
use crate::status::{Holdings, Lifecycle, Status};

/// A leader that cannot confirm its leadership within this time has lost its quorum.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// The most bootstrap requests that are queued while the lifecycle is between two runs.
const BOOTSTRAP_QUEUE_MAX: usize = 16;

/// A cheap handle to this process' replica.
#[derive(Clone)]
pub struct Replica {
    pub(crate) inner: Arc<Inner>,
    bootstrap_requests: mpsc::Sender<BootstrapRequest>,
    stop: watch::Sender<bool>,
}

impl Replica {
    /// Opens the volume and starts. An empty volume waits for bootstrap or joins by itself. Later failures are reported
    /// in [`Status::fatal`].
    pub async fn start(options: Options, seams: Seams, sink: Arc<dyn EffectSink>) -> Result<Self, Error> {
        let replica = Self::launch(options, seams, sink)?;
        let mut status = replica.status();
        let opened = status.wait_for(|status| status.lifecycle != Lifecycle::Starting).await;
        match opened.ok().and_then(|status| status.fatal.clone()) {
            Some(why) => Err(Error::Stopped(why)),
            None => Ok(replica),
        }
    }

    /// Not `async`, because the body of an async function is compiled by the crate that awaits it: all of openraft would
    /// be compiled once more in each.
    fn launch(options: Options, seams: Seams, sink: Arc<dyn EffectSink>) -> Result<Self, Error> {
        options.raft_config().map_err(|e| Error::Options(e.to_string()))?;
        let inner = Arc::new(Inner::new(options, seams, sink));
        let (bootstrap_requests, waiting) = mpsc::channel(BOOTSTRAP_QUEUE_MAX);
        let (stop, stopped) = watch::channel(false);
        spawn(lifecycle::run(inner.clone(), waiting, stopped));
        Ok(Self { inner, bootstrap_requests, stop })
    }

    pub fn status(&self) -> watch::Receiver<Status> {
        self.inner.status.subscribe()
    }

    /// Records the UID of the PVC that this process has mounted, which only the operator knows.
    pub fn report_pvc(&self, uid: String) {
        self.inner.pvc.send_if_modified(|known| known.replace(uid.clone()) != Some(uid));
    }

    /// Why the cell has lost committed entries, once this replica has proof of it.
    pub fn lost_commit(&self) -> watch::Receiver<Option<String>> {
        self.inner.lost_commit.subscribe()
    }

    /// Bootstraps the cell with this replica as an initial member. It is idempotent, and succeeds only if the record
    /// lists this volume. The cell starts at `level`, which every initial member must support.
    pub async fn bootstrap(&self, record: BootstrapRecord, level: Level) -> Result<(), Error> {
        let (done, outcome) = oneshot::channel();
        let stopped = || Error::Stopped("it no longer accepts requests".to_owned());
        self.bootstrap_requests.send(BootstrapRequest { record, level, done }).await.map_err(|_| stopped())?;
        outcome.await.map_err(|_| stopped())?
    }

    /// Serves a connection that another replica of this cell opened.
    pub fn serve(&self, from: ReplicaName, channel: Channel, connection: Connection) {
        tracing::debug!(%from, %channel, "a peer connected");
        let mut stopped = self.stop.subscribe();
        let inner = self.inner.clone();
        spawn(async move {
            tokio::select! {
                () = network::serve(inner, from, connection) => {}
                _ = stopped.wait_for(|stop| *stop) => {}
            }
        });
    }

    /// Commits and applies a command, and returns the reply that every replica computes. Waits at most 5 s.
    pub async fn propose(&self, command: Command) -> Result<Reply, Unavailable> {
        self.inner.propose(command).await
    }

    /// As [`Self::propose`], but queues the command immediately, without a task. Commands keep the order of the calls,
    /// unless one [`Command::is_delivery`] or [`Command::is_step_of_move`]; such steps keep their order among
    /// themselves.
    ///
    /// `reply` is called once, from the caller or the proposer's task, and must not block. There is no timeout.
    pub fn submit(&self, command: Command, reply: impl FnOnce(Result<Reply, Unavailable>) + Send + 'static) {
        match self.inner.running() {
            Some(running) => running.submit(command, reply),
            None => reply(Err(Unavailable::NotLeader { leader: None })),
        }
    }

    /// As [`Self::propose`] for several commands, which are all in flight at once, in the order of [`Self::submit`].
    pub async fn propose_many(&self, commands: Vec<Command>) -> Vec<Result<Reply, Unavailable>> {
        self.inner.propose_many(commands).await
    }

    /// The cell's feature level, as far as this replica has applied its log.
    pub fn level(&self) -> Level {
        self.inner
            .running()
            .map(|running| running.level())
            .or_else(|| Some(self.inner.storage()?.level))
            .unwrap_or(Level::INITIAL)
    }

    pub fn level_supported(&self) -> Level {
        self.inner.options.level_supported
    }

    /// Raises the cell's feature level, as the leader. Idempotent.
    pub async fn activate(&self, level: Level) -> Result<(), RaiseLevelError> {
        self.inner.activate(level).await
    }

    /// How full the volume is. Pages of the state file that can be used again count as free, and so does the copy of a compaction.
    pub fn space(&self) -> Option<Space> {
        self.inner.space()
    }

    /// Whether this leader must refuse new data, because its own volume or those of a majority are full. Cheap.
    pub fn is_full(&self) -> bool {
        self.inner.is_full()
    }

    /// Requests a compaction of the state file, or joins the one in progress. [`Self::compaction`] shows the outcome
    /// once its count of finished compactions exceeds the one returned here. `None` while the replica is not running.
    pub fn compact(&self) -> Option<Compaction> {
        self.inner.request_compaction()
    }

    /// `None` while the replica is not running.
    pub fn compaction(&self) -> Option<Compaction> {
        self.inner.compaction()
    }

    /// Keeps entries small for the next few seconds. A saturated process then applies fewer commands, and its other
    /// tasks, such as a move, run sooner. A process whose entries are already small is unaffected.
    pub fn shrink_entries(&self) {
        if let Some(running) = self.inner.running() {
            running.proposals.shrink_entries();
        }
    }

    /// After this, [`Self::read`] sees everything that was committed before the call. Only the leader answers; waits
    /// at most 2 s.
    pub async fn read_index(&self) -> Result<(), Unavailable> {
        let running = self.inner.running().ok_or(Unavailable::NotLeader { leader: None })?;
        let waiting = running.reads.submit()?;
        match timeout(READ_TIMEOUT, waiting).await {
            Ok(Ok(outcome)) => outcome,
            // A read changes nothing, so it can be retried on any replica.
            Ok(Err(_)) | Err(_) => Err(Unavailable::NotLeader { leader: None }),
        }
    }

    /// Reads the applied state, briefly, under its lock. `None` while the replica is not running.
    pub fn read<T>(&self, read: impl FnOnce(&State) -> T) -> Option<T> {
        self.inner.running().map(|running| running.machine.read(read))
    }

    /// The cell's ranges, moves and desired voters in one read, or `None` before bootstrap. Until this start is
    /// confirmed, they come from the checkpoint that it began with. It is never confirmed if the peers' volumes are
    /// lost.
    pub fn holdings(&self) -> Option<Holdings> {
        self.read(Holdings::of).unwrap_or_else(|| {
            let mut holdings = self.inner.storage()?.holdings.clone()?;
            // A volume that is not confirmed may be another cell's.
            holdings.transfers.is_decommissioned = false;
            Some(holdings)
        })
    }

    /// As [`Self::read`], for data that may be damaged. On damage the replica stops and reports why, and the result is
    /// `None`.
    pub fn query<T>(&self, query: impl FnOnce(&State) -> Result<T, cell_core::Error>) -> Option<T> {
        self.inner.running().and_then(|running| running.machine.query(query))
    }

    /// The cell's time: the recent median of its voters' clocks, advanced by a monotonic clock. So no single machine's
    /// clock decides anything.
    pub fn time(&self) -> Timestamp {
        self.inner.time()
    }

    /// How far this machine's clock is from [`Self::time`], ahead or behind.
    pub fn clock_offset(&self) -> Duration {
        let (own, time) = (self.inner.seams.clock.now(), self.time());
        own.since(time).max(time.since(own))
    }

    /// Writes everything applied so far to the state file. Returns false if this replica is not running or the write
    /// fails.
    pub async fn checkpoint(&self) -> bool {
        match self.inner.running() {
            Some(running) => running.machine.checkpoint().await.is_ok(),
            None => false,
        }
    }

    /// Transfers leadership to a slot, or to the most caught-up voter, and waits until another leader is observed.
    /// Returns immediately if this replica is not the leader or there is no other candidate.
    pub async fn transfer_leadership(&self, to: Option<ReplicaName>) -> Result<(), Unavailable> {
        self.inner.transfer_leadership(to.as_ref()).await
    }

    /// Writes a checkpoint, stops and closes the files. The caller should transfer leadership first.
    pub async fn shutdown(&self) {
        self.stop.send_replace(true);
        let mut status = self.status();
        let stopped = status.wait_for(|status| matches!(status.lifecycle, Lifecycle::Stopped | Lifecycle::Failed));
        if stopped.await.is_err() {
            tracing::debug!("the replica had already stopped");
        }
    }

    #[cfg(test)]
    pub(crate) fn scrub_position(&self) -> Option<Vec<u8>> {
        self.inner.storage()?.store.scrub_position().unwrap()
    }

    /// Changes the applied state without a log entry, as a bug would.
    #[cfg(test)]
    pub(crate) fn tamper<T>(&self, tamper: impl FnOnce(&mut State) -> T) -> Option<T> {
        self.inner.running().map(|running| running.machine.tamper(tamper))
    }
}
