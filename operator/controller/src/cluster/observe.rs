//! Builds the planner's observed state from the Kubernetes objects and the replicas' statuses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use cell_admin::Status;
use cell_types::{CellName, Incarnation, ReplicaName};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::jiff::Timestamp;
use operator_adapter::Look;
use operator_plan::{Observed, Process};

use super::dereference::Found;
use super::names::{CELL_LABEL, INCARNATION_LABEL, Names, PODS_MAX};
use super::pod::CONTAINER;
use super::record::Record;
use super::sidecars;

/// Kubernetes labels each pod with the revision of its template.
const REVISION_LABEL: &str = "controller-revision-hash";

/// An administrator who deletes a PVC and then its pod has done both by now. Only a pod that stays is the planner's concern.
const DELETION_GRACE: Duration = Duration::from_secs(5);

/// The current time, and how long a volume may be unreachable.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Patience {
    pub(crate) now: Timestamp,
    pub(crate) replace_after: Duration,
}

pub(crate) fn observe(
    names: &Names,
    found: &Found,
    record: &Record,
    statuses: BTreeMap<ReplicaName, Status>,
    patience: Patience,
) -> Observed {
    let mut look = Look {
        statuses,
        founders: record.founders.clone(),
        founded: record.founded.clone(),
        ended: record.ended.clone(),
        recoveries: record.recoveries.clone(),
        restore: record.restore.clone(),
        next_cell: record.next_cell,
        ..Look::default()
    };
    let claims = found.claims.iter().filter_map(|claim| names.replica_of_claim(claim.metadata.name.as_deref()?));
    look.volumes.extend(claims);
    let pods: BTreeSet<&str> = found.pods.iter().filter_map(|pod| pod.metadata.name.as_deref()).collect();
    look.volumes_unreadable.extend(found.claims.iter().filter_map(|claim| {
        let replica = names.replica_of_claim(claim.metadata.name.as_deref()?)?;
        // No new pod starts on a PVC that is being deleted.
        let is_given_up = claim.metadata.deletion_timestamp.is_some() && !pods.contains(&*names.pod(&replica));
        (is_unmade(claim) || is_given_up).then_some(replica)
    }));
    let staying = found.claims.iter().filter(|claim| claim.metadata.deletion_timestamp.is_none());
    let staying: BTreeSet<&str> = staying.filter_map(|claim| claim.metadata.name.as_deref()).collect();
    let overdue = found.claims.iter().filter(|claim| is_deleted_for(&claim.metadata, DELETION_GRACE, patience.now));
    let overdue: BTreeSet<&str> = overdue.filter_map(|claim| claim.metadata.name.as_deref()).collect();
    // A cell stays known until nothing is left of it, even while it has no pods.
    let known = record.known.iter().cloned().chain(found.sets.iter().filter_map(cell_of));
    look.processes.extend(known.map(|cell| (ReplicaName::in_cell(&cell, 0), Process::Absent)));
    let sets: BTreeMap<CellName, &StatefulSet> =
        found.sets.iter().filter_map(|set| Some((cell_of(set)?, set))).collect();
    for (cell, set) in &sets {
        for ordinal in 0..pods_of(set) {
            // Kubernetes creates the pod by itself.
            look.processes.insert(ReplicaName::in_cell(cell, ordinal), Process::BackingOff);
        }
    }
    // Kubernetes observes new templates one by one. In the meantime, the other cells would count as healthy canaries.
    let are_all_seen = found.sets.iter().all(is_up_to_date);
    for pod in &found.pods {
        let Some(replica) = pod.metadata.name.as_deref().and_then(|name| names.replica(name)) else { continue };
        let Some(cell) = replica.cell() else { continue };
        let set = sets.get(&cell);
        let is_outdated = set.is_some_and(|set| is_outdated(pod, set));
        if is_outdated && are_all_seen {
            look.outdated.insert(replica.clone());
        }
        // A pod that is created before Kubernetes has observed the newest template would have the old incarnation too.
        if set.is_some_and(|set| is_up_to_date(set)) {
            look.started_as.insert(replica.clone(), started_as(pod));
        }
        if !staying.contains(&*names.claim(&replica)) {
            look.volumes_ending.insert(replica.clone());
        }
        if pod.metadata.deletion_timestamp.is_none() && overdue.contains(&*names.claim(&replica)) {
            look.need_new_volumes.insert(replica.clone());
        }
        if is_lost(pod, patience) {
            look.lost.insert(replica.clone());
        }
        look.unplaced.extend(unplaced(pod).map(|why| (replica.clone(), why.to_owned())));
        look.failures.extend(last_words(pod).map(|words| (replica.clone(), words.to_owned())));
        look.unready_sidecars.extend(sidecars::unready(pod).map(|name| (replica.clone(), name.to_owned())));
        if pod.metadata.deletion_timestamp.is_some() {
            look.ending.insert(replica.clone());
        }
        // A hanging pod counts as not running if a newer spec may fix it.
        let may_hang = is_outdated && has_not_started(pod) && !look.statuses.contains_key(&replica);
        let runs = !may_hang && !does_not_run(pod, is_outdated);
        look.processes.insert(replica, if runs { Process::Running } else { Process::BackingOff });
    }
    let mut observed = Observed::from(look);
    for (cell, seen) in &mut observed.cells {
        seen.forgotten = record.has_forgotten(cell);
    }
    observed
}

/// Whether the PVC has no volume yet, and requests an empty one.
fn is_unmade(claim: &PersistentVolumeClaim) -> bool {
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
    let told = pod.metadata.labels.as_ref().and_then(|labels| labels.get(INCARNATION_LABEL)?.parse().ok());
    told.map_or(Incarnation::FIRST, Incarnation::new)
}

/// The scheduler's message for an unschedulable pod: no node has room, or each already has another replica and sharing
/// is not allowed.
fn unplaced(pod: &Pod) -> Option<&str> {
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
    let is_being_made = |reason: &str| matches!(reason, "ContainerCreating" | "PodInitializing");
    unplaced(pod).is_some() || waits.any(|reason| is_outdated || !is_being_made(reason))
}

/// Whether the replica has answered no probe yet. The kubelet's report may be a second or two behind.
fn has_not_started(pod: &Pod) -> bool {
    let mut containers = pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten());
    containers.any(|container| container.name == CONTAINER && container.started == Some(false))
}

/// The error at the end of the log of a process that has exited again after a restart. A killed process leaves none.
pub(crate) fn last_words(pod: &Pod) -> Option<&str> {
    let container = pod.status.as_ref()?.container_statuses.iter().flatten().find(|one| one.name == CONTAINER)?;
    let state = container.state.as_ref().filter(|state| state.running.is_none() && container.restart_count > 0)?;
    let ended = state.terminated.as_ref().or_else(|| container.last_state.as_ref()?.terminated.as_ref())?;
    // The prefix is lower-case for an error in the flags.
    let mut lines = ended.message.as_deref()?.lines().rev();
    lines.find_map(|line| line.strip_prefix("Error: ").or_else(|| line.strip_prefix("error: ")))
}

/// Whether the pod has been terminating for too long without confirmation from its node. A pod that is merely
/// unschedulable keeps its volume.
fn is_lost(pod: &Pod, patience: Patience) -> bool {
    is_deleted_for(&pod.metadata, patience.replace_after, patience.now)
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
    fn a_set_that_somebody_has_scaled_beyond_reason_is_not_taken_at_its_word() {
        let pods = |replicas: i32| {
            let set = serde_json::json!({ "spec": { "replicas": replicas, "selector": {}, "template": {} } });
            pods_of(&serde_json::from_value(set).unwrap())
        };
        assert_eq!([7, i32::MAX].map(pods), [7, PODS_MAX]);
    }
}
