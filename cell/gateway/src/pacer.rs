//! Paces potentially expensive connections: together they work for a few milliseconds, and then pause so that other
//! tasks can run (ADR 0054).
//!
//! Any client can make thousands of connections send at the same instant, and a forged token or a message of many lines
//! takes milliseconds. Raft's heartbeats would wait behind them all.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep_until};

/// The total work between two pauses, which is about a hundred valid hellos.
const BUDGET: Duration = Duration::from_millis(5);

/// The ratio of work to pause. Other ready tasks run during the pause.
const WORK_PER_PAUSE: u32 = 5;

/// No pause follows work that was spread over this multiple of its duration, because other tasks have run in between.
const SPREAD_MIN: u32 = 3;

/// A longer turn means that the process was stalled, which must not cause a long pause as well.
const TURN_MAX: Duration = Duration::from_millis(500);

/// The most waiting time that is credited to one connection. Otherwise a connection that is always queued could keep
/// its socket indefinitely.
const CREDIT_MAX: Duration = Duration::from_secs(30);

/// The most connections that are woken at the end of a pause. The others wait for a permit in FIFO order.
const PERMITS: usize = 64;

/// The state shared by the paced connections.
pub(crate) struct Pacer {
    permits: Arc<Semaphore>,
    budget: Mutex<Budget>,
}

#[derive(Default)]
struct Budget {
    spent: Duration,
    /// When the first of these turns began.
    since: Option<Instant>,
    /// The end of the last pause. `None` before the first one.
    resumes_at: Option<Instant>,
}

type PendingPermit = Pin<Box<dyn Future<Output = OwnedSemaphorePermit> + Send>>;

/// The pacing state of one connection.
#[derive(Default)]
pub(crate) struct WaitState {
    /// While the connection is queued: since when, and its pending permit.
    queued: Option<(Instant, PendingPermit)>,
    credit: Duration,
}

/// The permission for a connection to work now.
pub(crate) struct Turn {
    began: Instant,
    /// The part of its wait that does not count toward its timeouts.
    pub(crate) credit: Duration,
    pacer: Arc<Pacer>,
    _permit: OwnedSemaphorePermit,
}

impl Pacer {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { permits: Arc::new(Semaphore::new(PERMITS)), budget: Mutex::default() })
    }

    /// Ready immediately, unless there is a pause or a queue.
    pub(crate) fn poll_turn(self: &Arc<Self>, cx: &mut Context<'_>, waiting: &mut WaitState) -> Poll<Turn> {
        let began = Instant::now();
        if waiting.queued.is_none()
            && self.pause_until().is_none()
            && let Ok(permit) = Arc::clone(&self.permits).try_acquire_owned()
        {
            return Poll::Ready(Turn { began, credit: Duration::ZERO, pacer: Arc::clone(self), _permit: permit });
        }
        let (since, permit) = waiting.queued.get_or_insert_with(|| (began, Box::pin(Arc::clone(self).wait())));
        let credit = (began - *since).min(CREDIT_MAX - waiting.credit);
        let turn = Turn { began, credit, _permit: ready!(permit.as_mut().poll(cx)), pacer: Arc::clone(self) };
        *waiting = WaitState { queued: None, credit: waiting.credit + credit };
        Poll::Ready(turn)
    }

    async fn wait(self: Arc<Self>) -> OwnedSemaphorePermit {
        let permit = Arc::clone(&self.permits).acquire_owned().await.expect("the semaphore is never closed");
        while let Some(end) = self.pause_until() {
            sleep_until(end).await;
        }
        permit
    }

    fn pause_until(&self) -> Option<Instant> {
        self.budget().resumes_at.filter(|resumes_at| *resumes_at > Instant::now())
    }

    fn budget(&self) -> MutexGuard<'_, Budget> {
        self.budget.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn {
    pub(crate) fn end(self) {
        let (now, mut budget) = (Instant::now(), self.pacer.budget());
        let took = (now - self.began).min(TURN_MAX);
        budget.spent += took;
        let since = *budget.since.get_or_insert(now - took);
        if budget.spent >= BUDGET {
            let is_dense = now - since < budget.spent * SPREAD_MIN;
            let pause_ends = budget.resumes_at.unwrap_or(now).max(now) + budget.spent / WORK_PER_PAUSE;
            *budget = Budget { resumes_at: is_dense.then_some(pause_ends).or(budget.resumes_at), ..Budget::default() };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_a_fifth_of_the_work_and_credited_for_at_most_half_a_minute() {
        let (pacer, mut waiting) = (Pacer::new(), WaitState::default());
        let (mut waits_ms, mut credit) = (Vec::new(), Duration::ZERO);
        for work_ms in [4, 6, 100].into_iter().chain([60_000; 400]) {
            let arrived = Instant::now();
            let turn = poll_fn(|cx| pacer.poll_turn(cx, &mut waiting)).await;
            waits_ms.push(arrived.elapsed().as_millis());
            credit += turn.credit;
            advance(Duration::from_millis(work_ms)).await;
            turn.end();
        }
        assert_eq!((&waits_ms[..5], credit), (&[0, 0, 2, 20, 100][..], CREDIT_MAX));
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_takes_less_than_a_third_of_the_time_never_waits() {
        for (between_ms, waits) in [(3, false), (1, true)] {
            let (pacer, mut waiting, mut waited) = (Pacer::new(), WaitState::default(), Duration::ZERO);
            for _ in 0..100 {
                let turn = poll_fn(|cx| pacer.poll_turn(cx, &mut waiting)).await;
                advance(Duration::from_millis(1)).await;
                turn.end();
                waited += pacer.pause_until().map_or(Duration::ZERO, |end| end - Instant::now());
                advance(Duration::from_millis(between_ms)).await;
            }
            assert_eq!(!waited.is_zero(), waits);
        }
    }
}
