//! Fills a state file from a backup: the header and chunks of a snapshot, then log entries.
//!
//! ```text
//! begin_base, write_chunk ..., check        the base
//! apply, check                              each log object
//! stage or discard                          last
//! ```
//!
//! A staged file is what the volume continues from when it is named for that era (`volume/recover.rs`). The replica's own
//! files are not touched before then.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use cell_core::{Chunk, SnapshotHeader, SnapshotWriter, State};
use cell_types::restore::Loaded;
use cell_types::{Era, Space, Timestamp, VolumeId};
use openraft::EntryPayload;

use crate::codec::{corrupt, decode_entry, encode_membership};
use crate::options::{CHECKPOINT_BYTES, CHECKPOINT_MEMORY_BYTES, STATE_CACHE_BYTES};
use crate::replica::Replica;
use crate::runtime::run_blocking;
use crate::seams::Volume;
use crate::types::{Entry, position};
use crate::volume::{Store, core_error, guarded, open_database, remove_if_exists, staged, write_marker};

/// The first object of a base.
pub fn encode_header(header: &SnapshotHeader) -> Vec<u8> {
    postcard::to_vec(header).expect("a header is plain data")
}

/// A state file that is being filled. Every method blocks. After an error, only [`Self::discard`] may be called.
pub struct Loader {
    volume: Arc<dyn Volume>,
    /// `None` for a scratch file.
    staging: Option<(Era, VolumeId)>,
    cache_bytes: usize,
    checkpoint_bytes: u64,
    checkpoint_memory_bytes: u64,
    content: Content,
}

#[derive(Default)]
enum Content {
    #[default]
    None,
    Base(Box<SnapshotWriter>),
    State(Box<State>),
}

impl Loader {
    /// Creates a loader for a verification without a replica.
    pub fn scratch(volume: Arc<dyn Volume>) -> Self {
        Self {
            volume,
            staging: None,
            cache_bytes: STATE_CACHE_BYTES,
            checkpoint_bytes: CHECKPOINT_BYTES,
            checkpoint_memory_bytes: CHECKPOINT_MEMORY_BYTES,
            content: Content::None,
        }
    }

    /// Parses a header written by [`encode_header`].
    pub fn begin_base(&mut self, header: &[u8]) -> io::Result<()> {
        let header = postcard::from_bytes(header).map_err(|_| corrupt("it is not a snapshot header"))?;
        let writer = guarded(|| SnapshotWriter::create(self.create()?, header).map_err(core_error))?;
        self.content = Content::Base(Box::new(writer));
        Ok(())
    }

    /// The last chunk turns the file into a state.
    pub fn write_chunk(&mut self, chunk: &Chunk) -> io::Result<()> {
        self.check_room()?;
        guarded(|| {
            let Content::Base(mut writer) = std::mem::take(&mut self.content) else {
                return Err(corrupt("the chunk does not continue a snapshot"));
            };
            writer.write_chunk(chunk).map_err(core_error)?;
            self.content = if writer.is_complete() {
                Content::State(Box::new(writer.finish().and_then(State::open).map_err(core_error)?))
            } else {
                Content::Base(writer)
            };
            Ok(())
        })
    }

    /// Applies the encoded entries that are new. Returns false if it has stopped at an entry that is later than `until`.
    pub fn apply(&mut self, entries: &[Bytes], until: Timestamp) -> io::Result<bool> {
        self.check_room()?;
        let (bytes_max, memory_max) = (self.checkpoint_bytes, self.checkpoint_memory_bytes);
        let state = self.state()?;
        guarded(|| {
            for entry in entries {
                if !apply_entry(state, &decode_entry(entry)?, until)? {
                    return Ok(false);
                }
                if state.since_checkpoint().1 >= bytes_max || state.memory_changed() >= memory_max {
                    state.write_checkpoint().map_err(core_error)?;
                }
            }
            Ok(true)
        })
    }

    /// Fails unless the state is at this entry and has this digest.
    pub fn check(&mut self, index: u64, digest: u128) -> io::Result<()> {
        let state = self.state()?;
        let (own_index, own) = (state.applied_index(), state.digest());
        if (own_index, u128::from(own)) == (index, digest) {
            return Ok(());
        }
        Err(corrupt(format!(
            "it states the digest {digest:016x} after entry {index}, but the loaded state has {own:016x} after entry {own_index}"
        )))
    }

    /// Reads the loaded state.
    pub fn query<T>(&mut self, query: impl FnOnce(&State) -> Result<T, cell_core::Error>) -> io::Result<T> {
        let state = self.state()?;
        guarded(|| query(state).map_err(core_error))
    }

    /// Removes the signing keys from a state that seeds another cluster.
    pub fn forget_signing_keys(&mut self) -> io::Result<()> {
        let state = self.state()?;
        guarded(|| state.forget_signing_keys().map_err(core_error))
    }

    /// Makes the file durable under the name of its era. If no base was loaded, the state is empty.
    pub fn stage(&mut self) -> io::Result<Loaded> {
        let (era, id) = self.staging.ok_or_else(|| io::Error::other("a scratch file cannot be staged"))?;
        let loaded = guarded(|| {
            if matches!(self.content, Content::None) {
                self.content = Content::State(Box::new(State::open(self.create()?).map_err(core_error)?));
            }
            let state = self.state()?;
            state.write_checkpoint().map_err(core_error)?;
            let loaded = describe(state);
            self.content = Content::None;
            Ok(loaded)
        })?;
        self.volume.rename(&self.file(), &staged::state_file(era, id))?;
        Ok(loaded)
    }

    /// Removes the file, unless it was staged.
    pub fn discard(&mut self) -> io::Result<()> {
        guarded(|| {
            self.content = Content::None;
            Ok(())
        })?;
        remove_if_exists(&*self.volume, &self.file())
    }

    /// Loading must not make a replica on the same disk reject messages. Only a restore may use part of the reserve.
    fn check_room(&self) -> io::Result<()> {
        let lacks_room = if self.staging.is_some() { Space::is_full } else { Space::is_nearly_full };
        if self.volume.space().is_some_and(lacks_room) {
            return Err(io::Error::new(
                io::ErrorKind::StorageFull,
                "the disk has no room for a copy of the cell's data",
            ));
        }
        Ok(())
    }

    fn file(&self) -> String {
        self.staging.map_or_else(|| staged::SCRATCH_FILE.to_owned(), |(era, _)| staged::loading_file(era))
    }

    fn create(&self) -> io::Result<redb::Database> {
        if let Some((era, _)) = self.staging {
            staged::remove_before(&*self.volume, era)?;
        }
        remove_if_exists(&*self.volume, &self.file())?;
        open_database(&*self.volume, &self.file(), self.cache_bytes, |_| Ok(()))
    }

    fn state(&mut self) -> io::Result<&mut State> {
        match &mut self.content {
            Content::State(state) => Ok(state),
            Content::None | Content::Base(_) => Err(corrupt("the snapshot is incomplete")),
        }
    }
}

impl Replica {
    /// Creates a loader for the state that volume `id` continues from in an era.
    pub fn loader(&self, era: Era, id: VolumeId) -> Loader {
        let options = &self.inner.options;
        Loader {
            staging: Some((era, id)),
            cache_bytes: options.state_cache_bytes,
            checkpoint_bytes: options.checkpoint_bytes,
            checkpoint_memory_bytes: options.checkpoint_memory_bytes,
            ..Loader::scratch(self.inner.seams.volume.clone())
        }
    }

    /// Describes this replica's state after its whole log, committed or not. It changes nothing and needs no quorum.
    pub async fn try_own_log(&self) -> io::Result<Loaded> {
        let (Some(storage), Some(machine)) = (self.inner.storage(), self.inner.machine()) else {
            return Err(io::Error::new(io::ErrorKind::WouldBlock, "the volume is not open"));
        };
        let store = storage.store.clone();
        run_blocking(move || {
            guarded(|| {
                let mut state = machine.read(State::scratch_copy).map_err(core_error)?;
                apply_own_log(&store, &mut state)?;
                Ok(describe(&state))
            })
        })
        .await
    }

    /// As [`Self::try_own_log`], and records that volume `id` continues from its own log in an era.
    pub async fn stage_own_log(&self, era: Era, id: VolumeId) -> io::Result<Loaded> {
        let (loaded, volume) = (self.try_own_log().await?, self.inner.seams.volume.clone());
        run_blocking(move || {
            staged::remove_before(&*volume, era)?;
            write_marker(&*volume, &staged::own_log_marker(era, id), "")
        })
        .await?;
        Ok(loaded)
    }

    pub fn options(&self) -> &crate::Options {
        &self.inner.options
    }
}

/// Applies the whole log, including entries that were never known to be committed. Writes no checkpoint.
pub(crate) fn apply_own_log(store: &Store, state: &mut State) -> io::Result<()> {
    for entry in store.entries(next_index(state)..u64::MAX)? {
        apply_entry(state, &entry, Timestamp::MAX)?;
    }
    match state.identity() {
        Some(_) => Ok(()),
        None => Err(io::Error::new(io::ErrorKind::NotFound, "the volume holds no data of the cell")),
    }
}

fn next_index(state: &State) -> u64 {
    state.applied().0.map_or(0, |at| at.index + 1)
}

/// Skips an entry that is applied already. Returns false, and changes nothing, for one that is later than `until`.
fn apply_entry(state: &mut State, entry: &Entry, until: Timestamp) -> io::Result<bool> {
    let (at, next) = (position(&entry.log_id), next_index(state));
    if at.index < next {
        return Ok(true);
    }
    if at.index > next {
        return Err(io::Error::other(format!("the entries {next} to {} are missing", at.index - 1)));
    }
    match &entry.payload {
        EntryPayload::Blank => state.note(at, None),
        EntryPayload::Membership(membership) => state.note(at, Some(encode_membership(membership))),
        EntryPayload::Normal(encoded) => {
            let batch = encoded.take_batch().map_err(core_error)?;
            if batch.stamp > until {
                return Ok(false);
            }
            state.apply(at, &batch, &mut Vec::new()).map_err(core_error)?;
        }
    }
    Ok(true)
}

fn describe(state: &State) -> Loaded {
    let copies = state.copies();
    let eras = copies.iter().map(|(_, epoch)| Era::of_epoch(*epoch));
    let highest_era = eras.chain(state.restore().map(|restore| restore.era)).max().unwrap_or_default();
    Loaded { until: state.identity().map(|_| state.log_time()), copies, highest_era, ..Loaded::default() }
}
