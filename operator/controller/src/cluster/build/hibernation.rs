//! `spec.hibernate`: when the pods may stop, and what the status says meanwhile. Pure.
//!
//! A hibernated cluster is one whose StatefulSets have no replicas; nothing else is stored. Waking up needs no code of its
//! own, because the planner starts every replica that has a volume.

use cell_types::{MovePhase, ReplicaName};
use crds::pods::WhenDeleted;
use crds::range_move::{self, RangeMoveObject};
use crds::status::{Reason, Status};
use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, OwnerReference};
use k8s_openapi::jiff::SignedDuration;
use kube::ResourceExt;
use planner::restore::Phase;
use planner::{Action, Observed, ObservedCell, Verb};
use serde_json::json;

use crate::cluster::apply::orders::Task;
use crate::cluster::build::Plan;
use crate::cluster::build::claim_annotations::ClaimPatch;
use crate::cluster::build::observe::{cell_of, pods_of};
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::update_status::status::Finding;
use crate::cluster::validate::{Paused, ValidatedSpec};

/// The type of the condition. Only clusters that have used `spec.hibernate` have it.
const CONDITION: &str = "Hibernated";

/// A cluster that is not healthy this long after waking up reports the real cause. Attaching a volume can take minutes.
const WAKING_MAX: SignedDuration = SignedDuration::from_mins(5);

const ASLEEP: &str = "the cluster is hibernated: set spec.hibernate to false first";

/// A cluster's progress into hibernation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum State {
    Off,
    /// The cluster is managed as usual until the work that the text names has finished.
    Pending(String),
    Stopping,
    Stopped,
}

impl State {
    /// Whether the pods are stopping or gone.
    pub(crate) fn is_stopped(&self) -> bool {
        matches!(self, Self::Stopping | Self::Stopped)
    }
}

pub(crate) fn is_requested(scope: Scope<'_>) -> bool {
    scope.cluster.0.as_ref().is_ok_and(|cluster| cluster.spec.hibernate == Some(true))
}

/// What the operator would do if the cluster stayed awake.
#[derive(Clone, Copy)]
pub(crate) struct Work<'a> {
    pub(crate) actions: &'a [Action],
    /// The status of each of [`ClusterObjects::range_moves`].
    pub(crate) range_moves: &'a [range_move::Status],
}

/// The state of a cluster whose hibernation is requested.
pub(crate) fn decide(
    spec: &ValidatedSpec,
    existing: &ClusterObjects,
    observed: &Observed,
    work: Work<'_>,
    before: &Status,
) -> State {
    let has_pods = existing.sets.iter().any(|set| pods_of(set) > 0)
        || existing.pods.iter().any(|pod| spec.names.process(pod).is_some());
    if has_pods && spec.paused == Paused::Yes {
        return State::Pending("spec.paused to be set to false".to_owned());
    }
    // Once one cell is stopped, a move or a rebuild may be unable to finish. Both continue after a restart.
    let mut emptied = existing.sets.iter().filter(|set| pods_of(set) == 0).filter_map(cell_of);
    let is_stopping = emptied.any(|cell| observed.cells.get(&cell).is_some_and(ObservedCell::is_live));
    let was_pending = reason(before) == Some(Reason::HibernationPending);
    let unfinished = || {
        live_cells(observed)
            .find_map(|cell_state| rebuild(cell_state, was_pending))
            .or_else(|| moves(existing, observed, work))
    };
    let obstacle = last_copy(observed).or_else(|| restore(observed));
    match obstacle.or_else(|| (!is_stopping).then(unfinished).flatten()) {
        Some(what) => State::Pending(what),
        None if has_pods => State::Stopping,
        None => State::Stopped,
    }
}

fn live_cells(observed: &Observed) -> impl Iterator<Item = &ObservedCell> {
    observed.cells.values().filter(|cell_state| cell_state.is_live())
}

/// A volume that would be deleted the moment that its pod stops.
fn last_copy(observed: &Observed) -> Option<String> {
    let replica = live_cells(observed)
        .find_map(|cell_state| cell_state.deleting_volumes().find(|one| !cell_state.slots[*one].terminating))?;
    Some(format!("{replica} to be replaced, because its volume is being deleted"))
}

fn restore(observed: &Observed) -> Option<String> {
    let restore = observed.open_restore().filter(|restore| restore.phase != Phase::Failed)?;
    Some(format!("the restore, which is in phase {}", restore.phase))
}

/// A replacement that hibernation has been waiting for gets its data before the pods stop, unless it cannot start.
fn rebuild(cell_state: &ObservedCell, was_pending: bool) -> Option<String> {
    let (_, leader) = cell_state.serving_leader()?;
    let is_returning = |voter: &&ReplicaName| {
        cell_state.slots.get(*voter).is_some_and(|slot| {
            let can_start = !slot.lost && slot.unschedulable.is_none() && slot.failure.is_none();
            was_pending && can_start && slot.status.as_ref().is_none_or(|status| !status.serving)
        })
    };
    let replica = cell_state.deleting_volumes().chain(leader.voters.iter().filter(is_returning)).next()?;
    Some(format!("{replica} to catch up with its cell"))
}

/// Only moves that can finish count. Deleting the source's old copy continues after a restart.
fn moves(existing: &ClusterObjects, observed: &Observed, work: Work<'_>) -> Option<String> {
    let all_serve = live_cells(observed).all(|cell_state| cell_state.serving_leader().is_some());
    let mut range_moves = existing.range_moves.iter().zip(work.range_moves);
    if let Some((object, _)) = range_moves.find(|(_, status)| all_serve && status.phase == range_move::Phase::Moving) {
        return Some(format!("the RangeMove {}", object.name_any()));
    }
    let mut in_flight =
        live_cells(observed).filter_map(ObservedCell::serving_leader).flat_map(|(_, source)| &source.moves);
    let is_moving = in_flight.any(|one| one.phase != MovePhase::CleaningUp && observed.serves(&one.to));
    let is_starting = work.actions.iter().any(|action| matches!(action.verb, Verb::Move { .. } | Verb::Split { .. }));
    (is_moving || is_starting).then(|| "range moves".to_owned())
}

/// A `RangeMove` keeps its status while no cell can report on it.
pub(crate) fn hold_moves(range_moves: &[RangeMoveObject], statuses: &mut [range_move::Status]) {
    for (object, status) in range_moves.iter().zip(statuses) {
        if status.phase == range_move::Phase::Moving {
            let before = object.status.clone().unwrap_or_default();
            *status = range_move::Status { phase: status.phase, message: ASLEEP.to_owned(), ..before };
        }
    }
}

/// A request for a restore is refused and not kept: while the cluster wakes up, a healthy cell seems to be lost.
pub(crate) fn refuse_restores(task: Task) -> Option<Task> {
    match task {
        Task::Check { cell, .. } => Some(Task::Check { cell, order: Err(ASLEEP.to_owned()) }),
        Task::Confirm { .. } | Task::Remove { .. } => Some(task),
        Task::ListStore(_) | Task::Retry(_) => None,
    }
}

/// Applies `storage.whenDeleted` to the PVCs. Kubernetes does that only for PVCs that have a pod, so a change to `Retain`
/// would otherwise not keep them.
pub(crate) fn owner_patches(spec: &ValidatedSpec, existing: &ClusterObjects) -> Vec<ClaimPatch> {
    let patch = |claim: &PersistentVolumeClaim| {
        let name = spec.names.cell(&spec.names.replica_of_claim(&claim.name_any())?.cell()?);
        let uid = existing.sets.iter().find(|set| set.name_any() == name)?.uid()?;
        let is_set = |owner: &OwnerReference| owner.uid == uid;
        let is_deleted_too = spec.when_deleted == WhenDeleted::Delete;
        if claim.owner_references().iter().any(is_set) == is_deleted_too {
            return None;
        }
        let mut owners = claim.owner_references().to_vec();
        owners.retain(|owner| !is_set(owner));
        if is_deleted_too {
            let (api_version, kind) = ("apps/v1".to_owned(), "StatefulSet".to_owned());
            owners.push(OwnerReference { api_version, kind, name, uid, ..OwnerReference::default() });
        }
        let metadata = json!({ "resourceVersion": claim.resource_version(), "ownerReferences": owners });
        Some(ClaimPatch { name: claim.name_any(), patch: json!({ "metadata": metadata }) })
    };
    existing.claims.iter().filter_map(patch).collect()
}

/// Adds the condition `Hibernated`, and corrects the findings that take a stopped cluster for a broken one.
pub(crate) fn report(plan: &Plan, before: &Status, findings: &mut Vec<Finding>) {
    let (reason, message) = match &plan.hibernation {
        State::Off if condition(before, CONDITION).is_none() => return,
        State::Off if is_waking(plan, before, findings) => (Reason::WakingUp, "the replicas are starting".to_owned()),
        State::Off => (Reason::Awake, "the cluster is not hibernated".to_owned()),
        State::Pending(what) => (Reason::HibernationPending, format!("hibernation is waiting for {what}")),
        State::Stopping => (Reason::Hibernating, "spec.hibernate is true: the pods are stopping".to_owned()),
        State::Stopped => (Reason::Hibernated, "spec.hibernate is true: all pods are stopped".to_owned()),
    };
    let is_stopped = plan.hibernation.is_stopped();
    findings.retain(|finding| !(is_stopped && finding.kind == "Fragile"));
    for finding in findings.iter_mut() {
        let is_explained = match finding.kind {
            _ if reason == Reason::WakingUp => is_starting(finding),
            "Progressing" => {
                plan.hibernation != State::Off && !matches!(finding.reason, Reason::Failing | Reason::Paused)
            }
            "Ready" | "Available" | "TokenWarning" | "StorageLow" | "GatewaysReady" => is_stopped,
            "Degraded" => is_stopped && finding.reason != Reason::VolumeDeleting,
            "BackedUp" => is_stopped && finding.reason != Reason::Off,
            _ => false,
        };
        if is_explained {
            let holds = match finding.kind {
                "Progressing" => reason != Reason::Hibernated,
                "BackedUp" => condition(before, "BackedUp").is_some_and(|last| last.status == "True"),
                _ => false,
            };
            *finding = Finding::new(finding.kind, holds, reason, message.as_str());
        }
    }
    if let Some(replica) = without_volume(plan).filter(|_| reason == Reason::Hibernated) {
        let why = format!("{replica} has no volume. When the cluster wakes up, it can only be rebuilt from its peers");
        let degraded = findings.iter_mut().filter(|finding| finding.kind == "Degraded");
        degraded.for_each(|finding| *finding = Finding::new("Degraded", true, Reason::VolumeMissing, why.as_str()));
    }
    findings.push(Finding::new(CONDITION, reason == Reason::Hibernated, reason, message));
}

fn is_waking(plan: &Plan, before: &Status, findings: &[Finding]) -> bool {
    let is_recent = |last: &Condition| plan.now.duration_since(last.last_transition_time.0) < WAKING_MAX;
    let has_just_woken = match reason(before) {
        Some(Reason::Hibernated | Reason::Hibernating) => true,
        Some(Reason::WakingUp) => condition(before, CONDITION).is_some_and(is_recent),
        _ => false,
    };
    let is_blocked = findings.iter().any(|finding| finding.kind == "Blocked" && finding.holds);
    has_just_woken && !is_blocked && findings.iter().any(is_starting)
}

/// Whether a healthy cluster may report this while its replicas start.
fn is_starting(finding: &Finding) -> bool {
    let of_cells = [
        Reason::NoLeader,
        Reason::NotAnswering,
        Reason::NotServing,
        Reason::NoQuorum,
        Reason::NoOwner,
        Reason::ReplicasDown,
    ];
    // The store `cells` is on replicas that are starting too.
    let of_backups = [Reason::Lagging, Reason::NoBase, Reason::NoOtherCell, Reason::StoreUnreachable];
    of_cells.contains(&finding.reason) || of_backups.contains(&finding.reason)
}

/// Without a pod, nothing delays the deletion of a PVC.
fn without_volume(plan: &Plan) -> Option<ReplicaName> {
    let replicas = plan.spec.desired.replicas.get();
    plan.observed.cells.iter().filter(|(_, cell_state)| cell_state.is_live()).find_map(|(cell, cell_state)| {
        let mut wanted = (0..replicas).map(|ordinal| ReplicaName::in_cell(cell, ordinal));
        wanted.find(|replica| {
            cell_state.slots.get(replica).is_none_or(|slot| !slot.volume_exists || slot.volume_unreadable)
        })
    })
}

fn condition<'a>(status: &'a Status, kind: &str) -> Option<&'a Condition> {
    status.conditions.iter().find(|condition| condition.type_ == kind)
}

fn reason(status: &Status) -> Option<Reason> {
    Reason::parse(&condition(status, CONDITION)?.reason)
}
