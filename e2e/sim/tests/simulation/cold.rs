//! Sealed history stays through moves, restores and lost replies, while its garbage is collected.

use e2e_sim::restore::{COLD_BUGS, Scenario, run_all};
use e2e_sim::simulation::TraceMode;

#[test]
fn sealed_history_stays_and_its_garbage_is_collected() {
    // With seed 8, a backup is behind for longer than segments are kept.
    let seeds = if std::env::var_os("LONG").is_some() { 1..101 } else { 1..9 };
    let (mut failures, mut events) = (Vec::new(), Vec::new());
    run_all(seeds.map(|seed| Scenario::of(seed).with_cold()), 2, &TraceMode::Silent, |scenario, outcome| {
        let seed = scenario.seed;
        failures.extend(
            outcome.findings.iter().map(|it| format!("cargo sim restore --cold --seeds {seed}..{}: {it}", seed + 1)),
        );
        events.extend(outcome.faults);
    });

    assert_eq!(failures, Vec::<String>::new());
    assert!(events.contains(&"segments deleted") && events.contains(&"cold store fails"), "{events:?}");
}

#[test]
fn a_planted_bug_in_sealing_or_in_garbage_collection_is_detected() {
    for bug in COLD_BUGS {
        let found = |seed| e2e_sim::restore::run(&Scenario::of(seed).with_bug(bug), &TraceMode::Silent).findings.pop();
        let finding = (1..20).find_map(found).unwrap_or_else(|| panic!("{} was not detected", bug.name()));

        assert_eq!(finding.check, "sealed history stays", "{finding}");
    }
}
