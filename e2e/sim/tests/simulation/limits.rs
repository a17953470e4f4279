//! Tests moves and cross-cell delivery at their limits, which most runs never reach. The logs prove that these runs do.

use e2e_sim::network::LinkQuality;
use e2e_sim::plan::{Moves, Plan, Scale, Sizes};
use e2e_sim::reached::Reached;
use e2e_sim::simulation::{self, Outcome, TraceMode};

const FAR: LinkQuality = LinkQuality { latency_us: (20_000, 40_000), loss: 0.0 };

/// Two cells with heavy chat traffic, between which ranges move.
fn busy() -> Sizes {
    let moves = Some(Moves { interval_ms: 1_000, rate_kib: None });
    Sizes { cells: 2, replicas: 1, moves, users: 12, sends_ms: 100, chaos_ms: 20_000, ..Sizes::typical() }
}

fn run_clean(plan: &Plan) -> Outcome {
    let outcome = simulation::run(
        plan,
        &TraceMode::Verbose { logs: "cell_server::routing::mover=warn,cell_server::chat::delivery=debug".into() },
    );
    assert_eq!(outcome.findings, [], "{plan:?}");
    outcome
}

fn count_lines(outcome: &Outcome, words: &str) -> u64 {
    outcome.trace.iter().filter(|line| line.contains(words)).count() as u64
}

/// Asserts that some of these runs aborted moves for this reason, and that the source served each such range again.
fn assert_aborted(plans: impl Iterator<Item = Plan>, why: &str) {
    let abandoned = |plan| {
        let outcome = run_clean(&plan);
        let abandoned = count_lines(&outcome, why);
        let aborted = outcome.reached.of(Reached::MoveAborted);
        assert!(abandoned <= aborted, "{abandoned} were given up, {aborted} taken back: {plan:?}");
        abandoned
    };
    assert!(plans.map(abandoned).sum::<u64>() > 0, "no world got so far");
}

#[test]
#[ignore = "long"]
fn a_move_is_aborted_when_its_digest_is_full() {
    // No copy round is fast enough for the freeze to follow, so the rounds continue for seconds.
    let sizes = Sizes { changed_rows_max: Some(200), sends_ms: 300, link_quality: FAR, ..busy() };
    assert_aborted((1..7).map(|seed| Plan::without_faults(seed, sizes.clone())), "since the digest was computed");
}

#[test]
#[ignore = "long"]
fn a_cutover_is_aborted_when_too_much_is_left_to_send() {
    let sizes = Sizes { last_bytes_max: Some(0), ..busy() };
    assert_aborted((1..4).map(|seed| Plan::without_faults(seed, sizes.clone())), "since the last copy round");
}

#[test]
#[ignore = "long"]
fn lagging_delivery_gets_extra_workers_and_loses_nothing_under_faults() {
    let extra_workers = |seed| {
        let mut plan = Plan::of(seed).with_cells(2);
        plan.sizes = Sizes { pack_bytes: Some(1), users: 24, sends_ms: 500, body_len_max: 100, ..plan.sizes };
        plan.sizes.link_quality.latency_us = (2_000, 20_000);
        let outcome = run_clean(&plan);
        count_lines(&outcome, "started an extra cross-cell delivery worker")
    };
    assert!((1..4).map(extra_workers).sum::<u64>() > 0, "no world got so far");
}

#[test]
#[ignore = "long"]
fn extra_workers_stop_when_delivery_has_caught_up() {
    let outcome = run_clean(&Plan::without_faults(
        1,
        Sizes { pack_bytes: Some(1), users: 24, sends_ms: 500, link_quality: FAR, ..busy() },
    ));
    let [began, ended] = ["started an extra cross-cell delivery worker", "stopped an extra cross-cell delivery worker"]
        .map(|words| count_lines(&outcome, words));
    assert!(began > 0 && ended == began, "{began} began, {ended} ended");
}

#[test]
#[ignore = "long"]
fn mailboxes_resume_after_waiting_for_a_congested_link() {
    run_clean(&Plan::without_faults(
        1,
        Sizes { congested_bytes: Some(1), sends_ms: 100, chaos_ms: 10_000, ..Sizes::typical() },
    ));
}

/// Links to other cells and delivery workers stop after an idle minute.
#[test]
#[ignore = "long"]
fn the_cluster_works_after_an_idle_period_of_minutes() {
    for seed in 1..5 {
        let mut plan = Plan::of(seed).with_cells(2);
        // The planner leaves the ranges alone once they are balanced.
        plan.sizes.scales = vec![Scale { at_ms: 0, cells: 2 }];
        plan.sizes.idle_ms = Some(150_000);
        run_clean(&plan);
    }
}
