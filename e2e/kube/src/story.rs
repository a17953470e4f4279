//! What a run prints. Scenarios run side by side, so each line names its own.

use std::fmt::Display;
use std::time::Duration;

use anyhow::Context;
use tokio::time::Instant;

tokio::task_local! {
    static SCENARIO: &'static str;
}

/// Lives through a scenario, and tells how long that took.
///
/// # Errors
/// The scenario's, with its name.
pub async fn scenario(name: &'static str, steps: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let told = async {
        let began = Instant::now();
        steps.await.context(name)?;
        tell_time(began.elapsed(), "in all");
        Ok(())
    };
    SCENARIO.scope(name, told).await
}

/// A line of the scenario that calls.
pub fn tell(what: impl Display) {
    println!("{:<39} {what}", SCENARIO.try_with(|name| *name).unwrap_or_default());
}

/// The same for something that took time.
pub fn tell_time(took: Duration, what: &str) {
    tell(format!("{:>6.1} s  {what}", took.as_secs_f64()));
}
