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
const SHARE: Duration = Duration::from_millis(5);

/// The ratio of work to pause. Other ready tasks run during the pause.
const WORK_PER_PAUSE: u32 = 5;

/// No pause follows work that was spread over this multiple of its duration, because other tasks have run in between.
const SPREAD_MIN: u32 = 3;

/// A longer turn means that the process was stalled, which must not cause a long pause as well.
const TURN_MAX: Duration = Duration::from_millis(500);

/// The most waiting time that is credited to one connection. Otherwise a connection that is always queued could keep
/// its socket indefinitely.
const EXCUSED_MAX: Duration = Duration::from_secs(30);

/// The most connections that are woken at the end of a pause. The others wait for a permit in FIFO order.
const PLACES: usize = 64;

/// The state shared by the paced connections.
pub(crate) struct Pacer {
    places: Arc<Semaphore>,
    share: Mutex<Share>,
}

#[derive(Default)]
struct Share {
    spent: Duration,
    /// When the first of these turns began.
    since: Option<Instant>,
    /// The end of the last pause. `None` before the first one.
    begins: Option<Instant>,
}

type Place = Pin<Box<dyn Future<Output = OwnedSemaphorePermit> + Send>>;

/// The pacing state of one connection.
#[derive(Default)]
pub(crate) struct Waiting {
    /// While the connection is queued: since when, and its pending permit.
    line: Option<(Instant, Place)>,
    excused: Duration,
}

/// The permission for a connection to work now.
pub(crate) struct Turn {
    began: Instant,
    /// The part of its wait that does not count toward its timeouts.
    pub(crate) excused: Duration,
    pacer: Arc<Pacer>,
    _place: OwnedSemaphorePermit,
}

impl Pacer {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { places: Arc::new(Semaphore::new(PLACES)), share: Mutex::default() })
    }

    /// Ready immediately, unless there is a pause or a queue.
    pub(crate) fn poll_turn(self: &Arc<Self>, cx: &mut Context<'_>, waiting: &mut Waiting) -> Poll<Turn> {
        let began = Instant::now();
        if waiting.line.is_none()
            && self.pause_until().is_none()
            && let Ok(place) = Arc::clone(&self.places).try_acquire_owned()
        {
            return Poll::Ready(Turn { began, excused: Duration::ZERO, pacer: Arc::clone(self), _place: place });
        }
        let (since, place) = waiting.line.get_or_insert_with(|| (began, Box::pin(Arc::clone(self).wait())));
        let excused = (began - *since).min(EXCUSED_MAX - waiting.excused);
        let turn = Turn { began, excused, _place: ready!(place.as_mut().poll(cx)), pacer: Arc::clone(self) };
        *waiting = Waiting { line: None, excused: waiting.excused + excused };
        Poll::Ready(turn)
    }

    async fn wait(self: Arc<Self>) -> OwnedSemaphorePermit {
        let place = Arc::clone(&self.places).acquire_owned().await.expect("the semaphore is never closed");
        while let Some(end) = self.pause_until() {
            sleep_until(end).await;
        }
        place
    }

    fn pause_until(&self) -> Option<Instant> {
        self.share().begins.filter(|begins| *begins > Instant::now())
    }

    fn share(&self) -> MutexGuard<'_, Share> {
        self.share.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Turn {
    pub(crate) fn end(self) {
        let (now, mut share) = (Instant::now(), self.pacer.share());
        let took = (now - self.began).min(TURN_MAX);
        share.spent += took;
        let since = *share.since.get_or_insert(now - took);
        if share.spent >= SHARE {
            let is_dense = now - since < share.spent * SPREAD_MIN;
            let pause_ends = share.begins.unwrap_or(now).max(now) + share.spent / WORK_PER_PAUSE;
            *share = Share { begins: is_dense.then_some(pause_ends).or(share.begins), ..Share::default() };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_a_fifth_of_the_work_and_excused_for_half_a_minute_in_all() {
        let (pacer, mut waiting) = (Pacer::new(), Waiting::default());
        let (mut waits_ms, mut excused) = (Vec::new(), Duration::ZERO);
        for work_ms in [4, 6, 100].into_iter().chain([60_000; 400]) {
            let came = Instant::now();
            let turn = poll_fn(|cx| pacer.poll_turn(cx, &mut waiting)).await;
            waits_ms.push(came.elapsed().as_millis());
            excused += turn.excused;
            advance(Duration::from_millis(work_ms)).await;
            turn.end();
        }
        assert_eq!((&waits_ms[..5], excused), (&[0, 0, 2, 20, 100][..], EXCUSED_MAX));
    }

    #[tokio::test(start_paused = true)]
    async fn who_takes_less_than_a_third_of_the_time_never_waits() {
        for (between_ms, waits) in [(3, false), (1, true)] {
            let (pacer, mut waiting, mut waited) = (Pacer::new(), Waiting::default(), Duration::ZERO);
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
