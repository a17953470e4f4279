//! Runs the real reconciler against an in-process API server, controllers and cells, with a fault at each call. The
//! operator must always converge to the spec, never give a key to two cells, never delete a needed volume, and stop
//! writing afterwards.
//!
//! The tests run thousands of reconciliations, so they use the simulator's build:
//! `cargo sim-test --package e2e-operator`.
#![cfg(simulation)]
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod autoscaling;
mod backend;
mod bug;
mod deleted_volumes;
mod fault;
mod fixed_volumes;
mod gateways;
mod hibernating;
mod interference;
mod kubernetes;
mod lease;
mod levels;
mod lifecycle;
mod lost_node;
mod mounts;
mod mutual_tls;
mod operations;
mod pairs;
mod pods;
mod reapplied;
mod reporting;
mod requests;
mod restoring;
mod routes;
mod volume_growth;
mod windows;

use bug::Bug;
use fault::{Fault, Mode};
use lifecycle::{Run, STEPS};

/// Each fault mode hits one in this many reads, and one in this many writes. `FAULTS_EVERY=1` hits all of them.
const EVERY: (usize, usize) = (397, 19);

fn every() -> Option<usize> {
    std::env::var("FAULTS_EVERY").ok()?.parse().ok()
}

/// Runs the lifecycle once per fault, and yields the first violation of each run.
fn runs_with_faults(bug: Option<Bug>) -> impl Iterator<Item = Option<String>> {
    let Run { calls, writes, corrupted, .. } = Run::full(bug, None);
    let (reads_every, writes_every) = every().map_or(EVERY, |every| (every, every));
    // Each mode starts at a different offset, so that together they hit more calls.
    let faults = move |(number, mode): (usize, Mode)| {
        let reads = (1 + number * 11 % reads_every..=calls).step_by(reads_every).filter(|at| !writes.contains(at));
        let writes = writes.iter().copied().skip(number % writes_every).step_by(writes_every);
        // With a planted bug, faults only hit the calls that the bug changed.
        let faults: Vec<usize> = if bug.is_some() { corrupted.clone() } else { reads.chain(writes).collect() };
        faults.into_iter().map(move |at| Fault { at, mode })
    };
    // The order is reversed, because a late call is the most harmful fault.
    Mode::ALL.into_iter().rev().enumerate().flat_map(faults).map(move |fault| {
        let run = Run::full(bug, Some(fault));
        run.violations.first().map(|what| format!("{fault:?}, {}: {what}", run.hit))
    })
}

#[test]
fn a_run_without_faults_converges_to_the_spec() {
    let run = Run::full(None, None);
    assert_eq!(run.violations, Vec::<String>::new());
    println!("{} calls in {} steps, {} of them writes", run.calls, STEPS.len(), run.writes.len());
}

#[test]
#[ignore = "long"]
fn the_operator_tolerates_a_fault_at_any_call() {
    let runs: Vec<_> = runs_with_faults(None).collect();
    let failures: Vec<&String> = runs.iter().flatten().collect();
    assert!(
        failures.is_empty(),
        "{} of {} lives broken: {:#?}",
        failures.len(),
        runs.len(),
        &failures[..failures.len().min(5)]
    );
}

#[test]
#[ignore = "long"]
fn any_two_operations_can_overlap() {
    let (count, failures) = pairs::run_all(every().is_some());
    assert!(
        failures.is_empty(),
        "{} of {count} pairs broken: {:#?}",
        failures.len(),
        &failures[..failures.len().min(5)]
    );
}

/// If a drain coincides with a restart, the second replica keeps running until the first is back, and the status
/// reports the wait.
#[test]
#[ignore = "long"]
fn a_restart_waits_while_a_drain_has_another_replica_of_the_cell() {
    let restarts = Run::full(Some(Bug::RestartPastBudget), None).corrupted;
    let drain = Some(Fault { at: restarts[0], mode: Mode::Drain });
    let buggy = Run::full(Some(Bug::RestartPastBudget), drain);
    assert!(buggy.violations.iter().any(|what| what.contains("lost its majority")), "{:?}", buggy.violations);
    let run = Run::full(None, drain);
    assert_eq!(run.violations, Vec::<String>::new());
    assert!(run.reasons.contains("WaitsForBudget"), "{:?}", run.reasons);
}

/// Proves that the checks can fail.
#[test]
#[ignore = "long"]
fn every_planted_bug_is_detected() {
    let mut unnoticed = Vec::new();
    for bug in Bug::ALL {
        let without = Run::full(Some(bug), None).violations.into_iter().next();
        let violation = without.or_else(|| runs_with_faults(Some(bug)).flatten().next());
        println!("{bug:?}: {:.300}", violation.as_deref().unwrap_or("nobody notices"));
        unnoticed.extend(violation.is_none().then_some(bug));
    }
    assert_eq!(unnoticed, Vec::<Bug>::new(), "nobody notices");
}
