//! Reads the rows of a moved range shortly before they are removed, on every replica and off its reactor.
//!
//! `apply` reads each row that it removes, and its process serves no client meanwhile. A follower has never read the
//! range's history, so each row would keep its clients waiting for the disk. The leader also learns here how large the
//! rows are.

use std::collections::VecDeque;

use cell_core::ranges::{Leftover, RangeReader};
use cell_raft::runtime::run_blocking;
use cell_types::{Epoch, KeyRange};

/// The size of one read.
const STEP_BYTES: usize = 64 << 10;

/// The read-ahead window, 2 MiB: what four entries remove, or one in a saturated cell, and far less than redb's cache
/// holds. Without read-ahead, followers spent up to 160 ms per entry reading in `apply`, and senders waited up to 204
/// ms even when removal was paced by size.
const STEPS_AHEAD: usize = 32;

/// How far one leftover has been read. Rows are removed roughly in key order, so counting them shows how far ahead the
/// reads are.
pub(super) struct ReadAhead {
    of: (KeyRange, Epoch),
    /// The last key that was read.
    after: Vec<u8>,
    is_at_end: bool,
    /// [`cell_core::State::rows_forgotten`] at the last check, and its value once each step that was read has been
    /// removed.
    forgotten: u64,
    step_ends: VecDeque<u64>,
}

impl ReadAhead {
    pub(super) fn new(leftover: &Leftover, forgotten: u64) -> Self {
        Self {
            of: (leftover.range, leftover.epoch),
            after: Vec::new(),
            is_at_end: false,
            forgotten,
            step_ends: VecDeque::new(),
        }
    }

    /// Whether this state still applies to the leftover. The count restarts when a snapshot is installed.
    pub(super) fn is_for(&self, leftover: &Leftover, forgotten: u64) -> bool {
        self.of == (leftover.range, leftover.epoch) && self.forgotten <= forgotten
    }

    /// Reads as much as was removed since the last call.
    pub(super) async fn keep_ahead(mut self, reader: RangeReader, leftover: &Leftover, forgotten: u64) -> Self {
        self.record_removed(leftover.removed_upto(), forgotten);
        if !self.wants_more() {
            return self;
        }
        let range = leftover.range;
        let step = move |after: &[u8]| {
            let passed = reader.skip(range, after, STEP_BYTES);
            // `apply` will meet the same damage.
            passed
                .inspect_err(|error| tracing::error!(%error, %range, "failed to read rows ahead of their removal"))
                .ok()?
        };
        run_blocking(move || self.read_more(step)).await
    }

    /// The number of next rows that fit into about `bytes`, at least one. `None` if the remaining rows are fewer, or
    /// only in memory.
    pub(super) fn rows(&self, bytes: usize) -> Option<u64> {
        self.step_ends.get(bytes.div_ceil(STEP_BYTES).clamp(1, STEPS_AHEAD) - 1).map(|end| end - self.forgotten)
    }

    fn wants_more(&self) -> bool {
        !self.is_at_end && self.step_ends.len() < STEPS_AHEAD
    }

    fn record_removed(&mut self, upto: Vec<u8>, forgotten: u64) {
        self.forgotten = forgotten;
        self.step_ends.retain(|end| *end > forgotten);
        if self.after < upto {
            self.after = upto;
            self.step_ends.clear();
        }
    }

    /// `step` behaves like [`RangeReader::pass`].
    fn read_more(mut self, step: impl Fn(&[u8]) -> Option<(u64, Vec<u8>)>) -> Self {
        while self.wants_more() {
            let Some((rows, last)) = step(&self.after) else { return Self { is_at_end: true, ..self } };
            self.after = last;
            self.step_ends.push_back(self.step_ends.back().unwrap_or(&self.forgotten) + rows);
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leftover() -> Leftover {
        Leftover { range: KeyRange::ALL, epoch: Epoch::new(1), after: Vec::new() }
    }

    /// Advances in a range of a hundred steps of ten rows, whose last keys are their numbers.
    fn advance(mut ahead: ReadAhead, after: u8, forgotten: u64) -> ReadAhead {
        ahead.record_removed(vec![after], forgotten);
        ahead.read_more(|after| (after[0] < 100).then(|| (10, vec![after[0] + 1])))
    }

    #[test]
    fn reading_keeps_its_lead_also_within_one_large_conversation() {
        let ahead = advance(ReadAhead::new(&leftover(), 500), 0, 500);
        assert_eq!((ahead.after[0], ahead.rows(0), ahead.rows(2 * STEP_BYTES + 1)), (32, Some(10), Some(30)));
        let ahead = advance(ahead, 0, 525);
        assert_eq!((ahead.after[0], ahead.rows(1)), (34, Some(5)));
    }

    #[test]
    fn an_overtaken_reader_continues_where_the_removal_is() {
        let ahead = advance(advance(ReadAhead::new(&leftover(), 0), 0, 0), 98, 5);
        assert_eq!([2, 3].map(|steps| ahead.rows(steps * STEP_BYTES)), [Some(20), None]);
        assert_eq!([5, 4].map(|forgotten| ahead.is_for(&leftover(), forgotten)), [true, false]);
    }
}
