//! Wakes idle connections in batches when their home changes. Woken together, they would all run ahead of the
//! connections that are sending. The cost is up to a second of delay for an idle session at 50,000 connections.
//!
//! The signal is put in every inbox at once, so a connection that wakes for another reason sees it first.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::sleep;

use crate::inbox::{Inbox, Signal};

/// The number of connections that are woken together, which is a millisecond or two of work.
pub(crate) const BATCH_LEN: usize = 256;

/// The pause between batches. 50,000 connections take about a second.
pub(crate) const PAUSE: Duration = Duration::from_millis(4);

/// The inboxes whose tasks are still to be woken. An inbox is not queued again until its task has drained it.
pub(crate) struct WakeQueue(UnboundedSender<Arc<Inbox>>);

impl WakeQueue {
    /// Returns the queue and the task that wakes its entries. The task exits when the queue is dropped.
    pub(crate) fn new() -> (Self, impl Future<Output = ()> + Send) {
        let (queue, mut waiting) = unbounded_channel::<Arc<Inbox>>();
        let wake = async move {
            let mut next = Vec::new();
            while waiting.recv_many(&mut next, BATCH_LEN).await > 0 {
                next.drain(..).for_each(|inbox| inbox.wake());
                sleep(PAUSE).await;
            }
        };
        (Self(queue), wake)
    }

    /// Like [`Inbox::push`], but an idle connection is woken only in its turn.
    pub(crate) fn push(&self, inbox: Arc<Inbox>, signal: Signal, now_ms: u64) {
        let is_first = inbox.enqueue(signal);
        if !inbox.is_quiet(now_ms) {
            inbox.wake();
        } else if is_first && let Err(refused) = self.0.send(inbox) {
            refused.0.wake();
        }
    }
}
