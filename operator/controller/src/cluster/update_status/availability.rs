//! The health of a cluster that the operator cannot manage, so that `Available` stays current while it is `Blocked`.
//!
//! The replicas are polled if the keys and the cluster state are usable. Otherwise the readiness of their pods counts,
//! which misses a cell whose replicas run but cannot reach each other.

use std::collections::BTreeSet;

use cell_types::{CellName, ReplicaName};
use crds::status::{Reason, Status};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use kube::api::ListParams;
use kube::{Resource, ResourceExt};
use serde_json::json;

use crate::cluster::build::observe::{cell_of, pods_of};
use crate::cluster::build::{self, Plan};
use crate::cluster::context::Scope;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::dereference::listing::{list, whole};
use crate::cluster::dereference::survey;
use crate::cluster::dereference::{ClusterObjects, Guarded};
use crate::cluster::names::Names;
use crate::cluster::update_status::status::Finding;
use crate::cluster::validate;

/// What is known about the replicas.
#[derive(Default)]
pub(crate) struct Availability {
    /// At most one for each of `Available` and `Degraded`. A condition without a finding stays as it is.
    pub(crate) findings: Vec<Finding>,
    /// For `status.replicas`.
    pub(crate) replicas: Option<String>,
}

/// A plan that is good only for reporting: it follows from what the replicas answer and a spec that describes the
/// existing StatefulSets. None if no replica can be asked.
pub(crate) async fn survey(scope: Scope<'_>, existing: &ClusterObjects) -> Option<Plan> {
    let largest = existing.sets.iter().map(pods_of).max()?;
    let replicas = [1, 3, 5].into_iter().find(|size| *size >= largest)?;
    let paused = scope.cluster.0.as_ref().ok().and_then(|cluster| cluster.spec.paused);
    let spec = json!({ "cells": existing.sets.len(), "replicas": replicas, "paused": paused });
    let cluster: Guarded = serde_json::from_value(json!({ "metadata": scope.cluster.meta(), "spec": spec })).ok()?;
    let scope = Scope { cluster: &cluster, ..scope };
    let validated = validate::validate(scope, existing).ok()?;
    let statuses = survey::statuses(scope, &validated, existing).await;
    (!statuses.is_empty()).then(|| build::build(scope, validated, existing, statuses, &BTreeSet::new()))
}

/// Derives the availability from the readiness of the pods that were read.
pub(crate) fn from_objects(scope: Scope<'_>, existing: &ClusterObjects, before: &Status) -> Availability {
    let cluster_state = existing.cluster_state.as_ref().and_then(|map| ClusterState::read(Some(map)).ok());
    let has_users = |cell: &CellName| {
        cluster_state.as_ref().is_none_or(|cluster_state| {
            cluster_state.bootstrapped.contains(cell) && !cluster_state.decommissioned.contains(cell)
        })
    };
    judge(&Names(scope.name().to_owned()), &existing.sets, &existing.pods, has_users, before)
}

/// Reads the pods and derives the availability from their readiness, which needs no permission in the cluster's
/// namespace.
pub(crate) async fn read(scope: Scope<'_>, before: &Status) -> Availability {
    let (client, names) = (&scope.context.client, Names(scope.name().to_owned()));
    let ours = ListParams::default().labels(&names.selector());
    let listed = tokio::try_join!(
        list::<StatefulSet>(client, scope.namespace(), &ours, whole),
        list::<Pod>(client, scope.namespace(), &ours, |pod| pod.spec = None),
    );
    match listed {
        Ok((sets, pods)) => judge(&names, &sets, &pods, |_| true, before),
        Err(error) => {
            tracing::warn!(cluster = scope.name(), %error, "failed to list the pods; Available may be outdated");
            Availability::default()
        }
    }
}

pub(crate) fn is_ready(pod: &Pod) -> bool {
    let mut conditions = pod.status.iter().flat_map(|status| status.conditions.iter().flatten());
    conditions.any(|condition| condition.type_ == "Ready" && condition.status == "True")
}

fn judge(
    names: &Names,
    sets: &[StatefulSet],
    pods: &[Pod],
    has_users: impl Fn(&CellName) -> bool,
    before: &Status,
) -> Availability {
    let ready: BTreeSet<ReplicaName> =
        pods.iter().filter(|pod| is_ready(pod)).filter_map(|pod| names.replica(&pod.name_any())).collect();
    let (mut desired, mut missing) = (0, 0);
    let (mut available, mut degraded) = (None::<Finding>, None);
    for (cell, count) in sets.iter().filter_map(|set| Some((cell_of(set)?, pods_of(set)))).filter(|set| set.1 > 0) {
        let replicas = (0..count).map(|ordinal| ReplicaName::in_cell(&cell, ordinal));
        let down: Vec<String> = replicas.filter(|one| !ready.contains(one)).map(|one| one.to_string()).collect();
        let count = count as usize;
        (desired, missing) = (desired + count, missing + down.len());
        if !down.is_empty() {
            let message = format!("unhealthy replicas in {cell}: {}", down.join(", "));
            degraded.get_or_insert_with(|| Finding::new("Degraded", true, Reason::ReplicasDown, message));
        }
        if has_users(&cell) && available.as_ref().is_none_or(|finding| finding.holds) {
            available = Some(if 2 * down.len() < count {
                Finding::new("Available", true, Reason::Serving, "a majority of every cell's pods is ready")
            } else {
                let message = format!("{cell} has no quorum: {} of its {count} pods are not ready", down.len());
                Finding::new("Available", false, Reason::NoQuorum, message)
            });
        }
    }
    // Ready pods disprove only these reasons.
    let disproved = [Reason::ReplicasDown, Reason::NoNodeTakes, Reason::PodRefused].map(Reason::as_str);
    let has_recovered =
        before.conditions.iter().any(|old| old.type_ == "Degraded" && disproved.contains(&&*old.reason));
    let healthy = || Finding::new("Degraded", false, Reason::AllWell, "all replicas are healthy");
    Availability {
        findings: available.into_iter().chain(degraded.or_else(|| has_recovered.then(healthy))).collect(),
        replicas: (desired > 0).then(|| format!("{}/{desired}", desired - missing)),
    }
}
