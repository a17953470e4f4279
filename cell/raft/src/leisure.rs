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

use crate::runtime::rest;

/// The working time between two sleeps, which bounds how long other work is delayed.
const SLICE: Duration = Duration::from_millis(1);

/// The length of a sleep, as a multiple of the preceding slice. Slices take longer on a busy machine.
const REST_PER_WORK: u32 = 4;

/// Bounds the time until the work notices that a task is waiting for it.
const REST_MAX: Duration = Duration::from_millis(10);

struct Leisure {
    lasts: Box<dyn Fn() -> bool>,
    works_since: Instant,
}

thread_local! {
    /// This cannot be an argument: half of the work is file I/O, which is called through redb.
    static LEISURE: RefCell<Option<Leisure>> = const { RefCell::new(None) };
}

/// Runs `work`, which must not panic. It sleeps at each [`pause_point`] while `may_pause` returns true.
pub(crate) fn at_leisure<T>(lasts: impl Fn() -> bool + 'static, work: impl FnOnce() -> T) -> T {
    LEISURE.set(Some(Leisure { lasts: Box::new(lasts), works_since: Instant::now() }));
    let done = work();
    LEISURE.set(None);
    done
}

/// Marks a safe place to sleep for up to 10 ms. Does nothing outside of [`throttled`].
pub fn give_way() {
    LEISURE.with_borrow_mut(|leisure| {
        let Some(Leisure { lasts, works_since }) = leisure else { return };
        let worked = works_since.elapsed();
        if worked >= SLICE {
            if lasts() {
                rest((worked * REST_PER_WORK).min(REST_MAX));
            }
            *works_since = Instant::now();
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the shortest of many measurements, because a busy machine can prolong any of them.
    fn rest_after_a_slice() -> Duration {
        let once = |_| {
            rest(SLICE);
            let since = Instant::now();
            give_way();
            since.elapsed()
        };
        (0..20).map(once).min().unwrap()
    }

    #[test]
    fn only_work_that_has_time_rests() {
        assert!(at_leisure(|| false, rest_after_a_slice) < SLICE);
        assert!(at_leisure(|| true, rest_after_a_slice) >= SLICE * REST_PER_WORK);
        assert!(rest_after_a_slice() < SLICE, "the thread's next work may be the log's");
    }
}
