//! The two clocks that a session receives: a monotonic one for timeouts, and the wall clock for message IDs and the
//! 30-day retry limit.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use cell_types::Timestamp;
use tokio::time::Instant;

use crate::session::Now;

/// Reads tokio's clock and the system's wall clock.
#[derive(Debug)]
pub(crate) struct Clock {
    start: Instant,
}

impl Clock {
    pub(crate) fn start() -> Self {
        Self { start: Instant::now() }
    }

    pub(crate) fn now(&self) -> Now {
        Now { elapsed: self.start.elapsed(), unix: wall_clock() }
    }

    /// The tokio time of a session's deadline.
    pub(crate) fn instant(&self, elapsed: Duration) -> Instant {
        self.start + elapsed
    }
}

#[expect(clippy::disallowed_methods, reason = "the one place that reads the calendar; sessions get it as an argument")]
fn wall_clock() -> Timestamp {
    // A time before 1970 is treated as 1970; both are wrong anyway.
    Timestamp::from_millis(0).plus(SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default())
}
