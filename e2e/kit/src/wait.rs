//! Waits for a condition, with a timeout.

use std::time::Duration;

use anyhow::bail;
use tokio::time::{Instant, sleep};

/// Short compared with the second in which a cell recovers, and long compared with the cost of a poll.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Calls `poll` until it succeeds. After a timeout, the error includes the last observation.
pub async fn await_condition<T, L>(what: &str, limit: Duration, mut poll: L) -> anyhow::Result<T>
where
    L: AsyncFnMut() -> Result<T, String>,
{
    let deadline = Instant::now() + limit;
    loop {
        match poll().await {
            Ok(value) => return Ok(value),
            Err(observed) if Instant::now() >= deadline => {
                bail!("not within {} s: {what}; instead: {observed}", limit.as_secs_f32());
            }
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_condition_that_comes_true_is_met() {
        let mut polls = 0;
        let value = await_condition("three looks", Duration::from_secs(5), async || {
            polls += 1;
            if polls == 3 { Ok(polls) } else { Err("fewer".to_owned()) }
        });
        assert_eq!(value.await.unwrap(), 3);
    }

    #[tokio::test]
    async fn a_timeout_reports_the_last_observation() {
        let never = await_condition("the moon", Duration::ZERO, async || Err::<(), _>("clouds".to_owned()));
        let error = never.await.unwrap_err().to_string();
        assert!(error.contains("the moon") && error.contains("clouds"), "{error}");
    }
}
