//! Simulation runs in which cells are lost and restored. A restore rewinds history, so these runs have their own
//! checkers.
//!
//! A seed determines a [`Scenario`]. `script` executes it with the real planner, `ledger` records what clients were
//! sent and what the cells had backed up, and `guarantees` compares that with the cells' final state.

mod archive;
mod fixture;
mod guarantees;
mod ledger;
mod scenario;
mod script;
mod stale;

use std::sync::{Mutex, mpsc};
use std::time::Duration;

use cell_types::Timestamp;
use cell_types::planted::plant;
use cell_types::sim_limits::set_catch_up_period;
use tokio::time::timeout;

use crate::machine::{self, EPOCH_MS, Seed};
use crate::simulation::{Outcome, TraceMode};
use crate::{logs, trace};
use fixture::Fixture;
pub use scenario::{COLD_BUGS, Loss, RESTORE_BUGS, Scenario};

/// Longer than all waits of a run together.
const ENDS_WITHIN: Duration = Duration::from_secs(900);

/// A violated guarantee.
struct Failure {
    guarantee: &'static str,
    what: String,
}

/// Runs a scenario to its end.
pub fn run(scenario: &Scenario, trace_mode: &TraceMode) -> Outcome {
    machine::run(Seed(scenario.seed), || async {
        plant(scenario.bug);
        set_catch_up_period(Duration::from_millis(200));
        let logs = match trace_mode {
            TraceMode::Silent => None,
            TraceMode::Verbose { logs } => Some(logs::capture(logs)),
        };
        trace::begin(logs.is_some());
        let fixture = Fixture::new(scenario);
        let script = async {
            if scenario.loss == Loss::StaleVolume { fixture.lose_commits().await } else { fixture.run_script().await }
        };
        let ended = tokio::select! {
            biased;
            ended = timeout(ENDS_WITHIN, Box::pin(script)) => ended.unwrap_or_else(|_| fail("the run ends", "it did not")),
            () = fixture.observe() => Ok(()),
            () = fixture.cluster.network.message_storm() => fail("bounded", "processes answer each other without end"),
        };
        if let Err(Failure { guarantee, what }) = ended {
            fixture.checks.report(guarantee, what);
        }
        fixture.cluster.stop();
        let (simulated, (hash, lines)) = (trace::now(), trace::end());
        let (findings, ledger) = (fixture.checks.findings(), fixture.ledger.lock());
        let (faults, messages) = (ledger.events.clone(), ledger.acked.len() as u64);
        Outcome { hash, findings, simulated, faults, messages, trace: lines, ..Outcome::default() }
    })
}

/// Runs the scenarios on `jobs` threads, and reports each when it has ended.
pub fn run_all(
    scenarios: impl Iterator<Item = Scenario> + Send,
    jobs: usize,
    trace_mode: &TraceMode,
    mut report: impl FnMut(&Scenario, Outcome),
) {
    let (waiting, (ended, outcomes)) = (&Mutex::new(scenarios), mpsc::channel());
    std::thread::scope(|scope| {
        for ended in vec![ended; jobs] {
            scope.spawn(move || {
                let next = || waiting.lock().expect("no panic happens under this lock").next();
                while let Some(scenario) = next() {
                    let outcome = run(&scenario, trace_mode);
                    if ended.send((scenario, outcome)).is_err() {
                        return;
                    }
                }
            });
        }
        outcomes.into_iter().for_each(|(scenario, outcome)| report(&scenario, outcome));
    });
}

fn fail<T>(guarantee: &'static str, what: impl Into<String>) -> Result<T, Failure> {
    Err(Failure { guarantee, what: what.into() })
}

/// The true simulated time. These runs have no clock faults.
fn now() -> Timestamp {
    Timestamp::from_millis(EPOCH_MS).plus(trace::now())
}
