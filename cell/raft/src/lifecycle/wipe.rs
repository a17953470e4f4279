//! Removes the bytes of deleted data from the volume. A compaction or a wipe in place leaves none in the state file, and
//! this does the same for the log.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cell_core::State;
use tokio::time::{Instant, sleep};

use super::running::Running;
use crate::runtime::run_blocking;
use crate::types::LogId;
use crate::volume::Store;

/// The interval between two compactions, unless they would copy more than [`BYTES_PER_S`] on average. A wipe covers
/// only what was deleted before it began, so the longest period leaves a day of the guaranteed week for the copy.
const PERIOD_MIN: Duration = Duration::from_hours(24);
const PERIOD_MAX: Duration = Duration::from_hours(6 * 24);
const BYTES_PER_S: u64 = 1 << 20;

/// The time for the followers and the backup to receive the entries. The backup's longest interval is five minutes.
const PURGE_TIMEOUT: Duration = Duration::from_secs(330);
const PAUSE: Duration = Duration::from_millis(50);

/// The time after which a state of this size is compacted again.
pub(super) fn period(stored_bytes: u64) -> Duration {
    Duration::from_secs(stored_bytes / BYTES_PER_S).clamp(PERIOD_MIN, PERIOD_MAX)
}

/// Purges all entries that the log has now, and overwrites them.
pub(super) async fn log(store: &Arc<Store>, running: &Running) -> io::Result<()> {
    // Later entries begin another extent, so that the present ones become free as a whole.
    let last = blocking(store, |store| store.seal().map(|()| store.last_log())).await?;
    let deadline = Instant::now() + PURGE_TIMEOUT;
    while blocking(store, |store| store.get::<LogId>("purged")).await?.is_none_or(|purged| purged.index < last) {
        if Instant::now() > deadline {
            return Err(io::Error::other("a follower or the backup still needs its old entries"));
        }
        if running.machine.durable().is_none_or(|durable| durable.index < last)
            && running.machine.read(State::applied_index) >= last
        {
            running.machine.checkpoint().await?;
        }
        running.machine.request_purge(last);
        sleep(PAUSE).await;
    }
    let mut next = Some(0);
    while let Some(from) = next {
        next = blocking(store, move |store| store.wipe(from)).await?;
    }
    Ok(())
}

pub(super) async fn blocking<T: Send + 'static>(
    store: &Arc<Store>,
    work: impl FnOnce(&Store) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let store = store.clone();
    run_blocking(move || crate::volume::guarded(|| work(&store))).await
}
