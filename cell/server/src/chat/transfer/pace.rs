//! The minimum speed of a client, because a transfer occupies one of a limited number of slots.

use std::time::Duration;

use tokio::time::Instant;

/// The head start of every transfer.
const GRACE: Duration = Duration::from_secs(60);

/// 64 kbit/s, which is what throttled mobile plans still deliver.
const BYTES_PER_S_MIN: u64 = 8 << 10;

/// The progress of one transfer.
pub(super) struct Pace {
    began: Instant,
    pause_max: Duration,
}

impl Pace {
    pub(super) fn begin(pause_max: Duration) -> Self {
        Self { began: Instant::now(), pause_max }
    }

    /// When the next bytes are due, after `done` bytes.
    pub(super) fn deadline(&self, done: u64) -> Instant {
        (Instant::now() + self.pause_max).min(self.began + time_for(done))
    }
}

/// The longest time that `bytes` may take.
pub(super) fn time_for(bytes: u64) -> Duration {
    GRACE + Duration::from_secs(bytes / BYTES_PER_S_MIN)
}
