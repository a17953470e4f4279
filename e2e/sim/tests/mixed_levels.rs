//! Rolling upgrades from feature level 1, while users chat and pin, ranges move and faults occur.
#![cfg(simulation)]

use cell_types::Level;
use e2e_sim::plan::Plan;
use e2e_sim::reached::Reached;
use e2e_sim::world::{self, Telling};

#[test]
fn a_rolling_upgrade_loses_nothing_and_ends_at_the_newest_level() {
    let seeds = if std::env::var_os("LONG").is_some() { 1..41 } else { 1..7 };
    let (mut moves, mut faults) = (0, 0);
    for seed in seeds {
        let plan = Plan::of(seed).with_rollout();
        let outcome = world::run(&plan, &Telling::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
        assert_eq!(outcome.levels.iter().min(), Some(&Level::NEWEST), "{plan:?}");
        moves += outcome.reached.of(Reached::RangeMoved);
        faults += outcome.faults.len();
    }
    assert!(moves > 0 && faults > 0, "{moves} moves, {faults} faults");
}

#[test]
fn pins_are_refused_until_the_level_is_raised_and_accepted_afterwards() {
    let plan = Plan { faults: Vec::new(), ..Plan::of(1).with_rollout() };
    let outcome = world::run(&plan, &Telling::Told { logs: "cell_raft=info,e2e_sim::client::tap=trace".into() });
    assert_eq!(outcome.findings, []);
    let first = |words: &str| outcome.story.iter().position(|line| line.contains(words)).expect(words);
    let order = ["feature level 2", "raised the cell's feature level", r#""k":"pin""#].map(first);
    assert!(order.is_sorted(), "{order:?}");
}
