//! Computes the status of a `ChatCluster`. Pure; `update_status.rs` writes it.

use std::collections::BTreeSet;

use cell_types::CellName;
use crds::status::{Member, Reason, Status};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::Resource;
use planner::{ConditionKind, Desired, Health, Observed, Policy, Process, assess, cells};

use crate::cluster::apply::{Applied, Outcome};
use crate::cluster::build::Plan;
use crate::cluster::build::{hibernation, mutual_tls, observe, sidecars};
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::update_status::{availability, backup_status, fragile};
use crate::cluster::validate::Paused;

/// An object could hold ten times as many members, but all of it is written whenever one of them changes.
const MEMBERS_MAX: usize = 1_000;

/// A condition without its transition time and generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) kind: &'static str,
    pub(crate) holds: bool,
    pub(crate) reason: Reason,
    pub(crate) message: String,
}

impl Finding {
    pub(crate) fn new(kind: &'static str, holds: bool, reason: Reason, message: impl Into<String>) -> Self {
        Self { kind, holds, reason, message: message.into() }
    }

    fn from_planner(kind: &'static str, condition: &planner::Condition) -> Self {
        let reason = Reason::parse(condition.reason);
        debug_assert!(reason.is_some(), "{} is not in the list of reasons", condition.reason);
        Self::new(kind, condition.holds, reason.unwrap_or(Reason::Unknown), condition.message.as_str())
    }

    pub(crate) fn into_condition(self, before: &Status, generation: Option<i64>, now: Timestamp) -> Condition {
        let Self { kind, holds, reason, message } = self;
        let status = if holds { "True" } else { "False" };
        let last = before.conditions.iter().find(|condition| condition.type_ == kind);
        let unchanged = last.filter(|last| last.status == status);
        // The load of the busiest cell changes all the time, and is not worth a write.
        let message = match unchanged.filter(|last| kind == "Balanced" && last.reason == reason.as_str()) {
            Some(last) => last.message.clone(),
            None => message,
        };
        Condition {
            type_: kind.to_owned(),
            status: status.to_owned(),
            reason: reason.as_str().to_owned(),
            message,
            observed_generation: generation,
            last_transition_time: unchanged.map_or(Time(now), |last| last.last_transition_time.clone()),
        }
    }
}

/// The status after the plan was applied with this outcome.
pub(crate) fn status(scope: Scope<'_>, plan: &Plan, existing: &ClusterObjects, outcome: &Outcome) -> Status {
    let (desired, observed, before) = (&plan.spec.desired, &plan.observed, scope.status());
    // A generation counts as observed when all of its changes are applied, and Kubernetes has seen them.
    let is_done = outcome.applied == Applied::Nothing && outcome.refused.is_none();
    let is_observed = is_done && existing.sets.iter().all(observe::is_up_to_date);
    let generation = if is_observed { scope.cluster.meta().generation } else { before.observed_generation };

    let wanted: BTreeSet<CellName> = cells(desired, observed).into_iter().collect();
    let live = observed.cells.iter().filter(|(_, cell_state)| !cell_state.decommission_confirmed);
    let mut members: Vec<Member> = live.map(|(name, cell_state)| member(name, cell_state)).collect();
    let bootstrapped = observed
        .cells
        .iter()
        .filter(|(_, cell_state)| cell_state.bootstrap_confirmed && !cell_state.decommission_confirmed)
        .count();
    let serving: i32 = members.iter().map(|member| member.serving).sum();
    let not_ready = |reason: Reason, message: &str| Finding::new("Ready", false, reason, message);
    let pending = if members.len() != wanted.len() || bootstrapped != wanted.len() {
        Some(not_ready(Reason::CellsChanging, "cells are being added or removed to match the spec"))
    } else {
        let message = "replicas are restarting or about to restart; all users are being served";
        has_pending_restarts(desired, observed).then(|| not_ready(Reason::Restarting, message))
    };
    members.truncate(MEMBERS_MAX);

    let health = assess(desired, observed);
    let mut findings = of_health(&health, pending);
    sidecars::report(&plan.spec.names, &existing.pods, plan.now, &mut findings);
    if let Some(refusal) = &outcome.pod_refusal {
        refusal.report(plan, &mut findings);
    }
    add_outcome(&mut findings, plan.spec.paused, outcome);
    if let Some(why) = existing.unreadable_routes.message() {
        flip(&mut findings, Finding::new("Ready", false, Reason::RouteUnavailable, why));
        flip(&mut findings, Finding::new("Blocked", true, Reason::RouteUnavailable, why));
    }
    findings.extend(fragile::judge(&plan.spec, &existing.pods, &before));
    findings.extend(warnings(&health));

    plan.keys.report(&mut findings);
    plan.gateways.add_to(&mut findings);
    // The operator reaches replicas directly, and can see them serve before the kubelet's probe does.
    if !existing.pods.iter().any(availability::is_ready) {
        let message = "the replicas serve, but Kubernetes has marked no pod ready, so the Service has no endpoints";
        flip(&mut findings, not_ready(Reason::NoReadyPod, message));
    }
    findings.extend(plan.tls.finding.clone());
    hibernation::report(plan, &before, &mut findings);
    let mut status = Status {
        observed_generation: generation,
        operator_term: before.operator_term,
        cells: i32::try_from(bootstrapped).ok(),
        replicas: Some(format!("{serving}/{}", desired.cells() * desired.replicas.get())),
        conditions: findings.into_iter().map(|finding| finding.into_condition(&before, generation, plan.now)).collect(),
        members,
        gateways: plan.gateways.members.clone(),
        selector: before.selector.clone(),
        autoscaling: plan.autoscaling.status.clone(),
        capacity: before.capacity.clone(),
        rebalance: plan.rebalance.clone(),
        level: plan.levels.level,
        upgrade: plan.levels.upgrade.clone(),
        backup: backup_status::of_cluster(desired, observed, plan.now),
        cold: backup_status::of_cold(desired, observed, before.cold.as_ref()),
        restore: backup_status::of_restore(observed),
        mutual_tls: plan.tls.status.clone(),
        heartbeat: before.heartbeat.clone(),
    };
    if plan.hibernation.is_stopped() {
        backup_status::keep(&before, &mut status);
    } else {
        backup_status::throttle(&before, &mut status);
    }
    mutual_tls::omit_if_pruned(&before, &mut status);
    // An older CRD prunes the field, so its absence alone is no reason to write the status.
    if before.capacity.is_some() || status != before || crate::cluster::update_status::is_heartbeat_due(scope) {
        let current = planner::capacity::assess(desired, observed, desired.capacity_target());
        status.capacity = crds::status::next_capacity(before.capacity.as_ref(), current, plan.now);
    }
    status
}

/// The condition `Available` alone.
pub(crate) fn available(plan: &Plan) -> Option<Finding> {
    let health = assess(&plan.spec.desired, &plan.observed);
    let ready = health.conditions.iter().find(|condition| condition.kind == ConditionKind::Ready)?;
    Some(Finding::from_planner("Available", ready))
}

/// The planner's `Ready` means that all users are served. A `ChatCluster` is ready only if no change is `pending` too.
fn of_health(health: &Health, pending: Option<Finding>) -> Vec<Finding> {
    let of = |name: &'static str, kind: ConditionKind| {
        let condition = health.conditions.iter().find(|condition| condition.kind == kind)?;
        Some(Finding::from_planner(name, condition))
    };
    let available = of("Available", ConditionKind::Ready);
    let (degraded, blocked) = (of("Degraded", ConditionKind::Degraded), of("Blocked", ConditionKind::Blocked));
    let unavailable = available.as_ref().filter(|available| !available.holds);
    let unhealthy = blocked.iter().chain(&degraded).find(|bad| bad.holds);
    let ready = match unavailable.or(unhealthy) {
        Some(cause) => Finding::new("Ready", false, cause.reason, cause.message.as_str()),
        None => pending.unwrap_or_else(|| {
            let message = "the cluster matches its spec, and all users are being served";
            Finding::new("Ready", true, Reason::AsWished, message)
        }),
    };
    let (progressing, balanced) =
        (of("Progressing", ConditionKind::Progressing), of("Balanced", ConditionKind::Balanced));
    [Some(ready), available, progressing, degraded, balanced, blocked].into_iter().flatten().collect()
}

/// The planner's conditions that the summary conditions do not cover.
fn warnings(health: &Health) -> impl Iterator<Item = Finding> {
    health.conditions.iter().filter_map(|condition| match condition.kind {
        ConditionKind::TokenWarning => Some(Finding::from_planner("TokenWarning", condition)),
        ConditionKind::StorageLow => Some(Finding::from_planner("StorageLow", condition)),
        ConditionKind::BackedUp => Some(Finding::from_planner("BackedUp", condition)),
        ConditionKind::BackendActive => Some(Finding::from_planner("BackendActive", condition)),
        ConditionKind::ColdStorageHealthy => Some(Finding::from_planner("ColdStorageHealthy", condition)),
        ConditionKind::Owner => Some(Finding::from_planner("Owner", condition)),
        ConditionKind::Wiped => Some(Finding::from_planner("Wiped", condition)),
        ConditionKind::AttachmentsOwned => Some(Finding::from_planner("AttachmentsOwned", condition)),
        _ => None,
    })
}

/// Adds what the planner cannot know: whether its actions were applied.
fn add_outcome(findings: &mut Vec<Finding>, paused: Paused, outcome: &Outcome) {
    if let Some(why) = &outcome.expansion_failure {
        flip(findings, Finding::new("Ready", false, Reason::VolumesFixed, why.as_str()));
        flip(findings, Finding::new("Blocked", true, Reason::VolumesFixed, why.as_str()));
    }
    if let Some(why) = &outcome.unreadable_store {
        flip(findings, Finding::new("Blocked", true, Reason::RestoreFailed, why.as_str()));
    }
    if let Some(error) = outcome.refused.as_ref().filter(|error| is_forbidden(error)) {
        flip(findings, Finding::new("Ready", false, Reason::Failing, failing(error)));
    }
    // A conflict is not a failure: the next reconciliation reads a newer state.
    let failed =
        outcome.refused.as_ref().filter(|error| !matches!(error, kube::Error::Api(status) if status.is_conflict()));
    let (holds, reason, message) = match (paused, failed, &outcome.pending_eviction) {
        (Paused::Yes, ..) => (false, Reason::Paused, "spec.paused is true: reconciliation is suspended".to_owned()),
        (Paused::No, Some(error), _) => (true, Reason::Failing, failing(error)),
        (Paused::No, None, Some(pod)) => {
            let why =
                "another replica of its cell is unavailable, and the PodDisruptionBudget allows only one disruption";
            (true, Reason::WaitsForBudget, format!("{pod} is waiting to restart: {why}"))
        }
        (Paused::No, None, None) => return,
    };
    findings.retain(|finding| finding.kind != "Progressing");
    findings.push(Finding::new("Progressing", holds, reason, message));
}

/// Replaces the finding of the same kind only if it says the opposite, so an earlier cause keeps precedence.
pub(in crate::cluster) fn flip(findings: &mut [Finding], new: Finding) {
    if let Some(old) = findings.iter_mut().find(|old| old.kind == new.kind && old.holds != new.holds) {
        *old = new;
    }
}

/// Whether restarts are pending. `Ready` waits for the end of a rolling update, unless that needs an administrator or a
/// maintenance window.
fn has_pending_restarts(desired: &Desired, observed: &Observed) -> bool {
    let mut slots = observed
        .cells
        .values()
        .filter(|cell_state| !cell_state.decommission_confirmed)
        .flat_map(|cell_state| &cell_state.slots);
    slots.any(|(replica, slot)| {
        let is_leaving = replica.ordinal() >= Some(desired.replicas.get()) && slot.process != Process::Absent;
        is_leaving || slot.terminating || (slot.outdated && desired.updates == Policy::Automatic)
    })
}

/// Whether a quota, an RBAC rule, a webhook or a validation rule refused the request. Other errors are transient.
pub(in crate::cluster) fn is_forbidden(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(refusal) if matches!(refusal.code, 400 | 403 | 422))
}

pub(in crate::cluster) fn failing(error: &kube::Error) -> String {
    format!("failed to apply a change, retrying: {}", error_message(error))
}

/// The API server's own message, to which kube would add every field of the response.
pub(in crate::cluster) fn error_message(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(refusal) => refusal.message.clone(),
        other => other.to_string(),
    }
}

fn member(name: &CellName, cell_state: &planner::ObservedCell) -> Member {
    let leader = cell_state.leader();
    let serving = cell_state.statuses().filter(|(_, status)| status.serving).count();
    Member {
        name: name.to_string(),
        leader: leader.map(|(replica, _)| replica.to_string()),
        serving: i32::try_from(serving).unwrap_or(i32::MAX),
        ranges: leader.map_or(0, |(_, status)| i32::try_from(status.ranges.len()).unwrap_or(i32::MAX)),
        backup: backup_status::of_cell(cell_state),
    }
}
