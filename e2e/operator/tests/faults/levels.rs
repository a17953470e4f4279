//! Feature levels: when the operator finalizes an upgrade, and at which level a cell starts.

use cell_types::Level;
use e2e_operator::cells::PREVIOUS_IMAGE;
use e2e_operator::text;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::lifecycle::{NOW, Operator, with_paused_time};

/// Shorter than the cache's lifetime, so the end of the period must be noticed from cached objects.
const PERIOD_S: i64 = 100;

fn spec(cells: u32, image: &str, finalize: &str) -> String {
    let upgrade = json!({ "finalize": finalize, "finalizeAfterS": PERIOD_S });
    // The fake of the previous image has no mutual TLS.
    json!({ "cells": cells, "image": image, "upgrade": upgrade, "mutualTls": { "enabled": false } }).to_string()
}

const OLDEST: u32 = Level::OLDEST.get();
const NEWEST: u32 = Level::NEWEST.get();

/// A cluster at the oldest level whose replicas have all supported the newest level since second 0.
async fn upgraded(cells: u32, finalize: &str) -> Operator {
    let mut operator = Operator::settled(&spec(cells, PREVIOUS_IMAGE, finalize)).await;
    assert_eq!(reported(&operator), json!([OLDEST, OLDEST, null]));
    operator.apply_spec(&spec(cells, "next", finalize));
    settle_at(&mut operator, 0).await;
    assert_eq!(reported(&operator), json!([OLDEST, NEWEST, "1970-01-01T00:00:00Z"]));
    operator
}

async fn settle_at(operator: &mut Operator, second: i64) {
    NOW.set(Timestamp::from_second(second).unwrap());
    operator.settle().await.unwrap();
    operator.check().await.unwrap();
    assert_eq!(operator.server.state().kubernetes.cells.violations, Vec::<String>::new());
}

/// `level`, `upgrade.supportedLevel` and `upgrade.supportedSince` of the status.
fn reported(operator: &Operator) -> Value {
    let state = operator.server.state();
    let status = &state.kubernetes.api.get("chatclusters", "demo").unwrap()["status"];
    json!([status["level"], status["upgrade"]["supportedLevel"], status["upgrade"]["supportedSince"]])
}

fn cell_levels(operator: &Operator) -> Vec<u32> {
    operator.server.state().kubernetes.cells.cells.values().map(|cell| cell.level.get()).collect()
}

/// The first part of the note of each `LevelRaised` event.
fn raised(operator: &Operator) -> Vec<String> {
    let events = operator.server.state().kubernetes.api.all("events");
    let raised = events.iter().filter(|event| event["reason"] == "LevelRaised");
    raised.map(|event| text(&event["note"]).split(';').next().unwrap().to_owned()).collect()
}

#[test]
fn a_new_cluster_starts_at_the_newest_level() {
    with_paused_time(async {
        let operator = Operator::settled(&spec(2, "next", "manual")).await;
        assert_eq!(cell_levels(&operator), [NEWEST; 2]);
        assert_eq!(reported(&operator), json!([NEWEST, NEWEST, null]));
    });
}

#[test]
fn manual_finalization_never_raises_the_level() {
    with_paused_time(async {
        let mut operator = upgraded(1, "manual").await;
        settle_at(&mut operator, 1_000 * PERIOD_S).await;
        assert_eq!(cell_levels(&operator), [OLDEST]);

        operator.apply_spec(&spec(1, "next", "automatic"));
        settle_at(&mut operator, 1_000 * PERIOD_S).await;
        assert_eq!(cell_levels(&operator), [NEWEST], "the period has long ended");
    });
}

#[test]
fn automatic_finalization_waits_for_the_period_across_a_restart_of_the_operator() {
    with_paused_time(async {
        let mut operator = upgraded(2, "automatic").await;
        operator.restart();
        settle_at(&mut operator, PERIOD_S - 1).await;
        assert_eq!(cell_levels(&operator), [OLDEST; 2]);

        settle_at(&mut operator, PERIOD_S).await;
        assert_eq!(cell_levels(&operator), [NEWEST; 2]);
        assert_eq!(reported(&operator), json!([NEWEST, NEWEST, null]));
        assert_eq!(raised(&operator), ["c0", "c1"].map(|cell| format!("raised {cell} to feature level {NEWEST}")));
    });
}

#[test]
fn a_rollback_cancels_the_period_and_the_next_upgrade_waits_again() {
    with_paused_time(async {
        let mut operator = upgraded(1, "automatic").await;
        operator.apply_spec(&spec(1, PREVIOUS_IMAGE, "automatic"));
        settle_at(&mut operator, PERIOD_S / 2).await;
        assert_eq!(reported(&operator), json!([OLDEST, OLDEST, null]));

        operator.apply_spec(&spec(1, "next", "automatic"));
        settle_at(&mut operator, 2 * PERIOD_S).await;
        settle_at(&mut operator, 3 * PERIOD_S - 1).await;
        assert_eq!(cell_levels(&operator), [OLDEST]);
        settle_at(&mut operator, 3 * PERIOD_S).await;
        assert_eq!(cell_levels(&operator), [NEWEST]);
    });
}

#[test]
fn a_rollback_that_the_operator_first_sees_after_the_period_is_not_finalized() {
    with_paused_time(async {
        let mut operator = upgraded(1, "automatic").await;
        operator.apply_spec(&spec(1, PREVIOUS_IMAGE, "automatic"));
        settle_at(&mut operator, PERIOD_S).await;
        assert_eq!(cell_levels(&operator), [OLDEST]);
    });
}

#[test]
fn an_added_cell_starts_at_the_level_of_the_cluster() {
    with_paused_time(async {
        let mut operator = upgraded(1, "automatic").await;
        operator.apply_spec(&spec(2, "next", "automatic"));
        settle_at(&mut operator, 1).await;
        assert_eq!(cell_levels(&operator), [OLDEST; 2]);

        settle_at(&mut operator, PERIOD_S).await;
        operator.apply_spec(&spec(3, "next", "automatic"));
        settle_at(&mut operator, PERIOD_S).await;
        assert_eq!(cell_levels(&operator), [NEWEST; 3]);
        assert_eq!(raised(&operator).len(), 2, "c2 did not need to be raised");
    });
}
