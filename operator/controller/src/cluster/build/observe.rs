//! Builds the planner's observed state from the Kubernetes objects and the replicas' statuses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_types::{CellName, Incarnation, ReplicaName, ReplicaStatus};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use operator_admin_bridge::Observation;
use planner::{Observed, Process};

use crate::cluster::build::pod::CONTAINER;
use crate::cluster::build::sidecars;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::names::{CELL_LABEL, INCARNATION_LABEL, Names, PODS_MAX};

/// Kubernetes labels each pod with the revision of its template.
const REVISION_LABEL: &str = "controller-revision-hash";

/// An administrator who deletes a PVC and then its pod has done both by now. Only a pod that stays is the planner's concern.
const DELETION_GRACE: Duration = Duration::from_secs(5);

/// The current time, and how long a volume may be unreachable.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    pub(crate) now: Timestamp,
    pub(crate) replace_after: Duration,
}

pub(crate) fn observe(
    names: &Names,
    existing: &ClusterObjects,
    cluster_state: &ClusterState,
    statuses: BTreeMap<ReplicaName, ReplicaStatus>,
    timing: Timing,
) -> Observed {
    let mut observation = Observation {
        statuses,
        bootstrap_records: cluster_state.bootstrap_records.clone(),
        bootstrapped: cluster_state.bootstrapped.clone(),
        decommissioned: cluster_state.decommissioned.clone(),
        recoveries: cluster_state.recoveries.clone(),
        restore: cluster_state.restore.clone(),
        next_cell: cluster_state.next_cell,
        ..Observation::default()
    };
    let claims = existing.claims.iter().filter_map(|claim| names.replica_of_claim(claim.metadata.name.as_deref()?));
    observation.volumes.extend(claims);
    let pods: BTreeSet<&str> = existing.pods.iter().filter_map(|pod| pod.metadata.name.as_deref()).collect();
    observation.volumes_unreadable.extend(existing.claims.iter().filter_map(|claim| {
        let replica = names.replica_of_claim(claim.metadata.name.as_deref()?)?;
        // No new pod starts on a PVC that is being deleted.
        let is_abandoned = claim.metadata.deletion_timestamp.is_some() && !pods.contains(&*names.pod(&replica));
        (is_unprovisioned(claim) || is_abandoned).then_some(replica)
    }));
    let staying = existing.claims.iter().filter(|claim| claim.metadata.deletion_timestamp.is_none());
    let staying: BTreeSet<&str> = staying.filter_map(|claim| claim.metadata.name.as_deref()).collect();
    let overdue = existing.claims.iter().filter(|claim| is_deleted_for(&claim.metadata, DELETION_GRACE, timing.now));
    let overdue: BTreeSet<&str> = overdue.filter_map(|claim| claim.metadata.name.as_deref()).collect();
    // A cell stays known until nothing is left of it, even while it has no pods.
    let known = cluster_state.known.iter().cloned().chain(existing.sets.iter().filter_map(cell_of));
    observation.processes.extend(known.map(|cell| (ReplicaName::in_cell(&cell, 0), Process::Absent)));
    let sets: BTreeMap<CellName, &StatefulSet> =
        existing.sets.iter().filter_map(|set| Some((cell_of(set)?, set))).collect();
    for (cell, set) in &sets {
        for ordinal in 0..pods_of(set) {
            // Kubernetes creates the pod by itself.
            observation.processes.insert(ReplicaName::in_cell(cell, ordinal), Process::BackingOff);
        }
    }
    // Kubernetes observes new templates one by one. In the meantime, the other cells would count as healthy canaries.
    let all_up_to_date = existing.sets.iter().all(is_up_to_date);
    for pod in &existing.pods {
        let Some(replica) = pod.metadata.name.as_deref().and_then(|name| names.replica(name)) else { continue };
        let Some(cell) = replica.cell() else { continue };
        let set = sets.get(&cell);
        let is_outdated = set.is_some_and(|set| is_outdated(pod, set));
        if is_outdated && all_up_to_date {
            observation.outdated.insert(replica.clone());
        }
        // A pod that is created before Kubernetes has observed the newest template would have the old incarnation too.
        if set.is_some_and(|set| is_up_to_date(set)) {
            observation.started_as.insert(replica.clone(), started_as(pod));
        }
        if !staying.contains(&*names.claim(&replica)) {
            observation.volumes_deleting.insert(replica.clone());
        }
        if pod.metadata.deletion_timestamp.is_none() && overdue.contains(&*names.claim(&replica)) {
            observation.need_new_volumes.insert(replica.clone());
        }
        if is_lost(pod, timing) {
            observation.lost.insert(replica.clone());
        }
        observation.unschedulable.extend(unschedulable_reason(pod).map(|why| (replica.clone(), why.to_owned())));
        observation.failures.extend(
            start_error(pod).or_else(|| exit_error(pod).map(str::to_owned)).map(|error| (replica.clone(), error)),
        );
        observation.unready_sidecars.extend(sidecars::unready(pod).map(|name| (replica.clone(), name.to_owned())));
        if pod.metadata.deletion_timestamp.is_some() {
            observation.terminating.insert(replica.clone());
        }
        // A hanging pod counts as not running if a newer spec may fix it.
        let may_hang = is_outdated && has_not_started(pod) && !observation.statuses.contains_key(&replica);
        let runs = !may_hang && !does_not_run(pod, is_outdated);
        observation.processes.insert(replica, if runs { Process::Running } else { Process::BackingOff });
    }
    let mut observed = Observed::from(observation);
    for (cell, cell_state) in &mut observed.cells {
        cell_state.forgotten = cluster_state.has_forgotten(cell);
    }
    observed
}

/// Whether the PVC has no volume yet, and requests an empty one.
fn is_unprovisioned(claim: &PersistentVolumeClaim) -> bool {
    let has_source = (claim.spec.as_ref())
        .is_some_and(|spec| spec.volume_name.is_some() || spec.data_source.is_some() || spec.data_source_ref.is_some());
    !has_source && claim.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Pending"))
}

pub(crate) fn cell_of(set: &StatefulSet) -> Option<CellName> {
    set.metadata.labels.as_ref()?.get(CELL_LABEL)?.parse().ok()
}

/// Whether the StatefulSet starts its pods with the flags of a recovery.
pub(crate) fn is_recovered(set: &StatefulSet) -> bool {
    let labels = set.spec.as_ref().and_then(|spec| spec.template.metadata.as_ref()?.labels.as_ref());
    labels.is_some_and(|labels| labels.contains_key(INCARNATION_LABEL))
}

pub(crate) fn pods_of(set: &StatefulSet) -> u32 {
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or_default();
    u32::try_from(replicas).unwrap_or_default().min(PODS_MAX)
}

/// Whether Kubernetes has observed the newest template.
pub(crate) fn is_up_to_date(set: &StatefulSet) -> bool {
    set.status.as_ref().is_some_and(|status| status.observed_generation == set.metadata.generation)
}

fn is_outdated(pod: &Pod, set: &StatefulSet) -> bool {
    let Some(status) = &set.status else { return false };
    let revision = pod.metadata.labels.as_ref().and_then(|labels| labels.get(REVISION_LABEL));
    is_up_to_date(set) && pod.metadata.deletion_timestamp.is_none() && revision != status.update_revision.as_ref()
}

/// The incarnation that a pod's process was started with.
fn started_as(pod: &Pod) -> Incarnation {
    let label = pod.metadata.labels.as_ref().and_then(|labels| labels.get(INCARNATION_LABEL)?.parse().ok());
    label.map_or(Incarnation::FIRST, Incarnation::new)
}

/// The scheduler's message for an unschedulable pod: no node has room, or each already has another replica and sharing
/// is not allowed.
fn unschedulable_reason(pod: &Pod) -> Option<&str> {
    let mut conditions = pod.status.as_ref()?.conditions.iter().flatten();
    let refused = conditions.find(|condition| condition.type_ == "PodScheduled" && condition.status == "False")?;
    Some(refused.message.as_deref().unwrap_or("the scheduler gave no reason"))
}

/// Whether Kubernetes reports that the pod is unschedulable, has no image, or keeps exiting. A pod that is merely
/// unresponsive may be healthy. One that is being created may wait forever for a missing Secret, which counts only if a
/// newer spec may fix it.
fn does_not_run(pod: &Pod, is_outdated: bool) -> bool {
    let Some(status) = &pod.status else { return false };
    // Other containers may fail while the replica votes.
    let containers = status.container_statuses.iter().flatten().filter(|container| container.name == CONTAINER);
    let mut waits = containers.filter_map(|container| container.state.as_ref()?.waiting.as_ref()?.reason.as_deref());
    let is_being_created = |reason: &str| matches!(reason, "ContainerCreating" | "PodInitializing");
    unschedulable_reason(pod).is_some() || waits.any(|reason| is_outdated || !is_being_created(reason))
}

/// Whether the replica has answered no probe yet. The kubelet's report may be a second or two behind.
fn has_not_started(pod: &Pod) -> bool {
    let mut containers = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    containers.any(|container| container.name == CONTAINER && container.started == Some(false))
}

/// Why the kubelet cannot start the replica's container. The text stays the same between its attempts.
fn start_error(pod: &Pod) -> Option<String> {
    let container = pod.status.as_ref()?.container_statuses.iter().flatten().find(|one| one.name == CONTAINER)?;
    let waiting = container.state.as_ref()?.waiting.as_ref()?;
    match waiting.reason.as_deref()? {
        "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" | "InvalidImageName" => {
            Some(format!("its image {} cannot be pulled; check spec.image and the pull secrets", container.image))
        }
        "CreateContainerConfigError" => waiting.message.clone(),
        _ => None,
    }
}

/// The error at the end of the log of a process that has exited again after a restart. A killed process leaves none.
pub(crate) fn exit_error(pod: &Pod) -> Option<&str> {
    let container = pod.status.as_ref()?.container_statuses.iter().flatten().find(|one| one.name == CONTAINER)?;
    let state = container.state.as_ref().filter(|state| state.running.is_none() && container.restart_count > 0)?;
    let terminated = state.terminated.as_ref().or_else(|| container.last_state.as_ref()?.terminated.as_ref())?;
    // The prefix is lower-case for an error in the flags.
    let mut lines = terminated.message.as_deref()?.lines().rev();
    lines.find_map(|line| line.strip_prefix("Error: ").or_else(|| line.strip_prefix("error: ")))
}

/// Whether the pod has been terminating for too long without confirmation from its node. A pod that is merely
/// unschedulable keeps its volume.
fn is_lost(pod: &Pod, timing: Timing) -> bool {
    is_deleted_for(&pod.metadata, timing.replace_after, timing.now)
}

fn is_deleted_for(object: &ObjectMeta, time: Duration, now: Timestamp) -> bool {
    object.deletion_timestamp.as_ref().is_some_and(|since| {
        let seconds = now.as_second().saturating_sub(since.0.as_second());
        u64::try_from(seconds).is_ok_and(|seconds| seconds >= time.as_secs())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pod_count_of_an_overscaled_stateful_set_is_capped() {
        let pods = |replicas: i32| {
            let set = serde_json::json!({ "spec": { "replicas": replicas, "selector": {}, "template": {} } });
            pods_of(&serde_json::from_value(set).unwrap())
        };
        assert_eq!([7, i32::MAX].map(pods), [7, PODS_MAX]);
    }
}
