//! Reads log entries: new ones from memory, and old ones from the file.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};

use openraft::{OptionalSend, RaftLogReader};

use super::Log;
use crate::codec::corrupt;
use crate::runtime::run_blocking;
use crate::types::{Entry, TypeConfig, Vote};

/// The size limit of one append message. Many are in flight at once, and a frame stays far below its limit.
const READ_BYTES_MAX: u64 = 1 << 20;

impl RaftLogReader<TypeConfig> for Log {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        self.read(start..end).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(*self.shared.vote.lock().expect("no panic under this lock"))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, io::Error> {
        let limited = self.shared.cached().limit(start..end, READ_BYTES_MAX);
        let entries = self.read(limited).await?;
        // If a purge removed the first entries, the rest does not continue the follower's log. An empty result becomes
        // a heartbeat.
        let follows = entries.first().is_some_and(|entry| entry.log_id.index == start);
        Ok(if follows { entries } else { Vec::new() })
    }
}

impl Log {
    async fn read(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        loop {
            let truncations = self.shared.cached().truncations();
            let read = self.read_once(range.clone()).await;
            // A concurrent truncation may have removed or replaced what was read from the file, which is not
            // corruption.
            if self.shared.cached().truncations() == truncations {
                return read.inspect_err(|e| self.shared.faults.raise_io("failed to read the log", e));
            }
        }
    }

    async fn read_once(&self, range: Range<u64>) -> io::Result<Vec<Entry>> {
        let (in_file, cached) = self.shared.cached().read(range);
        if in_file.is_empty() {
            return Ok(cached);
        }
        let store = self.shared.store.clone();
        let wanted = in_file.clone();
        let read = run_blocking(move || store.entries(wanted)).await?;
        // A purge may have run meanwhile and taken entries from the front; a gap anywhere else is damage.
        let missing = in_file.end - in_file.start - read.len() as u64;
        let first = read.first().map_or(in_file.end, |entry| entry.log_id.index);
        if first != in_file.start + missing {
            return Err(corrupt(format!("the log is missing entries in {in_file:?}")));
        }
        Ok(read.into_iter().chain(cached).collect())
    }
}
