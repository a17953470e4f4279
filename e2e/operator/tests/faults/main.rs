//! Runs the real reconciler against an in-process API server, controllers and cells, with a fault at each call. The
//! operator must always converge to the spec, never give a key to two cells, never delete a needed volume, and stop
//! writing afterwards.
//!
//! The tests run thousands of reconciliations, so they use the simulator's build:
//! `cargo sim-test --package e2e-operator`.
#![cfg(simulation)]
#![expect(clippy::unwrap_used, reason = "a failed arrangement is a failed test")]

mod applied_again;
mod asking;
mod autoscaling;
mod backend;
mod bug;
mod deleted_volumes;
mod fault;
mod filling;
mod fixed;
mod gateways;
mod hibernating;
mod kubernetes;
mod lease;
mod levels;
mod life;
mod lost_node;
mod meddling;
mod mounts;
mod mutual_tls;
mod operations;
mod pairs;
mod pods;
mod restoring;
mod routes;
mod truth;
mod windows;

use bug::Bug;
use fault::{Fault, Mode};
use life::{Life, STEPS};

/// Each fault mode hits one in this many reads, and one in this many writes. `FAULTS_EVERY=1` hits all of them.
const EVERY: (usize, usize) = (397, 19);

fn every() -> Option<usize> {
    std::env::var("FAULTS_EVERY").ok()?.parse().ok()
}

/// Runs the lifecycle once per fault, and yields the first violation of each run.
fn lives(bug: Option<Bug>) -> impl Iterator<Item = Option<String>> {
    let Life { calls, writes, spoiled, .. } = Life::live(bug, None);
    let (reads_every, writes_every) = every().map_or(EVERY, |every| (every, every));
    // Each mode starts at a different offset, so that together they hit more calls.
    let places = move |(number, mode): (usize, Mode)| {
        let reads = (1 + number * 11 % reads_every..=calls).step_by(reads_every).filter(|at| !writes.contains(at));
        let writes = writes.iter().copied().skip(number % writes_every).step_by(writes_every);
        // With a planted bug, faults only hit the calls that the bug changed.
        let places: Vec<usize> = if bug.is_some() { spoiled.clone() } else { reads.chain(writes).collect() };
        places.into_iter().map(move |at| Fault { at, mode })
    };
    // The order is reversed, because a late call is the most harmful fault.
    Mode::ALL.into_iter().rev().enumerate().flat_map(places).map(move |fault| {
        let life = Life::live(bug, Some(fault));
        life.broken.first().map(|what| format!("{fault:?}, {}: {what}", life.hit))
    })
}

#[test]
fn a_life_without_faults_ends_as_wished() {
    let life = Life::live(None, None);
    assert_eq!(life.broken, Vec::<String>::new());
    println!("{} calls in {} steps, {} of them writes", life.calls, STEPS.len(), life.writes.len());
}

#[test]
#[ignore = "long"]
fn the_operator_bears_a_fault_at_any_call() {
    let lives: Vec<_> = lives(None).collect();
    let broken: Vec<&String> = lives.iter().flatten().collect();
    assert!(
        broken.is_empty(),
        "{} of {} lives broken: {:#?}",
        broken.len(),
        lives.len(),
        &broken[..broken.len().min(5)]
    );
}

#[test]
fn any_two_operations_go_together() {
    let (count, broken) = pairs::live_all(every().is_some());
    assert!(broken.is_empty(), "{} of {count} pairs broken: {:#?}", broken.len(), &broken[..broken.len().min(5)]);
}

/// If a drain coincides with a restart, the second replica keeps running until the first is back, and the status
/// reports the wait.
#[test]
fn a_restart_waits_while_a_drain_has_another_replica_of_the_cell() {
    let restarts = Life::live(Some(Bug::RestartPastBudget), None).spoiled;
    let drain = Some(Fault { at: restarts[0], mode: Mode::Drain });
    let careless = Life::live(Some(Bug::RestartPastBudget), drain);
    assert!(careless.broken.iter().any(|what| what.contains("lost its majority")), "{:?}", careless.broken);
    let life = Life::live(None, drain);
    assert_eq!(life.broken, Vec::<String>::new());
    assert!(life.reasons.contains("WaitsForBudget"), "{:?}", life.reasons);
}

/// Proves that the checks can fail.
#[test]
fn every_planted_bug_is_found() {
    let mut unnoticed = Vec::new();
    for bug in Bug::ALL {
        let without = Life::live(Some(bug), None).broken.into_iter().next();
        let found = without.or_else(|| lives(Some(bug)).flatten().next());
        println!("{bug:?}: {:.300}", found.as_deref().unwrap_or("nobody notices"));
        unnoticed.extend(found.is_none().then_some(bug));
    }
    assert_eq!(unnoticed, Vec::<Bug>::new(), "nobody notices");
}
