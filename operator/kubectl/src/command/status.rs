//! `kubectl chat status`: shows the cluster's health, its problems and the load of each cell.

mod stale;

use std::process::ExitCode;

use crds::range_move::{Phase, RangeMoveObject};
use crds::{ChatCellObject, ChatClusterObject};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use operator_commands::status::summary::{self, Summary};
use operator_commands::status::{self, Output, Report, StatusArgs};
use operator_terminal::amount::bytes;
use operator_terminal::table::align;

use crate::cluster_handle::ClusterHandle;

pub(super) const NOT_OBSERVED: &str = "the operator has not observed the latest change yet";

const HEADERS: [&str; 7] = ["CELL", "REPLICAS", "LEADER", "RANGES", "MESSAGES/S", "SIZE", "SESSIONS"];

pub(crate) async fn run(handle: &ClusterHandle, args: &StatusArgs) -> anyhow::Result<ExitCode> {
    status::run(args, async || report(handle, args.output).await).await
}

async fn report(handle: &ClusterHandle, output: Output) -> anyhow::Result<Report> {
    let cluster = handle.cluster().await?;
    let stale = stale::reason(handle, &cluster).await;
    let is_ready = stale.is_none() && why_not_ready(&cluster).is_none();
    if output == Output::Json {
        return Ok(Report::new(vec![vec![json(&cluster, stale.as_deref())?.to_string()]], is_ready));
    }
    Ok(Summary { stale, ..summary(&cluster, &handle.cells().await?, &handle.moves().await?) }.into())
}

/// The fields of the `ChatCluster`'s status, with the verdict.
fn json(cluster: &ChatClusterObject, stale: Option<&str>) -> serde_json::Result<serde_json::Value> {
    let mut report = serde_json::to_value(cluster.status.clone().unwrap_or_default())?;
    report["cluster"] = cluster.name_any().into();
    report["ready"] = (stale.is_none() && why_not_ready(cluster).is_none()).into();
    report["stale"] = stale.into();
    if report["gateways"].is_null() {
        report["gateways"] = serde_json::json!([]);
    }
    Ok(report)
}

pub(super) fn condition<'a>(cluster: &'a ChatClusterObject, kind: &str) -> Option<&'a Condition> {
    cluster.status.as_ref()?.conditions.iter().find(|condition| condition.type_ == kind)
}

/// The message of a condition that is true.
pub(super) fn true_message<'a>(cluster: &'a ChatClusterObject, kind: &str) -> Option<&'a str> {
    condition(cluster, kind).filter(|condition| condition.status == "True").map(|condition| condition.message.as_str())
}

/// Why the cluster is not ready. A `Ready` condition for an earlier generation of the spec does not count.
pub(super) fn why_not_ready(cluster: &ChatClusterObject) -> Option<&str> {
    let is_observed =
        cluster.status.as_ref().is_some_and(|status| status.observed_generation == cluster.metadata.generation);
    match condition(cluster, "Ready") {
        Some(ready) if ready.status != "True" => Some(&ready.message),
        Some(_) if is_observed => None,
        _ => Some(NOT_OBSERVED),
    }
}

fn summary(cluster: &ChatClusterObject, cells: &[ChatCellObject], moves: &[RangeMoveObject]) -> Summary {
    let status = cluster.status.clone().unwrap_or_default();
    let condition = |it: Condition| summary::Condition {
        kind: it.type_,
        holds: it.status == "True",
        reason: it.reason,
        message: it.message,
    };
    let upgrade = status.upgrade.and_then(|upgrade| {
        let (supported, since) = (upgrade.supported_level, upgrade.supported_since?.0);
        Some(format!("all replicas have supported level {supported} since {since}, but the upgrade is not finalized"))
    });
    Summary {
        cluster: cluster.name_any(),
        why_not_ready: why_not_ready(cluster).map(str::to_owned),
        stale: None,
        conditions: status.conditions.into_iter().map(condition).collect(),
        backup: status.backup.map(|it| summary::Backup {
            store: it.store,
            restorable_from: it.restorable_from,
            last_verified: it.last_verified,
        }),
        restore: status.restore.map(|it| summary::Restore {
            era: it.era.unsigned_abs(),
            cells: it.cells,
            phase: it.phase,
            message: it.message,
            empty_ranges: it.empty_ranges,
        }),
        cold: status.cold.map(|it| summary::Cold {
            store: it.store,
            messages: it.messages.unsigned_abs(),
            bytes: it.bytes.unsigned_abs(),
        }),
        capacity: status.capacity.map(|it| summary::Capacity {
            used: it.used,
            bound_by: it.bound_by,
            cell: it.cell,
            cells_needed: it.cells_needed,
            full_in_days: it.full_in_days,
            message: it.message,
        }),
        autoscaling: status.autoscaling.map(|it| (it.desired_cells.into(), it.message)),
        level: status.level.map(|level| (level, upgrade)),
        notes: Vec::new(),
        tables: tables(cells, moves),
    }
}

fn tables(cells: &[ChatCellObject], moves: &[RangeMoveObject]) -> Vec<Vec<String>> {
    let rows = cells.iter().map(|cell| {
        let status = cell.status.clone().unwrap_or_default();
        let offline = if cell.spec.offline == Some(true) { " (offline)" } else { "" };
        let load = |of: fn(&crds::chat_cell::Load) -> String| status.load.as_ref().map_or_else(|| "-".to_owned(), of);
        [
            format!("{}{offline}", cell.spec.cell),
            status.replicas.clone(),
            status.leader.clone().unwrap_or_else(|| "-".to_owned()),
            status.ranges.to_string(),
            load(|load| load.messages_per_s.to_string()),
            load(|load| bytes(load.megabytes.unsigned_abs() * 1_000_000)),
            load(|load| load.sessions.to_string()),
        ]
    });
    let table = align(&[HEADERS.map(str::to_owned)].into_iter().chain(rows).collect::<Vec<_>>());
    let active_moves = moves.iter().filter_map(|range_move| {
        let status = range_move
            .status
            .as_ref()
            .filter(|status| matches!(status.phase, Phase::Moving | Phase::Held | Phase::Blocked))?;
        Some(format!("{} to {}: {}, {}", range_move.spec.range, range_move.spec.to, status.progress, status.message))
    });
    vec![table, active_moves.collect()]
}

#[cfg(test)]
pub(super) mod tests {
    use serde_json::{Value, json};

    use super::*;

    pub(in crate::command) fn cluster(conditions: &[(&str, &str, &str)]) -> ChatClusterObject {
        let conditions: Vec<Value> = conditions
            .iter()
            .map(|(kind, status, message)| {
                json!({ "type": kind, "status": status, "message": message, "reason": "Why", "lastTransitionTime": "2026-01-01T00:00:00Z" })
            })
            .collect();
        let object = json!({
            "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCluster", "metadata": { "name": "demo" }, "spec": {},
            "status": { "conditions": conditions },
        });
        serde_json::from_value(object).unwrap()
    }

    pub(in crate::command) fn cell(name: &str, spec: &Value, status: &Value) -> ChatCellObject {
        let mut object = json!({
            "apiVersion": "chatcells.dev/v1alpha1", "kind": "ChatCell", "metadata": { "name": format!("demo-{name}") },
            "spec": { "cluster": "demo", "cell": name }, "status": status,
        });
        object["spec"]["offline"] = spec.clone();
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn problems_are_shown_first_and_once() {
        let unhealthy = cluster(&[
            ("Ready", "False", "c0-1 is down"),
            ("Degraded", "True", "c0-1 is down"),
            ("Progressing", "True", "wait for c0-1"),
        ]);
        let lines = summary(&unhealthy, &[], &[]).sections().concat();
        assert_eq!(lines[..2], ["cluster demo: not ready: c0-1 is down", "  Progressing: wait for c0-1"]);
    }

    #[test]
    fn a_cluster_is_not_ready_until_its_spec_is_observed() {
        let mut changed = cluster(&[("Ready", "True", "all is well")]);
        changed.metadata.generation = Some(2);
        assert_eq!(summary(&changed, &[], &[]).sections()[0][0], format!("cluster demo: not ready: {NOT_OBSERVED}"));
    }

    #[test]
    fn the_level_is_shown_with_an_upgrade_that_is_not_finalized() {
        let line = |status: Value| {
            let mut cluster = cluster(&[]);
            cluster.status = Some(serde_json::from_value(status).unwrap());
            summary(&cluster, &[], &[]).sections()[0][1].clone()
        };
        assert_eq!(line(json!({ "level": 2, "upgrade": { "supportedLevel": 2 } })), "  feature level 2");
        assert_eq!(
            line(json!({ "level": 1, "upgrade": { "supportedLevel": 2, "supportedSince": "2026-01-01T00:00:00Z" } })),
            "  feature level 1; all replicas have supported level 2 since 2026-01-01T00:00:00Z, but the upgrade is not finalized"
        );
    }

    #[test]
    fn the_capacity_is_shown_as_text_and_as_json() {
        let full = json!({
            "used": 0.91, "boundBy": "disk", "cell": "c1", "cellsNeeded": 3, "fullInDays": 12.3, "message": "why",
            "updatedAt": "2026-01-01T00:00:00Z",
        });
        let mut cluster = cluster(&[("Ready", "True", "healthy")]);
        cluster.status.as_mut().unwrap().capacity = serde_json::from_value(full.clone()).unwrap();
        assert_eq!(
            summary(&cluster, &[], &[]).sections()[0][2..4],
            ["  capacity: 91% used (disk in c1), 3 cells needed, data limit reached in 12 days", "  capacity: why"]
        );
        let [current, stale] = [None, Some("no operator")].map(|why| super::json(&cluster, why).unwrap());
        assert_eq!([&current["capacity"], &current["ready"], &stale["ready"]], [&full, &json!(true), &json!(false)]);
    }

    #[test]
    fn every_cell_has_a_line_even_without_a_status() {
        let load = json!({ "messagesPerS": 12, "megabytes": 3400, "sessions": 7, "toldAt": "2026-01-01T00:00:00Z" });
        let seen = json!({ "replicas": "3/3", "leader": "c0-2", "ranges": 4, "load": load });
        let cells = [cell("c0", &Value::Null, &seen), cell("c1", &json!(true), &Value::Null)];
        let lines = summary(&cluster(&[("Ready", "True", "all is well")]), &cells, &[]).sections().concat();
        let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>().join(" ");
        assert_eq!(lines[0], "cluster demo: ready");
        assert_eq!(words(&lines[3]), "c0 3/3 c0-2 4 12 3.4 GB 7");
        assert_eq!(words(&lines[4]), "c1 (offline) - 0 - - -");
    }
}
