//! Continuous backup: the leader copies its log and occasional snapshots to a store. Chat never waits for it.
//!
//! ```text
//! leader   one term: opens sessions until the term ends
//! resume   claims the store, and compares its newest object with the cell's history
//! session  the open store, on which these tasks then run concurrently:
//!   log      a log object every interval, or a heartbeat
//!   base     a snapshot whenever the ledger or an administrator needs one
//!   survey   lists the store: checks the chain and its pieces, applies retention, and merges old log objects
//!   verify   reads the newest chain, the settings and the attachments
//!   settings the spec and the API key hashes, whenever they change
//!   copies   the attachments of a folder
//! ledger   the tasks' shared knowledge of the store, from which the status is read
//! flush    writes the unsent data when the process stops
//! probe    polls the store for a replica that is empty or a copy
//! ```

mod base;
mod copies;
mod error;
mod flush;
mod leader;
mod ledger;
mod log;
mod probe;
mod resume;
mod session;
mod settings;
mod survey;
#[cfg(test)]
mod tests;
pub(crate) mod verify;

pub(crate) use self::log::HEARTBEAT_PERIOD;
pub(crate) use self::probe::{Heartbeat, store_use};

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cell_backup::{CellsStore, ClusterFile, ClusterSettings, Key, Note, NoteKind, Store};
use cell_raft::Replica;
use cell_raft::seams::Entropy;
use cell_types::custody::Standing;
use cell_types::restore::{BackupProblem, BackupStatus, StoreUse};
use cell_types::{CellName, ClusterId};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use self::leader::Leader;
use crate::cluster::gossip::DescriptorSet;
use crate::cluster::peers::FencingState;
use crate::cluster::rpc::Router;
use crate::common::application::Files;
use crate::common::standing::SharedStanding;
use crate::common::vital;
use crate::common::workers::Workers;
use crate::durability::pieces::Pieces;
use crate::durability::restore::{OpenSource, Source, SourceKind, Sources};

/// `users erase` revokes again every second, and each revocation covers only the next five.
const NOTE_TIMEOUT: Duration = Duration::from_secs(3);

/// The backup's shares of the ten seconds in which a process stops.
const STAMP_TIMEOUT: Duration = Duration::from_millis(200);
const FLUSH_TIMEOUT: Duration = Duration::from_millis(2_500);

/// The key that the key file currently holds, or why it is unusable.
pub type CurrentKey = watch::Receiver<Result<Arc<Key>, String>>;

/// The stores of a process. By default, backups are off.
#[derive(Clone, Default)]
pub struct Stores {
    pub backup: Option<Settings>,
    /// The store of another cluster, from which this one is restored.
    pub restore: Option<OpenSource>,
    /// The same store, for the segments that it holds.
    pub restored_segments: Option<Arc<dyn Store>>,
    pub standing: SharedStanding,
    pub cold: Option<super::cold::Settings>,
}

#[derive(Clone)]
pub struct Settings {
    pub store: Destination,
    pub key: CurrentKey,
    /// The cluster-wide settings, which a folder or a bucket holds besides the cells.
    pub cluster: watch::Receiver<ClusterSettings>,
    /// The interval between two log objects.
    pub interval: Duration,
    pub keep_days: u32,
    /// For the store `cells`: a piece that is missing for this long is rebuilt.
    pub replace_after: Duration,
}

#[derive(Clone)]
pub enum Destination {
    /// A folder or a bucket, which serves only the cluster with this uid.
    External { store: Arc<dyn Store>, uid: u128 },
    /// Pieces on the volumes of other cells.
    Cells,
}

/// Why a request was not carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    #[error("backups are off; set spec.backup.store")]
    Off,

    #[error("this replica is not the leader")]
    NotLeader,
    #[error("{0}")]
    Store(String),
}

/// The backup's dependencies.
#[derive(Clone)]
pub(crate) struct Parts {
    pub(crate) cluster: ClusterId,
    pub(crate) cell: CellName,
    pub(crate) replica: Replica,
    pub(crate) descriptors: Arc<DescriptorSet>,
    pub(crate) pieces: Arc<Pieces>,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) fencing: Arc<FencingState>,
    pub(crate) router: Arc<Router>,
    pub(crate) files: Option<Files>,
    pub(crate) standing: SharedStanding,
    /// Set once cold storage has started, which needs the backup too.
    pub(crate) sealed: Arc<std::sync::OnceLock<std::sync::Weak<super::cold::Cold>>>,
}

/// The backup of this replica's cell. It works only while the replica leads.
pub struct Backups {
    parts: Parts,
    settings: Option<Settings>,
    leader: Mutex<Option<Arc<Leader>>>,
    /// Set at each election, and cleared when the process begins to stop as a follower.
    has_led: AtomicBool,
    observation: Mutex<probe::Observation>,
}

impl Backups {
    pub(crate) fn start(settings: Option<Settings>, parts: Parts, workers: &Workers) -> Arc<Self> {
        let backups = Arc::new(Self {
            parts,
            settings: settings.clone(),
            leader: Mutex::default(),
            has_led: AtomicBool::new(false),
            observation: Mutex::default(),
        });
        if let Some(settings) = settings {
            if let Destination::External { store, uid } = settings.store.clone() {
                let cluster = ClusterFile { cluster: backups.parts.cluster.clone(), uid };
                vital::spawn(probe::run(backups.clone(), store, cluster));
            }
            workers.add(leader::worker(&backups, settings));
        }
        backups
    }

    /// `None` unless this replica leads and a store is configured.
    pub fn status(&self) -> Option<BackupStatus> {
        let leader = self.leader()?;
        let holders = survey::needed_holders(&leader);
        let status = leader.ledger().status(Instant::now());
        let copies_lag = copies::oldest_uncopied(&leader).map_or(0, |since| since.elapsed().as_millis() as u64);
        Some(BackupStatus { holders, lag_ms: status.lag_ms.max(copies_lag), ..status })
    }

    /// Whether backups are off, or this leader's backup reaches to within this time of the present.
    pub(crate) fn is_within(&self, lag: Duration) -> bool {
        let is_recent = |status: BackupStatus| {
            status.stored_until.is_some_and(|until| until.plus(lag) >= self.parts.replica.time())
        };
        self.settings.is_none() || self.status().is_some_and(is_recent)
    }

    /// What the folder or bucket holds, if this replica is empty and has read it.
    pub fn store_use(&self) -> Option<StoreUse> {
        self.observation().store_use.clone()
    }

    /// For a copied volume: the last log index in the folder or bucket, or zero without one.
    pub fn stored_end(&self) -> Result<u64, String> {
        let is_external =
            self.settings.as_ref().is_some_and(|settings| matches!(settings.store, Destination::External { .. }));
        let unread = || if is_external { Err("it has not been read yet".to_owned()) } else { Ok(0) };
        self.observation().stored_end.clone().unwrap_or_else(unread)
    }

    /// Starts a new base. It is stored when the status has a `base_index` above the returned number.
    pub fn request_base(&self) -> Result<u64, Refused> {
        let leader = self.requestable()?;
        let applied = self.parts.replica.applied_state().map_err(|_| Refused::NotLeader)?.index;
        leader.ledger().requests.base_after = Some(applied);
        Ok(applied)
    }

    /// Starts a verification. It has ended when the status has one with at least the returned number.
    pub fn request_verification(&self) -> Result<u64, Refused> {
        let (leader, now) = (self.requestable()?, self.parts.replica.time());
        let requests = &mut leader.ledger().requests;
        // The number derives from the time, so that the numbers of different leaders are in order.
        requests.verification = now.as_millis().max(requests.verification + 1);
        Ok(requests.verification)
    }

    /// Stores the note of an erasure or a revocation that is already applied. With backups off, there is nothing to do.
    pub async fn note(&self, note: Note) -> Result<(), Refused> {
        if self.check_enabled().is_err() {
            return Ok(());
        }
        let leader = self.leader().ok_or(Refused::NotLeader)?;
        // A guest in the store has no backup. An heir soon has one, and the notes that it repeats are there already.
        let is_foreign = matches!(leader.ledger().problem(), Some((BackupProblem::StoreInUse, _)));
        match self.parts.standing.get() {
            Standing::Guest if is_foreign => return Ok(()),
            Standing::Heir if matches!(note.kind, NoteKind::RepeatedErasure(_)) => return Ok(()),
            _ => {}
        }
        match timeout(NOTE_TIMEOUT, async { leader.session().await.put_note(note).await }).await {
            Ok(stored) => stored.map_err(|error| Refused::Store(error.to_string())),
            Err(_) if !self.leader().is_some_and(|now| Arc::ptr_eq(&now, &leader)) => Err(Refused::NotLeader),
            Err(_) => {
                let why = leader.ledger().problem().map(|(_, why)| why);
                Err(Refused::Store(why.unwrap_or_else(|| "the store did not respond in time".to_owned())))
            }
        }
    }

    /// Commits an entry, so that the backup of an idle cell extends to the moment of the shutdown.
    pub(crate) async fn begin_stop(&self) {
        let is_leader = self.leader().is_some();
        self.has_led.store(is_leader, Ordering::Relaxed);
        if is_leader && !matches!(timeout(STAMP_TIMEOUT, self.parts.replica.stamp_log()).await, Ok(Ok(()))) {
            tracing::debug!("failed to commit an entry at the start of the shutdown");
        }
    }

    /// Stores everything that this replica has acknowledged. Its successor may be stopping too.
    pub(crate) async fn flush(&self) {
        let Some(settings) = self.settings.as_ref().filter(|_| self.has_led.load(Ordering::Relaxed)) else { return };
        self.parts.replica.close_log().await;
        let flushed = timeout(FLUSH_TIMEOUT, Box::pin(flush::run(&self.parts, settings)));
        let error = match tokio::join!(flushed, self.parts.replica.checkpoint()).0 {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the store did not respond in time".to_owned(),
        };
        tracing::warn!(%error, "stopping before the last changes are in the backup store");
    }

    fn observation(&self) -> std::sync::MutexGuard<'_, probe::Observation> {
        self.observation.lock().expect("no panic under this lock")
    }

    fn requestable(&self) -> Result<Arc<Leader>, Refused> {
        self.check_enabled()?;
        let leader = self.leader().ok_or(Refused::NotLeader)?;
        if let Some((BackupProblem::StoreInUse, why)) = leader.ledger().problem() {
            return Err(Refused::Store(why));
        }
        Ok(leader)
    }

    fn check_enabled(&self) -> Result<(), Refused> {
        match self.settings {
            None => Err(Refused::Off),

            Some(_) => Ok(()),
        }
    }

    fn leader(&self) -> Option<Arc<Leader>> {
        self.leader.lock().expect("no panic under this lock").clone()
    }

    /// Returns the one before.
    fn set_leader(&self, leader: Option<Arc<Leader>>) -> Option<Arc<Leader>> {
        self.has_led.fetch_or(leader.is_some(), Ordering::Relaxed);
        std::mem::replace(&mut self.leader.lock().expect("no panic under this lock"), leader)
    }
}

impl Stores {
    /// The stores as a restore reads them.
    pub(crate) fn sources(&self, parts: &Parts) -> Sources {
        let (own, process_parts) = (self.backup.clone(), parts.clone());
        let backup = Arc::new(move || own.as_ref().map(|settings| settings.source(&process_parts)).transpose());
        let other = self.restore.clone().unwrap_or_else(|| Arc::new(|| Ok(None)));
        let cold = self.cold.as_ref().and_then(|cold| match &cold.store {
            super::cold::Destination::External { store, .. } => Some(store.clone()),
            super::cold::Destination::Cells => None,
        });
        Sources { backup, other, files: parts.files.clone(), cold, standing: self.standing.clone() }
    }
}

impl Settings {
    /// The store, with the current key.
    fn source(&self, parts: &Parts) -> Result<Source, String> {
        let key = self.key.borrow().clone()?;
        Ok(match &self.store {
            Destination::External { store, uid } => {
                let kind = SourceKind::Own(ClusterFile { cluster: parts.cluster.clone(), uid: *uid });
                Source { store: store.clone(), key, kind }
            }
            Destination::Cells => Source { store: Arc::new(parts.cells_store()), key, kind: SourceKind::Cells },
        })
    }
}

impl Parts {
    fn cells_store(&self) -> CellsStore {
        CellsStore::new(self.cell.clone(), self.pieces.clone())
    }
}
