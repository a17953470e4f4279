//! Rolling upgrades from the previous release, while people chat and pin, ranges move and faults happen.

use cell_types::Level;
use e2e_sim::plan::Plan;
use e2e_sim::reached::Reached;
use e2e_sim::simulation::{self, TraceMode};

#[test]
fn a_rolling_upgrade_loses_nothing_and_ends_at_the_newest_level() {
    let seeds = if std::env::var_os("LONG").is_some() { 1..41 } else { 1..7 };
    let (mut moves, mut faults) = (0, 0);
    for seed in seeds {
        let plan = Plan::of(seed).with_rollout();
        let outcome = simulation::run(&plan, &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
        assert_eq!(outcome.levels.iter().min(), Some(&Level::NEWEST), "{plan:?}");
        moves += outcome.reached.of(Reached::RangeMoved);
        faults += outcome.faults.len();
    }
    assert!(moves > 0 && faults > 0, "{moves} moves, {faults} faults");
}
