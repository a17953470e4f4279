//! Waiting for what a cluster comes to by itself.

use std::time::Duration;

use anyhow::Context;
use tokio::time::{Instant, sleep, timeout};

use crate::tell_time;

const BETWEEN_LOOKS_MIN: Duration = Duration::from_millis(200);

/// A look that hung says nothing about the machine.
const BETWEEN_LOOKS_MAX: Duration = Duration::from_secs(1);

/// Beyond the limit of its wait: one that hangs would else hold the whole test up.
const LOOK_MAX: Duration = Duration::from_secs(120);

/// Looks until it is so; says how long that took.
///
/// # Errors
/// If it is not so within the limit; with the last error, if looking failed.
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
        // Each look starts a `kubectl`: on a busy machine they must not take the cores from what they wait for.
        sleep((asked.elapsed() * 3).clamp(BETWEEN_LOOKS_MIN, BETWEEN_LOOKS_MAX)).await;
    }
}
