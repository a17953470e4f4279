//! The send queue of a link. It is drained as a whole, so that one write carries everything that was queued meanwhile.

use std::sync::Mutex;
use std::time::Duration;

use cell_types::sim_limits::Limit;
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout_at};

use super::weight::Weigh;

/// The most queued bytes. A link that cannot keep up is closed, and its sessions continue over the next one. That is
/// better than holding a window for every session in memory.
const WAITING_BYTES_MAX: usize = 64 << 20;

/// Beyond this, data that can wait elsewhere is held back. One log entry can be for thousands of sessions, and all
/// sessions of a link reconnect together.
const CONGESTED_BYTES: usize = WAITING_BYTES_MAX / 4;

/// A message that is not urgent is sent alone after this time. Without the delay, acks would cause half of a busy
/// home's wake-ups. It is short compared with the time in which a client uses up its window.
const COALESCE_DELAY: Duration = Duration::from_millis(20);

/// The queue of one link.
#[derive(Debug)]
pub(super) struct Queue<T> {
    inner: Mutex<Inner<T>>,
    filled: Notify,
    /// Signals that the queue was congested and has been drained.
    cleared: Notify,
}

#[derive(Debug)]
struct Inner<T> {
    items: Vec<T>,
    bytes: usize,
    has_overflowed: bool,
    /// When the queued items must be sent.
    due: Option<Instant>,
}

impl<T> Inner<T> {
    fn is_congested(&self) -> bool {
        self.bytes > Limit::BackpressureBytes.or(CONGESTED_BYTES)
    }
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        let inner = Inner { items: Vec::new(), bytes: 0, has_overflowed: false, due: None };
        Self { inner: Mutex::new(inner), filled: Notify::new(), cleared: Notify::new() }
    }
}

impl<T: Weigh> Queue<T> {
    /// Never blocks. Items after an overflow are dropped, because the link is closing.
    pub(super) fn push(&self, item: T) {
        let wakes = {
            let mut inner = self.inner.lock().expect("no panic happens under this lock");
            if inner.has_overflowed {
                return;
            }
            let now = Instant::now();
            let due = if item.may_wait() { now + COALESCE_DELAY } else { now };
            let is_sooner = inner.due.is_none_or(|known| due < known);
            if is_sooner {
                inner.due = Some(due);
            }
            inner.bytes += item.weight();
            inner.items.push(item);
            inner.has_overflowed = inner.bytes > WAITING_BYTES_MAX;
            is_sooner || inner.has_overflowed
        };
        if wakes {
            self.filled.notify_one();
        }
    }

    /// Whether data that can wait should be held back, until [`Self::cleared`].
    pub(super) fn is_congested(&self) -> bool {
        self.inner.lock().expect("no panic happens under this lock").is_congested()
    }

    /// Returns once after each congestion.
    pub(super) async fn cleared(&self) {
        self.cleared.notified().await;
    }

    /// Waits until an item is due, and takes all items. Returns `None` after an overflow.
    pub(super) async fn take(&self) -> Option<Vec<T>> {
        loop {
            let due = {
                let mut inner = self.inner.lock().expect("no panic happens under this lock");
                if inner.has_overflowed {
                    return None;
                }
                if inner.due.is_some_and(|due| due <= Instant::now()) {
                    if inner.is_congested() {
                        self.cleared.notify_one();
                    }
                    (inner.bytes, inner.due) = (0, None);
                    return Some(std::mem::take(&mut inner.items));
                }
                inner.due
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
    async fn a_queue_signals_the_end_of_a_congestion() {
        use futures_util::FutureExt;
        for (bytes, is_congested) in [(CONGESTED_BYTES, false), (CONGESTED_BYTES + 1, true)] {
            let queue = Queue::default();
            queue.push(bytes);
            assert_eq!((queue.is_congested(), queue.cleared().now_or_never()), (is_congested, None));
            assert_eq!(queue.take().await, Some(vec![bytes]));
            assert_eq!((queue.is_congested(), queue.cleared().now_or_never().is_some()), (false, is_congested));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_non_urgent_item_is_sent_with_the_next_one_or_alone_after_a_delay() {
        let (queue, began) = (Queue::default(), Instant::now());
        queue.push(0usize);
        assert_eq!(queue.take().await, Some(vec![0]));
        assert!(began.elapsed() >= COALESCE_DELAY);

        queue.push(0);
        let began = Instant::now();
        let later = async {
            tokio::time::sleep(COALESCE_DELAY / 4).await;
            queue.push(1);
        };
        assert_eq!(tokio::join!(queue.take(), later).0, Some(vec![0, 1]));
        assert!(began.elapsed() < COALESCE_DELAY / 2);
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
