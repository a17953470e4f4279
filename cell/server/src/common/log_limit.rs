//! Rate limiting for log lines.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

/// The minimum interval between two lines of a [`LogLimiter`].
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Limits a log line that outside parties can cause at any rate, and that would otherwise flood the log.
#[derive(Debug, Default)]
pub(crate) struct LogLimiter(Mutex<(Option<Instant>, u64)>);

impl LogLimiter {
    /// If the line should be written now, returns how many were suppressed since the last one.
    pub(crate) fn admit(&self) -> Option<u64> {
        let (written, suppressed) = &mut *self.0.lock().expect("no panic happens under this lock");
        if written.is_some_and(|at| at.elapsed() < LOG_INTERVAL) {
            *suppressed += 1;
            return None;
        }
        *written = Some(Instant::now());
        Some(std::mem::take(suppressed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_flood_is_one_line_in_a_period_and_is_counted() {
        let limiter = LogLimiter::default();
        assert_eq!([(); 3].map(|()| limiter.admit()), [Some(0), None, None]);
        tokio::time::advance(LOG_INTERVAL).await;
        assert_eq!([(); 2].map(|()| limiter.admit()), [Some(2), None]);
    }
}
