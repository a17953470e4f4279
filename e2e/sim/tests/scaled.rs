//! Somebody changes the number of cells while people chat, and the real planner founds, fills, empties and ends them.
#![cfg(simulation)]

use e2e_sim::plan::{Plan, Scale, Sizes};
use e2e_sim::reached::Reached;
use e2e_sim::world::{self, Telling};

fn scales(scales: &[(u64, u32)]) -> Vec<Scale> {
    scales.iter().map(|(at_ms, cells)| Scale { at_ms: *at_ms, cells: *cells }).collect()
}

#[test]
fn cells_come_and_go_while_people_chat() {
    let scales = scales(&[(0, 1), (2_000, 4), (40_000, 2)]);
    let outcome = world::run(&Plan::calm(1, Sizes { cells: 4, scales, ..Sizes::usual() }), &Telling::Silent);
    assert_eq!(outcome.findings, []);
    assert_eq!(outcome.reached.of(Reached::CellFounded), 3);
    assert_eq!(outcome.reached.of(Reached::CellRetired), 2);
    assert!(outcome.messages > 100 && outcome.reached.of(Reached::RangeMoved) > 0);
}

#[test]
fn a_planner_that_meets_faults_and_other_wishes_half_way_ends_up_with_what_is_wished() {
    for seed in 1..4 {
        let plan = Plan::of(seed).under_a_planner();
        let outcome = world::run(&plan, &Telling::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
    }
}

#[test]
fn a_range_that_outruns_its_copy_moves_in_parts() {
    let scales = scales(&[(0, 1), (5_000, 2)]);
    let sizes = Sizes { cells: 2, scales, users: 12, sends_ms: 100, chaos_ms: 30_000, ..Sizes::usual() };
    let outcome = world::run(&Plan::calm(1, Sizes { changed_rows_max: Some(16), ..sizes }), &Telling::Silent);
    assert_eq!(outcome.findings, []);
    let counts =
        [Reached::RangeTakenBack, Reached::RangeSplit, Reached::RangeMoved].map(|what| outcome.reached.of(what));
    assert!(matches!(counts, [(1..), (2..), (1..)]), "{counts:?}");
}

#[test]
fn copies_that_are_outrun_among_faults_lose_nothing() {
    let taken_back = |seed, changed_rows_max| {
        let mut plan = Plan::of(seed).over_cells(2);
        plan.sizes.changed_rows_max = changed_rows_max;
        let outcome = world::run(&plan, &Telling::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
        outcome.reached.of(Reached::RangeTakenBack)
    };
    let [outrun, usual] = [Some(10), None].map(|limit| (1..4).map(|seed| taken_back(seed, limit)).sum::<u64>());
    assert!(outrun > usual, "{outrun} moves were given up, and {usual} without the limit");
}
