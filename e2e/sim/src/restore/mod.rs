//! Simulation runs in which cells are lost and restored. A restore rewinds history, so these runs have their own
//! checkers.
//!
//! A seed determines a [`Scenario`]. `script` executes it with the real planner, `ledger` records what clients were
//! sent and what the cells had backed up, and `guarantees` compares that with the cells' final state.

mod ledger;
mod promises;
mod scenario;
mod script;
mod stage;
mod stale;

use std::sync::{Mutex, mpsc};
use std::time::Duration;

use cell_types::Timestamp;
use cell_types::planted::plant;
use cell_types::small_world::set_catch_up_period;
use tokio::time::timeout;

use crate::machine::{self, EPOCH_MS, Seed};
use crate::world::{Outcome, Telling};
use crate::{logs, story};
pub use scenario::{BUGS_OF_RESTORES, Loss, Scenario};
use stage::Stage;

/// Longer than all waits of a run together.
const ENDS_WITHIN: Duration = Duration::from_secs(900);

/// A violated guarantee.
struct Broken {
    promise: &'static str,
    what: String,
}

/// Runs a scenario to its end.
pub fn run(scenario: &Scenario, telling: &Telling) -> Outcome {
    machine::run(Seed(scenario.seed), || async {
        plant(scenario.bug);
        set_catch_up_period(Duration::from_millis(200));
        let logs = match telling {
            Telling::Silent => None,
            Telling::Told { logs } => Some(logs::tell(logs)),
        };
        story::begin(logs.is_some());
        let stage = Stage::new(scenario);
        let played =
            async { if scenario.loss == Loss::StaleVolume { stage.lose_commits().await } else { stage.play().await } };
        let ended = tokio::select! {
            biased;
            ended = timeout(ENDS_WITHIN, Box::pin(played)) => ended.unwrap_or_else(|_| broken("the run ends", "it did not")),
            () = stage.observe() => Ok(()),
            () = stage.cluster.network.argues() => broken("bounded", "processes answer each other without end"),
        };
        if let Err(Broken { promise, what }) = ended {
            stage.checks.found(promise, what);
        }
        stage.cluster.end();
        let (simulated, (hash, story)) = (story::now(), story::end());
        let (findings, ledger) = (stage.checks.findings(), stage.ledger.lock());
        let (faults, messages) = (ledger.happened.clone(), ledger.acked.len() as u64);
        Outcome { hash, findings, simulated, faults, messages, story, ..Outcome::default() }
    })
}

/// Runs the scenarios on `jobs` threads, and reports each when it has ended.
pub fn run_all(
    scenarios: impl Iterator<Item = Scenario> + Send,
    jobs: usize,
    telling: &Telling,
    mut report: impl FnMut(&Scenario, Outcome),
) {
    let (waiting, (ended, outcomes)) = (&Mutex::new(scenarios), mpsc::channel());
    std::thread::scope(|scope| {
        for ended in vec![ended; jobs] {
            scope.spawn(move || {
                let next = || waiting.lock().expect("no panic happens under this lock").next();
                while let Some(scenario) = next() {
                    let outcome = run(&scenario, telling);
                    if ended.send((scenario, outcome)).is_err() {
                        return;
                    }
                }
            });
        }
        outcomes.into_iter().for_each(|(scenario, outcome)| report(&scenario, outcome));
    });
}

fn broken<T>(promise: &'static str, what: impl Into<String>) -> Result<T, Broken> {
    Err(Broken { promise, what: what.into() })
}

/// The true simulated time. These runs have no clock faults.
fn now() -> Timestamp {
    Timestamp::from_millis(EPOCH_MS).plus(story::now())
}
