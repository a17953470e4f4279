//! The output of a test run. Scenarios run concurrently, so each line starts with its scenario's name.

use std::fmt::Display;
use std::time::Duration;

use anyhow::Context;
use tokio::time::Instant;

tokio::task_local! {
    static SCENARIO: &'static str;
}

/// Runs a scenario, and reports how long it took.
///
/// # Errors
/// The scenario's error, with its name as context.
pub async fn scenario(name: &'static str, steps: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let timed = async {
        let began = Instant::now();
        steps.await.context(name)?;
        report_time(began.elapsed(), "in all");
        Ok(())
    };
    SCENARIO.scope(name, timed).await
}

/// Prints a line for the current scenario.
pub fn report(what: impl Display) {
    println!("{:<39} {what}", SCENARIO.try_with(|name| *name).unwrap_or_default());
}

/// Like [`report`], with a duration.
pub fn report_time(took: Duration, what: &str) {
    report(format!("{:>6.1} s  {what}", took.as_secs_f64()));
}
