//! The queue for one cell, and the signals to its workers.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard};

use cell_core::BacklogKey;
use tokio::sync::Notify;

use super::queue::Queue;

#[derive(Default)]
pub(super) struct Target {
    queue: Mutex<Queue>,
    /// The slices of all recipients for whom this queue has had keys.
    slices: Mutex<BTreeSet<u16>>,
    pub(super) has_more: Notify,
    pub(super) has_refused: Notify,
}

impl Target {
    pub(super) fn slices(&self) -> MutexGuard<'_, BTreeSet<u16>> {
        self.slices.lock().expect("no panic happens under this lock")
    }

    pub(super) fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().expect("no panic happens under this lock")
    }

    pub(super) fn push(&self, key: BacklogKey) {
        self.queue().push(key);
        self.wake_worker();
    }

    pub(super) fn wake_worker(&self) {
        if self.queue().may_send() {
            self.has_more.notify_one();
        }
    }
}
