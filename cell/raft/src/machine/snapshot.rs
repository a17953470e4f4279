//! Snapshots: the last durable checkpoint as openraft sees it, and installing one that was received.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use cell_core::{SnapshotHeader, SnapshotReader, SnapshotWriter, State};
use openraft::alias::SnapshotOf;
use redb::Database;

use super::apply::stored_membership;
use super::{Machine, Slot};
use crate::runtime::run_blocking;
use crate::types::{SnapshotMeta, TypeConfig, log_id};
use crate::volume::{INCOMING_FILE, STATE_FILE, core_error, guarded, open_database, remove_if_exists};

/// A snapshot is copied within the process only at startup.
const COPY_CHUNK_BYTES: usize = 1 << 20;
const COPY_CACHE_BYTES: usize = 16 << 20;

/// An outgoing or a received snapshot.
pub(crate) enum Snapshot {
    Outgoing(Arc<SnapshotReader>),
    Received(Incoming),
}

/// A complete, verified snapshot in [`INCOMING_FILE`].
pub(crate) struct Incoming {
    pub(crate) database: Database,
    pub(crate) header: SnapshotHeader,
}

pub(crate) fn meta(header: &SnapshotHeader) -> io::Result<SnapshotMeta> {
    let last_membership = stored_membership(header.membership.clone())?;
    Ok(SnapshotMeta { last_log_id: header.applied.map(log_id), last_membership })
}

impl Machine {
    /// The snapshot to send: the one that is being sent already, or the last durable checkpoint.
    pub(super) fn current_snapshot(&self) -> io::Result<Option<SnapshotOf<TypeConfig, Snapshot>>> {
        let snapshot = match self.pinned() {
            Some(reader) => outgoing(reader)?,
            None => self.newest_snapshot()?,
        };
        Ok(Some(snapshot).filter(|snapshot| snapshot.meta.last_log_id.is_some()))
    }

    /// The last durable checkpoint, even if it is empty.
    pub(super) fn newest_snapshot(&self) -> io::Result<SnapshotOf<TypeConfig, Snapshot>> {
        let reader = self.read(State::snapshot).map_err(|error| self.raise_core_error(error))?;
        outgoing(Arc::new(reader))
    }

    /// Records a failure to read a snapshot, without raising a fault. The cell already lacks the replica that the
    /// snapshot is for, and may need this one's vote until that replica is rebuilt.
    pub(crate) fn note_unreadable(&self, error: &io::Error) {
        tracing::error!(%error, "failed to read a snapshot; transferring leadership so that another replica can send one");
        self.shared.is_unreadable.store(true, Ordering::Relaxed);
    }

    /// Whether reading a snapshot has failed since the last call.
    pub(crate) fn take_unreadable(&self) -> bool {
        self.shared.is_unreadable.swap(false, Ordering::Relaxed)
    }

    /// Replaces the state with a received one. The rename is atomic and durable, so a crash leaves either the complete
    /// old state or the complete new one.
    pub(super) async fn install(&self, meta: &SnapshotMeta, snapshot: Snapshot) -> io::Result<()> {
        let Incoming { database, header } = match snapshot {
            Snapshot::Received(incoming) => incoming,
            Snapshot::Outgoing(reader) => self.copy(reader).await?,
        };
        let _no_checkpoint = self.shared.writing.lock().await;
        let volume = self.shared.volume.clone();
        let opened = run_blocking(move || {
            guarded(|| {
                let state = State::open(database).map_err(core_error)?;
                volume.rename(INCOMING_FILE, STATE_FILE)?;
                Ok(state)
            })
        })
        .await;
        let state = opened.inspect_err(|e| self.shared.faults.raise_io("failed to install a snapshot", e))?;
        debug_assert_eq!(meta.last_log_id, header.applied.map(log_id), "the header made the meta");
        let replaced = {
            let mut slot = self.slot();
            let generation = slot.generation + 1;
            Box::new(std::mem::replace(&mut *slot, Slot::new(state, generation)))
        };
        self.unpin_all();
        self.take_unreadable();
        run_blocking(move || drop(replaced)).await;
        self.shared.sink.applied(vec![cell_core::Effect::CellChanged, cell_core::Effect::KeyringChanged]);
        Ok(())
    }
}

impl Machine {
    /// Copies a local snapshot as if it had been received.
    async fn copy(&self, reader: Arc<SnapshotReader>) -> io::Result<Incoming> {
        let volume = self.shared.volume.clone();
        let copy = move || {
            remove_if_exists(&*volume, INCOMING_FILE)?;
            let header = reader.header().clone();
            let database = open_database(&*volume, INCOMING_FILE, COPY_CACHE_BYTES, |_| Ok(()))?;
            let mut writer = SnapshotWriter::create(database, header.clone()).map_err(core_error)?;
            while !writer.is_complete() {
                let chunk = reader.chunk(writer.after(), COPY_CHUNK_BYTES).map_err(core_error)?;
                writer.write_chunk(&chunk).map_err(core_error)?;
            }
            Ok(Incoming { database: writer.finish().map_err(core_error)?, header })
        };
        run_blocking(move || guarded(copy)).await
    }
}

fn outgoing(reader: Arc<SnapshotReader>) -> io::Result<SnapshotOf<TypeConfig, Snapshot>> {
    let meta = meta(reader.header())?;
    Ok(SnapshotOf::<TypeConfig, Snapshot> { meta, snapshot: Snapshot::Outgoing(reader) })
}
