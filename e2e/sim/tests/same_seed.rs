//! The same plan produces the same run, whatever else the machine is doing.
#![cfg(simulation)]

use e2e_sim::plan::Plan;
use e2e_sim::world::{self, Telling};

/// These seeds produce many kinds of runs.
const SEEDS: std::ops::Range<u64> = 1..7;

fn hashes() -> Vec<u64> {
    SEEDS.map(|seed| world::run(&Plan::of(seed), &Telling::Silent).hash).collect()
}

/// This is a single test, because `tracing` lets the first thread that reaches a callsite decide whether it is enabled.
/// Concurrent runs would remove lines from the verbose run's trace.
#[test]
fn a_seed_has_one_trace_told_or_silent_alone_or_side_by_side() {
    let told = world::run(&Plan::of(SEEDS.start), &Telling::Told { logs: "debug,openraft=error".into() });
    assert!(told.story.len() > 100, "{} lines", told.story.len());

    let (one, other) = std::thread::scope(|scope| {
        let other = scope.spawn(hashes);
        (hashes(), other.join().unwrap())
    });
    assert_eq!(one, other);
    assert_eq!(told.hash, one[0]);
    assert!(one.windows(2).all(|pair| pair[0] != pair[1]), "each seed has its own: {one:x?}");
}
