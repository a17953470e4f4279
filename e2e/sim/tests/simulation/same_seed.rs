//! The same plan produces the same run, whatever else the machine is doing.

use e2e_sim::plan::Plan;
use e2e_sim::simulation::{self, TraceMode};

/// These seeds produce many kinds of runs.
const SEEDS: std::ops::Range<u64> = 1..7;

fn hashes() -> Vec<u64> {
    SEEDS.map(|seed| simulation::run(&Plan::of(seed), &TraceMode::Silent).hash).collect()
}

/// This is a single test, because `tracing` lets the first thread that reaches a callsite decide whether it is enabled.
/// Concurrent runs would remove lines from the verbose run's trace.
#[test]
fn a_seed_has_one_hash_verbose_or_silent_alone_or_in_parallel() {
    let verbose = simulation::run(&Plan::of(SEEDS.start), &TraceMode::Verbose { logs: "debug,openraft=error".into() });
    assert!(verbose.trace.len() > 100, "{} lines", verbose.trace.len());

    let (one, other) = std::thread::scope(|scope| {
        let other = scope.spawn(hashes);
        (hashes(), other.join().unwrap())
    });
    assert_eq!(one, other);
    assert_eq!(verbose.hash, one[0]);
    assert!(one.windows(2).all(|pair| pair[0] != pair[1]), "each seed has its own: {one:x?}");
}
