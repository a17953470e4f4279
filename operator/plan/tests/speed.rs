//! A plan for a thousand cells is fast, because no rule examines every pair of cells.

#[path = "../examples/speed.rs"]
mod speed;

use std::time::Duration;

use operator_plan::{Action, Verb};

/// The target is 100 ms for a release build on an idle machine, and this test has neither. A quadratic algorithm takes
/// minutes.
const TIME_MAX: Duration = Duration::from_secs(20);

#[test]
fn a_thousand_cells_with_ten_thousand_ranges_are_planned_quickly() {
    let (desired, observed) = speed::large_cluster(speed::CELLS);
    let taken = speed::time(|| assert!(operator_plan::plan(&desired, &observed).len() > 100));
    assert!(taken < TIME_MAX, "{taken:?}");
}

#[test]
fn thousands_of_cells_that_have_ended_are_cleared_away_quickly() {
    let (desired, mut observed) = speed::large_cluster(5_000);
    let (_, more) = speed::large_cluster(10_000);
    for (name, mut seen) in more.cells {
        seen.end_confirmed = true;
        seen.slots.values_mut().for_each(|slot| slot.status = None);
        observed.cells.entry(name).or_insert(seen);
    }
    let is_set_aside = |action: &Action| matches!(action.verb, Verb::SetVolumeAside { .. });
    let cleared = || operator_plan::plan(&desired, &observed).into_iter().filter(is_set_aside).count();
    let taken = speed::time(|| assert_eq!(cleared(), 15_000));
    assert!(taken < TIME_MAX, "{taken:?}");
}
