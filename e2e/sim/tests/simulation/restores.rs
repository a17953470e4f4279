//! Lost cells are restored, and the guarantees about backups hold.

use e2e_sim::restore::{Loss, Scenario, run, run_all};
use e2e_sim::simulation::TraceMode;

#[test]
fn lost_cells_are_restored() {
    assert_clean((1..9).chain([680]).map(Scenario::of));
}

#[test]
#[ignore = "long"]
fn lost_cells_are_restored_in_many_ways() {
    assert_clean((9..200).map(Scenario::of));
}

#[test]
fn a_cell_stops_when_a_stale_volume_has_lost_committed_entries() {
    // These seeds are regression cases. In the last one, a term is won twice.
    let scenarios = [207, 439, 1536, 321].map(Scenario::of);
    assert!(scenarios.iter().all(|scenario| scenario.loss == Loss::StaleVolume));
    assert_clean(scenarios.into_iter());
}

#[test]
fn a_restore_replays_by_its_seed() {
    let [first, second] = [(); 2].map(|()| run(&Scenario::of(1), &TraceMode::Silent).hash);
    assert_eq!(first, second);
}

fn assert_clean(scenarios: impl Iterator<Item = Scenario> + Send) {
    let (jobs, mut failures) = (std::thread::available_parallelism().map_or(1, usize::from), Vec::new());
    run_all(scenarios, jobs, &TraceMode::Silent, |scenario, outcome| {
        failures.extend(outcome.findings.iter().map(|finding| format!("seed {}: {finding}", scenario.seed)));
    });
    assert_eq!(failures, Vec::<String>::new());
}
