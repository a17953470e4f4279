//! Asks the API server, by dry runs, whether it would admit a replica's pod.
//!
//! A serving replica is restarted only if its successor would be admitted. If a pod is missing, the dry run yields the
//! refusal that the StatefulSet controller gets.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::ReplicaName;
use crds::status::Reason;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimVolumeSource, Pod, ResourceQuota, Volume,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use k8s_openapi::jiff::SignedDuration;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::{Resource, ResourceExt};
use planner::Verb;
use serde::Serialize;
use serde_json::json;

use crate::cluster::apply::{journal, quota};
use crate::cluster::build::Plan;
use crate::cluster::build::deletable::Kind;
use crate::cluster::build::observe::{cell_of, pods_of};
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::listing::{Listed, list, whole};
use crate::cluster::update_status::events;
use crate::cluster::update_status::status::{Finding, flip, is_forbidden};
use crate::cluster::validate::Paused;

/// On a `ChatCluster`, with the value `true`: for admission rules that refuse the operator but not the StatefulSet
/// controller.
const SKIP_ANNOTATION: &str = "chatcells.dev/skip-admission-check";

/// On a StatefulSet. Its controller backs off for up to 16 minutes after refusals, but reacts to any change at once.
const RETRY_ANNOTATION: &str = "chatcells.dev/admitted-at";

/// The StatefulSet controller gets this long to create a pod. A quota needs a moment to release the previous one.
const MISSING_MAX: SignedDuration = SignedDuration::from_secs(5);

/// Missing pods that are checked in one reconciliation. They usually share one cause.
const MISSING_CHECKED_MAX: usize = 3;

/// The result of the dry runs.
#[derive(Default)]
pub(crate) struct Admission {
    pub(crate) refusal: Option<Refusal>,
    /// A dry run that gave no verdict. Its restart waits for the next reconciliation.
    pub(crate) failure: Option<kube::Error>,
}

/// A pod that the API server refuses.
pub(crate) struct Refusal {
    /// Whether the pod is missing. Otherwise the replica still runs in its old pod.
    is_missing: bool,
    message: String,
}

enum Verdict {
    Admitted,
    /// Carries the API server's message.
    Refused(String),
    /// The operator lacks an RBAC permission, which the message names.
    NotPermitted(String),
}

/// Removes from the plan each restart of a serving replica whose successor would not be admitted.
pub(crate) async fn check(scope: Scope<'_>, plan: &mut Plan, existing: &ClusterObjects) -> Admission {
    let mut admission = Admission::default();
    if is_off(scope, plan) {
        return admission;
    }
    for replica in overdue(scope, plan, existing).into_iter().take(MISSING_CHECKED_MAX) {
        let verdict = check_missing(scope, plan, existing, &replica).await;
        let pod = plan.spec.names.pod(&replica);
        let refusal = |why| Refusal { is_missing: true, message: format!("the pod {pod} cannot be created: {why}") };
        admission.note(scope, verdict, refusal).await;
    }
    for replica in restarts(plan) {
        let verdict = check_successor(scope, plan, existing, &replica).await;
        let pod = plan.spec.names.pod(&replica);
        let refusal = |why| {
            let message = format!("{pod} is not restarted, because its new pod would be refused: {why}");
            Refusal { is_missing: false, message }
        };
        if !admission.note(scope, verdict, refusal).await {
            plan.changes.deletes.retain(|delete| delete.name != pod);
            plan.actions
                .retain(|action| !matches!(&action.verb, Verb::RestartReplica { replica: of, .. } if *of == replica));
        }
    }
    admission
}

/// The replicas whose pods should have been created by now.
pub(crate) fn overdue(scope: Scope<'_>, plan: &Plan, existing: &ClusterObjects) -> Vec<ReplicaName> {
    let pod_names: BTreeSet<_> =
        existing.pods.iter().filter_map(|pod| plan.spec.names.replica(&pod.name_any())).collect();
    let cells = existing.sets.iter().filter_map(|set| Some((cell_of(set)?, pods_of(set))));
    let desired = cells.flat_map(|(cell, pods)| (0..pods).map(move |ordinal| ReplicaName::in_cell(&cell, ordinal)));
    let missing = desired.filter(|replica| !pod_names.contains(replica) && !is_off(scope, plan));
    scope.notes(|notes| {
        let since = |replica: &ReplicaName| notes.missing.get(replica).copied().unwrap_or(plan.now);
        let missing: BTreeMap<_, _> = missing.map(|replica| (replica.clone(), since(&replica))).collect();
        notes.refused.retain(|replica| missing.contains_key(replica));
        notes.missing = missing;
        let overdue = notes.missing.iter().filter(|(_, since)| plan.now.duration_since(**since) >= MISSING_MAX);
        overdue.map(|(replica, _)| replica.clone()).collect()
    })
}

impl Admission {
    /// Returns whether the pod may be counted on. Without the permission to ask, the operator assumes that it may.
    async fn note(
        &mut self,
        scope: Scope<'_>,
        verdict: kube::Result<Verdict>,
        refusal: impl FnOnce(String) -> Refusal,
    ) -> bool {
        match verdict {
            Ok(Verdict::Admitted) => return true,
            Ok(Verdict::NotPermitted(why)) => {
                let note = format!("pods are not checked before a restart: {why}. Upgrade the operator's Helm chart");
                events::warn_once(scope, "AdmissionUnchecked", &note).await;
                return true;
            }
            Ok(Verdict::Refused(why)) => self.refusal = self.refusal.take().or_else(|| Some(refusal(why))),
            Err(error) => self.failure = self.failure.take().or(Some(error)),
        }
        false
    }
}

impl Refusal {
    /// Replaces the findings that would announce a new pod, or only report that it is down.
    pub(crate) fn report(&self, plan: &Plan, findings: &mut [Finding]) {
        let finding = |kind, holds| Finding::new(kind, holds, Reason::PodRefused, self.message.as_str());
        flip(findings, finding("Blocked", true));
        flip(findings, finding("Ready", false));
        let has_other_work = plan.actions.iter().any(|it| !matches!(it.verb, Verb::Wait { .. } | Verb::Blocked { .. }));
        for old in findings {
            match (old.kind, old.reason) {
                ("Ready", Reason::Restarting | Reason::CellsChanging) => *old = finding("Ready", false),
                ("Ready", Reason::ReplicasDown | Reason::NoLeader | Reason::NotAnswering)
                | ("Degraded", Reason::ReplicasDown)
                    if self.is_missing =>
                {
                    *old = finding(old.kind, old.holds);
                }
                ("Progressing", Reason::Acting) if !has_other_work => *old = finding("Progressing", false),
                _ => {}
            }
        }
    }
}

fn is_off(scope: Scope<'_>, plan: &Plan) -> bool {
    plan.spec.paused == Paused::Yes || scope.cluster.annotations().get(SKIP_ANNOTATION).is_some_and(|it| it == "true")
}

/// The serving replicas whose pods the plan deletes.
fn restarts(plan: &Plan) -> Vec<ReplicaName> {
    let serves = |replica: &ReplicaName| {
        let slot = replica.cell().and_then(|cell| plan.observed.cells.get(&cell)?.slots.get(replica));
        slot.and_then(|slot| slot.status.as_ref()).is_some_and(|status| status.serving)
    };
    let pods = plan.changes.deletes.iter().filter(|delete| matches!(delete.kind, Kind::Pod | Kind::EvictedPod));
    pods.filter_map(|delete| plan.spec.names.replica(&delete.name)).filter(serves).collect()
}

async fn check_successor(
    scope: Scope<'_>,
    plan: &Plan,
    existing: &ClusterObjects,
    replica: &ReplicaName,
) -> kube::Result<Verdict> {
    let Some(new) = set_of(plan, existing, replica).and_then(|set| pod(&set, replica)) else {
        return Ok(Verdict::Admitted);
    };
    let why = match dry_run(scope, &new).await? {
        Verdict::Refused(why) if quota::is_exceeded(&why) => why,
        verdict => return Ok(verdict),
    };
    // Quotas are checked last, so all other rules have passed. The old pod still counts, and will not by then.
    let quotas = list::<ResourceQuota>(&scope.context.client, scope.namespace(), &ListParams::default(), whole).await;
    let quotas = match quotas {
        Err(kube::Error::Api(status)) if status.code == 403 => return Ok(Verdict::NotPermitted(status.message)),
        quotas => quotas?,
    };
    let old = scope.api::<Pod>().get(&new.name_any()).await?;
    let shortage = quota::shortage(&quotas, &old.spec.unwrap_or_default(), &new.spec.unwrap_or_default(), &why);
    Ok(shortage.map_or(Verdict::Admitted, |shortage| Verdict::Refused(format!("{why}. {shortage}"))))
}

/// Like the StatefulSet controller, this begins with the PVC.
async fn check_missing(
    scope: Scope<'_>,
    plan: &Plan,
    existing: &ClusterObjects,
    replica: &ReplicaName,
) -> kube::Result<Verdict> {
    let Some(set) = set_of(plan, existing, replica) else { return Ok(Verdict::Admitted) };
    let name = plan.spec.names.claim(replica);
    let mut verdict = Verdict::Admitted;
    if existing.claims.iter().all(|claim| claim.metadata.name.as_ref() != Some(&name))
        && let Some(claim) = claim(&set, name)
    {
        verdict = dry_run(scope, &claim).await?;
    }
    if let (Verdict::Admitted, Some(pod)) = (&verdict, pod(&set, replica)) {
        verdict = dry_run(scope, &pod).await?;
    }
    if matches!(verdict, Verdict::Refused(_)) {
        scope.notes(|notes| notes.refused.insert(replica.clone()));
    } else if scope.notes(|notes| notes.refused.remove(replica)) {
        let patch = json!({ "metadata": { "annotations": { RETRY_ANNOTATION: plan.now.to_string() } } });
        scope.api::<StatefulSet>().patch(&set.name_any(), &PatchParams::default(), &Patch::Merge(patch)).await?;
        let object = format!("StatefulSet/{}", set.name_any());
        journal::performed(scope, "Retry", &object, &format!("the pod of {replica} would now be admitted"));
    }
    Ok(verdict)
}

/// Admission precedes storage, so an object that exists already has been admitted.
async fn dry_run<K: Listed + Serialize>(scope: Scope<'_>, object: &K) -> kube::Result<Verdict> {
    let params = PostParams { dry_run: true, ..PostParams::default() };
    let Err(error) = scope.api::<K>().create(&params, object).await else { return Ok(Verdict::Admitted) };
    let kube::Error::Api(status) = &error else { return Err(error) };
    // Webhooks and policies choose their own status code, and a webhook that is down refuses every pod.
    let is_by_rule = ["webhook", "AdmissionPolicy"].iter().any(|words| status.message.contains(words));
    if status.is_already_exists() {
        Ok(Verdict::Admitted)
    } else if status.code == 403 && status.message.contains("cannot create resource") {
        Ok(Verdict::NotPermitted(status.message.clone()))
    } else if is_forbidden(&error) || is_by_rule {
        Ok(Verdict::Refused(status.message.clone()))
    } else {
        Err(error)
    }
}

/// The StatefulSet that creates a replica's next pod, with the change that this reconciliation makes to it.
fn set_of(plan: &Plan, existing: &ClusterObjects, replica: &ReplicaName) -> Option<StatefulSet> {
    let name = plan.spec.names.cell(&replica.cell()?);
    let mut set = existing.sets.iter().find(|set| set.metadata.name.as_ref() == Some(&name))?.clone();
    let mut changes = plan.changes.objects.iter().filter(|change| change.is_stateful_set());
    if let Some(change) = changes.find(|change| change.desired["metadata"]["name"] == *name) {
        set.spec = serde_json::from_value(change.desired["spec"].clone()).expect("it was built from a StatefulSet");
    }
    Some(set)
}

/// The pod as the StatefulSet controller would create it.
fn pod(set: &StatefulSet, replica: &ReplicaName) -> Option<Pod> {
    let (set_spec, ordinal) = (set.spec.as_ref()?, replica.ordinal()?);
    let name = format!("{}-{ordinal}", set.name_any());
    let (mut metadata, mut spec) = (set_spec.template.metadata.clone()?, set_spec.template.spec.clone()?);
    let labels = metadata.labels.get_or_insert_default();
    labels.insert("statefulset.kubernetes.io/pod-name".to_owned(), name.clone());
    labels.insert("apps.kubernetes.io/pod-index".to_owned(), ordinal.to_string());
    // Blocking the owner's deletion would take another RBAC permission.
    let owner = set.controller_owner_ref(&()).map(|owner| OwnerReference { block_owner_deletion: None, ..owner });
    (metadata.name, metadata.owner_references) = (Some(name.clone()), owner.map(|owner| vec![owner]));
    let volumes = set_spec.volume_claim_templates.iter().flatten().map(|template| {
        let claim_name = format!("{}-{name}", template.name_any());
        let source = PersistentVolumeClaimVolumeSource { claim_name, read_only: None };
        Volume { name: template.name_any(), persistent_volume_claim: Some(source), ..Volume::default() }
    });
    spec.volumes = Some(volumes.chain(spec.volumes.take().unwrap_or_default()).collect());
    (spec.hostname, spec.subdomain) = (Some(name), set_spec.service_name.clone());
    Some(Pod { metadata, spec: Some(spec), status: None })
}

fn claim(set: &StatefulSet, name: String) -> Option<PersistentVolumeClaim> {
    let mut claim = set.spec.as_ref()?.volume_claim_templates.as_ref()?.first()?.clone();
    (claim.metadata.name, claim.status) = (Some(name), None);
    Some(claim)
}
