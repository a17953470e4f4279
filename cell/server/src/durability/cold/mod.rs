//! Cold storage: the shell around [`cell_core::cold`] (ADR 0066).
//!
//! ```text
//! read     repeats a read or a command once its sealed blocks are fetched or thawed; runs on behalf of requests
//! store    a folder, a bucket or pieces
//! leader   one term: the inventory of the cell's segments, and these tasks:
//!   seal     walks the ranges daily or on request, writes segments, and takes the census of references
//!   garbage  counts each segment's references in all cells, and deletes it once there have been none for long enough
//!   repair   checks pieces, and rebuilds those that are missing
//!   audit    checks that the segments exist, and copies those in pieces to the backup
//!   verify   reads every referenced segment, on request
//! ```

mod audit;
mod error;
mod garbage;
mod leader;
mod read;
mod repair;
mod seal;
mod store;
mod store_file;
mod verify;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use cell_api::op::{Json, Outcome, Request};
use cell_backup::{ClusterFile, Store};
use cell_core::cold::{Fetch, Segment, SegmentId};
use cell_protocol::Failure;
use cell_raft::Replica;
use cell_raft::seams::{Entropy, Volume};
use cell_types::cold::{ColdStatus, ColdTask};
use cell_types::{CellName, Level, PlacementKey};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

pub(crate) use self::audit::{folder_of, list_segments};
pub(crate) use self::error::Error;
use self::leader::Leader;
pub(crate) use self::read::REQUEST_MAX;
pub use self::store_file::STORE_FILE;
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::FencingState;
use crate::cluster::rpc::Router;
use crate::common::standing::SharedStanding;
use crate::common::vital;
use crate::common::workers::Workers;
use crate::durability::pieces::Pieces;

/// Requests to the store that run at once.
const FETCHES_MAX: usize = 64;

#[derive(Clone)]
pub struct Settings {
    /// As the spec names it.
    pub name: String,
    pub store: Destination,
    /// Messages are sealed at this age.
    pub after: Duration,
    /// How long a segment outlives its last reference, so that every backup can still be restored.
    pub keep: Duration,
    /// The time to write a segment and to commit its references.
    pub seal_within: Duration,
    /// The time from an election to the first walk, and between two walks.
    pub first_walk_after: Duration,
    pub walk_period: Duration,
    /// The pieces of a holder that is down for this long are rebuilt elsewhere.
    pub replace_after: Duration,
}

#[derive(Clone)]
pub enum Destination {
    /// A folder or a bucket. Its `cluster.json` names the only cluster that writes and deletes.
    External { store: Arc<dyn Store>, cluster: ClusterFile },
    /// Pieces on the volumes of other cells.
    Cells,
}

/// Where segments in pieces have whole copies, because the pieces are lost with the cluster.
#[derive(Clone)]
pub(crate) struct Copies {
    /// The folder or bucket of the backup, and this cluster's identity.
    pub(crate) backup: Option<(Arc<dyn Store>, ClusterFile)>,
    /// The backup from which the cluster is restored.
    pub(crate) restored: Option<Arc<dyn Store>>,
}

#[derive(Clone)]
pub(crate) struct Parts {
    pub(crate) standing: SharedStanding,
    pub(crate) copies: Copies,
    pub(crate) cell: CellName,
    pub(crate) replica: Replica,
    pub(crate) router: Arc<Router>,
    pub(crate) descriptors: Arc<DescriptorSet>,
    pub(crate) pieces: Arc<Pieces>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) fencing: Arc<FencingState>,
    /// Whether backups are off, or reach to within this time of the present.
    pub(crate) is_backup_within: Arc<dyn Fn(Duration) -> bool + Send + Sync>,
}

/// A replica's cold storage. Without settings, it reads and commits like the replica itself.
pub struct Cold {
    replica: Replica,
    enabled: Option<Arc<Enabled>>,
}

struct Enabled {
    parts: Parts,
    settings: Settings,
    leader: Mutex<Option<Arc<Leader>>>,
    fetches: Semaphore,
    /// The rows of other cells' segments, for their holders.
    known: Mutex<BTreeMap<SegmentId, Arc<Segment>>>,
    /// The last fetch that has failed. The leader reports it until a repeat succeeds.
    failed: Mutex<Option<Fetch>>,
}

/// A leader's request to the owner of a key. Variants are only appended.
#[derive(Serialize, Deserialize)]
enum Op {
    /// The response is a [`garbage::Count`].
    Count { key: PlacementKey, segments: Vec<SegmentId>, repack: Vec<SegmentId> },
    /// The response is the row, if it exists.
    Segment(SegmentId),
}

impl Cold {
    pub(crate) fn new(settings: Option<Settings>, parts: Parts) -> Arc<Self> {
        let replica = parts.replica.clone();
        let enable = |settings| {
            let (leader, known, failed) = Default::default();
            Arc::new(Enabled { parts, settings, leader, fetches: Semaphore::new(FETCHES_MAX), known, failed })
        };
        Arc::new(Self { replica, enabled: settings.map(enable) })
    }

    #[cfg(test)]
    pub(crate) fn off(replica: Replica) -> Arc<Self> {
        Arc::new(Self { replica, enabled: None })
    }

    /// Starts the leader's tasks. They leave half of the time to users, unless the cell `is_idle`.
    pub(crate) fn start(
        &self,
        volume: Arc<dyn Volume>,
        workers: &Workers,
        is_idle: impl Fn() -> bool + Send + Sync + 'static,
    ) {
        if let Some(enabled) = &self.enabled {
            vital::spawn(store_file::maintain(enabled.clone(), volume));
            workers.add(leader::worker(enabled, Arc::new(is_idle)));
        }
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.enabled.is_some()
    }

    /// `None` unless this replica leads and has read the rows of its segments. While cold storage is off, a status only
    /// shows that segments exist.
    pub fn status(&self) -> Option<ColdStatus> {
        if self.is_enabled() {
            return self.leader().ok()?.status();
        }
        self.replica.status().borrow().term_led()?;
        let (_, segment) = self.replica.query(|state| state.segments(None, 1))?.pop()?;
        let (store, problem) = (segment.store.clone(), Error::OtherStore(segment.store.clone()).problem());
        Some(ColdStatus { store, segments: 1, problem, ..ColdStatus::default() })
    }

    /// Starts a task. It has ended when the status has a finished run with at least the returned number.
    pub(crate) fn request(&self, task: ColdTask) -> Result<u64, Error> {
        if task == ColdTask::Lose && self.replica.level() < Level::UNREADABLE_HISTORY {
            return Err(Error::OldLevel);
        }
        Ok(self.leader()?.request(task))
    }

    /// Why a restore would lack sealed history of this cell.
    pub(crate) async fn missing_segments(&self) -> Vec<String> {
        let errors = match self.leader() {
            Ok(leader) => audit::check(&leader).await,
            Err(Error::Off) => Vec::new(),
            Err(error) => vec![error],
        };
        errors.iter().map(|error| format!("sealed history: {error}")).collect()
    }

    /// Whether a restored cell may still have segments whose only copy is in the backup.
    pub(crate) fn is_recovering(&self) -> bool {
        let has_source = self.enabled.as_ref().is_some_and(|it| it.is_in_cells() && it.parts.copies.restored.is_some());
        has_source && !self.leader().is_ok_and(|leader| leader.ledger().has_all_pieces)
    }

    /// Executes another leader's request.
    pub(crate) async fn serve(&self, request: Bytes) -> Outcome {
        let (op, leader) = (Json(request).unpack()?, self.leader()?);
        self.replica.read_index().await.map_err(Error::from)?;
        match op {
            Op::Count { key, segments, repack } => Ok(Json::pack(&garbage::answer(&leader, key, &segments, repack)?)),
            Op::Segment(id) if self.replica.read(|state| state.owns(id.home)) == Some(true) => {
                Ok(Json::pack(&leader.cold.query(|state| state.segment(id))?))
            }
            Op::Segment(_) => Err(Failure::misrouted("this cell does not own that segment")),
        }
    }

    fn leader(&self) -> Result<Arc<Leader>, Error> {
        let enabled = self.enabled.as_ref().ok_or(Error::Off)?;
        lock(&enabled.leader).clone().ok_or(Error::NOT_LEADER)
    }
}

impl Enabled {
    /// For a read of rows that are never sealed.
    fn query<T>(&self, query: impl FnOnce(&cell_core::State) -> Result<T, cell_core::Error>) -> Result<T, Error> {
        self.parts.replica.query(query).ok_or(Error::NOT_LEADER)
    }

    async fn commit(&self, command: impl Into<cell_core::Command>) -> Result<cell_core::Reply, Error> {
        match self.parts.replica.propose(command.into()).await? {
            cell_core::Reply::Rejected(rejection) => Err(Error::Rejected(rejection)),
            reply => Ok(reply),
        }
    }

    async fn call<T: DeserializeOwned>(&self, key: PlacementKey, op: &Op) -> Result<T, Error> {
        let response = self.parts.router.call(key, Request::Cold(Json::pack(op).0)).await;
        response.and_then(|response| response.unpack()).map_err(|failure| Error::Peer(failure.message))
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("no panic happens under this lock")
}
