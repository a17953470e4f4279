//! Runs with several cells. Clients connect through any of them, and each cell has its own faults.

use e2e_sim::plan::{Fault, FaultKind, FaultTarget, Moves, Plan, Scale, Sizes, Step, Trigger};
use e2e_sim::reached::Reached;
use e2e_sim::simulation::{self, TraceMode};

#[test]
#[ignore = "long"]
fn several_cells_keep_their_guarantees() {
    let mut faults = 0;
    for (seed, cells) in [(1, 2), (2, 3), (3, 2)] {
        let plan = Plan::of(seed).with_cells(cells);
        let outcome = simulation::run(&plan, &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
        assert!(outcome.messages > 0);
        faults += outcome.faults.len();
    }
    assert!(faults > 0, "one that waits for a step may wait in vain, but not all of them do");
}

#[test]
fn ranges_move_between_cells_while_users_chat() {
    let moves = Some(Moves { interval_ms: 500, rate_kib: None });
    let plan = Plan::without_faults(1, Sizes { cells: 2, replicas: 1, moves, ..Sizes::typical() });
    let outcome = simulation::run(&plan, &TraceMode::Silent);
    assert_eq!(outcome.findings, []);
    for state in [Reached::RangeSplit, Reached::RangesMerged, Reached::RangeMoved] {
        assert!(outcome.reached.of(state) > 0, "never reached: {}", state.text());
    }
}

#[test]
fn a_fault_is_triggered_by_its_step() {
    let fault = |at_ms, trigger, what| Fault { at_ms, trigger, for_ms: 1_000, cell: 0, what };
    let trigger = |step| Some(Trigger { step, nth: None, after_us: 0 });
    let mut plan = Plan::without_faults(1, Sizes { chaos_ms: 40_000, ..Sizes::typical() });
    plan.faults = vec![
        fault(500, trigger(Step::VolumeRegistered), FaultKind::Kill(FaultTarget::Leader)),
        fault(500, trigger(Step::NodeRetired), FaultKind::PowerLoss(FaultTarget::Leader)),
        fault(1_000, None, FaultKind::LoseVolume(FaultTarget::Follower)),
    ];
    let outcome = simulation::run(&plan, &TraceMode::Silent);
    assert_eq!(outcome.faults, ["kill", "power loss", "lost volume"], "all that was waited for came");
    assert_eq!(outcome.findings, []);
    // No volume is lost, so the triggers never fire.
    plan.faults.pop();
    assert_eq!(simulation::run(&plan, &TraceMode::Silent).faults, [""; 0]);
}

/// The gateways have been retrying with a growing backoff since the old leader was killed.
#[test]
fn gateways_of_another_cell_switch_to_a_new_leader_as_soon_as_it_is_announced() {
    let later_by = |seed| {
        let mut plan = Plan::without_faults(seed, Sizes { cells: 2, chaos_ms: 10_000, ..Sizes::typical() });
        plan.faults = vec![Fault {
            at_ms: 5_000,
            trigger: None,
            for_ms: 4_000,
            cell: 0,
            what: FaultKind::Kill(FaultTarget::Leader),
        }];
        let outcome =
            simulation::run(&plan, &TraceMode::Verbose { logs: "cell_server::routing::uplink::serve=debug".into() });
        assert_eq!(outcome.findings, [], "{plan:?}");
        let since_death = outcome.trace.iter().skip_while(|line| !line.contains("kill"));
        let linked = |cell: &str| {
            let is_match = |line: &&String| line.contains("gateway link opened") && line.contains(cell);
            since_death.clone().find(is_match).unwrap().split_whitespace().next().unwrap().parse::<f64>().unwrap()
        };
        linked("from=c1") - linked("from=c0")
    };
    let seconds = [1, 2, 3, 4, 5].map(later_by);
    assert!(seconds.iter().all(|later_by| *later_by < 0.05), "{seconds:?}");
}

/// The backlog for a cell is never dropped, however long the cell is down.
#[test]
#[ignore = "long"]
fn a_cell_that_was_down_for_an_hour_receives_its_whole_backlog() {
    const HOUR_MS: u64 = 3_600_000;
    let sizes = Sizes { cells: 3, replicas: 1, users: 48, sends_ms: 200_000, groups: true, ..Sizes::typical() };
    // The planner gives it a third of the users first.
    let scales = vec![Scale { at_ms: 0, cells: 3 }];
    let mut plan = Plan::without_faults(1, Sizes { scales, chaos_ms: 60_000 + HOUR_MS, ..sizes });
    plan.faults =
        vec![Fault { at_ms: 60_000, trigger: None, for_ms: HOUR_MS, cell: 1, what: FaultKind::PowerLossOfAll }];
    let outcome = simulation::run(&plan, &TraceMode::Silent);
    assert_eq!(outcome.findings, []);
    assert_eq!(outcome.faults.len(), 1);
    assert!(outcome.messages > 500, "people went on chatting: {}", outcome.messages);
}
