//! `kubectl chat status`: shows the cluster's health, its problems and the load of each cell.

mod stale;

use std::process::ExitCode;

use crds::range_move::{Phase, RangeMoveObject};
use crds::{ChatCellObject, ChatClusterObject};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use operator_commands::status::{self, Output, Report, StatusArgs};
use operator_terminal::amount::{self, bytes};
use operator_terminal::table::align;

use crate::cluster_handle::ClusterHandle;

pub(super) const NOT_OBSERVED: &str = "the operator has not observed the latest change yet";

/// Conditions, each with the label of its line.
const SHOWN_IF_TRUE: [(&str, &str); 6] = [
    ("Blocked", "blocked"),
    ("Degraded", "degraded"),
    ("Fragile", "fragile"),
    ("Progressing", "progressing"),
    ("TokenWarning", "warning"),
    ("StorageLow", "warning"),
];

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
    let mut sections = sections(&cluster, &handle.cells().await?, &handle.moves().await?);
    if let Some(why) = &stale {
        let last = format!("last reported, and possibly outdated: {}", verdict(&cluster));
        sections[0].splice(..1, [format!("cluster {}: status is stale: {why}", cluster.name_any()), last]);
    }
    Ok(Report::new(sections.into(), is_ready))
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

fn verdict(cluster: &ChatClusterObject) -> String {
    why_not_ready(cluster).map_or_else(|| "ready".to_owned(), |why| format!("not ready: {why}"))
}

/// The sections of the output: health and problems first, then cells and moves.
fn sections(cluster: &ChatClusterObject, cells: &[ChatCellObject], moves: &[RangeMoveObject]) -> [Vec<String>; 3] {
    let why = why_not_ready(cluster);
    let mut lines = vec![format!("cluster {}: {}", cluster.name_any(), verdict(cluster))];
    for (kind, label) in SHOWN_IF_TRUE {
        if let Some(message) = true_message(cluster, kind).filter(|message| Some(*message) != why) {
            lines.push(format!("{label}: {message}"));
        }
    }
    lines.extend(keys(cluster));
    lines.extend(level(cluster));
    lines.extend(backup(cluster));
    lines.extend(capacity(cluster));
    let autoscaling = cluster.status.as_ref().and_then(|status| status.autoscaling.as_ref());
    lines.extend(autoscaling.map(|it| format!("autoscaling: desired cells: {}; {}", it.desired_cells, it.message)));
    lines.extend(condition(cluster, "GatewaysReady").map(|gateways| format!("gateways: {}", gateways.message)));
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
    lines.push(String::new());
    let table = align(&[HEADERS.map(str::to_owned)].into_iter().chain(rows).collect::<Vec<_>>());
    let active_moves = moves.iter().filter_map(|range_move| {
        let status = range_move
            .status
            .as_ref()
            .filter(|status| matches!(status.phase, Phase::Moving | Phase::Held | Phase::Blocked))?;
        Some(format!("{} to {}: {}, {}", range_move.spec.range, range_move.spec.to, status.progress, status.message))
    });
    [lines, table, active_moves.collect()]
}

/// The state of the keys, of mutual TLS and of the backend settings, unless it is normal or already shown.
fn keys(cluster: &ChatClusterObject) -> impl Iterator<Item = String> {
    let is_normal = |reason: &str| matches!(reason, "KeysLoaded" | "TlsRequired" | "BackendSupported" | "Healthy");
    [
        ("Owner", "owner"),
        ("Wiped", "wipe"),
        ("KeysInSync", "keys"),
        ("MutualTls", "mutual TLS"),
        ("BackendActive", "backend"),
        ("AttachmentsOwned", "attachments"),
        ("ColdStorageHealthy", "cold storage"),
    ]
    .into_iter()
    .filter_map(move |(kind, label)| {
        let Condition { reason, message, .. } = condition(cluster, kind)?;
        (!is_normal(reason) && why_not_ready(cluster) != Some(message.as_str())).then(|| format!("{label}: {message}"))
    })
}

/// The state of the backup if there is one, and of a restore until it is done.
fn backup(cluster: &ChatClusterObject) -> Vec<String> {
    let Some(status) = &cluster.status else { return Vec::new() };
    let backup = status.backup.as_ref().zip(condition(cluster, "BackedUp")).map(|(backup, condition)| {
        let label = if condition.status == "True" { "backup" } else { "warning: backup" };
        format!("{label} to {}: {}", backup.store, condition.message)
    });
    let restore = status.restore.iter().filter(|restore| restore.phase != "Done");
    let restore = restore
        .map(|restore| format!("restore of {}: {}: {}", restore.cells.join(", "), restore.phase, restore.message));
    backup.into_iter().chain(restore).collect()
}

fn capacity(cluster: &ChatClusterObject) -> Vec<String> {
    let Some(full) = cluster.status.as_ref().and_then(|status| status.capacity.as_ref()) else { return Vec::new() };
    let bound = format!("{} in {}", full.bound_by, full.cell);
    let summary = amount::capacity(full.used, &bound, full.cells_needed, full.full_in_days);
    [&summary].into_iter().chain(&full.message).map(|line| format!("capacity: {line}")).collect()
}

/// None until a cell is bootstrapped, and with an operator that does not report levels.
fn level(cluster: &ChatClusterObject) -> Option<String> {
    let status = cluster.status.as_ref()?;
    let pending = status.upgrade.as_ref().and_then(|upgrade| {
        let (supported, since) = (upgrade.supported_level, upgrade.supported_since.as_ref()?.0);
        Some(format!(" (all replicas have supported level {supported} since {since}; the upgrade is not finalized)"))
    });
    Some(format!("feature level: {}{}", status.level?, pending.unwrap_or_default()))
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
        let lines = sections(&unhealthy, &[], &[]).concat();
        assert_eq!(lines[..2], ["cluster demo: not ready: c0-1 is down", "progressing: wait for c0-1"]);
    }

    #[test]
    fn a_cluster_is_not_ready_until_its_spec_is_observed() {
        let mut changed = cluster(&[("Ready", "True", "all is well")]);
        changed.metadata.generation = Some(2);
        assert_eq!(sections(&changed, &[], &[])[0][0], format!("cluster demo: not ready: {NOT_OBSERVED}"));
    }

    #[test]
    fn the_level_is_shown_with_an_upgrade_that_is_not_finalized() {
        let line = |status: Value| {
            let mut cluster = cluster(&[]);
            cluster.status = Some(serde_json::from_value(status).unwrap());
            sections(&cluster, &[], &[])[0][1].clone()
        };
        assert_eq!(line(json!({ "level": 2, "upgrade": { "supportedLevel": 2 } })), "feature level: 2");
        assert_eq!(
            line(json!({ "level": 1, "upgrade": { "supportedLevel": 2, "supportedSince": "2026-01-01T00:00:00Z" } })),
            "feature level: 1 (all replicas have supported level 2 since 2026-01-01T00:00:00Z; the upgrade is not finalized)"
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
            sections(&cluster, &[], &[])[0][1..3],
            ["capacity: 91% used (disk in c1), 3 cells needed, data limit reached in 12 days", "capacity: why"]
        );
        let [current, stale] = [None, Some("no operator")].map(|why| super::json(&cluster, why).unwrap());
        assert_eq!([&current["capacity"], &current["ready"], &stale["ready"]], [&full, &json!(true), &json!(false)]);
    }

    #[test]
    fn every_cell_has_a_line_even_without_a_status() {
        let load = json!({ "messagesPerS": 12, "megabytes": 3400, "sessions": 7, "toldAt": "2026-01-01T00:00:00Z" });
        let seen = json!({ "replicas": "3/3", "leader": "c0-2", "ranges": 4, "load": load });
        let cells = [cell("c0", &Value::Null, &seen), cell("c1", &json!(true), &Value::Null)];
        let lines = sections(&cluster(&[("Ready", "True", "all is well")]), &cells, &[]).concat();
        let words = |line: &str| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>().join(" ");
        assert_eq!(lines[0], "cluster demo: ready");
        assert_eq!(words(&lines[3]), "c0 3/3 c0-2 4 12 3.4 GB 7");
        assert_eq!(words(&lines[4]), "c1 (offline) - 0 - - -");
    }
}
