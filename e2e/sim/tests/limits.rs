//! Tests moves and cross-cell delivery at their limits, which most runs never reach. The logs prove that these runs do.
#![cfg(simulation)]

use e2e_sim::network::Weather;
use e2e_sim::plan::{Moves, Plan, Scale, Sizes};
use e2e_sim::reached::Reached;
use e2e_sim::world::{self, Outcome, Telling};

const FAR: Weather = Weather { latency_us: (20_000, 40_000), loss: 0.0 };

/// Two cells with heavy chat traffic, between which ranges move.
fn busy() -> Sizes {
    let moves = Some(Moves { wishes_ms: 1_000, rate_kib: None });
    Sizes { cells: 2, replicas: 1, moves, users: 12, sends_ms: 100, chaos_ms: 20_000, ..Sizes::usual() }
}

fn run_clean(plan: &Plan) -> Outcome {
    let outcome =
        world::run(plan, &Telling::Told { logs: "cell_server::mover=warn,cell_server::delivery=debug".into() });
    assert_eq!(outcome.findings, [], "{plan:?}");
    outcome
}

fn said(outcome: &Outcome, words: &str) -> u64 {
    outcome.story.iter().filter(|line| line.contains(words)).count() as u64
}

/// Asserts that some of these runs aborted moves for this reason, and that the source served each such range again.
fn assert_taken_back(worlds: impl Iterator<Item = Plan>, why: &str) {
    let given_up = |plan| {
        let outcome = run_clean(&plan);
        let given_up = said(&outcome, why);
        let taken_back = outcome.reached.of(Reached::RangeTakenBack);
        assert!(given_up <= taken_back, "{given_up} were given up, {taken_back} taken back: {plan:?}");
        given_up
    };
    assert!(worlds.map(given_up).sum::<u64>() > 0, "no world got so far");
}

#[test]
fn a_range_stays_when_its_digest_is_full() {
    // No copy round is fast enough for the freeze to follow, so the rounds continue for seconds.
    let sizes = Sizes { changed_rows_max: Some(400), sends_ms: 300, weather: FAR, ..busy() };
    assert_taken_back((1..7).map(|seed| Plan::calm(seed, sizes.clone())), "since the digest was computed");
}

#[test]
fn a_frozen_range_stays_when_too_much_is_left_to_send() {
    let sizes = Sizes { last_bytes_max: Some(0), ..busy() };
    assert_taken_back((1..4).map(|seed| Plan::calm(seed, sizes.clone())), "since the last copy round");
}

#[test]
fn couriers_that_are_behind_among_faults_get_help_and_lose_nothing() {
    let helpers = |seed| {
        let mut plan = Plan::of(seed).over_cells(2);
        plan.sizes = Sizes { pack_bytes: Some(1), users: 24, sends_ms: 500, body_len_max: 100, ..plan.sizes };
        plan.sizes.weather.latency_us = (2_000, 20_000);
        let outcome = run_clean(&plan);
        said(&outcome, "started an extra cross-cell delivery worker")
    };
    assert!((1..4).map(helpers).sum::<u64>() > 0, "no world got so far");
}

#[test]
fn all_help_ends_when_couriers_have_caught_up() {
    let outcome =
        run_clean(&Plan::calm(1, Sizes { pack_bytes: Some(1), users: 24, sends_ms: 500, weather: FAR, ..busy() }));
    let [began, ended] = ["started an extra cross-cell delivery worker", "stopped an extra cross-cell delivery worker"]
        .map(|words| said(&outcome, words));
    assert!(began > 0 && ended == began, "{began} began, {ended} ended");
}

#[test]
fn mailboxes_that_waited_for_a_crowded_link_go_on() {
    run_clean(&Plan::calm(1, Sizes { crowded_bytes: Some(1), sends_ms: 100, chaos_ms: 10_000, ..Sizes::usual() }));
}

/// Links to other cells and delivery workers stop after an idle minute.
#[test]
fn everything_goes_on_after_minutes_in_which_nobody_wrote() {
    for seed in 1..5 {
        let mut plan = Plan::of(seed).over_cells(2);
        // The planner leaves the ranges alone once they are balanced.
        plan.sizes.scales = vec![Scale { at_ms: 0, cells: 2 }];
        plan.sizes.lull_ms = Some(150_000);
        run_clean(&plan);
    }
}
