//! Opening redb files so that damage is an error, never a panic, and creation is atomic.

use crate::seams::OpenFile;
use std::io;

use std::panic::{AssertUnwindSafe, catch_unwind};

use redb::{BackendError, Builder, Database, StorageBackend};

use crate::codec::corrupt;
use crate::seams::Volume;

/// Files up to this size are verified page by page at each open (about 0.1 s); larger ones as they are read, and by the background
/// scrub, because a 1 GB store must open in under a second.
pub(crate) const CHECK_ON_OPEN_LEN_MAX: u64 = 128 << 20;

/// Opens `name`. A missing file is created under a temporary name, filled by `fill` and renamed, because a power loss
/// during creation leaves a file that redb refuses. This is public so that the simulator can test power loss during it.
pub fn open_database(
    volume: &dyn Volume,
    name: &str,
    cache_bytes: usize,
    fill: impl FnOnce(&Database) -> io::Result<()>,
) -> io::Result<Database> {
    open_checking_up_to(CHECK_ON_OPEN_LEN_MAX, volume, name, cache_bytes, fill)
}

pub(super) fn open_checking_up_to(
    checked_len_max: u64,
    volume: &dyn Volume,
    name: &str,
    cache_bytes: usize,
    fill: impl FnOnce(&Database) -> io::Result<()>,
) -> io::Result<Database> {
    if !volume.exists(name)? {
        let fresh = format!("new.{name}");
        if volume.exists(&fresh)? {
            volume.remove(&fresh)?;
        }
        guarded(|| {
            let database =
                builder(cache_bytes).create_with_backend(Backend(volume.open(&fresh)?)).map_err(storage_error)?;
            fill(&database)?;
            database.close().map_err(storage_error)
        })?;
        volume.rename(&fresh, name)?;
    }
    let backend = volume.open(name)?;
    let len = backend.len()?;
    if len == 0 {
        return Err(corrupt(format!("{name} is empty")));
    }
    guarded(|| open_backend(backend, cache_bytes, len <= checked_len_max))
}

fn open_backend(backend: Box<dyn OpenFile>, cache_bytes: usize, check: bool) -> io::Result<Database> {
    builder(cache_bytes).set_check_integrity_on_open(check).create_with_backend(Backend(backend)).map_err(|error| {
        match error {
            // The file is not a redb database.
            redb::DatabaseError::Storage(redb::StorageError::Io(e)) if e.kind() == io::ErrorKind::InvalidData => e,
            redb::DatabaseError::UpgradeRequired(_) | redb::DatabaseError::RepairAborted => corrupt(error.to_string()),
            other => storage_error(other),
        }
    })
}

/// A file as redb's backend. It takes no locks, because the volume's lock excludes other processes.
#[derive(Debug)]
struct Backend(Box<dyn OpenFile>);

impl StorageBackend for Backend {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.len()?)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.read(offset, out)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(self.0.sync_data()?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write(offset, data)?)
    }

    fn close(&self) -> Result<(), BackendError> {
        Ok(self.0.close()?)
    }
}

fn builder(cache_bytes: usize) -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(cache_bytes);
    builder
}

/// Runs `work` and converts a panic into a corruption error. redb trusts its pages, and may panic on a damaged file.
pub(crate) fn guarded<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let message =
            panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
        Err(corrupt(format!("the store panicked: {}", message.unwrap_or("no message"))))
    })
}

/// Converts a redb error to an I/O error. Damage becomes `InvalidData`, and a full disk stays `StorageFull`.
pub(crate) fn storage_error(error: impl Into<redb::Error>) -> io::Error {
    match error.into() {
        redb::Error::Io(error) => error,
        redb::Error::Corrupted(what) => corrupt(what),
        error @ (redb::Error::TableTypeMismatch { .. }
        | redb::Error::TypeDefinitionChanged { .. }
        | redb::Error::TableIsMultimap(_)
        | redb::Error::TableDoesNotExist(_)) => corrupt(error.to_string()),
        other => io::Error::other(other),
    }
}
