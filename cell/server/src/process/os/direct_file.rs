//! A file that bypasses the page cache, for the Raft log: it is synced after every write, and hardly ever read.
//!
//! In the page cache, a new part of the log costs a page allocation per 4 KiB, and every sync has to find and write back the dirty pages.
//! Where the file system has no direct I/O, the same calls go through the cache.

use cell_raft::seams::OpenFile;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::{Mutex, MutexGuard};

use cell_raft::seams::LOG_BLOCK_LEN as BLOCK_LEN;
use rustix::io::{Errno, pread, retry_on_intr};

use super::file::sync;

/// The most that one system call transfers.
const WINDOW_LEN: usize = 1 << 20;

/// Transfers whole blocks. A write that ends inside a block first reads the rest of it, and may extend the file to that block's end.
#[derive(Debug)]
pub(super) struct DirectFile {
    file: File,
    buffers: Mutex<Buffers>,
}

#[derive(Debug)]
struct Buffers {
    /// Large enough for an aligned window.
    bytes: Vec<u8>,
    /// The offset and the contents of the block that was written last. An append usually begins in it.
    last_block: Option<(u64, [u8; BLOCK_LEN])>,
}

impl DirectFile {
    pub(super) fn new(file: File) -> Self {
        if let Err(error) = set_direct(&file, true) {
            tracing::debug!(%error, "direct I/O is unavailable; the log uses the page cache");
        }
        Self { file, buffers: Mutex::new(Buffers { bytes: vec![0; WINDOW_LEN + BLOCK_LEN], last_block: None }) }
    }

    fn buffers(&self) -> MutexGuard<'_, Buffers> {
        self.buffers.lock().expect("no panic happens under this lock")
    }

    /// Some file systems accept the flag and then refuse the transfer, for example because their blocks are larger.
    fn or_cached<T>(&self, mut transfer: impl FnMut() -> io::Result<T>) -> io::Result<T> {
        transfer().or_else(|error| {
            if Errno::from_io_error(&error) != Some(Errno::INVAL) {
                return Err(error);
            }
            tracing::debug!(%error, "direct I/O was refused; the log uses the page cache");
            set_direct(&self.file, false).and_then(|()| transfer())
        })
    }

    /// Returns how many bytes the file has of these blocks. The others become zeros.
    fn read_blocks(&self, offset: u64, blocks: &mut [u8]) -> io::Result<usize> {
        let mut len = 0;
        while len < blocks.len() {
            let rest = &mut blocks[len..];
            let read = self.or_cached(|| Ok(retry_on_intr(|| pread(&self.file, &mut *rest, offset + len as u64))?))?;
            len += read;
            if read == 0 || !read.is_multiple_of(BLOCK_LEN) {
                break;
            }
        }
        blocks[len..].fill(0);
        Ok(len)
    }
}

impl OpenFile for DirectFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let mut buffers = self.buffers();
        for Window { start, within, data_range } in windows(offset, out.len()) {
            let blocks = aligned(&mut buffers.bytes, within.end);
            if self.read_blocks(start, blocks)? < within.end {
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "the file is shorter than expected"));
            }
            out[data_range].copy_from_slice(&blocks[within]);
        }
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut buffers = self.buffers();
        buffers.last_block.take_if(|(start, _)| *start + BLOCK_LEN as u64 > len);
        self.file.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        sync(&self.file)
    }

    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        let Buffers { bytes, last_block } = &mut *self.buffers();
        for Window { start, within, data_range } in windows(offset, data.len()) {
            let (blocks, known) = (aligned(bytes, within.end), last_block.take());
            let last = blocks.len() - BLOCK_LEN;
            for at in (0..=last).step_by(last.max(1)).filter(|at| *at < within.start || at + BLOCK_LEN > within.end) {
                let (offset, block) = (start + at as u64, &mut blocks[at..][..BLOCK_LEN]);
                match &known {
                    Some((known_offset, contents)) if *known_offset == offset => block.copy_from_slice(contents),
                    _ => drop(self.read_blocks(offset, block)?),
                }
            }
            blocks[within].copy_from_slice(&data[data_range]);
            self.or_cached(|| self.file.write_all_at(blocks, start))?;
            *last_block = blocks.last_chunk().map(|contents| (start + last as u64, *contents));
        }
        Ok(())
    }
}

/// The part of a transfer that one system call covers.
struct Window {
    /// The offset of its first block in the file.
    start: u64,
    /// The position of the caller's bytes, relative to `start`.
    within: Range<usize>,
    /// The position of those bytes in the caller's buffer.
    data_range: Range<usize>,
}

fn windows(offset: u64, len: usize) -> impl Iterator<Item = Window> {
    let mut done = 0;
    std::iter::from_fn(move || {
        let at = offset + done as u64;
        let skipped = (at % BLOCK_LEN as u64) as usize;
        let part = (len - done).min(WINDOW_LEN - skipped);
        let window =
            Window { start: at - skipped as u64, within: skipped..skipped + part, data_range: done..done + part };
        done += part;
        (part > 0).then_some(window)
    })
}

/// Whole blocks for `len` bytes, at an address that direct I/O accepts.
fn aligned(bytes: &mut [u8], len: usize) -> &mut [u8] {
    let start = bytes.as_ptr().addr().wrapping_neg() % BLOCK_LEN;
    &mut bytes[start..][..len.next_multiple_of(BLOCK_LEN)]
}

#[cfg(target_os = "linux")]
fn set_direct(file: &File, is_direct: bool) -> io::Result<()> {
    use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};

    let mut flags = fcntl_getfl(file)?;
    flags.set(OFlags::DIRECT, is_direct);
    Ok(fcntl_setfl(file, flags)?)
}

#[cfg(not(target_os = "linux"))]
fn set_direct(_: &File, _: bool) -> io::Result<()> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Near the edges of blocks and windows, and anywhere.
    fn position() -> impl Strategy<Value = usize> {
        let near = |unit: usize, most: usize| {
            (0..=most, 0..3_usize).prop_map(move |(n, by)| (n * unit + by).saturating_sub(1))
        };
        prop_oneof![4 => near(BLOCK_LEN, 4), 4 => 0..4 * BLOCK_LEN, 1 => near(WINDOW_LEN, 2)]
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]

        #[test]
        fn it_has_the_contents_of_an_ordinary_file(
            is_direct: bool,
            steps in proptest::collection::vec((0..8_u8, position(), position(), 1..=255_u8), 1..30),
        ) {
            let named = tempfile::NamedTempFile::new().unwrap();
            let (file, mut model) = (DirectFile::new(named.reopen().unwrap()), Vec::new());
            if !is_direct && cfg!(target_os = "linux") {
                set_direct(&file.file, false).unwrap();
            }
            for (step, at, len, byte) in steps {
                let mut bytes: Vec<_> = (0..len).map(|n| byte.wrapping_add((n % 251) as u8)).collect();
                match step {
                    0 => {
                        file.set_len(at as u64).unwrap();
                        model.resize(at, 0);
                    }
                    1 | 2 if len > 0 => {
                        let read = file.read(at as u64, &mut bytes).map(|()| &bytes[..]).map_err(|error| error.kind());
                        prop_assert!(read == model.get(at..at + len).ok_or(io::ErrorKind::UnexpectedEof));
                    }
                    _ if len > 0 => {
                        file.write(at as u64, &bytes).unwrap();
                        model.resize(model.len().max((at + len).next_multiple_of(BLOCK_LEN)), 0);
                        model[at..at + len].copy_from_slice(&bytes);
                    }
                    _ => file.sync_data().unwrap(),
                }
            }
            prop_assert!(std::fs::read(named.path()).unwrap() == model);
        }
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_transfer_that_direct_io_refuses_goes_through_the_page_cache() {
        let file = DirectFile::new(tempfile::tempfile().unwrap());
        file.or_cached(|| file.file.write_all_at(b"unaligned", 1)).unwrap();
        let mut read = [0; 9];
        file.read(1, &mut read).unwrap();
        assert_eq!(&read, b"unaligned");
    }
}
