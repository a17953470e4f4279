//! Rate limiting for log lines.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

/// The minimum interval between two lines of a [`LogLimiter`].
const SELDOM_PERIOD: Duration = Duration::from_secs(10);

/// Limits a log line that outside parties can cause at any rate, and that would otherwise flood the log.
#[derive(Debug, Default)]
pub(crate) struct Seldom(Mutex<(Option<Instant>, u64)>);

impl Seldom {
    /// If the line should be written now, returns how many were suppressed since the last one.
    pub(crate) fn left_out(&self) -> Option<u64> {
        let (written, left_out) = &mut *self.0.lock().expect("no panic happens under this lock");
        if written.is_some_and(|at| at.elapsed() < SELDOM_PERIOD) {
            *left_out += 1;
            return None;
        }
        *written = Some(Instant::now());
        Some(std::mem::take(left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_flood_is_one_line_in_a_period_and_is_counted() {
        let seldom = Seldom::default();
        assert_eq!([(); 3].map(|()| seldom.left_out()), [Some(0), None, None]);
        tokio::time::advance(SELDOM_PERIOD).await;
        assert_eq!([(); 2].map(|()| seldom.left_out()), [Some(2), None]);
    }
}
