//! The server API's guarantees hold through faults, range moves and restores.

use e2e_sim::plan::Plan;
use e2e_sim::reached::Reached;
use e2e_sim::restore::{self, Scenario};
use e2e_sim::simulation::{self, TraceMode};

fn seeds() -> std::ops::Range<u64> {
    if std::env::var_os("LONG").is_some() { 1..101 } else { 1..9 }
}

#[test]
fn events_verdicts_and_imports_survive_faults_and_moves() {
    let (mut moves, mut faults) = (0, 0);
    for seed in seeds() {
        let outcome = simulation::run(&Plan::of(seed).with_backend(), &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "cargo sim replay --trace --backend --seed {seed}");
        moves += outcome.reached.of(Reached::RangeMoved);
        faults += outcome.faults.len();
    }
    assert!(moves > 0 && faults > 0, "{moves} moves, {faults} faults");
}

#[test]
fn events_verdicts_and_imports_survive_restores() {
    // In the last two, a cell is restored from nothing: it must reach the cluster's level and subscriptions before it serves.
    for scenario in seeds().chain([67, 114]).map(Scenario::of) {
        let seed = scenario.seed;
        let outcome = restore::run(&scenario.with_backend(), &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "cargo sim restore --trace --backend --seeds {seed}..{}", seed + 1);
    }
}

#[test]
#[ignore = "long"]
fn a_run_with_a_backend_replays_by_its_seed() {
    let [first, second] =
        [(); 2].map(|()| simulation::run(&Plan::of(1).with_cells(2).with_backend(), &TraceMode::Silent).hash);
    assert_eq!(first, second);
}
