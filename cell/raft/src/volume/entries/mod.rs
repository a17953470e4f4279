//! The entries of the Raft log, in their own file, so that an append is one write and one sync (ADR 0023).
//!
//! Every other change is a commit to `log.redb`, whose row `extents` lists the live parts of the file. **Invariant:** a
//! byte that is live in the durable row is never overwritten with another value, so a crash leaves the log as it was
//! either before or after a change. After an error, no further change is allowed. Every method blocks.

mod extents;
mod frame;
#[cfg(test)]
mod tests;

use crate::seams::OpenFile;
use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use cell_types::planted::{Planted, is_planted};
use redb::Database;
use xxhash_rust::xxh3::xxh3_64;

use super::store::{put_rows, read};
use super::{ENTRIES_FILE, create_file};
use crate::codec::{corrupt, decode_entry, encode_row};
use crate::seams::{LOG_BLOCK_LEN, Volume};
use crate::types::{Entry, LogId};
use extents::{Extent, Extents};

/// The row of `log.redb` that names the extents.
pub(super) const EXTENTS: &str = "extents";

/// An open, checked `log.entries`.
#[derive(Debug)]
pub(super) struct Entries {
    file: Box<dyn OpenFile>,
    /// The increment by which the file grows. New space is zero-filled immediately, so that later syncs need no
    /// metadata update.
    growth: u64,
    /// Locked for every change.
    tail: Mutex<Tail>,
    /// Locked while the file is read, because a span that is removed from it may be overwritten.
    live: Mutex<LiveEntries>,
}

/// Where the next frame goes.
#[derive(Debug)]
struct Tail {
    extents: Extents,
    /// The index of the next entry and the offset of its frame, if an extent is open.
    index: u64,
    offset: u64,
    /// The salt of the next extent.
    salt: u64,
    /// A write has failed, so the contents of the file and the row are unknown.
    has_failed: bool,
}

/// The spans of the durable, unpurged entries, from the index `first` on.
#[derive(Debug, Default)]
struct LiveEntries {
    first: u64,
    spans: VecDeque<Range<u64>>,
}

impl Entries {
    /// Reads and checks every entry: some tens of megabytes at most. `salt` is random. Damage is `InvalidData` or `UnexpectedEof`.
    pub(super) fn open(volume: &dyn Volume, database: &Database, salt: u64, growth: u64) -> io::Result<Self> {
        let extents: Extents = read(database, EXTENTS)?.unwrap_or_default();
        if !volume.exists(ENTRIES_FILE)? {
            if !extents.0.is_empty() {
                return Err(corrupt(format!("{ENTRIES_FILE} is missing")));
            }
            create_file(volume, ENTRIES_FILE, &[])?;
        }
        let file = volume.open_log(ENTRIES_FILE)?;
        // The last process may have been killed between a write and its sync.
        file.sync_data()?;
        let first = read::<LogId>(database, "purged")?.map(|purged| purged.index + 1);
        let first = first.or(extents.0.first().map(|extent| extent.first)).unwrap_or(0);
        let mut live = LiveEntries { first, spans: VecDeque::new() };
        let mut tail = Tail { extents, index: 0, offset: 0, salt, has_failed: false };
        for extent in &tail.extents.0 {
            (tail.index, tail.offset) = live.load(&*file, extent)?;
        }
        // Pieces of a torn frame may follow the last frame of an open extent. The next write there could complete it,
        // so the extent is closed to exclude that space.
        if tail.extents.0.last().is_some_and(Extent::is_open) {
            tail.close();
            put_rows(database, &[tail.row()])?;
        }
        Ok(Self { file, growth, tail: Mutex::new(tail), live: Mutex::new(live) })
    }

    /// Appends encoded entries durably. `first` is the index of the first one, and must follow the last retained entry,
    /// if there is one.
    pub(super) fn append(&self, database: &Database, first: u64, mut entries: &[Bytes]) -> io::Result<()> {
        self.change(|tail| {
            self.live().continue_at(first)?;
            while !entries.is_empty() {
                let frame;
                (frame, entries) = entries.split_at(fit_one_frame(entries, 2 * self.growth));
                let index = self.live().end();
                let spans = self.write(database, tail, index, frame)?;
                self.live().spans.extend(spans);
            }
            Ok(())
        })
    }

    /// Durably removes the entries from this index on, and records where the log ends. Damage to the last frame can
    /// then not be mistaken for a torn write.
    pub(super) fn truncate(&self, database: &Database, keep: u64) -> io::Result<()> {
        self.change(|tail| {
            self.live().truncate(keep);
            tail.close();
            tail.extents.truncate(keep);
            put_rows(database, &[tail.row()])
        })
    }

    /// Durably removes the entries up to and including this one, which may lie beyond the last.
    pub(super) fn purge(&self, database: &Database, upto: &LogId) -> io::Result<()> {
        self.change(|tail| {
            self.live().purge(upto.index + 1);
            tail.close();
            tail.extents.purge(upto.index + 1);
            put_rows(database, &[tail.row(), ("purged", encode_row(upto))])
        })
    }

    /// Durably overwrites the next free bytes from `from` on with zeros. Returns the offset at which to continue.
    pub(super) fn wipe(&self, from: u64) -> io::Result<Option<u64>> {
        let mut next = None;
        self.change(|tail| {
            let Some(gap) = tail.extents.next_gap(from, self.growth, tail.offset, self.file.len()?) else {
                return Ok(());
            };
            next = Some(gap.end);
            self.file.write(gap.start, &vec![0; (gap.end - gap.start) as usize])?;
            self.file.sync_data()
        })?;
        Ok(next)
    }

    /// Reads the retained entries of a range.
    pub(super) fn read(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        let live = self.live();
        let indexes = range.start.max(live.first)..range.end.min(live.end());
        let spans: Vec<_> = indexes.clone().map(|index| &live.spans[(index - live.first) as usize]).collect();
        let mut entries = Vec::with_capacity(spans.len());
        // Each read goes to the disk, so adjacent entries share one.
        for run in spans.chunk_by(|one, next| (one.end..one.end + LOG_BLOCK_LEN as u64).contains(&next.start)) {
            let start = run[0].start;
            let bytes = read_span(&*self.file, &(start..run[run.len() - 1].end))?;
            for span in run {
                entries.push(decode_at(indexes.start + entries.len() as u64, &slice(&bytes, start, span))?);
            }
        }
        Ok(entries)
    }

    /// The index of the first retained entry, and the size of each.
    pub(super) fn sizes(&self) -> (u64, Vec<u64>) {
        let live = self.live();
        (live.first, live.spans.iter().map(|span| span.end - span.start).collect())
    }

    /// The index after the last entry that is kept or was purged.
    pub(super) fn end(&self) -> u64 {
        self.live().end()
    }

    /// Writes one frame, into the open extent if it fits there.
    fn write(
        &self,
        database: &Database,
        tail: &mut Tail,
        first: u64,
        entries: &[Bytes],
    ) -> io::Result<Vec<Range<u64>>> {
        let len = frame::len(entries);
        let fits = |last: &Extent| last.is_open() && tail.offset + len <= last.span.end;
        let begins_extent = !tail.extents.0.last().is_some_and(fits);
        let mut grown_to = 0;
        if begins_extent {
            tail.close();
            let file_len = self.file.len()?;
            let span = tail.extents.allocate(len, file_len, self.growth);
            if span.end > file_len {
                self.file.set_len(span.end)?;
                grown_to = span.end;
            }
            tail.begin(span, first);
        }
        let extent = tail.extents.0.last().expect("one is open");
        // Zeros fill the rest of the block, which would otherwise have to be read first, and all newly added space.
        let end = (tail.offset + len).next_multiple_of(LOG_BLOCK_LEN as u64).min(extent.span.end).max(grown_to);
        let (frame, spans) = frame::encode(entries, extent.salt, tail.offset..end);
        self.file.write(tail.offset, &frame)?;
        if !is_planted(Planted::AckBeforeFsync) || begins_extent {
            self.file.sync_data()?;
        }
        if begins_extent {
            put_rows(database, &[tail.row()])?;
        }
        (tail.index, tail.offset) = (first + entries.len() as u64, tail.offset + len);
        Ok(spans)
    }

    fn change(&self, change: impl FnOnce(&mut Tail) -> io::Result<()>) -> io::Result<()> {
        let failed = || io::Error::other("an earlier write to the log failed");
        // redb panics on some damage.
        let mut tail = self.tail.lock().map_err(|_| failed())?;
        if tail.has_failed {
            return Err(failed());
        }
        change(&mut tail).inspect_err(|_| tail.has_failed = true)
    }

    fn live(&self) -> MutexGuard<'_, LiveEntries> {
        self.live.lock().expect("no panic under this lock")
    }
}

impl Tail {
    fn close(&mut self) {
        self.extents.close(self.index, self.offset);
    }

    fn begin(&mut self, span: Range<u64>, first: u64) {
        (self.index, self.offset) = (first, span.start);
        self.extents.0.push(Extent { span, salt: self.salt, first, end: None });
        // The salt is hashed instead of incremented, because offsets are added to it.
        self.salt = xxh3_64(&self.salt.to_le_bytes());
    }

    fn row(&self) -> (&'static str, Vec<u8>) {
        (EXTENTS, encode_row(&self.extents))
    }
}

impl LiveEntries {
    fn end(&self) -> u64 {
        self.first + self.spans.len() as u64
    }

    /// Loads the next extent, and returns the index and the offset after it.
    fn load(&mut self, file: &dyn OpenFile, extent: &Extent) -> io::Result<(u64, u64)> {
        let bytes = read_span(file, &extent.span)?;
        let (spans, offset) = frame::scan(extent, &bytes)?;
        let (end, start) = (extent.first + spans.len() as u64, extent.span.start);
        for (index, span) in (extent.first..).zip(spans).skip(self.first.saturating_sub(extent.first) as usize) {
            if index != self.end() {
                return Err(corrupt(format!("found log entry {index}, expected {}", self.end())));
            }
            decode_at(index, &slice(&bytes, start, &span))?;
            self.spans.push_back(span);
        }
        Ok((end, offset))
    }

    fn continue_at(&mut self, index: u64) -> io::Result<()> {
        if self.spans.is_empty() {
            self.first = index;
        }
        if index != self.end() {
            return Err(io::Error::other(format!("cannot append log entry {index}: the next index is {}", self.end())));
        }
        Ok(())
    }

    fn truncate(&mut self, keep: u64) {
        self.spans.truncate(keep.saturating_sub(self.first) as usize);
    }

    fn purge(&mut self, first: u64) {
        self.spans.drain(..(first.clamp(self.first, self.end()) - self.first) as usize);
        self.first = self.first.max(first);
    }
}

/// How many of these entries go into the next frame, which should fit the gaps that earlier ones have left. At least
/// one.
fn fit_one_frame(entries: &[Bytes], len_max: u64) -> usize {
    let mut len = 0;
    let fits = |entry: &&Bytes| {
        len += entry.len() as u64;
        len <= len_max
    };
    entries.iter().take_while(fits).count().max(1)
}

fn read_span(file: &dyn OpenFile, span: &Range<u64>) -> io::Result<Bytes> {
    let mut bytes = vec![0; (span.end - span.start) as usize];
    file.read(span.start, &mut bytes)?;
    Ok(bytes.into())
}

/// Slices a span of the file out of `bytes`, which were read from the offset `start`.
fn slice(bytes: &Bytes, start: u64, span: &Range<u64>) -> Bytes {
    bytes.slice((span.start - start) as usize..(span.end - start) as usize)
}

fn decode_at(index: u64, bytes: &Bytes) -> io::Result<Entry> {
    let entry = decode_entry(bytes)?;
    if entry.log_id.index != index {
        return Err(corrupt(format!("found log entry {}, expected {index}", entry.log_id.index)));
    }
    Ok(entry)
}
