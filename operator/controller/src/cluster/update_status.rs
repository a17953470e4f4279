//! The last step: writes the status of the `ChatCluster`, its `RangeMove`s and its `ChatCell`s. A status is written
//! only over the version that was read, and only if it has changed or its heartbeat is due.

pub(super) mod availability;
pub(super) mod backup_status;
pub(super) mod chat_cells;
pub(super) mod disruptions;
pub(super) mod events;
pub(super) mod fragile;
pub(super) mod notes;
pub(super) mod status;

use crds::status::{HEARTBEAT_PERIOD_S, Heartbeat, Reason, Status};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams};
use kube::{Api, Resource};
use serde_json::{Value, json};

use crate::cluster::apply::Outcome;
use crate::cluster::apply::pod_metadata;
use crate::cluster::build::Plan;
use crate::cluster::build::objects::to_json;
use crate::cluster::build::range_moves;
use crate::cluster::context::Scope;
use crate::cluster::dereference::{ClusterObjects, Guarded};
use crate::cluster::names::Names;
use crate::cluster::update_status::availability::Availability;
use crate::cluster::update_status::disruptions::Disruption;
use crate::cluster::update_status::status::{Finding, failing, is_forbidden, status};

/// Writes the `ChatCluster`'s status, and an event for each condition that has changed and each phase of a restore.
pub(crate) async fn of_cluster(
    scope: Scope<'_>,
    plan: &Plan,
    existing: &ClusterObjects,
    outcome: &Outcome,
) -> kube::Result<()> {
    let (before, after) = (scope.status(), status(scope, plan, existing, outcome));
    let disruption = disruptions::track(scope, plan);
    write(scope, &before, &after).await?;
    events::conditions_changed(scope, &before, &after, disruption).await;
    events::restore_changed(scope, &before, &after).await;
    crate::cluster::build::autoscaling::announce(scope, &plan.autoscaling).await;
    Ok(())
}

/// Writes the status of the `RangeMove`s and `ChatCell`s. `existing` then has the `ChatCell`s as they were written.
pub(crate) async fn of_children(scope: Scope<'_>, plan: &Plan, existing: &mut ClusterObjects) -> kube::Result<()> {
    range_moves::update_status(scope, &existing.range_moves, &plan.range_moves).await?;
    chat_cells::update_status(scope, plan, existing).await
}

/// For a plan without work: whether the `ChatCluster` and its `RangeMove`s already have the status that follows from it.
pub(crate) fn is_current(scope: Scope<'_>, plan: &Plan, existing: &ClusterObjects) -> bool {
    let before = scope.status();
    before == status(scope, plan, existing, &Outcome::default())
        && !events::are_due(scope, &before, disruptions::track(scope, plan))
        && existing
            .range_moves
            .iter()
            .zip(&plan.range_moves)
            .all(|(object, status)| object.status.as_ref() == Some(status))
}

/// Reports that the operator cannot manage the cluster. The cells continue, and their pods show whether they serve.
pub(crate) async fn halted(scope: Scope<'_>, reason: Reason, why: String) -> kube::Result<()> {
    let before = status_before(scope).await?;
    let availability = Box::pin(availability::read(scope, &before)).await;
    report_halt(scope, &before, reason, &why, availability).await
}

/// The same for a cluster whose objects were read. If its replicas can be asked, they also decide the leader labels.
pub(crate) async fn halted_with(
    scope: Scope<'_>,
    existing: &ClusterObjects,
    reason: Reason,
    why: String,
) -> kube::Result<()> {
    let before = status_before(scope).await?;
    let mut availability = availability::from_objects(scope, existing, &before);
    if let Some(plan) = Box::pin(availability::survey(scope, existing)).await {
        availability.findings.retain(|finding| finding.kind != "Available");
        availability.findings.extend(status::available(&plan));
        if (scope.context.may_act)() {
            pod_metadata::apply(scope, &pod_metadata::patches(scope, &plan, existing)).await;
        }
    }
    report_halt(scope, &before, reason, &why, availability).await
}

/// The rest of the status stays as it was.
async fn report_halt(
    scope: Scope<'_>,
    before: &Status,
    reason: Reason,
    why: &str,
    Availability { findings, replicas }: Availability,
) -> kube::Result<()> {
    debug_assert!(reason.is_halting(), "the plugin would wait for ever at {reason:?}");
    let (generation, now) = (scope.cluster.meta().generation, scope.now());
    let halt = [("Ready", false), ("Blocked", true)].map(|(kind, holds)| Finding::new(kind, holds, reason, why));
    let mut conditions: Vec<Condition> =
        halt.into_iter().chain(findings).map(|finding| finding.into_condition(before, generation, now)).collect();
    let kept = before.conditions.iter().filter(|old| conditions.iter().all(|new| new.type_ != old.type_));
    conditions.extend(kept.cloned().collect::<Vec<_>>());
    let replicas = replicas.or_else(|| before.replicas.clone());
    let after = Status { conditions, observed_generation: generation, replicas, ..before.clone() };
    if *before != after || is_heartbeat_due(scope) {
        let fields =
            json!({ "conditions": after.conditions, "observedGeneration": generation, "replicas": after.replicas });
        patch(scope, fields, before.operator_term).await?;
    }
    events::conditions_changed(scope, before, &after, Disruption::Unplanned).await;
    Ok(())
}

/// For a status that is current: writes only the heartbeat, if it is due, and returns the cluster as written.
pub(crate) async fn renew_heartbeat(scope: Scope<'_>) -> kube::Result<Option<Guarded>> {
    if !is_heartbeat_due(scope) {
        return Ok(None);
    }
    patch(scope, json!({}), scope.status().operator_term).await.map(Some)
}

/// Uses this process's notes, because an older CRD drops the heartbeat from the status.
pub(crate) fn is_heartbeat_due(scope: Scope<'_>) -> bool {
    let last = scope.notes(|notes| notes.heartbeat_at);
    last.is_none_or(|last| scope.now().duration_since(last).as_secs().abs() >= HEARTBEAT_PERIOD_S)
}

/// Passes on the result of a write that everything else depends on, and reports it if the write was forbidden.
pub(crate) async fn report_if_forbidden<T>(scope: Scope<'_>, written: kube::Result<T>) -> kube::Result<T> {
    if let Some(error) = written.as_ref().err().filter(|error| is_forbidden(error)) {
        halted(scope, Reason::Failing, failing(error)).await?;
    }
    written
}

/// The status, even of an object whose spec cannot be parsed; an empty one if the status cannot be parsed either.
async fn status_before(scope: Scope<'_>) -> kube::Result<Status> {
    if scope.cluster.0.is_ok() {
        return Ok(scope.status());
    }
    let kind = ApiResource::erase::<crds::ChatClusterObject>(&());
    let api: Api<DynamicObject> = Api::namespaced_with(scope.context.client.clone(), scope.namespace(), &kind);
    let mut object = api.get(scope.name()).await?;
    Ok(serde_json::from_value(object.data["status"].take()).unwrap_or_default())
}

/// The API server rejects this if the object has changed since it was read.
pub(crate) async fn write(scope: Scope<'_>, before: &Status, status: &Status) -> kube::Result<()> {
    if before == status && !is_heartbeat_due(scope) {
        return Ok(());
    }
    let mut fields = to_json(status);
    // A merge patch keeps the keys of a map unless they are null.
    if let Some(until) = fields.pointer_mut("/restore/restoredUntil").and_then(Value::as_object_mut) {
        for cell in before.restore.iter().flat_map(|restore| restore.restored_until.keys()) {
            until.entry(cell.as_str()).or_insert(Value::Null);
        }
    }
    patch(scope, fields, status.operator_term).await.map(drop)
}

/// Every write renews the heartbeat and sets the selector. An older CRD drops both, so their absence is no reason to write.
async fn patch(scope: Scope<'_>, mut status: Value, operator_term: Option<i64>) -> kube::Result<Guarded> {
    let now = scope.now();
    status["heartbeat"] = to_json(&Heartbeat { time: Time(now), lease: scope.context.lease.clone(), operator_term });
    status["selector"] = Value::from(Names(scope.name().to_owned()).scale_selector());
    let patch = json!({ "metadata": { "resourceVersion": scope.cluster.meta().resource_version }, "status": status });
    let api: Api<Guarded> = scope.api();
    let written = api.patch_status(scope.name(), &PatchParams::default(), &Patch::Merge(patch)).await?;
    scope.notes(|notes| notes.heartbeat_at = Some(now));
    Ok(written)
}
