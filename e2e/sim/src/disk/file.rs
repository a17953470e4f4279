//! One file of a simulated disk: the bytes that processes see, and the older bytes that the medium may still hold.

use std::fmt;
use std::io;
use std::ops::Range;

use rand::RngExt;
use rand::rngs::StdRng;

/// The unit of atomic writes, in bytes.
const SECTOR_LEN: usize = 512;

/// Bytes in memory, with the earlier versions of every sector that changed since the last sync.
#[derive(Default)]
pub(super) struct File {
    bytes: Vec<u8>,
    /// The sectors of each change, oldest first.
    changes: Vec<Range<usize>>,
    /// The previous contents of those sectors, concatenated. They share one buffer, because syncs are frequent.
    before: Vec<u8>,
    /// The length before each resize, oldest first.
    lens: Vec<usize>,
}

impl File {
    /// Creates a file whose contents are durable.
    pub(super) fn stored(bytes: Vec<u8>) -> Self {
        Self { bytes, ..Self::default() }
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let byte_range = self.byte_range(offset, out.len())?;
        out.copy_from_slice(&self.bytes[byte_range]);
        Ok(())
    }

    pub(super) fn write(&mut self, offset: u64, data: &[u8]) -> io::Result<()> {
        let byte_range = self.byte_range(offset, data.len())?;
        self.save_sectors(byte_range.clone());
        self.bytes[byte_range].copy_from_slice(data);
        Ok(())
    }

    pub(super) fn set_len(&mut self, len: u64) {
        let len = usize::try_from(len).expect("a simulated file fits into memory");
        self.lens.push(self.bytes.len());
        if len < self.bytes.len() {
            self.save_sectors(len..self.bytes.len());
        }
        self.bytes.resize(len, 0);
    }

    /// Makes all changes durable.
    pub(super) fn sync(&mut self) {
        self.changes.clear();
        self.before.clear();
        self.lens.clear();
    }

    /// Simulates a failed sync. Dirty pages are lost, but the file system's journal preserves the length.
    pub(super) fn drop_pages(&mut self, survives: f64, random: &mut StdRng) -> u64 {
        self.lens.clear();
        self.tear(survives, random)
    }

    /// Rolls back unsynced changes at random: each sector loses versions, newest first, until one survives. Returns the
    /// number of lost versions. The result is durable.
    pub(super) fn tear(&mut self, survives: f64, random: &mut StdRng) -> u64 {
        let mut len = self.bytes.len();
        while let Some(earlier) = self.lens.pop()
            && !random.random_bool(survives)
        {
            len = earlier;
        }
        let end = self.changes.iter().map(|sectors| sectors.end).max().unwrap_or(0).max(len);
        self.bytes.resize(end.max(self.bytes.len()), 0);
        let mut has_survived = vec![false; end.div_ceil(SECTOR_LEN)];
        let mut lost = 0;
        while let Some(change) = self.changes.pop() {
            let before = self.before.split_off(self.before.len() - change.len());
            for (sector, before) in sectors(&change).zip(before.chunks(SECTOR_LEN)) {
                let has_survived = &mut has_survived[sector.start / SECTOR_LEN];
                *has_survived = *has_survived || random.random_bool(survives);
                if !*has_survived {
                    self.bytes[sector].copy_from_slice(before);
                    lost += 1;
                }
            }
        }
        self.bytes.resize(len, 0);
        self.sync();
        lost
    }

    /// The sectors without unsynced changes.
    pub(super) fn synced_sectors(&self) -> Vec<Range<usize>> {
        let is_synced = |sector: &Range<usize>| !self.changes.iter().any(|change| change.contains(&sector.start));
        sectors(&(0..self.bytes.len())).filter(is_synced).collect()
    }

    pub(super) fn flip(&mut self, byte: usize, bit: u32) {
        self.bytes[byte] ^= 1 << bit;
    }

    fn byte_range(&self, offset: u64, len: usize) -> io::Result<Range<usize>> {
        let start = usize::try_from(offset).map_err(|_| io::ErrorKind::UnexpectedEof)?;
        let end = start.checked_add(len).filter(|end| *end <= self.bytes.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok(start..end)
    }

    /// Saves the current contents of the sectors that contain these bytes.
    fn save_sectors(&mut self, byte_range: Range<usize>) {
        let start = byte_range.start / SECTOR_LEN * SECTOR_LEN;
        let end = byte_range.end.next_multiple_of(SECTOR_LEN).min(self.bytes.len());
        self.before.extend_from_slice(&self.bytes[start..end]);
        self.changes.push(start..end);
    }
}

/// Splits a sector-aligned range into sectors. A file's last sector may be shorter.
fn sectors(range: &Range<usize>) -> impl Iterator<Item = Range<usize>> + use<> {
    let end = range.end;
    range.clone().step_by(SECTOR_LEN).map(move |start| start..end.min(start + SECTOR_LEN))
}

impl fmt::Debug for File {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("File").field("len", &self.bytes.len()).field("changes", &self.changes.len()).finish()
    }
}
