//! Brings the queues up to date when leadership or ownership changes, and reads only what the change can affect.
//!
//! | Change | What is read |
//! |---|---|
//! | This replica becomes the leader, or its restored cell begins to serve | All delivery records |
//! | A range arrives, or stays after a freeze | The records of that range |
//! | A range leaves | The queues, to drop its records |
//! | Recipients move between any two cells | The queue of their former cell, if it was ever sent anything for them |

use std::sync::Arc;

use cell_types::OwnedRange;
use cell_types::{Era, KeyRange};
use tokio::sync::watch;
use tokio::task::yield_now;

use super::run::{Dispatcher, KEYS_PER_LOCK};
use super::target::Target;
use crate::cluster::gossip::unserved_era;

/// The ranges as of the last update of the queues.
#[derive(Debug, PartialEq, Eq)]
struct Ownership {
    /// A restored cell has its ranges before it serves them.
    unserved: Option<Era>,
    ranges: Vec<OwnedRange>,
}

impl Ownership {
    /// The ranges that may have records that are in no queue. The keys of a frozen range are dropped, and its epoch
    /// rises if it stays.
    fn unread_since(&self, before: &Self) -> Vec<KeyRange> {
        if self.unserved != before.unserved {
            return vec![KeyRange::ALL];
        }
        let was_read =
            |(range, epoch): &OwnedRange| before.ranges.iter().any(|(old, at)| at == epoch && old.covers(*range));
        self.ranges.iter().filter(|owned| !was_read(owned)).map(|(range, _)| *range).collect()
    }

    fn has_lost_since(&self, before: &Self) -> bool {
        let kept = |old: KeyRange| {
            self.ranges.iter().filter_map(|(range, _)| range.intersection(old)).map(KeyRange::len).sum::<u128>()
        };
        before.ranges.iter().any(|(old, _)| kept(*old) < old.len())
    }
}

impl Dispatcher {
    /// Runs for one term. `changes` signals changes of the cell's ranges, among other things.
    pub(super) async fn rescan(self: Arc<Self>, mut changes: watch::Receiver<u64>) {
        let (mut moves, mut before) = (self.caller.descriptors.moves(), None);
        loop {
            let owned = self.caller.replica.read(|state| (state.ranges().to_vec(), unserved_era(state)));
            let (ranges, unserved) = owned.unwrap_or_default();
            let now = Ownership { unserved, ranges };
            self.reroute(&self.take_moved()).await;
            for range in before.as_ref().map_or_else(|| vec![KeyRange::ALL], |before| now.unread_since(before)) {
                self.read_records(range).await;
            }
            // Workers detect this too, but only for a few keys per second while the target cell is down.
            if before.as_ref().is_some_and(|before| now.has_lost_since(before)) {
                self.reroute(&[KeyRange::ALL]).await;
            }
            before = Some(now);
            let is_closed = tokio::select! {
                biased;
                changed = moves.changed() => changed.is_err(),
                changed = changes.changed() => changed.is_err(),
            };
            if is_closed {
                return;
            }
        }
    }

    /// Takes seconds if a cell with a large backlog is down. It yields, so that other work and the queued deliveries
    /// continue meanwhile.
    async fn read_records(self: &Arc<Self>, range: KeyRange) {
        let mut last = None;
        while self.is_leader() {
            let keys = self
                .caller
                .replica
                .read(|state| state.backlog_keys_in(range, last.as_ref(), KEYS_PER_LOCK))
                .unwrap_or_default();
            let Some(newest) = keys.last().cloned() else { return };
            last = Some(newest);
            self.queue_due(&keys);
            yield_now().await;
        }
    }

    /// Routes the keys that may be queued for recipients in these ranges again, and drops those that this cell is not
    /// responsible for any more.
    async fn reroute(self: &Arc<Self>, recipients: &[KeyRange]) {
        if recipients.is_empty() {
            return;
        }
        let (targets, unroutable) = self.take_routed_to(recipients);
        for target in targets {
            self.requeue(&target).await;
        }
        for keys in unroutable.chunks(KEYS_PER_LOCK) {
            self.queue_due(keys);
            yield_now().await;
        }
        self.clear_unroutable_if_empty();
    }

    /// Keys in flight stay in flight, and are also queued for their new cell. That is safe because mailboxes
    /// deduplicate.
    async fn requeue(self: &Arc<Self>, target: &Target) {
        let (mut waiting, in_flight) = {
            let queue = target.queue();
            (queue.waiting_len(), queue.in_flight_keys())
        };
        for keys in in_flight.chunks(KEYS_PER_LOCK) {
            self.queue_due(keys);
            yield_now().await;
        }
        while waiting > 0 {
            let count = waiting.min(KEYS_PER_LOCK);
            let keys = target.queue().take_oldest(count);
            self.queue_due(&keys);
            waiting -= count;
            yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use cell_types::Epoch;

    use super::*;

    fn owning(ranges: &[(&str, u64)]) -> Ownership {
        let ranges = ranges.iter().map(|(range, epoch)| (range.parse().unwrap(), Epoch::new(*epoch))).collect();
        Ownership { unserved: None, ranges }
    }

    #[test]
    fn only_ranges_that_have_arrived_or_stayed_are_read_again() {
        let before = owning(&[("0-32", 1), ("32-64", 2)]);
        for (what, now, unread, has_lost) in [
            ("split", &[("0-10", 1), ("10-32", 1), ("32-64", 2)][..], None, false),
            ("stayed", &[("0-32", 1), ("32-64", 3)], Some("32-64"), false),
            ("stayed and merged", &[("0-64", 2)], Some("0-64"), false),
            ("arrived", &[("0-32", 1), ("32-64", 2), ("64-70", 2)], Some("64-70"), false),
            ("left", &[("0-10", 1), ("32-64", 2)], None, true),
        ] {
            let (now, unread) = (owning(now), Vec::from_iter(unread.map(|range| range.parse::<KeyRange>().unwrap())));
            assert_eq!((now.unread_since(&before), now.has_lost_since(&before)), (unread, has_lost), "{what}");
        }
    }

    #[test]
    fn a_cell_that_begins_to_serve_reads_everything() {
        let before = Ownership { unserved: Some(Era::new(1)), ..owning(&[("0-64", 1)]) };
        assert_eq!(owning(&[("0-64", 1)]).unread_since(&before), [KeyRange::ALL]);
    }
}
