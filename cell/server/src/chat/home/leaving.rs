//! Sessions that leave a home in bulk: their link closed, their range moved, or this replica lost leadership.
//!
//! A home may have 150,000 sessions, and every log entry needs the home's lock before it is answered, so they are
//! removed in batches. Batching here, in presence and in the gateway's wake-ups cut the senders' longest wait (p99)
//! during a scale-out beside 54,000 idle sessions from 550-600 ms to 230-360 ms on two cores.

use std::mem::take;
use std::sync::Arc;

use cell_gateway::home::FromHome;
use cell_raft::runtime::{run_blocking, spawn};
use cell_types::OwnedRange;
use cell_types::{Era, KeyRange, PlacementKey};
use tokio::task::yield_now;
use tokio::time::Instant;

use super::reply_sink::LinkId;
use super::sessions::Sessions;
use super::subscription::Subscription;
use super::table::SessionKey;
use super::update_buffer::UpdateBuffer;

/// The sessions that are processed before other tasks run: a millisecond or two of work.
const SESSIONS_AT_A_TIME: usize = 256;

impl Sessions {
    /// Removes the sessions of a gateway's broken link. They return over its next link.
    pub(super) fn drop_link(self: &Arc<Self>, link: LinkId) {
        let mut inner = self.lock();
        inner.presence.forget_link(link);
        let (home, session_keys) = (self.clone(), inner.table.close_link(link));
        spawn(for_each_yielding(session_keys, move |session_key| drop(home.lock().table.remove(session_key))));
    }

    /// Handles the loss of leadership. Sessions subscribe again at the new leader.
    pub(super) fn step_down(&self) {
        let mut inner = self.lock();
        inner.acks.clear();
        inner.updates = UpdateBuffer::default();
        // Covers a watcher whose request is being answered right now.
        inner.ownership.begin(KeyRange::ALL, Instant::now());
        // If this replica leads again already, watchers have returned by now. They are asked to watch again once it has
        // caught up.
        if !self.leader.is_leader() {
            let presence = take(&mut inner.presence);
            spawn(run_blocking(move || drop(presence)));
        }
        // Sessions that subscribed meanwhile, because this replica leads again, also have to subscribe again.
        spawn(for_each_yielding(inner.table.drain(), redirect));
    }

    /// Redirects the sessions of ranges that have moved to their new home. Their watchers are redirected by the next
    /// presence pass.
    pub(super) async fn evict_moved(self: Arc<Self>) {
        let mut changes = self.leader.cell_changes();
        let mut before = self.leader.replica.read(|state| state.ranges().to_vec());
        changes.mark_changed();
        while changes.changed().await.is_ok() {
            let Some(ranges) = self.leader.replica.read(|state| state.ranges().to_vec()) else { continue };
            let continued = continued(&ranges, before.as_deref().unwrap_or_default());
            let session_keys = self.lock().table.sessions_in(&outside(&continued));
            let home = self.clone();
            // This also applies if the range is back by then, because subscribing again is harmless.
            spawn(for_each_yielding(session_keys, move |session_key| {
                let removed = home.lock().table.remove(session_key);
                if let Some(removed) = removed {
                    redirect((session_key, removed));
                }
            }));
            // The range may have been split or merged since. False positives are harmless.
            let was_aborted = |(range, epoch): &&OwnedRange| {
                before.as_ref().is_none_or(|before| {
                    before.iter().any(|(known, earlier)| known.overlaps(*range) && earlier < epoch)
                })
            };
            for (range, _) in ranges.iter().filter(was_aborted) {
                spawn(self.clone().resume_after_freeze(*range));
            }
            before = Some(ranges);
        }
    }

    /// Resumes a range whose move was aborted. Reads, watches, acks and pushes had no effect while it was frozen.
    async fn resume_after_freeze(self: Arc<Self>, range: KeyRange) {
        if let Some(pushes) = &self.pushes {
            pushes.scan(range);
        }
        // Sessions that tried to open meanwhile are about to retry.
        self.lock().ownership.begin(range, Instant::now());
        self.lock().presence.unfreeze(range);
        let session_keys = self.lock().table.sessions_in(&[range]);
        for_each_yielding(&session_keys, |session_key| self.catch_up(*session_key)).await;
        for_each_yielding(session_keys, |session_key| self.queue_ack_unless_written(session_key)).await;
    }

    /// Queuing the acks of all idle sessions would delay new acks for many seconds.
    fn queue_ack_unless_written(&self, session_key: SessionKey) {
        let ack_of = |known: &mut Subscription| (known.user.clone(), known.device.clone(), known.acked());
        let Some((user, device, acked)) = self.lock().table.get_mut(session_key).map(ack_of) else { return };
        if !self.has_ack(&user, &device, acked) {
            self.lock().acks.record(&user, &device, acked);
        }
    }
}

/// The ranges whose sessions continue. In a range that has entered a new era they subscribe again, and so learn their
/// new `ep`.
fn continued(ranges: &[OwnedRange], before: &[OwnedRange]) -> Vec<OwnedRange> {
    let is_continued = |(range, epoch): &&OwnedRange| {
        !before.iter().any(|(known, earlier)| known.overlaps(*range) && Era::of_epoch(*earlier) < Era::of_epoch(*epoch))
    };
    ranges.iter().filter(is_continued).copied().collect()
}

/// The rest of the key space.
fn outside(ranges: &[OwnedRange]) -> Vec<KeyRange> {
    let without =
        |rest: Vec<KeyRange>, (range, _): &OwnedRange| rest.into_iter().flat_map(|part| part.without(*range)).collect();
    ranges.iter().fold(vec![KeyRange::ALL], without)
}

pub(super) fn is_within(ranges: &[OwnedRange], key: PlacementKey) -> bool {
    ranges.iter().any(|(range, _)| range.contains(key))
}

fn redirect(((_, session), removed): (SessionKey, Subscription)) {
    removed.sink.push(FromHome::RetryLater { session });
}

async fn for_each_yielding<T>(sessions: impl IntoIterator<Item = T>, mut each: impl FnMut(T)) {
    for (session, count) in sessions.into_iter().zip(1usize..) {
        each(session);
        if count.is_multiple_of(SESSIONS_AT_A_TIME) {
            yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::pin::pin;

    use futures_util::poll;

    use super::*;

    #[test]
    fn sessions_outlast_a_new_epoch_but_not_a_new_era() {
        let [aborted, restored] = [0, 1].map(KeyRange::of_slice);
        let first = cell_types::Epoch::new(1);
        let now = [(aborted, first.next()), (restored, Era::new(1_800_000_000).epoch())];
        assert_eq!(continued(&now, &[(aborted, first), (restored, first)]), now[..1]);
    }

    #[test]
    fn sessions_leave_from_all_keys_that_the_cell_does_not_have() {
        let [first, gap, third] = [0, 1, 2].map(KeyRange::of_slice);
        let rest = KeyRange::new(KeyRange::of_slice(3).start(), KeyRange::ALL.end()).unwrap();
        assert_eq!(outside(&[first, third].map(|range| (range, cell_types::Epoch::new(1)))), [gap, rest]);
        assert_eq!(outside(&[]), [KeyRange::ALL]);
    }

    #[tokio::test]
    async fn other_tasks_run_while_many_sessions_are_removed() {
        let left = Cell::new(0);
        let mut leaving = pin!(for_each_yielding(0..=2 * SESSIONS_AT_A_TIME, |_| left.set(left.get() + 1)));
        let mut steps = Vec::new();
        while poll!(leaving.as_mut()).is_pending() {
            steps.push(left.get());
        }
        assert_eq!((steps, left.get()), (vec![SESSIONS_AT_A_TIME, 2 * SESSIONS_AT_A_TIME], 2 * SESSIONS_AT_A_TIME + 1));
    }
}
