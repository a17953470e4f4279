//! Tracks followers that have installed a snapshot and are catching up from the log. openraft keeps that log only until
//! their first failed append, after which they would need a new snapshot.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

/// The log is not kept for a follower that has made no progress for this long. It may be down, and a move into this
/// cell needs a short log.
const STALL_MAX: Duration = Duration::from_secs(15);

/// The limit on the total time to catch up, because a follower may be slower than the cell.
const CATCH_UP_MAX: Duration = Duration::from_secs(600);

/// The progress of each such follower, by node ID.
#[derive(Default)]
pub(super) struct Trailing(BTreeMap<u64, Progress>);

struct Progress {
    installed_at: Instant,
    /// The follower's last entry, and when it reached that entry.
    index: u64,
    reached_at: Instant,
}

impl Trailing {
    /// Starts tracking a node. `index` is the snapshot's last entry.
    pub(super) fn add(&mut self, node: u64, index: u64) {
        let now = Instant::now();
        self.0.insert(node, Progress { installed_at: now, index, reached_at: now });
    }

    /// The entry after which these followers need the log. Stops tracking a follower that has all `purgeable` entries,
    /// has stalled or takes too long.
    pub(super) fn needed_after(&mut self, purgeable: Option<u64>, matched: impl Fn(u64) -> Option<u64>) -> Option<u64> {
        self.0.retain(|node, progress| {
            if let Some(index) = matched(*node).filter(|index| *index > progress.index) {
                (progress.index, progress.reached_at) = (index, Instant::now());
            }
            let is_progressing =
                progress.reached_at.elapsed() <= STALL_MAX && progress.installed_at.elapsed() <= CATCH_UP_MAX;
            is_progressing && Some(progress.index) < purgeable
        });
        self.0.values().map(|progress| progress.index).min()
    }
}
