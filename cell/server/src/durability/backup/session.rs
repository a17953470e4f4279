//! The store as one leader uses it. Sealing and parsing run on blocking threads.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cell_backup::catalog::Tip;
use cell_backup::files::Copies;
use cell_backup::{
    Catalog, CellsStore, Done, Key, Log, Note, OwnedRange, Salt, State, Writer, catalog, cell_prefix, cluster, seal,
};
use cell_raft::Replica;
use cell_raft::archive::AppliedState;
use cell_raft::runtime::run_blocking;
use cell_raft::seams::Entropy;

use super::error::Error;
use super::{Destination, Parts, Settings};
use crate::durability::restore::{Source, SourceKind};

/// With the store `cells`, every object is a file on up to nine volumes, and every check lists them all. So a log object
/// counts as at least this much towards the next base.
const CODED_OBJECT_BYTES_MIN: u64 = 16 << 10;

pub(super) struct Session {
    pub(super) writer: Writer,
    pub(super) source: Source,
    /// The same store, if it is `cells`.
    pub(super) cells: Option<CellsStore>,
    /// Held during a verification, so that retention does not delete the chain that it reads.
    pub(super) reading: tokio::sync::Mutex<()>,
    replica: Replica,
    entropy: Arc<dyn Entropy>,
    notes: AtomicU64,
}

impl Session {
    pub(super) fn new(parts: &Parts, settings: &Settings, writer: Writer) -> Result<Self, Error> {
        Ok(Self {
            writer,
            source: settings.source(parts).map_err(Error::Key)?,
            cells: matches!(settings.store, Destination::Cells).then(|| parts.cells_store()),
            reading: tokio::sync::Mutex::default(),
            replica: parts.replica.clone(),
            entropy: parts.entropy.clone(),
            notes: AtomicU64::new(0),
        })
    }

    /// Claims the store if no cluster has claimed it. A folder that `has_existed` is not created again: its mount may
    /// be missing.
    pub(super) async fn claim(&self, has_existed: bool) -> Result<(), Error> {
        let SourceKind::Own(file) = &self.source.kind else { return Ok(()) };
        match file.check(&*self.source.store).await {
            Err(cluster::Error::NoBackup) if has_existed => drop(self.newest().await?),
            Err(cluster::Error::NoBackup) => {}
            checked => return Ok(checked?),
        }
        Ok(file.claim(&*self.source.store).await?)
    }

    pub(super) async fn check_claim(&self) -> Result<(), cluster::Error> {
        let SourceKind::Own(file) = &self.source.kind else { return Ok(()) };
        file.check(&*self.source.store).await
    }

    /// Lists this cell's objects.
    pub(super) async fn catalog(&self) -> Result<Listing, Error> {
        list(&self.source, &cell_prefix(&self.writer.cell)).await
    }

    /// Lists this cell's newest base and what follows it. The store `cells` holds little else.
    pub(super) async fn newest(&self) -> Result<Catalog, Error> {
        if self.cells.is_none() {
            let (cell, listed) =
                (&self.writer.cell, catalog::list_newest(&*self.source.store, &self.writer.cell).await?);
            let catalog = run_blocking(move || Catalog::new(&listed)).await;
            // An object that begins much earlier may close the gap.
            if !matches!(catalog.chain(cell, cell_backup::Target::Newest), Err(cell_backup::chain::Error::Gap { .. })) {
                return Ok(catalog);
            }
        }
        Ok(self.catalog().await?.catalog)
    }

    pub(super) fn copies(&self) -> Copies {
        Copies { store: self.source.store.clone(), key: self.source.key.clone() }
    }

    pub(super) fn salt(&self) -> Salt {
        Salt(self.entropy.u128())
    }

    /// Makes one attempt to store a log object.
    pub(super) async fn put_log(&self, first: u64, log: Log) -> Result<(), Error> {
        let name = log.name(&self.writer, first);
        let path = name.to_string();
        let sealed = self.seal(move |key, salt| Ok(log.seal(key, &name, salt)?)).await?;
        Ok(self.source.store.put(&path, sealed).await?)
    }

    pub(super) async fn seal<T: Send + 'static>(
        &self,
        seal: impl FnOnce(&Key, Salt) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let (key, salt) = (self.source.key.clone(), self.salt());
        run_blocking(move || seal(&key, salt)).await
    }

    pub(super) async fn put_note(&self, note: Note) -> Result<(), Error> {
        let number = self.notes.fetch_add(1, Ordering::Relaxed);
        let name = self.writer.note(self.replica.applied_state()?.index, note.time, number);
        let path = name.to_string();
        let sealed = self.seal(move |key, salt| Ok(note.seal(key, &name, salt)?)).await?;
        Ok(self.source.store.put(&path, sealed).await?)
    }

    /// The bytes that log objects count towards the next base.
    pub(super) fn weigh(&self, objects: usize, bytes: u64) -> u64 {
        if self.cells.is_some() { bytes.max(objects as u64 * CODED_OBJECT_BYTES_MIN) } else { bytes }
    }
}

pub(crate) struct Listing {
    pub(crate) catalog: Catalog,
    pub(crate) objects: usize,
}

pub(crate) async fn list(source: &Source, prefix: &str) -> Result<Listing, Error> {
    let listed = source.store.list(prefix).await?;
    Ok(run_blocking(move || Listing { catalog: Catalog::new(&listed), objects: listed.len() }).await)
}

/// Fetches an object and opens it.
pub(super) async fn read<T: Send + 'static>(
    source: &Source,
    name: &str,
    open: impl FnOnce(&Key, Bytes) -> Result<T, seal::Error> + Send + 'static,
) -> Result<T, Error> {
    let (key, sealed) = (source.key.clone(), source.store.get(name).await?);
    Ok(run_blocking(move || open(&key, sealed)).await?)
}

/// The state that a cell's newest object describes.
pub(crate) async fn read_tip(source: &Source, tip: Tip) -> Result<State, Error> {
    match tip {
        Tip::Base(name) => {
            Ok(read(source, &name.done(), move |key, bytes| Done::open(key, &name, &bytes)).await?.state)
        }
        Tip::Log(name) => {
            Ok(read(source, &name.to_string(), move |key, bytes| Log::open(key, &name, &bytes)).await?.state)
        }
    }
}

pub(super) fn state_after(mark: &AppliedState) -> State {
    let ranges = mark.ranges.iter().map(|&(range, epoch)| OwnedRange { range, epoch }).collect();
    State { level: mark.level, time: mark.time, digest: mark.digest.into(), ranges }
}
