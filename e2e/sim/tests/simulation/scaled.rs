//! The desired number of cells changes while users chat, and the real planner bootstraps, fills, drains and
//! decommissions cells.

use e2e_sim::network::Direction;
use e2e_sim::plan::{Fault, FaultKind, FaultTarget, Moves, Plan, Scale, Sizes, Step, Trigger};
use e2e_sim::reached::Reached;
use e2e_sim::simulation::{self, TraceMode};

fn scales(scales: &[(u64, u32)]) -> Vec<Scale> {
    scales.iter().map(|(at_ms, cells)| Scale { at_ms: *at_ms, cells: *cells }).collect()
}

#[test]
fn cells_are_added_and_removed_while_users_chat() {
    let scales = scales(&[(0, 1), (2_000, 4), (40_000, 2)]);
    let outcome =
        simulation::run(&Plan::without_faults(1, Sizes { cells: 4, scales, ..Sizes::typical() }), &TraceMode::Silent);
    assert_eq!(outcome.findings, []);
    assert_eq!(outcome.reached.of(Reached::CellBootstrapped), 3);
    assert_eq!(outcome.reached.of(Reached::CellDecommissioned), 2);
    assert!(outcome.messages > 100 && outcome.reached.of(Reached::RangeMoved) > 0);
}

#[test]
#[ignore = "long"]
fn the_planner_converges_despite_faults_and_changes_half_way() {
    for seed in 1..4 {
        let plan = Plan::of(seed).with_planner();
        let outcome = simulation::run(&plan, &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
    }
}

#[test]
#[ignore = "long"]
fn a_range_that_outruns_its_copy_moves_in_parts() {
    let scales = scales(&[(0, 1), (5_000, 2)]);
    let sizes = Sizes { cells: 2, scales, users: 12, sends_ms: 100, chaos_ms: 30_000, ..Sizes::typical() };
    let outcome =
        simulation::run(&Plan::without_faults(1, Sizes { changed_rows_max: Some(16), ..sizes }), &TraceMode::Silent);
    assert_eq!(outcome.findings, []);
    let counts = [Reached::MoveAborted, Reached::RangeSplit, Reached::RangeMoved].map(|what| outcome.reached.of(what));
    assert!(matches!(counts, [(1..), (2..), (1..)]), "{counts:?}");
}

#[test]
#[ignore = "long"]
fn outrun_copies_lose_nothing_under_faults() {
    let aborted = |seed, changed_rows_max| {
        let mut plan = Plan::of(seed).with_cells(2);
        plan.sizes.changed_rows_max = changed_rows_max;
        let outcome = simulation::run(&plan, &TraceMode::Silent);
        assert_eq!(outcome.findings, [], "{plan:?}");
        outcome.reached.of(Reached::MoveAborted)
    };
    let [outrun, usual] = [Some(10), None].map(|limit| (1..4).map(|seed| aborted(seed, limit)).sum::<u64>());
    assert!(outrun > usual, "{outrun} moves were given up, and {usual} without the limit");
}

/// Lets the planner move half of the keys to a second cell at `rate_kib` KiB per second, with no other moves. Returns
/// the trace.
fn one_move(rate_kib: u64, fault: Option<(Step, FaultKind)>) -> Vec<String> {
    let moves = Some(Moves { interval_ms: u32::MAX.into(), rate_kib: Some(rate_kib) });
    let scales = scales(&[(0, 1), (20_000, 2)]);
    let sizes = Sizes { cells: 2, scales, moves, body_len_max: 2_000, chaos_ms: 50_000, ..Sizes::typical() };
    let mut plan = Plan::without_faults(1, sizes);
    let trigger = |step| Some(Trigger { step, nth: None, after_us: 0 });
    plan.faults.extend(fault.map(|(step, what)| Fault {
        at_ms: 0,
        trigger: trigger(step),
        for_ms: 2_000,
        cell: 0,
        what,
    }));
    let logs = "cell_server::routing::mover=info,cell_gateway::session::commands=debug".into();
    let outcome = simulation::run(&plan, &TraceMode::Verbose { logs });
    assert_eq!(outcome.findings, [], "{plan:?}");
    outcome.trace
}

fn lines_with<'a>(lines: &'a [String], words: &str) -> Vec<&'a String> {
    lines.iter().filter(|line| line.contains(words)).collect()
}

#[cfg(test)]
fn seconds_of(line: &str) -> f64 {
    line.split_whitespace().next().unwrap().parse().unwrap()
}

#[test]
#[ignore = "long"]
fn a_copy_obeys_its_rate_limit() {
    let seconds = |rate_kib| {
        let lines = one_move(rate_kib, None);
        let at = |words| seconds_of(lines_with(&lines, words)[0]);
        at("range move completed") - at("range move started")
    };
    // About 200 messages of 1 KB have been written by then.
    let [slow, quick] = [20, 20_000].map(seconds);
    assert!(slow > quick + 2.0, "{slow} s against {quick} s");
}

#[test]
fn the_next_leader_continues_the_same_attempt() {
    let lines = one_move(20, Some((Step::RowsStaged, FaultKind::Kill(FaultTarget::Leader))));
    let attempt = |line: &String| line.rsplit_once("attempt=").unwrap().1.to_owned();
    let begun: Vec<_> = lines_with(&lines, "range move started").into_iter().map(attempt).collect();
    assert!(matches!(&begun[..], [first, second] if first == second), "{begun:?}");
    assert_eq!(lines_with(&lines, "range move completed").len(), 1);
}

#[test]
#[ignore = "long"]
fn a_slow_cutover_is_aborted_and_the_range_moves_in_parts() {
    let lines = one_move(20_000, Some((Step::RangeFrozen, FaultKind::CutCell(Direction::Both))));
    for words in ["cutover rolled back", "so the range moves in two parts", "range move completed"] {
        assert!(!lines_with(&lines, words).is_empty(), "nobody says `{words}`: {:#?}", lines_with(&lines, "range"));
    }
}

#[test]
fn held_commands_are_resent_as_soon_as_a_cutover_is_aborted() {
    let lines = one_move(20_000, Some((Step::RangeFrozen, FaultKind::CutCell(Direction::Both))));
    let aborted_at = seconds_of(lines_with(&lines, "cutover rolled back")[0]);
    let trace = |line: &str| line.split_whitespace().find(|word| word.starts_with("trace=")).unwrap().to_owned();
    let sent = lines_with(&lines, "command forwarded to its home cell");
    let (before, after): (Vec<&String>, Vec<_>) = sent.into_iter().partition(|line| seconds_of(line) < aborted_at);
    let again = after.iter().find(|line| before.iter().any(|earlier| trace(earlier) == trace(line))).unwrap();
    assert!(seconds_of(again) - aborted_at < 0.002, "it stayed at {aborted_at}: {again}");
}
