//! Followers that have installed a snapshot and take the log behind it. openraft keeps that only until their first failed append: then
//! they would need a whole new snapshot.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// A follower that has taken no entry for so long is not waited for: it may be gone, and a move into this cell needs a short log.
const STANDSTILL_MAX: Duration = Duration::from_secs(15);

/// Nor is one after this time: it may be slower than the cell.
const CATCH_UP_MAX: Duration = Duration::from_secs(600);

/// By node.
#[derive(Default)]
pub(super) struct Trailing(BTreeMap<u64, Progress>);

struct Progress {
    installed_at: Instant,
    /// The last entry that it has, and since when.
    index: u64,
    reached_at: Instant,
}

impl Trailing {
    /// `index`: of the snapshot's last entry.
    pub(super) fn add(&mut self, node: u64, index: u64) {
        let now = Instant::now();
        self.0.insert(node, Progress { installed_at: now, index, reached_at: now });
    }

    /// The entry after which they need the log. Whoever has all that is `purgeable`, stands still or takes too long is forgotten.
    pub(super) fn needed_after(&mut self, purgeable: Option<u64>, matched: impl Fn(u64) -> Option<u64>) -> Option<u64> {
        self.0.retain(|node, progress| {
            if let Some(index) = matched(*node).filter(|index| *index > progress.index) {
                (progress.index, progress.reached_at) = (index, Instant::now());
            }
            let goes_on =
                progress.reached_at.elapsed() <= STANDSTILL_MAX && progress.installed_at.elapsed() <= CATCH_UP_MAX;
            goes_on && Some(progress.index) < purgeable
        });
        self.0.values().map(|progress| progress.index).min()
    }
}
