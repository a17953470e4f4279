//! Waits for a cluster to reach a state.

use std::time::Duration;

use anyhow::Context;
use tokio::time::{Instant, sleep, timeout};

use crate::report_time;

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(200);

/// Caps the interval, because a poll that hung is no measure of the machine's load.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// How far a single poll may exceed the limit of its wait. A hung poll would otherwise block the whole test.
const POLL_OVERRUN_MAX: Duration = Duration::from_secs(120);

/// Polls until the condition holds, and reports how long that took.
///
/// # Errors
/// If it does not hold within the limit. Includes the last poll's error, if there was one.
pub async fn until(
    what: &str,
    limit: Duration,
    poll: impl AsyncFn() -> anyhow::Result<bool>,
) -> anyhow::Result<Duration> {
    let began = Instant::now();
    loop {
        let poll_began = Instant::now();
        let polled = timeout(limit + POLL_OVERRUN_MAX, poll()).await.context("a look did not end").flatten();
        if matches!(polled, Ok(true)) {
            report_time(began.elapsed(), what);
            return Ok(began.elapsed());
        }
        if began.elapsed() > limit {
            let late = format!("not within {} s: {what}", limit.as_secs());
            return Err(match polled {
                Err(error) => error.context(late),
                Ok(_) => anyhow::anyhow!(late),
            })
            .context("waited in vain");
        }
        // Each poll starts `kubectl`. On a busy machine, polls must not starve the processes that they wait for.
        sleep((poll_began.elapsed() * 3).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX)).await;
    }
}
