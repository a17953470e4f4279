//! The desired number of cells changes while users chat, and the real planner bootstraps, fills, drains and
//! decommissions cells.
#![cfg(simulation)]

use e2e_sim::network::Direction;
use e2e_sim::plan::{Aim, Fault, Moves, Plan, Scale, Sizes, Step, Upon, What};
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

/// Lets the planner move half of the keys to a second cell at `rate_kib` KiB per second, with no other moves. Returns
/// the trace.
fn one_move(rate_kib: u64, fault: Option<(Step, What)>) -> Vec<String> {
    let moves = Some(Moves { wishes_ms: u32::MAX.into(), rate_kib: Some(rate_kib) });
    let scales = scales(&[(0, 1), (20_000, 2)]);
    let sizes = Sizes { cells: 2, scales, moves, body_len_max: 2_000, chaos_ms: 50_000, ..Sizes::usual() };
    let mut plan = Plan::calm(1, sizes);
    let upon = |step| Some(Upon { step, nth: None, after_us: 0 });
    plan.faults.extend(fault.map(|(step, what)| Fault { at_ms: 0, upon: upon(step), for_ms: 2_000, cell: 0, what }));
    let logs = "cell_server::mover=info,cell_gateway::session::commands=debug".into();
    let outcome = world::run(&plan, &Telling::Told { logs });
    assert_eq!(outcome.findings, [], "{plan:?}");
    outcome.story
}

fn lines_with<'a>(story: &'a [String], words: &str) -> Vec<&'a String> {
    story.iter().filter(|line| line.contains(words)).collect()
}

#[cfg(test)]
fn seconds_of(line: &str) -> f64 {
    line.split_whitespace().next().unwrap().parse().unwrap()
}

#[test]
fn a_copy_is_as_slow_as_its_rate_says() {
    let seconds = |rate_kib| {
        let story = one_move(rate_kib, None);
        let at = |words| seconds_of(lines_with(&story, words)[0]);
        at("range move completed") - at("range move started")
    };
    // About 200 messages of 1 KB have been written by then.
    let [slow, quick] = [20, 20_000].map(seconds);
    assert!(slow > quick + 2.0, "{slow} s against {quick} s");
}

#[test]
fn the_next_leader_goes_on_with_the_same_attempt() {
    let story = one_move(20, Some((Step::RowsStaged, What::Kill(Aim::Leader))));
    let attempt = |line: &String| line.rsplit_once("attempt=").unwrap().1.to_owned();
    let begun: Vec<_> = lines_with(&story, "range move started").into_iter().map(attempt).collect();
    assert!(matches!(&begun[..], [first, second] if first == second), "{begun:?}");
    assert_eq!(lines_with(&story, "range move completed").len(), 1);
}

#[test]
fn a_range_whose_hand_over_takes_too_long_stays_and_then_moves_in_parts() {
    let story = one_move(20_000, Some((Step::RangeFrozen, What::CutCell(Direction::Both))));
    for words in ["cutover rolled back", "so the range moves in two parts", "range move completed"] {
        assert!(!lines_with(&story, words).is_empty(), "nobody says `{words}`: {:#?}", lines_with(&story, "range"));
    }
}

#[test]
fn what_was_held_for_a_range_that_stays_goes_again_at_once() {
    let story = one_move(20_000, Some((Step::RangeFrozen, What::CutCell(Direction::Both))));
    let stayed = seconds_of(lines_with(&story, "cutover rolled back")[0]);
    let trace = |line: &str| line.split_whitespace().find(|word| word.starts_with("trace=")).unwrap().to_owned();
    let sent = lines_with(&story, "command forwarded to its home cell");
    let (before, after): (Vec<&String>, Vec<_>) = sent.into_iter().partition(|line| seconds_of(line) < stayed);
    let again = after.iter().find(|line| before.iter().any(|earlier| trace(earlier) == trace(line))).unwrap();
    assert!(seconds_of(again) - stayed < 0.002, "it stayed at {stayed}: {again}");
}
