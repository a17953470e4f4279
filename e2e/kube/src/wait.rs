//! Waits for a cluster to reach a state.

use std::time::Duration;

use anyhow::Context;
use tokio::time::{Instant, sleep, timeout};

use crate::tell_time;

const BETWEEN_LOOKS_MIN: Duration = Duration::from_millis(200);

/// Caps the interval, because a poll that hung is no measure of the machine's load.
const BETWEEN_LOOKS_MAX: Duration = Duration::from_secs(1);

/// How far a single poll may exceed the limit of its wait. A hung poll would otherwise block the whole test.
const LOOK_MAX: Duration = Duration::from_secs(120);

/// Polls until the condition holds, and reports how long that took.
///
/// # Errors
/// If it does not hold within the limit. Includes the last poll's error, if there was one.
pub async fn until(
    what: &str,
    limit: Duration,
    look: impl AsyncFn() -> anyhow::Result<bool>,
) -> anyhow::Result<Duration> {
    let began = Instant::now();
    loop {
        let asked = Instant::now();
        let looked = timeout(limit + LOOK_MAX, look()).await.context("a look did not end").flatten();
        if matches!(looked, Ok(true)) {
            tell_time(began.elapsed(), what);
            return Ok(began.elapsed());
        }
        if began.elapsed() > limit {
            let late = format!("not within {} s: {what}", limit.as_secs());
            return Err(match looked {
                Err(error) => error.context(late),
                Ok(_) => anyhow::anyhow!(late),
            })
            .context("waited in vain");
        }
        // Each poll starts `kubectl`. On a busy machine, polls must not starve the processes that they wait for.
        sleep((asked.elapsed() * 3).clamp(BETWEEN_LOOKS_MIN, BETWEEN_LOOKS_MAX)).await;
    }
}
