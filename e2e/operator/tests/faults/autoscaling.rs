//! Autoscaling: the number of cells follows the load, across restarts of the operator and without a write to the spec.

use e2e_operator::text;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use crate::lifecycle::{NOW, Operator, with_paused_time};

fn spec(autoscaling: &Value) -> Value {
    json!({ "cells": 1, "capacity": { "messagesPerSecond": 100 }, "autoscaling": autoscaling })
}

fn autoscaled() -> Value {
    spec(&json!({ "maxCells": 3, "scaleUpAfterS": 100, "scaleDownAfterS": 400 }))
}

/// Lets the operator converge at this time and load. Returns the number of cells.
async fn settle_at(operator: &mut Operator, second: i64, messages_per_s: u64) -> usize {
    NOW.set(Timestamp::from_second(second).unwrap());
    operator.server.state().kubernetes.cells.messages_per_s = Some(messages_per_s);
    operator.settle().await.unwrap();
    let state = operator.server.state();
    assert_eq!(state.kubernetes.cells.violations, Vec::<String>::new());
    state.kubernetes.cells.active()
}

fn cluster(operator: &Operator) -> Value {
    operator.server.state().kubernetes.api.get("chatclusters", "demo").unwrap().clone()
}

/// The reason of each of the autoscaler's events, with its note up to the colon.
fn events(operator: &Operator) -> Vec<String> {
    let events = operator.server.state().kubernetes.api.all("events");
    let line =
        |event: &Value| format!("{} {}", text(&event["reason"]), text(&event["note"]).split(':').next().unwrap());
    events.iter().filter(|event| event["action"] == "Autoscale").map(line).collect()
}

#[test]
fn timers_and_the_chosen_number_survive_restarts_of_the_operator() {
    with_paused_time(async {
        let operator = &mut Operator::settled(&autoscaled().to_string()).await;
        assert_eq!(settle_at(operator, 0, 120).await, 1);
        operator.restart();
        assert_eq!(settle_at(operator, 99, 120).await, 1);
        assert_eq!(settle_at(operator, 100, 120).await, 2);

        operator.restart();
        assert_eq!(settle_at(operator, 200, 50).await, 2);
        operator.restart();
        assert_eq!(settle_at(operator, 599, 50).await, 2);
        assert_eq!(settle_at(operator, 600, 50).await, 1);

        assert_eq!(cluster(operator)["spec"], autoscaled());
        assert_eq!(
            events(operator),
            ["ScaledUp scaling up from 1 to 2 cells", "ScaledDown scaling down from 2 to 1 cell"]
        );
    });
}

#[test]
fn a_running_timer_costs_no_write() {
    with_paused_time(async {
        let operator = &mut Operator::settled(&autoscaled().to_string()).await;
        settle_at(operator, 0, 120).await;
        // The new load reaches the status of the cluster and its cell with a delay.
        settle_at(operator, 60, 120).await;
        let writes = operator.server.state().writes.len();
        for second in [65, 70, 99] {
            settle_at(operator, second, 120).await;
        }
        assert_eq!(operator.server.state().writes.len(), writes);
    });
}

#[test]
fn turning_it_on_keeps_the_cells_and_turning_it_off_follows_the_spec() {
    with_paused_time(async {
        let operator = &mut Operator::settled(r#"{"cells":2}"#).await;
        operator.apply_spec(&autoscaled().to_string());
        assert_eq!(settle_at(operator, 0, 100).await, 2);
        assert_eq!(events(operator), [""; 0]);

        operator.apply_spec(r#"{"cells":3}"#);
        assert_eq!(settle_at(operator, 1, 100).await, 3);
        assert_eq!(cluster(operator)["status"]["autoscaling"], Value::Null);
        assert_eq!(events(operator), ["ScaledUp scaling up from 2 to 3 cells"]);
    });
}

#[test]
fn a_pause_does_not_count_as_a_waiting_period() {
    with_paused_time(async {
        let operator = &mut Operator::settled(&autoscaled().to_string()).await;
        settle_at(operator, 0, 120).await;
        let mut paused = autoscaled();
        paused["paused"] = json!(true);
        operator.apply_spec(&paused.to_string());
        assert_eq!(settle_at(operator, 200, 120).await, 1);
        operator.apply_spec(&autoscaled().to_string());
        assert_eq!(settle_at(operator, 300, 120).await, 1);
        assert_eq!(settle_at(operator, 400, 120).await, 2);
    });
}

#[test]
fn reaching_the_maximum_gives_one_warning() {
    with_paused_time(async {
        let operator = &mut Operator::settled(&spec(&json!({ "maxCells": 1 })).to_string()).await;
        for second in [0, 1_000, 2_000] {
            assert_eq!(settle_at(operator, second, 120).await, 1);
        }
        assert_eq!(
            events(operator),
            ["MaxCellsReached the load needs more cells than spec.autoscaling.maxCells allows"]
        );
    });
}
