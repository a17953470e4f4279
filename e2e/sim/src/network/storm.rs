//! Detects message storms. Processes that answer each message with more messages would stall simulated time.

use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::Notify;

use crate::trace;

/// Several times the peak of the busiest run. In that run, clients resend everything that a cell could not store for a
/// while, five replicas store it, groups receive it, and another replica gets a snapshot (seed 1265331175109).
const BYTES_PER_SECOND_MAX: u64 = 1_000_000_000;

#[derive(Default)]
pub(super) struct StormDetector {
    second: AtomicU64,
    bytes: AtomicU64,
    pub(super) detected: Notify,
}

impl StormDetector {
    /// Counts a delivered frame of this length.
    pub(super) fn count(&self, len: usize) {
        let second = trace::now().as_secs();
        if self.second.swap(second, Ordering::Relaxed) != second {
            self.bytes.store(0, Ordering::Relaxed);
        }
        let before = self.bytes.fetch_add(len as u64, Ordering::Relaxed);
        if before <= BYTES_PER_SECOND_MAX && before + len as u64 > BYTES_PER_SECOND_MAX {
            self.detected.notify_one();
        }
    }
}
