//! A file of a volume, as a redb storage backend.
//!
//! redb writes the pages of a commit in the order of its cache, which scatters adjacent pages. They are buffered here
//! and written in file order at the next sync, adjacent pages in one call. Writing 32 MiB to ext4 with a sync every 256
//! KiB took about 400 ms in redb's order, 215 ms in file order, and 115 ms with adjacent pages combined (CPU: 160, 70
//! and 25 ms). `sync_file_range` on the page cache needed 65 ms of CPU, and `unsafe`.
//!
//! Unsynced data is lost if the process is killed, as it is on power loss, and a full disk is reported by the sync, not
//! the write.

use cell_raft::seams::OpenFile;
use std::fs::File;
use std::io::{self, IoSlice};
use std::os::unix::fs::FileExt;
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use cell_raft::throttle::pause_point;
use rustix::io::{pwritev, retry_on_intr};

use super::write_buffer::{WriteBuffer, span};

/// A checkpoint writes tens of megabytes. A single sync at its end would delay the log's syncs on the same disk, which
/// users wait for, for its whole duration.
const UNSYNCED_BYTES_MAX: usize = 256 << 10;

/// Beyond this, buffered data is written without waiting for a sync. It is 1.5 times what redb holds back of the state
/// file and scatters at the end of a commit.
const BUFFERED_BYTES_MAX: usize = 48 << 20;

/// The file is written in place. The volume's lock excludes other processes, so the file itself takes no locks.
#[derive(Debug)]
pub(super) struct VolumeFile {
    file: File,
    /// Never held while waiting for the disk, because readers need it.
    buffer: Mutex<WriteBuffer>,
    /// Held during every change, and holds the first failure. redb's readers write too, to free space in its cache, and
    /// ignore errors. The next commit would then count as durable without the pages that a failed sync has lost.
    writing: Mutex<Option<io::Error>>,
}

impl VolumeFile {
    pub(super) fn new(file: File) -> Self {
        Self { file, buffer: Mutex::default(), writing: Mutex::default() }
    }

    fn buffer(&self) -> MutexGuard<'_, WriteBuffer> {
        self.buffer.lock().expect("no panic happens under this lock")
    }

    /// Runs one change at a time, and none after one has failed.
    fn change(&self, change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut failed = self.writing.lock().expect("no panic happens under this lock");
        if failed.is_none() {
            *failed = change().err();
        }
        failed.as_ref().map_or(Ok(()), |error| Err(io::Error::new(error.kind(), error.to_string())))
    }

    /// Makes all buffered data durable. Syncing some of it early is harmless, because redb relies only on the order of
    /// its own syncs.
    fn flush_buffer(&self) -> io::Result<()> {
        let mut unsynced = 0;
        loop {
            let Some((offset, run)) = self.buffer().first_run(UNSYNCED_BYTES_MAX) else { break };
            if unsynced >= UNSYNCED_BYTES_MAX {
                sync(&self.file)?;
                unsynced = 0;
            }
            pause_point();
            let run: Vec<_> = run.iter().map(|piece| IoSlice::new(piece)).collect();
            let written = retry_on_intr(|| pwritev(&self.file, &run, offset))?;
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            // Removed only after the write, so that readers find the data in the buffer or in the file.
            self.buffer().remove(offset..offset + written as u64);
            unsynced += written;
        }
        sync(&self.file)
    }
}

/// Linux keeps pages that it failed to write, and marks them clean (Rebello et al., "Can Applications Recover from
/// fsync Failures?", USENIX ATC 2020). The next process would read them, sync without an error, and build on data that
/// is not on disk.
pub(super) fn sync(file: &File) -> io::Result<()> {
    file.sync_data().inspect_err(|_| {
        #[cfg(target_os = "linux")]
        if let Err(error) = rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed) {
            tracing::error!(%error, "failed to drop unwritten pages from the page cache after a failed sync; reboot the machine before restarting this replica");
        }
    })
}

impl OpenFile for VolumeFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        // The buffer is read before the file. In the other order, data could leave the buffer after the file was read
        // without it.
        let newer = self.buffer().within(span(offset, out));
        if newer.iter().map(|(_, part)| part.len()).sum::<usize>() < out.len() {
            self.file.read_exact_at(out, offset)?;
        }
        for (at, part) in newer {
            out[(at - offset) as usize..][..part.len()].copy_from_slice(&part);
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change(|| {
            self.buffer().remove(len..u64::MAX);
            self.file.set_len(len)
        })
    }

    fn sync_data(&self) -> io::Result<()> {
        self.change(|| self.flush_buffer())
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        pause_point();
        let data = Bytes::copy_from_slice(data);
        self.change(|| {
            self.buffer().put(offset, data);
            if self.buffer().bytes() >= BUFFERED_BYTES_MAX { self.flush_buffer() } else { Ok(()) }
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn file_of(len: u64) -> VolumeFile {
        let file = VolumeFile::new(tempfile::tempfile().unwrap());
        file.set_len(len).unwrap();
        file
    }

    fn on_disk(file: &VolumeFile) -> Vec<u8> {
        let mut bytes = vec![0; file.len().unwrap() as usize];
        file.file.read_exact_at(&mut bytes, 0).unwrap();
        bytes
    }

    #[test]
    fn the_write_buffer_is_bounded() {
        let file = file_of(BUFFERED_BYTES_MAX as u64);
        let page = [7; 1 << 20];
        (0..BUFFERED_BYTES_MAX).step_by(page.len()).for_each(|offset| file.write(offset as u64, &page).unwrap());
        assert_eq!(file.buffer().bytes(), 0);
        assert!(on_disk(&file).chunks(page.len()).all(|written| written == page));
    }

    #[test]
    fn no_sync_succeeds_after_one_that_failed_in_a_write() {
        // This file accepts all writes and refuses to sync.
        let mut file = VolumeFile::new(File::options().write(true).open("/dev/null").unwrap());
        let failed = file.write(0, &vec![7; BUFFERED_BYTES_MAX]).unwrap_err();
        file.file = tempfile::tempfile().unwrap();
        assert_eq!(file.sync_data().unwrap_err().kind(), failed.kind());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn it_reads_like_a_file_and_is_one_after_a_sync(
            steps in proptest::collection::vec((0..8_u8, 0..64_usize, 0..24_usize, 1..=255_u8), 1..60),
        ) {
            let (file, mut model) = (file_of(64), vec![0; 64]);
            for (step, at, len, byte) in steps {
                let range = at.min(model.len())..(at + len).min(model.len());
                match step {
                    0 => {
                        file.sync_data().unwrap();
                        prop_assert_eq!(&on_disk(&file), &model);
                    }
                    1 => {
                        file.set_len((at + len) as u64).unwrap();
                        model.resize(at + len, 0);
                    }
                    2 | 3 => {
                        let mut read = vec![byte; range.len()];
                        file.read(range.start as u64, &mut read).unwrap();
                        prop_assert_eq!(&read, &model[range]);
                    }
                    _ => {
                        model[range.clone()].fill(byte);
                        file.write(range.start as u64, &model[range]).unwrap();
                    }
                }
            }
        }
    }
}
