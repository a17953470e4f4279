//! What every service of a cell's leader needs: the replica, reads that a quorum has confirmed, and the way to other cells.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cell_core::{Command, Rejection, Reply, State};
use cell_protocol::Failure;
use cell_raft::{Replica, Role, Unavailable};
use cell_types::Backoff;
use tokio::sync::watch;

use super::refusal::{electing, refusal, unavailable};
use crate::cluster::rpc::Router;
use crate::common::application::Application;
use crate::common::meters::Meters;
use crate::common::workers::Worker;
use crate::durability::cold::Cold;

/// The interval between checks for expired messages. In an otherwise idle cell, a body stays visible for at most this
/// long after its expiry. A check costs nothing if no message is about to expire.
const EXPIRY_PERIOD: Duration = Duration::from_millis(250);

/// Every replica has one, and its methods fail while the replica does not lead.
pub struct Leader {
    pub(crate) replica: Replica,
    pub(crate) meters: Arc<Meters>,
    pub(crate) router: Arc<Router>,
    pub(crate) cold: Arc<Cold>,
    pub(crate) application: Application,
    keyring_changed: watch::Sender<u64>,
    cell_changed: watch::Sender<u64>,
    /// Held by the one reader that advances log time on behalf of all.
    advancing_time: tokio::sync::Mutex<()>,
    /// The last term in which this replica led and had applied all entries of its predecessors, or 0.
    caught_up_in: AtomicU64,
}

impl Leader {
    pub(crate) fn new(
        replica: Replica,
        meters: Arc<Meters>,
        router: Arc<Router>,
        cold: Arc<Cold>,
        application: Application,
    ) -> Arc<Self> {
        let (keyring_changed, cell_changed, advancing_time, caught_up_in) = Default::default();
        Arc::new(Self {
            replica,
            meters,
            router,
            cold,
            application,
            keyring_changed,
            cell_changed,
            advancing_time,
            caught_up_in,
        })
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.replica.status().borrow().role == Role::Leader
    }

    /// Whether this replica leads, and has applied the entries of its predecessors. What is never stored needs no more than that.
    pub(crate) fn is_caught_up(&self) -> bool {
        self.replica.status().borrow().term_led() == Some(self.caught_up_in.load(Ordering::Relaxed))
    }

    pub(crate) fn check_caught_up(&self) -> Result<(), Failure> {
        self.is_caught_up().then_some(()).ok_or_else(electing)
    }

    pub(super) fn note_caught_up(&self, term: u64) {
        self.caught_up_in.fetch_max(term, Ordering::Relaxed);
    }

    /// Increments whenever the signing keys change.
    pub fn keyring_changes(&self) -> watch::Receiver<u64> {
        self.keyring_changed.subscribe()
    }

    /// Increments whenever the cell's ranges, settings or replicas change.
    pub fn cell_changes(&self) -> watch::Receiver<u64> {
        self.cell_changed.subscribe()
    }

    pub(super) fn note_keyring_change(&self) {
        self.keyring_changed.send_modify(|changes| *changes += 1);
    }

    pub(super) fn note_cell_change(&self) {
        self.cell_changed.send_modify(|changes| *changes += 1);
    }

    /// Waits until the state may be shown to a client: it has every committed entry, and knows which messages have
    /// expired. Log time stalls while a cell has no leader.
    pub(super) async fn confirm(&self) -> Result<(), Unavailable> {
        self.replica.read_index().await?;
        // The time is read only once, so that one entry satisfies all waiting readers.
        let now = self.replica.time();
        let is_behind = || {
            let is_late = |state: &State| state.log_time().plus(EXPIRY_PERIOD) < now && state.has_expiry_by(now);
            self.replica.read(is_late) == Some(true)
        };
        if is_behind() {
            let _guard = self.advancing_time.lock().await;
            if is_behind() {
                self.replica.propose(Command::RemoveExpired).await?;
            }
        }
        Ok(())
    }

    /// Performs a linearizable read.
    pub(crate) async fn read_confirmed<T>(
        &self,
        query: impl FnMut(&State) -> Result<Result<T, Rejection>, cell_core::Error>,
    ) -> Result<T, Failure> {
        self.confirm().await.map_err(|error| unavailable(&error))?;
        self.cold.query(query).await?.map_err(refusal)
    }

    /// Returns once one of the cluster's own commands is durable and applied. The reply is never [`Reply::Rejected`].
    pub(crate) async fn commit(&self, command: Command) -> Result<Reply, Failure> {
        let commit = self.meters.start_commit();
        let outcome = self.cold.propose(command).await;
        commit.finish();
        match outcome? {
            Reply::Rejected(rejection) => Err(refusal(rejection)),
            reply => Ok(reply),
        }
    }

    /// Removes the bodies of messages as they expire. The entry also advances log time, by which every replica knows
    /// that they have expired.
    pub(super) fn expiry_worker(self: &Arc<Self>) -> Worker {
        Worker::periodic(
            "expiry",
            self,
            Backoff { first: EXPIRY_PERIOD, max: EXPIRY_PERIOD },
            async |leader: Arc<Self>| {
                let now = leader.replica.time();
                while leader.replica.read(|state| state.has_expiry_by(now.max(state.log_time()))) == Some(true) {
                    leader.replica.propose(Command::RemoveExpired).await?;
                }
                Ok::<_, Unavailable>(())
            },
        )
    }
}
