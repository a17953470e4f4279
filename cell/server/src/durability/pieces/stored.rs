//! Which of this cell's ranges its backup has held for long enough.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use cell_types::OwnedRange;
use tokio::time::Instant;

/// A restore to a point in time is precise to a few seconds, so the source of a move keeps its copy for this long beyond the backup.
const SETTLED_AFTER: Duration = Duration::from_secs(10);

/// The changes of the last ten seconds, and the one before them.
#[derive(Default)]
pub(super) struct StoredRanges(Mutex<Changes>);

type Changes = VecDeque<(Instant, Vec<OwnedRange>)>;

impl StoredRanges {
    pub(super) fn set(&self, ranges: Vec<OwnedRange>) {
        let mut changes = self.changes();
        if ranges.is_empty() {
            changes.clear();
        } else if changes.back().is_none_or(|(_, known)| *known != ranges) {
            changes.push_back((Instant::now(), ranges));
        }
    }

    pub(super) fn settled(&self) -> Vec<OwnedRange> {
        let changes = self.changes();
        changes
            .front()
            .filter(|(at, _)| at.elapsed() >= SETTLED_AFTER)
            .map(|(_, ranges)| ranges.clone())
            .unwrap_or_default()
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        let mut changes = self.0.lock().expect("no panic happens under this lock");
        while changes.get(1).is_some_and(|(at, _)| at.elapsed() >= SETTLED_AFTER) {
            changes.pop_front();
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Epoch, KeyRange};
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_range_counts_ten_seconds_after_it_was_stored_and_until_the_chain_breaks() {
        let (stored, ranges) =
            (StoredRanges::default(), [0, 1].map(|slice| (KeyRange::of_slice(slice), Epoch::new(2))));
        let mut counts = Vec::new();
        for count in [1, 2, 2, 2, 0] {
            stored.set(ranges[..count].to_vec());
            counts.push(stored.settled().len());
            advance(SETTLED_AFTER / 2).await;
        }
        assert_eq!(counts, [0, 0, 1, 2, 0]);
    }
}
