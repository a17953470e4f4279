//! A file of a volume, as redb wants it.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicU64, Ordering};

use cell_raft::leisure::give_way;
use redb::StorageBackend;

/// A checkpoint writes tens of megabytes. Left to its end, their sync would hold up the log's, which people wait for, on the
/// same disk for as long as it takes.
const UNSYNCED_BYTES_MAX: u64 = 256 << 10;

/// Written in place. The volume's lock keeps other processes away, so the file itself takes no locks.
#[derive(Debug)]
pub(super) struct VolumeFile {
    file: File,
    unsynced_bytes: AtomicU64,
}

impl VolumeFile {
    pub(super) fn new(file: File) -> Self {
        Self { file, unsynced_bytes: AtomicU64::new(0) }
    }
}

impl StorageBackend for VolumeFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(out, offset)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.unsynced_bytes.store(0, Ordering::Relaxed);
        self.file.sync_data()
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        give_way();
        self.file.write_all_at(data, offset)?;
        let len = data.len() as u64;
        if self.unsynced_bytes.fetch_add(len, Ordering::Relaxed) + len >= UNSYNCED_BYTES_MAX {
            // What it syncs too early does no harm: redb relies on the order of its own syncs only.
            self.sync_data()?;
        }
        Ok(())
    }
}
