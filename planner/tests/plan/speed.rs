//! A plan for a thousand cells is fast, because no rule examines every pair of cells.

#[path = "../../examples/speed.rs"]
mod example;

use std::time::Duration;

use planner::{Action, Verb};

/// The target is 100 ms for a release build on an idle machine, and this test has neither. A quadratic algorithm takes
/// minutes.
const TIME_MAX: Duration = Duration::from_secs(20);

#[test]
fn a_thousand_cells_with_ten_thousand_ranges_are_planned_quickly() {
    let (desired, observed) = example::large_cluster(example::CELLS);
    let taken = example::time(|| assert!(planner::plan(&desired, &observed).len() > 100));
    assert!(taken < TIME_MAX, "{taken:?}");
}

#[test]
fn thousands_of_decommissioned_cells_are_cleaned_up_quickly() {
    let (desired, mut observed) = example::large_cluster(5_000);
    let (_, more) = example::large_cluster(10_000);
    for (name, mut state) in more.cells {
        state.decommission_confirmed = true;
        state.slots.values_mut().for_each(|slot| slot.status = None);
        observed.cells.entry(name).or_insert(state);
    }
    let is_released = |action: &Action| matches!(action.verb, Verb::ReleaseVolume { .. });
    let cleared = || planner::plan(&desired, &observed).into_iter().filter(is_released).count();
    let taken = example::time(|| assert_eq!(cleared(), 15_000));
    assert!(taken < TIME_MAX, "{taken:?}");
}
