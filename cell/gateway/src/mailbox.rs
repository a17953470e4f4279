//! What others want from a connection's task: messages from homes, resets, drains. Nothing is allocated while it is
//! empty.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use cell_protocol::CloseCode;
use cell_types::PlacementKey;
use futures_util::task::AtomicWaker;

use crate::home::FromHome;

/// Messages that wait for a connection's task. Homes send at most a window of events (512) and an answer to each
/// unanswered command (64); twice that, because after a failover an old home's may still be on the way; and some for
/// the rest. More is a fault of a home, and must not become ours.
const SIGNALS_MAX: usize = 2 * (512 + 64) + 64;

/// One message to a connection's task.
pub(crate) enum Signal {
    Home(FromHome),
    /// Homes of these keys changed.
    Reset(Arc<dyn Fn(PlacementKey) -> bool + Send + Sync>),
    /// The cell that is home to these keys has no subscription of this session.
    SentAway(Box<dyn Fn(PlacementKey) -> bool + Send>),
    /// A home may take now what it has turned away.
    AskAgain,
    /// A token key is gone. A session that it has admitted ends within this time.
    KeyWithdrawn(Duration),
    Drain {
        within: Duration,
        why: &'static str,
    },
    Close(CloseCode),
}

/// One connection's.
#[derive(Default)]
pub(crate) struct Mailbox {
    signals: Mutex<VecDeque<Signal>>,
    waker: AtomicWaker,
    /// From when its session is quiet, on the wheel's clock; 0: it is not going to be, or its task is at work.
    quiet_from_ms: AtomicU64,
}

impl Mailbox {
    pub(crate) fn push(&self, signal: Signal) {
        self.put(signal);
        self.wake();
    }

    /// Without waking the task. True if nothing else waits.
    pub(crate) fn put(&self, signal: Signal) -> bool {
        let mut signals = self.signals();
        let is_first = signals.is_empty();
        if is_first && !matches!(signal, Signal::Home(_)) {
            // All sessions get this one, and most of them nothing else.
            signals.reserve_exact(1);
        }
        if signals.len() >= SIGNALS_MAX {
            signals.clear();
            signals.push_back(Signal::Close(CloseCode::Overload));
        } else if !matches!(signals.front(), Some(Signal::Close(_))) {
            signals.push_back(signal);
        }
        is_first
    }

    /// Its task has done all that there was. It counts until the next [`Self::take`].
    pub(crate) fn note_quiet_from(&self, at_ms: u64) {
        self.quiet_from_ms.store(at_ms, Ordering::Relaxed);
    }

    pub(crate) fn is_quiet(&self, now_ms: u64) -> bool {
        (1..=now_ms).contains(&self.quiet_from_ms.load(Ordering::Relaxed))
    }

    /// Has the connection's task look at its mailbox and its deadlines.
    pub(crate) fn wake(&self) {
        self.waker.wake();
    }

    /// To be called before anything is looked at.
    pub(crate) fn register(&self, waker: &Waker) {
        self.waker.register(waker);
    }

    /// Everything that waits, in order.
    pub(crate) fn take(&self) -> VecDeque<Signal> {
        // Before the lock: whoever puts something in after it sees this.
        self.quiet_from_ms.store(0, Ordering::Relaxed);
        std::mem::take(&mut *self.signals())
    }

    fn signals(&self) -> MutexGuard<'_, VecDeque<Signal>> {
        self.signals.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::home::SessionId;

    #[test]
    fn a_home_that_sends_without_end_costs_the_connection_and_no_more_memory() {
        let mailbox = Mailbox::default();
        for _ in 0..10 * SIGNALS_MAX {
            mailbox.push(Signal::Home(FromHome::NotNow { session: SessionId(1) }));
        }
        let signals = mailbox.take();
        assert_eq!(signals.len(), 1);
        assert!(matches!(signals[0], Signal::Close(CloseCode::Overload)));
    }
}
