//! Runs checks concurrently, and reports those that fail.

use std::future::Future;
use std::time::Duration;

use anyhow::Context;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use crate::Fixture;

/// The longest check waits 10 s for a refusal. A check that exceeds this limit has hung.
const CHECK_LIMIT: Duration = Duration::from_secs(40);

/// Runs a check that must not overlap with others.
pub async fn run_alone<Running>(running: Running) -> anyhow::Result<()>
where
    Running: Future<Output = anyhow::Result<()>>,
{
    // A future's type name is the name of its function plus a suffix.
    let name = std::any::type_name::<Running>().trim_end_matches("::{{closure}}");
    let begin = Instant::now();
    timeout(CHECK_LIMIT, running).await.context("it hangs").flatten().with_context(|| name)?;
    print_passed(name, begin.elapsed());
    Ok(())
}

fn print_passed(name: &str, took: Duration) {
    println!("ok     {name} ({:.1} s)", took.as_secs_f64());
}

/// The checks that have been started. Each is named after its function.
#[derive(Debug)]
pub struct Checks {
    fixture: Fixture,
    started: Vec<(&'static str, JoinHandle<anyhow::Result<Duration>>)>,
}

impl Checks {
    pub fn new(fixture: &Fixture) -> Self {
        Self { fixture: fixture.clone(), started: Vec::new() }
    }

    /// Starts a check. It must use its own users, so that it does not interfere with the others.
    pub fn start<Check, Running>(&mut self, check: Check)
    where
        Check: FnOnce(Fixture) -> Running,
        Running: Future<Output = anyhow::Result<()>> + Send + 'static,
    {
        let name = std::any::type_name::<Check>();
        let running = check(self.fixture.clone());
        let task = tokio::spawn(async move {
            let begin = Instant::now();
            timeout(CHECK_LIMIT, running).await.context("it hangs")??;
            Ok(begin.elapsed())
        });
        self.started.push((name, task));
    }

    /// Waits for all checks, and panics with the names of those that failed.
    pub async fn assert_all_pass(self) {
        let mut failures = Vec::new();
        for (name, task) in self.started {
            match task.await {
                Ok(Ok(took)) => print_passed(name, took),
                Ok(Err(error)) => failures.push(format!("{name}: {error:#}")),
                Err(panicked) => failures.push(format!("{name}: {panicked}")),
            }
        }
        assert!(failures.is_empty(), "{} checks do not hold:\n{}", failures.len(), failures.join("\n"));
    }
}
