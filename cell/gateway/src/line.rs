//! Wakes idle connections in batches when their home changes. Woken together, they would all run ahead of the
//! connections that are sending. The cost is up to a second of delay for an idle session at 50,000 connections.
//!
//! The signal is put in every inbox at once, so a connection that wakes for another reason sees it first.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::sleep;

use crate::mailbox::{Mailbox, Signal};

/// The number of connections that are woken together, which is a millisecond or two of work.
pub(crate) const WOKEN_TOGETHER: usize = 256;

/// The pause between batches. 50,000 connections take about a second.
pub(crate) const PAUSE: Duration = Duration::from_millis(4);

/// The inboxes whose tasks are still to be woken. An inbox is not queued again until its task has drained it.
pub(crate) struct Line(UnboundedSender<Arc<Mailbox>>);

impl Line {
    /// Returns the queue and the task that wakes its entries. The task exits when the queue is dropped.
    pub(crate) fn new() -> (Self, impl Future<Output = ()> + Send) {
        let (line, mut waiting) = unbounded_channel::<Arc<Mailbox>>();
        let wake = async move {
            let mut next = Vec::new();
            while waiting.recv_many(&mut next, WOKEN_TOGETHER).await > 0 {
                next.drain(..).for_each(|mailbox| mailbox.wake());
                sleep(PAUSE).await;
            }
        };
        (Self(line), wake)
    }

    /// Like [`Inbox::push`], but an idle connection is woken only in its turn.
    pub(crate) fn tell(&self, mailbox: Arc<Mailbox>, signal: Signal, now_ms: u64) {
        let is_first = mailbox.put(signal);
        if !mailbox.is_quiet(now_ms) {
            mailbox.wake();
        } else if is_first && let Err(refused) = self.0.send(mailbox) {
            refused.0.wake();
        }
    }
}
