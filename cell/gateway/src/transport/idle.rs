//! The HTTP connections that are between requests, so that the oldest can be closed when a new one needs its place.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::inbox::Inbox;

/// A gateway's idle connections, oldest first.
#[derive(Default)]
pub(crate) struct IdleConnections {
    inboxes: Mutex<BTreeMap<u64, Arc<Inbox>>>,
    last_number: AtomicU64,
}

/// One connection's entry, which is removed when this is dropped.
pub(super) struct Entry {
    list: Arc<IdleConnections>,
    number: u64,
}

impl IdleConnections {
    pub(super) fn insert(self: &Arc<Self>, inbox: &Arc<Inbox>) -> Entry {
        let number = self.last_number.fetch_add(1, Ordering::Relaxed);
        self.inboxes().insert(number, Arc::clone(inbox));
        Entry { list: Arc::clone(self), number }
    }

    pub(crate) fn count(&self) -> usize {
        self.inboxes().len()
    }

    /// Makes the oldest connection close. Returns false if there is none.
    pub(crate) fn evict_oldest(&self) -> bool {
        let oldest = self.inboxes().pop_first();
        oldest.inspect(|(_, inbox)| inbox.wake()).is_some()
    }

    fn inboxes(&self) -> MutexGuard<'_, BTreeMap<u64, Arc<Inbox>>> {
        self.inboxes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Entry {
    pub(super) fn is_evicted(&self) -> bool {
        !self.list.inboxes().contains_key(&self.number)
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.list.inboxes().remove(&self.number);
    }
}
