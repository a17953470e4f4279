//! The Raft log. Entries are appended in memory immediately, and one writer makes all queued writes durable in a group
//! commit.

mod cache;
mod reader;
mod storage;
mod writer;

use std::ops::Range;
use std::sync::{Arc, Mutex};

use cell_types::planted::{Planted, is_planted};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::Instant;

use crate::fault::Faults;
use crate::runtime::run_blocking;
use crate::types::{LogId, Vote};
use crate::volume::{Store, guarded};
use cache::Cache;
use writer::Write;

/// The limit on unflushed entries, in KiB. It bounds the size of a group commit and the memory that it holds.
const UNFLUSHED_KIB_MAX: u32 = 64 << 10;

/// The length of the writer's queue. Its size in bytes is bounded by [`UNFLUSHED_KIB_MAX`].
const WRITES_QUEUED_MAX: usize = 4096;

/// openraft's log storage and reader: a cheap handle.
#[derive(Clone)]
pub(crate) struct Log {
    shared: Arc<Shared>,
    writes: mpsc::Sender<Write>,
}

struct Shared {
    store: Arc<Store>,
    faults: Faults,
    cached: Mutex<Cache>,
    vote: Mutex<Option<Vote>>,
    /// See [`Log::is_election_under_way`].
    election_ends_at: Mutex<Instant>,
    /// One permit for each KiB that may still be appended without a flush.
    unflushed_permits: Arc<Semaphore>,
}

impl Log {
    /// Loads what Raft needs at startup and spawns the writer, which exits when all handles are dropped.
    pub(crate) async fn open(store: Arc<Store>, faults: Faults, cache_bytes_max: usize) -> std::io::Result<Self> {
        let loading = store.clone();
        let load = move || {
            if is_planted(Planted::LogForgetsItsEnd) {
                loading.truncate(loading.last_log())?;
            }
            let vote = loading.get("vote")?;
            let purged: Option<LogId> = loading.get("purged")?;
            Ok((vote, Cache::load(&loading, purged, cache_bytes_max)?))
        };
        let (vote, cached) = run_blocking(move || guarded(load)).await?;
        let unflushed_permits = Arc::new(Semaphore::new(UNFLUSHED_KIB_MAX as usize));
        let (cached, vote, election_ends_at) = (Mutex::new(cached), Mutex::new(vote), Mutex::new(Instant::now()));
        let shared = Arc::new(Shared { store, faults, cached, vote, election_ends_at, unflushed_permits });
        let (writes, waiting) = mpsc::channel(WRITES_QUEUED_MAX);
        shared.faults.spawn(writer::run(shared.clone(), waiting));
        Ok(Self { shared, writes })
    }

    /// Bytes of entries that are kept, and the last purged index.
    pub(crate) fn size(&self) -> (u64, u64) {
        let cached = self.shared.cached();
        (cached.bytes_kept(), cached.purged().map_or(0, |id| id.index))
    }

    /// Whether the candidate of the last vote may have won but not sent a heartbeat yet. It first saves its vote again,
    /// which on a disk as slow as this one may take longer than an election.
    pub(crate) fn is_election_under_way(&self) -> bool {
        Instant::now() < *self.shared.election_ends_at.lock().expect("no panic under this lock")
    }

    /// Whether the retained entries of a range are larger than `bytes`. Always false for a single entry.
    pub(crate) fn is_longer_than(&self, range: Range<u64>, bytes: u64) -> bool {
        self.shared.cached().is_longer_than(range, bytes)
    }

    /// The index up to which the log can be purged so that about `tail` bytes stay.
    pub(crate) fn purgeable(&self, tail: u64) -> Option<u64> {
        self.shared.cached().purgeable(tail)
    }
}

impl Shared {
    fn cached(&self) -> std::sync::MutexGuard<'_, Cache> {
        self.cached.lock().expect("no panic under this lock")
    }
}
