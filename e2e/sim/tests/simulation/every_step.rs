//! Failpoints. Each step of a range operation, and the decommissioning of a cell, is hit by a crash, two kinds of
//! partition and a power loss, in each cell, just before and just after the step. Every step is hit at its first
//! occurrence, and steps that a move repeats also at later ones.
//!
//! The server has no hooks. A rehearsal records when each step is applied. Runs are deterministic, so a fault can then
//! be placed within the millisecond before that time, while the step's entry is in flight.

use std::time::Duration;

use e2e_sim::network::Direction::Both;
use e2e_sim::plan::{Fault, FaultKind, FaultTarget, Moves, Plan, Scale, Sizes, Step, Trigger};
use e2e_sim::simulation::{self, TraceMode};

/// Longer than an election, and than the timeout of a cutover.
const FAULT_MS: u64 = 2_000;

/// Users are chatting by this time.
const FROM_MS: u64 = 1_000;

/// One undisturbed move has completed by this time. The next one is interrupted, so that a range is refused and its
/// move is aborted.
const INTERRUPTED_FROM_MS: u64 = 5_000;

/// The second cell has its share of the keys by this time.
const SHRINKS_FROM_MS: u64 = 5_000;

/// A step, and which occurrence of it.
type Point = (Step, u32);

/// The later occurrences that are tested in addition to the first of each step.
const LATER: [Point; 3] = [(Step::RowsStaged, 2), (Step::RowsStaged, 3), (Step::RowsForgotten, 2)];

fn triggered_fault((step, nth): Point, cell: u32, what: FaultKind) -> Fault {
    Fault { at_ms: FROM_MS, trigger: Some(Trigger { step, nth: Some(nth), after_us: 0 }), for_ms: FAULT_MS, cell, what }
}

fn two_cells(chaos_ms: u64) -> Sizes {
    Sizes { cells: 2, users: 8, sends_ms: 300, groups: true, chaos_ms, ..Sizes::typical() }
}

/// A plan in which ranges are split, merged and moved at random.
fn moving(chaos_ms: u64) -> Plan {
    let moves = Some(Moves { interval_ms: 300, rate_kib: Some(20_000) });
    let mut plan = Plan::without_faults(1, Sizes { moves, ..two_cells(chaos_ms) });
    plan.faults.push(Fault {
        at_ms: INTERRUPTED_FROM_MS,
        ..triggered_fault((Step::RangeFrozen, 1), 0, FaultKind::CutCell(Both))
    });
    plan
}

/// A plan in which the planner drains and decommissions the second cell.
fn shrinking(chaos_ms: u64) -> Plan {
    let scales = vec![Scale { at_ms: 0, cells: 2 }, Scale { at_ms: SHRINKS_FROM_MS, cells: 1 }];
    Plan::without_faults(1, Sizes { scales, ..two_cells(chaos_ms) })
}

/// Prepends faults without any effect, whose start times record when each step occurred.
fn probed(mut plan: Plan, steps: &[Point]) -> Plan {
    plan.faults.splice(
        ..0,
        steps.iter().map(|step| triggered_fault(*step, 0, FaultKind::ClockJumps(FaultTarget::Replica(0), 0))),
    );
    plan
}

/// Runs a plan, and returns when each of its faults began.
fn run(plan: &Plan, name: &str) -> Vec<Option<Duration>> {
    let outcome = simulation::run(plan, &TraceMode::Silent);
    assert_eq!(outcome.findings, [], "{name}: {plan:?}");
    outcome.faults_began
}

fn inject_at_every_step(what: &FaultKind) {
    let steps: Vec<_> = Step::RANGE_STEPS.into_iter().map(|step| (step, 1)).chain(LATER).collect();
    inject_at(what, &steps, moving);
    inject_at(what, &[(Step::CellDecommissioned, 1)], shrinking);
}

fn inject_at(what: &FaultKind, steps: &[Point], make_plan: fn(u64) -> Plan) {
    let rehearsed = run(&probed(make_plan(20_000), steps), "the rehearsal");
    for (index, &step) in steps.iter().enumerate() {
        let occurred_at = rehearsed[index].unwrap_or_else(|| panic!("{step:?} never came: {rehearsed:?}"));
        let before_ms =
            u64::try_from(occurred_at.saturating_sub(Duration::from_nanos(1)).as_millis()).expect("some seconds");
        for cell in 0..2 {
            let (fault, name) =
                (triggered_fault(step, cell, what.clone()), format!("{what:?} in c{cell} before {step:?}"));
            let mut plan = probed(make_plan(before_ms + 2 * FAULT_MS), steps);
            plan.faults.push(Fault { at_ms: before_ms, trigger: None, ..fault.clone() });
            let mut all = run(&plan, &name);
            let began = all.pop().flatten().unwrap_or_else(|| panic!("{name} never came"));
            let until_then = |all: &[Option<Duration>]| -> Vec<_> {
                all.iter().map(|occurred_at| occurred_at.filter(|occurred_at| *occurred_at <= began)).collect()
            };
            assert_eq!(until_then(&all), until_then(&rehearsed), "{name}: not as rehearsed");

            // The fault replaces its probe. An additional waiting fault would change the run, and the step might not
            // occur.
            plan.faults.pop();
            plan.faults[index] = fault;
            let name = format!("{what:?} in c{cell} after {step:?}");
            assert_eq!(run(&plan, &name)[index], Some(occurred_at), "{name}: not as rehearsed");
        }
    }
}

#[test]
fn a_leader_is_killed() {
    inject_at_every_step(&FaultKind::Kill(FaultTarget::Leader));
}

#[test]
#[ignore = "long"]
fn a_leader_is_cut_off() {
    inject_at_every_step(&FaultKind::Isolate(FaultTarget::Leader, Both));
}

#[test]
#[ignore = "long"]
fn the_cells_are_partitioned() {
    inject_at_every_step(&FaultKind::CutCell(Both));
}

#[test]
#[ignore = "long"]
fn a_whole_cell_loses_its_power() {
    inject_at_every_step(&FaultKind::PowerLossOfAll);
}
