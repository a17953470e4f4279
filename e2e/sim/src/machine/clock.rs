//! A machine's wall clock: the true time plus an offset.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use cell_raft::seams::Clock;
use cell_types::Timestamp;
use tokio::time::Instant;

/// The start time of every run. It is a round number, and a realistic date for clients.
pub const EPOCH_MS: u64 = 1_800_000_000_000;

/// A machine's processes share this clock, which keeps running while they are down.
#[derive(Debug, Clone)]
pub struct WallClock {
    began: Instant,
    offset_ms: Arc<AtomicI64>,
}

impl WallClock {
    /// Creates an accurate clock that counts the runtime's time since `began`.
    pub fn new(began: Instant) -> Self {
        Self { began, offset_ms: Arc::default() }
    }

    /// Sets how far the clock is ahead, or behind if `ms` is negative.
    pub fn set_offset(&self, ms: i64) {
        self.offset_ms.store(ms, Ordering::Relaxed);
    }
}

impl Clock for WallClock {
    fn now(&self) -> Timestamp {
        let elapsed = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        Timestamp::from_millis((EPOCH_MS + elapsed).saturating_add_signed(self.offset_ms.load(Ordering::Relaxed)))
    }
}
