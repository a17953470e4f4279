//! What a backup reads from a replica: applied entries as bytes, and a snapshot, each with the state that follows it.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use cell_core::record::CompareDigest;
use cell_core::{Batch, Command, SnapshotReader, State};
use cell_types::OwnedRange;
use cell_types::{Level, Timestamp};
use openraft::{EntryPayload, RaftLogReader};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::codec::encode_entry;
use crate::runtime::run_blocking;
use crate::volume::{core_error, guarded};
use crate::{Replica, Unavailable};

/// No replica remembers a digest at this index, so this command changes only the log position and the log time.
pub(crate) const NO_OP: Command = Command::CompareDigest(CompareDigest { index: u64::MAX, digest: 0 });

/// A leader whose peers have stopped commits nothing more.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(300);

/// A summary of the cell's state after one applied entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AppliedState {
    pub index: u64,
    pub time: Timestamp,
    pub digest: u64,
    pub level: Level,
    pub ranges: Vec<OwnedRange>,
}

/// Consecutive entries, as the log stores them.
#[derive(Debug)]
pub struct Entries {
    pub bytes: Vec<Bytes>,
    /// `None` if the first entry has no commands, and therefore keeps the log time of its predecessor.
    pub first_stamp: Option<Timestamp>,
}

/// The state file grows while this exists, because it cannot reuse the snapshot's pages.
pub struct Snapshot {
    pub reader: SnapshotReader,
    pub applied: AppliedState,
    /// The total size of all keys and values.
    pub bytes: u64,
}

/// The leader keeps the entries after `after`, but not more than the last `bytes_max` of its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unsent {
    pub after: u64,
    pub bytes_max: u64,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error("the replica has stopped")]
    Stopped,
    #[error("failed to read the replica's volume: {0}")]
    Read(#[from] std::io::Error),
}

impl AppliedState {
    fn of(state: &State) -> Self {
        Self {
            index: state.applied_index(),
            time: state.log_time(),
            digest: state.digest(),
            level: state.level(),
            ranges: state.ranges().to_vec(),
        }
    }
}

impl Replica {
    /// Summarizes the cell's state after the last applied entry.
    pub fn applied_state(&self) -> Result<AppliedState, Error> {
        self.read(AppliedState::of).ok_or(Error::Stopped)
    }

    /// Whether these entries are larger than `bytes`. Always false for a single entry.
    pub fn entries_exceed(&self, indexes: RangeInclusive<u64>, bytes: u64) -> bool {
        let range = *indexes.start()..indexes.end() + 1;
        self.inner.running().is_some_and(|running| running.log.is_longer_than(range, bytes))
    }

    /// Reads applied entries. Returns `None` if some of them have been purged.
    pub async fn entries(&self, indexes: RangeInclusive<u64>) -> Result<Option<Entries>, Error> {
        let mut log = self.inner.running().ok_or(Error::Stopped)?.log.clone();
        if *indexes.start() <= log.size().1 {
            return Ok(None);
        }
        let entries = log.try_get_log_entries(indexes.clone()).await?;
        if !entries.iter().map(|entry| entry.log_id.index).eq(indexes) {
            return Ok(None);
        }
        let first_stamp = match entries.first().map(|entry| &entry.payload) {
            Some(EntryPayload::Normal(encoded)) => Some(Batch::decode(&encoded.bytes).map_err(core_error)?.stamp),
            _ => None,
        };
        Ok(Some(Entries { bytes: entries.iter().map(encode_entry).collect(), first_stamp }))
    }

    /// As the leader, commits an entry and takes a snapshot that contains it. Every snapshot therefore has its own index,
    /// and the present log time.
    pub async fn snapshot_now(&self) -> Result<Snapshot, Error> {
        self.propose(NO_OP).await?;
        let machine = self.inner.running().ok_or(Error::Stopped)?.machine.clone();
        machine.checkpoint().await?;
        let reader = machine.query(State::snapshot).ok_or(Error::Stopped)?;
        let describe = move || {
            let state = reader.state().map_err(core_error)?;
            Ok(Snapshot { applied: AppliedState::of(&state), bytes: state.total_bytes(), reader })
        };
        Ok(run_blocking(move || guarded(describe)).await?)
    }

    /// As the leader, commits an entry without effect, which brings the log time up to the present.
    pub async fn stamp_log(&self) -> Result<(), Unavailable> {
        self.propose(NO_OP).await.map(drop)
    }

    /// Refuses further commands and waits until the accepted ones are applied. A process calls this before it writes
    /// its last log object.
    pub async fn close_log(&self) {
        let Some(running) = self.inner.running() else { return };
        running.is_closed.store(true, Ordering::Relaxed);
        // Commands keep their order, so this one is the last.
        let (sender, applied) = oneshot::channel();
        running.proposals.submit(NO_OP, move |outcome| drop(sender.send(outcome)));
        if timeout(CLOSE_TIMEOUT, applied).await.is_err() {
            tracing::debug!("the last commands were not committed");
        }
    }

    /// Keeps the entries that are not in the backup yet. `None` releases them.
    pub fn keep_unsent(&self, unsent: Option<Unsent>) {
        if let Some(running) = self.inner.running() {
            running.machine.set_unsent(unsent);
        }
    }
}

impl Snapshot {
    /// Reads the rows after a key. Blocks.
    pub fn chunk(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<cell_core::Chunk, Error> {
        Ok(guarded(|| self.reader.chunk(after, bytes_max).map_err(core_error))?)
    }
}
