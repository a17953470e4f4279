//! Requests outside the cluster's spec: concurrent moves, reverting a move, and recovery.

use cell_types::{KeyRange, MovePhase, MoveStatus, Space};
use serde_json::{Value, json};

use crate::fault::{Fault, Mode};
use crate::lifecycle::{Operator, with_paused_time};

/// Creates two cells with manual balancing, of which c1 owns the first keys.
async fn two_cells() -> Operator {
    let operator = Operator::settled(r#"{"cells":2}"#).await;
    operator.apply_spec(r#"{"cells":2,"balance":"manual"}"#);
    operator
}

fn status(operator: &Operator, kind: &str, name: &str) -> Value {
    operator.server.state().kubernetes.api.get(kind, name).unwrap()["status"].clone()
}

#[test]
fn reverting_a_later_move_returns_the_range_to_the_target_of_the_earlier_one() {
    with_paused_time(async {
        let mut operator = two_cells().await;
        operator.request_move("first", "c0");
        operator.request_move("second", "c1");
        operator.reconcile_times(40).await;
        let second = status(&operator, "rangemoves", "second");
        assert_eq!((&second["phase"], &second["origins"][0]["cell"]), (&json!("Done"), &json!("c0")), "{second}");
    });
}

#[test]
fn a_revert_that_began_in_time_completes() {
    for (rounds_in_time, phase) in [(0, "Done"), (1, "WentBack")] {
        with_paused_time(async {
            let mut operator = two_cells().await;
            operator.move_range("Go");
            operator.reconcile_times(20).await;
            operator.move_range("Back");
            operator.reconcile_times(rounds_in_time).await;
            let long_ago = |wanted: &mut Value| wanted["status"]["doneAt"] = json!("1969-01-01T00:00:00Z");
            operator.server.state().kubernetes.api.change("rangemoves", "wanted", long_ago);
            operator.reconcile_times(20).await;
            assert_eq!(status(&operator, "rangemoves", "wanted")["phase"], phase);
        });
    }
}

#[test]
fn an_offline_cell_reports_an_incoming_range_before_it_is_offered() {
    with_paused_time(async {
        let mut operator = two_cells().await;
        let begun = |range: &KeyRange| MoveStatus {
            range: *range,
            to: "c0".parse().unwrap(),
            phase: MovePhase::Copying,
            permille: 0,
        };
        if let Some(c1) = operator.server.state().kubernetes.cells.cells.get_mut(&"c1".parse().unwrap()) {
            c1.moves = c1.ranges.keys().take(1).map(begun).collect();
        }
        let offline = |cell: &mut Value| cell["spec"]["offline"] = json!(true);
        operator.server.state().kubernetes.api.change("chatcells", "demo-c0", offline);
        operator.reconcile().await;
        let cell = operator.server.state().kubernetes.api.get("chatcells", "demo-c0").cloned().unwrap();
        assert_eq!((&cell["status"]["observedGeneration"], &cell["status"]["arriving"]), (&json!(2), &json!(1)));
    });
}

#[test]
fn a_move_to_a_nearly_full_cell_is_reported_as_blocked() {
    with_paused_time(async {
        let mut operator = two_cells().await;
        operator.request_move("wanted", "c0");
        for (used_bytes, phase, words) in [(999, "Blocked", "nearly full"), (1, "Done", "c0 owns the range")] {
            operator.server.state().kubernetes.cells.space = Some(Space { used_bytes, size_bytes: 1_000 });
            operator.reconcile_times(20).await;
            let wanted = status(&operator, "rangemoves", "wanted");
            assert!(wanted["phase"] == phase && wanted["message"].as_str().unwrap().contains(words), "{wanted}");
        }
    });
}

/// Delays the last write of the reconciliation that follows `request`, so that it arrives after `correct`.
async fn corrected_meanwhile(request: impl Fn(&Operator), correct: impl Fn(&Operator)) -> Operator {
    let reconciled = async |fault: Option<Fault>| {
        let mut operator = two_cells().await;
        operator.reconcile_times(2).await;
        request(&operator);
        operator.server.state().fault = fault;
        operator.reconcile().await;
        operator
    };
    let last_write = *reconciled(None).await.server.state().writes.last().unwrap();
    let operator = reconciled(Some(Fault { at: last_write, mode: Mode::Late })).await;
    let late = operator.server.state().late.take().expect("both lives are alike");
    correct(&operator);
    operator.server.state().kubernetes.api.handle(&late);
    operator
}

#[test]
fn a_recreated_move_does_not_get_the_refusal_of_its_predecessor() {
    with_paused_time(async {
        let correct = |operator: &Operator| {
            operator.server.state().kubernetes.api.remove("rangemoves", "wanted");
            operator.request_move("wanted", "c0");
        };
        let mut operator = corrected_meanwhile(|operator| operator.request_move("wanted", "no cell"), correct).await;
        operator.reconcile_times(20).await;
        assert_eq!(status(&operator, "rangemoves", "wanted")["phase"], "Done");
    });
}

#[test]
fn a_corrected_restore_request_is_not_removed_in_place_of_its_predecessor() {
    with_paused_time(async {
        let order = |from: &'static str| {
            move |operator: &Operator| {
                let order =
                    |cell: &mut Value| cell["spec"]["restore"] = json!({ "cells": [{ "name": "c0", "from": from }] });
                operator.server.state().kubernetes.api.change("chatcells", "demo-c0", order);
            }
        };
        let operator = corrected_meanwhile(order("tape"), order("backup")).await;
        let cell = operator.server.state().kubernetes.api.get("chatcells", "demo-c0").cloned().unwrap();
        assert_eq!(cell["spec"]["restore"]["cells"][0]["from"], "backup");
    });
}
