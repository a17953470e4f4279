//! Sends and receives a snapshot in chunks. After an interruption, the sender resumes at the receiver's position.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use cell_core::{Chunk, SnapshotHeader, SnapshotReader, SnapshotWriter};
use openraft::raft::SnapshotResponse;

use super::link::Link;
use super::{Error, Refusal, Request, Response, SNAPSHOT_CHUNK_TIMEOUT, SNAPSHOT_INSTALL_TIMEOUT};
use crate::machine::{Incoming, Machine};
use crate::runtime::run_blocking;
use crate::seams::Volume;
use crate::types::{TypeConfig, Vote};
use crate::volume::{INCOMING_FILE, core_error, guarded, open_database, remove_if_exists};

/// Small relative to memory and the frame limit, but large enough to amortize a round trip.
const CHUNK_BYTES_MAX: usize = 1 << 20;

/// Streams a snapshot to the node `to` and has it installed.
pub(super) async fn send(
    link: &Link,
    to: u64,
    vote: Vote,
    reader: &Arc<SnapshotReader>,
    machine: &Machine,
) -> Result<SnapshotResponse<TypeConfig>, Error> {
    let offer = Request::OfferSnapshot(reader.header().clone());
    let Response::SnapshotAt { mut after, is_complete: mut is_done } =
        link.request(to, &offer, SNAPSHOT_CHUNK_TIMEOUT).await?
    else {
        return Err(Error::Malformed);
    };
    while !is_done {
        let (from, reading) = (after.clone(), reader.clone());
        let chunk = run_blocking(move || {
            guarded(|| {
                let chunk = reading.chunk(from.as_deref(), CHUNK_BYTES_MAX).map_err(core_error)?;
                Ok((chunk.next.clone(), Bytes::from(chunk.encode())))
            })
        });
        let (next, bytes) = chunk.await.map_err(|error| {
            machine.note_unreadable(&error);
            Error::Refused(Refusal::Failed(error.to_string()))
        })?;
        let len = bytes.len() as u64;
        link.request(to, &Request::SnapshotChunk(bytes), SNAPSHOT_CHUNK_TIMEOUT).await?;
        // The snapshot is pinned only once a chunk is accepted. A follower that was unreachable from the start gets the
        // newest one when it returns.
        machine.pin(reader, to, len, after.is_none());
        is_done = next.is_none();
        after = next;
    }
    let install = Request::InstallSnapshot { vote, snapshot: reader.header().id };
    match link.request(to, &install, SNAPSHOT_INSTALL_TIMEOUT).await? {
        Response::SnapshotInstalled(response) => {
            machine.unpin(reader, to);
            Ok(response)
        }
        _ => Err(Error::Malformed),
    }
}

/// The receiving side: at most one snapshot at a time, in [`INCOMING_FILE`].
pub(crate) struct Receiver {
    volume: Arc<dyn Volume>,
    cache_bytes: usize,
    writer: tokio::sync::Mutex<Option<SnapshotWriter>>,
    /// An offer or a chunk has arrived since the last check for an abandoned snapshot.
    is_active: AtomicBool,
}

impl Receiver {
    pub(crate) fn new(volume: Arc<dyn Volume>, cache_bytes: usize) -> Self {
        Self { volume, cache_bytes, writer: tokio::sync::Mutex::new(None), is_active: AtomicBool::new(false) }
    }

    /// Begins receiving a snapshot, or resumes if a part of the same one exists.
    pub(crate) async fn offer(&self, header: SnapshotHeader) -> io::Result<Response> {
        let mut slot = self.writer.lock().await;
        self.is_active.store(true, Ordering::Relaxed);
        let current = slot.take();
        let (volume, cache_bytes) = (self.volume.clone(), self.cache_bytes);
        let writer = run_blocking(move || guarded(|| begin(&*volume, cache_bytes, current, header))).await?;
        let after = writer.after().map(<[u8]>::to_vec);
        let response = Response::SnapshotAt { after, is_complete: writer.is_complete() };
        *slot = Some(writer);
        Ok(response)
    }

    pub(crate) async fn chunk(&self, bytes: Bytes) -> io::Result<Response> {
        let mut slot = self.writer.lock().await;
        self.is_active.store(true, Ordering::Relaxed);
        let mut writer = slot.take().ok_or_else(|| io::Error::other("no snapshot was offered"))?;
        let write = move || {
            let chunk = Chunk::decode(&bytes).map_err(core_error)?;
            writer.write_chunk(&chunk).map_err(core_error)?;
            Ok(writer)
        };
        let writer = run_blocking(move || guarded(write)).await?;
        let after = writer.after().map(<[u8]>::to_vec);
        let response = Response::SnapshotAt { after, is_complete: writer.is_complete() };
        *slot = Some(writer);
        Ok(response)
    }

    /// Verifies the received snapshot. Nothing else is received until the guard is dropped, because installing renames
    /// the file by its name.
    pub(crate) async fn finish(&self, snapshot: u64) -> io::Result<(Incoming, impl Sized)> {
        let mut slot = self.writer.lock().await;
        let writer = slot.take().ok_or_else(|| io::Error::other("no snapshot was offered"))?;
        if writer.header().id != snapshot {
            return Err(io::Error::other("the snapshot was superseded by another offer"));
        }
        let header = writer.header().clone();
        let database = run_blocking(move || guarded(|| writer.finish().map_err(core_error))).await?;
        Ok((Incoming { database, header }, slot))
    }

    /// Removes a partial snapshot that has not progressed since the last call. This happens when its sender has stopped
    /// and the next leader's log was sufficient. The file can be as large as the state.
    pub(crate) async fn remove_abandoned(&self) -> io::Result<()> {
        let mut slot = self.writer.lock().await;
        if self.is_active.swap(false, Ordering::Relaxed) {
            return Ok(());
        }
        let writer = slot.take();
        run_blocking(move || drop(writer)).await;
        self.remove_unused().await
    }

    /// Removes a snapshot that was not installed because this replica had already caught up. The caller holds the guard
    /// of [`Self::finish`].
    pub(crate) async fn remove_unused(&self) -> io::Result<()> {
        let volume = self.volume.clone();
        run_blocking(move || remove_if_exists(&*volume, INCOMING_FILE)).await
    }
}

fn begin(
    volume: &dyn Volume,
    cache_bytes: usize,
    current: Option<SnapshotWriter>,
    header: SnapshotHeader,
) -> io::Result<SnapshotWriter> {
    if let Some(writer) = current.filter(|writer| *writer.header() == header) {
        return Ok(writer);
    }
    if volume.exists(INCOMING_FILE)? {
        // On any error, the transfer starts over.
        let resumable = guarded(|| {
            let database = open_database(volume, INCOMING_FILE, cache_bytes, |_| Ok(()))?;
            let resumed = SnapshotWriter::resume(database).map_err(core_error)?;
            Ok(resumed.ok().filter(|writer| *writer.header() == header))
        });
        if let Ok(Some(writer)) = resumable {
            return Ok(writer);
        }
        volume.remove(INCOMING_FILE)?;
    }
    let database = open_database(volume, INCOMING_FILE, cache_bytes, |_| Ok(()))?;
    SnapshotWriter::create(database, header).map_err(core_error)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::tests::{MemoryVolume, run};
    use crate::volume::STATE_FILE;

    fn snapshot() -> SnapshotReader {
        let sender = open_database(&MemoryVolume::default(), STATE_FILE, 1 << 20, |_| Ok(())).unwrap();
        cell_core::State::open(sender).unwrap().snapshot().unwrap()
    }

    #[test]
    fn a_stalled_snapshot_is_removed_at_the_second_check() {
        run(|| async {
            let volume = MemoryVolume::default();
            let receiver = Receiver::new(Arc::new(volume.clone()), 1 << 20);
            receiver.offer(snapshot().header().clone()).await.unwrap();
            for exists in [true, false] {
                receiver.remove_abandoned().await.unwrap();
                assert_eq!(volume.exists(INCOMING_FILE).unwrap(), exists);
            }
        });
    }

    #[test]
    fn an_earlier_partial_snapshot_that_makes_the_store_panic_is_restarted() {
        run(|| async {
            let volume = MemoryVolume::default();
            let receiver = || Receiver::new(Arc::new(volume.clone()), 1 << 20);
            let header = snapshot().header().clone();
            receiver().offer(header.clone()).await.unwrap();
            volume.panic_at_closing();
            receiver().offer(SnapshotHeader { id: header.id + 1, ..header }).await.unwrap();
        });
    }

    #[test]
    fn while_a_snapshot_is_installed_nothing_touches_its_file() {
        run(|| async {
            let reader = snapshot();
            let volume = MemoryVolume::default();
            let receiver = Receiver::new(Arc::new(volume.clone()), 1 << 20);
            let header = reader.header().clone();
            receiver.offer(header.clone()).await.unwrap();
            let chunk = reader.chunk(None, CHUNK_BYTES_MAX).unwrap();
            receiver.chunk(Bytes::from(chunk.encode())).await.unwrap();
            let (incoming, installing) = receiver.finish(header.id).await.unwrap();

            let next = SnapshotHeader { id: header.id + 1, ..header };
            let offered = tokio::time::timeout(Duration::from_secs(5), receiver.offer(next.clone())).await;
            assert!(offered.is_err(), "the file is still to be renamed");
            volume.rename(INCOMING_FILE, STATE_FILE).unwrap();
            drop((incoming, installing));
            assert!(receiver.offer(next).await.is_ok());
        });
    }
}
