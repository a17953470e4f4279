//! The inbox of a connection's task: messages from homes, resets and drains. Nothing is allocated while it is empty.

use crate::rooms::RoomEvent;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Duration;

use cell_protocol::CloseCode;
use cell_types::PlacementKey;
use futures_util::task::AtomicWaker;

use crate::home::FromHome;

/// The most signals queued for one connection. Homes send at most a window of events (512) and a response to each
/// pending command (64). The limit is twice that, because an old home's messages may still be in flight after a
/// failover, plus a margin for the rest. More indicates a faulty home, which must not exhaust this process's memory.
const SIGNALS_MAX: usize = 2 * (512 + 64) + 64;

/// Beyond this, frames that enter no mailbox are dropped. No window limits them.
const TRANSIENT_SIGNALS_MAX: usize = 512;

/// One message to a connection's task.
pub(crate) enum Signal {
    Home(FromHome),
    Room(cell_types::ConversationId, Arc<RoomEvent>),
    /// Homes of these keys changed.
    Reset(Arc<dyn Fn(PlacementKey) -> bool + Send + Sync>),
    /// The cell that is home to these keys has no subscription of this session.
    SubscriptionDropped(Box<dyn Fn(PlacementKey) -> bool + Send>),
    /// A home may now accept the commands that it rejected as misrouted.
    RetryMisrouted,
    /// A token key was withdrawn. A session that it admitted is closed within this time.
    KeyWithdrawn(Duration),
    Drain {
        within: Duration,
        why: &'static str,
    },
    Close(CloseCode),
}

impl Signal {
    fn is_transient(&self) -> bool {
        match self {
            Self::Room(_, event) => !matches!(**event, RoomEvent::Ended(_)),
            other => matches!(other, Self::Home(FromHome::Transient { .. })),
        }
    }
}

/// The signals for one connection.
#[derive(Default)]
pub(crate) struct Inbox {
    signals: Mutex<VecDeque<Signal>>,
    waker: AtomicWaker,
    /// The time from which the session counts as idle, on the wheel's clock. 0 if it will not become idle, or its task
    /// is running.
    quiet_from_ms: AtomicU64,
}

impl Inbox {
    pub(crate) fn push(&self, signal: Signal) {
        self.enqueue(signal);
        self.wake();
    }

    /// Queues a signal without waking the task. Returns true if the inbox was empty.
    pub(crate) fn enqueue(&self, signal: Signal) -> bool {
        let mut signals = self.signals();
        let is_first = signals.is_empty();
        if signals.len() >= TRANSIENT_SIGNALS_MAX && signal.is_transient() {
            return is_first;
        }
        if is_first && !matches!(signal, Signal::Home(_) | Signal::Room(..)) {
            // Every session gets such a signal, and most get nothing else.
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

    /// Called when the task has no more work. The value holds until the next [`Self::take`].
    pub(crate) fn set_quiet_from(&self, at_ms: u64) {
        self.quiet_from_ms.store(at_ms, Ordering::Relaxed);
    }

    pub(crate) fn is_quiet(&self, now_ms: u64) -> bool {
        (1..=now_ms).contains(&self.quiet_from_ms.load(Ordering::Relaxed))
    }

    /// Wakes the connection's task, which then checks its inbox and its deadlines.
    pub(crate) fn wake(&self) {
        self.waker.wake();
    }

    /// Must be called before the task checks for work.
    pub(crate) fn register(&self, waker: &Waker) {
        self.waker.register(waker);
    }

    /// Takes all queued signals, in order.
    pub(crate) fn take(&self) -> VecDeque<Signal> {
        // This is stored before taking the lock, so that any later sender sees it.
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
    fn an_overflowing_inbox_closes_the_connection_and_stops_growing() {
        let inbox = Inbox::default();
        for _ in 0..10 * SIGNALS_MAX {
            inbox.push(Signal::Home(FromHome::RetryLater { session: SessionId(1) }));
        }
        let signals = inbox.take();
        assert_eq!(signals.len(), 1);
        assert!(matches!(signals[0], Signal::Close(CloseCode::Overload)));
    }
}
