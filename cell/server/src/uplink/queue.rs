//! The send queue of a link. It is drained as a whole, so that one write carries everything that was queued meanwhile.

use std::sync::Mutex;
use std::time::Duration;

use cell_types::small_world::Limit;
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout_at};

use super::weight::Weigh;

/// The most queued bytes. A link that cannot keep up is closed, and its sessions continue over the next one. That is
/// better than holding a window for every session in memory.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// Beyond this, data that can wait elsewhere is held back. One log entry can be for thousands of sessions, and all
/// sessions of a link reconnect together.
const CROWDED_BYTES: usize = WAITING_BYTES_MAX / 4;

/// A message that is not urgent is sent alone after this time. Without the delay, acks would cause half of a busy
/// home's wake-ups. It is short compared with the time in which a client uses up its window.
const COMPANY_WITHIN: Duration = Duration::from_millis(20);

/// The queue of one link.
#[derive(Debug)]
pub(super) struct Queue<T> {
    waiting: Mutex<Waiting<T>>,
    filled: Notify,
    /// Signals that the queue was congested and has been drained.
    cleared: Notify,
}

#[derive(Debug)]
struct Waiting<T> {
    items: Vec<T>,
    bytes: usize,
    is_overfull: bool,
    /// When the queued items must be sent.
    due: Option<Instant>,
}

impl<T> Waiting<T> {
    fn is_crowded(&self) -> bool {
        self.bytes > Limit::CrowdedBytes.or(CROWDED_BYTES)
    }
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        let waiting = Waiting { items: Vec::new(), bytes: 0, is_overfull: false, due: None };
        Self { waiting: Mutex::new(waiting), filled: Notify::new(), cleared: Notify::new() }
    }
}

impl<T: Weigh> Queue<T> {
    /// Never blocks. Items after an overflow are dropped, because the link is closing.
    pub(super) fn push(&self, item: T) {
        let wakes = {
            let mut waiting = self.waiting.lock().expect("no panic happens under this lock");
            if waiting.is_overfull {
                return;
            }
            let now = Instant::now();
            let due = if item.may_wait() { now + COMPANY_WITHIN } else { now };
            let is_sooner = waiting.due.is_none_or(|known| due < known);
            if is_sooner {
                waiting.due = Some(due);
            }
            waiting.bytes += item.weight();
            waiting.items.push(item);
            waiting.is_overfull = waiting.bytes > WAITING_BYTES_MAX;
            is_sooner || waiting.is_overfull
        };
        if wakes {
            self.filled.notify_one();
        }
    }

    /// Whether data that can wait should be held back, until [`Self::cleared`].
    pub(super) fn is_crowded(&self) -> bool {
        self.waiting.lock().expect("no panic happens under this lock").is_crowded()
    }

    /// Returns once after each congestion.
    pub(super) async fn cleared(&self) {
        self.cleared.notified().await;
    }

    /// Waits until an item is due, and takes all items. Returns `None` after an overflow.
    pub(super) async fn take(&self) -> Option<Vec<T>> {
        loop {
            let due = {
                let mut waiting = self.waiting.lock().expect("no panic happens under this lock");
                if waiting.is_overfull {
                    return None;
                }
                if waiting.due.is_some_and(|due| due <= Instant::now()) {
                    if waiting.is_crowded() {
                        self.cleared.notify_one();
                    }
                    (waiting.bytes, waiting.due) = (0, None);
                    return Some(std::mem::take(&mut waiting.items));
                }
                waiting.due
            };
            match due {
                // Another item may become due sooner.
                Some(due) => drop(timeout_at(due, self.filled.notified()).await),
                None => self.filled.notified().await,
            }
            // Tasks that are ready may have more items: the answers of an entry come a few wake-ups after its events.
            yield_now().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    /// A zero is not urgent.
    impl Weigh for usize {
        fn weight(&self) -> usize {
            *self
        }

        fn may_wait(&self) -> bool {
            *self == 0
        }
    }

    #[tokio::test]
    async fn what_was_pushed_comes_out_together_and_in_order() {
        let queue = Queue::default();
        queue.push(1usize);
        queue.push(2);
        assert_eq!(queue.take().await, Some(vec![1, 2]));
        queue.push(3);
        assert_eq!(queue.take().await, Some(vec![3]));
    }

    #[tokio::test]
    async fn a_queue_says_when_it_is_crowded_no_more() {
        use futures_util::FutureExt;
        for (bytes, is_crowded) in [(CROWDED_BYTES, false), (CROWDED_BYTES + 1, true)] {
            let queue = Queue::default();
            queue.push(bytes);
            assert_eq!((queue.is_crowded(), queue.cleared().now_or_never()), (is_crowded, None));
            assert_eq!(queue.take().await, Some(vec![bytes]));
            assert_eq!((queue.is_crowded(), queue.cleared().now_or_never().is_some()), (false, is_crowded));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_nobody_waits_for_goes_with_the_next_item_or_alone_after_a_while() {
        let (queue, began) = (Queue::default(), Instant::now());
        queue.push(0usize);
        assert_eq!(queue.take().await, Some(vec![0]));
        assert!(began.elapsed() >= COMPANY_WITHIN);

        queue.push(0);
        let began = Instant::now();
        let later = async {
            tokio::time::sleep(COMPANY_WITHIN / 4).await;
            queue.push(1);
        };
        assert_eq!(tokio::join!(queue.take(), later).0, Some(vec![0, 1]));
        assert!(began.elapsed() < COMPANY_WITHIN / 2);
    }

    #[tokio::test]
    async fn what_ready_tasks_push_shares_the_write() {
        let queue = Arc::new(Queue::default());
        let (taken, pushed) = (queue.clone(), queue.clone());
        let writer = tokio::spawn(async move { taken.take().await });
        tokio::spawn(async move {
            pushed.push(1usize);
            tokio::spawn(async move { pushed.push(2) });
        });
        assert_eq!(writer.await.unwrap(), Some(vec![1, 2]));
    }

    #[tokio::test]
    async fn a_link_that_cannot_keep_up_ends() {
        let queue = Queue::default();
        queue.push(WAITING_BYTES_MAX);
        assert_eq!(queue.take().await, Some(vec![WAITING_BYTES_MAX]));
        queue.push(WAITING_BYTES_MAX);
        queue.push(1);
        assert_eq!(queue.take().await, None);
        queue.push(1);
        assert_eq!(queue.take().await, None);
    }
}
