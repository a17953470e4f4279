//! Throttles blocking background work, such as a checkpoint that nothing waits for: it sleeps after each slice of work,
//! which leaves the cores and the disk to client requests.
//!
//! A lower thread priority measured worse. Such a thread is preempted anywhere, even while it holds a lock, and without
//! privileges it cannot regain its priority when `apply` starts to wait for it. Work that a move waits for is not
//! throttled: that made scaling take 89 to 101 s instead of 53 to 62 s, and did not shorten the senders' longest wait.
//!
//! In the simulation work takes no time, so it never sleeps.

use std::cell::RefCell;
use std::time::Duration;

use tokio::time::Instant;

use crate::runtime::sleep_blocking;

/// The working time between two sleeps, which bounds how long other work is delayed.
const SLICE: Duration = Duration::from_millis(1);

/// The length of a sleep, as a multiple of the preceding slice. Slices take longer on a busy machine.
const SLEEP_PER_WORK: u32 = 4;

/// Bounds the time until the work notices that a task is waiting for it.
const SLEEP_MAX: Duration = Duration::from_millis(10);

struct Throttle {
    may_pause: Box<dyn Fn() -> bool>,
    slice_start: Instant,
}

thread_local! {
    /// This cannot be an argument: half of the work is file I/O, which is called through redb.
    static THROTTLE: RefCell<Option<Throttle>> = const { RefCell::new(None) };
}

/// Runs `work`, which must not panic. It sleeps at each [`pause_point`] while `may_pause` returns true.
pub(crate) fn throttled<T>(may_pause: impl Fn() -> bool + 'static, work: impl FnOnce() -> T) -> T {
    THROTTLE.set(Some(Throttle { may_pause: Box::new(may_pause), slice_start: Instant::now() }));
    let result = work();
    THROTTLE.set(None);
    result
}

/// Marks a safe place to sleep for up to 10 ms. Does nothing outside of [`throttled`].
pub fn pause_point() {
    THROTTLE.with_borrow_mut(|throttle| {
        let Some(Throttle { may_pause, slice_start }) = throttle else { return };
        let worked = slice_start.elapsed();
        if worked >= SLICE {
            if may_pause() {
                sleep_blocking((worked * SLEEP_PER_WORK).min(SLEEP_MAX));
            }
            *slice_start = Instant::now();
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the shortest of many measurements, because a busy machine can prolong any of them.
    fn sleep_after_a_slice() -> Duration {
        let once = |_| {
            sleep_blocking(SLICE);
            let since = Instant::now();
            pause_point();
            since.elapsed()
        };
        (0..20).map(once).min().unwrap()
    }

    #[test]
    fn only_throttled_work_that_may_pause_sleeps() {
        assert!(throttled(|| false, sleep_after_a_slice) < SLICE);
        assert!(throttled(|| true, sleep_after_a_slice) >= SLICE * SLEEP_PER_WORK);
        assert!(sleep_after_a_slice() < SLICE, "the thread's next work may be the log's");
    }
}
