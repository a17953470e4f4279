//! The fourth step: writes to Kubernetes and calls to replicas. Each write names the state that it is based on, so one
//! that arrives late is rejected.

pub(super) mod admission;
pub(super) mod erasures;
pub(super) mod journal;
pub(super) mod keys_secret;
pub(super) mod orders;
pub(super) mod pod_metadata;
pub(super) mod quota;

use std::collections::{BTreeMap, BTreeSet};

use crds::ChatCellObject;
use futures_util::future::join_all;
use k8s_openapi::api::apps::v1::{Deployment, StatefulSet};
use k8s_openapi::api::core::v1::{ConfigMap, PersistentVolumeClaim, Pod, Secret, Service};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use kube::api::{DeleteParams, DynamicObject, EvictParams, Patch, PatchParams, PostParams, Preconditions};
use kube::core::{ApiResource, GroupVersionKind, Status};
use kube::{Api, ResourceExt};
use operator_admin_bridge::Call;
use planner::Verb;
use serde_json::{Value, json};

use crate::cluster::apply::admission::Refusal;
use crate::cluster::build::Plan;
use crate::cluster::build::changes::{Changes, ObjectChange, text};
use crate::cluster::build::claim_annotations::ClaimPatch;
use crate::cluster::build::deletable::{Delete, Kind};
use crate::cluster::build::growth::{Cause, Growth};
use crate::cluster::build::objects::state_metadata;
use crate::cluster::build::observe::is_up_to_date;
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::listing::Listed;
use crate::cluster::dereference::survey::Addresses;
use crate::cluster::names::{CLUSTER_LABEL, MANAGER, RETAINED_LABEL};
use crate::cluster::update_status::events;
use crate::cluster::validate::{Paused, ValidatedSpec};

/// The number of concurrent writes. A thousand new cells would take minutes sequentially, and the API server has other
/// clients to serve.
pub(super) const CONCURRENT_WRITES_MAX: usize = 16;

/// Whether there was anything to do on Kubernetes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Applied {
    #[default]
    Nothing,
    Something,
}

impl Applied {
    fn and(self, other: Self) -> Self {
        if self == Self::Nothing { other } else { self }
    }
}

/// The result of the apply step.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) applied: Applied,
    /// The first failed write. All other writes were still attempted, because a refused load balancer, for example, is
    /// no reason to neglect the cells.
    pub(crate) refused: Option<kube::Error>,
    /// The first pod whose eviction must wait until its cell can spare it.
    pub(crate) pending_eviction: Option<String>,
    /// Why volumes cannot be expanded, and the remedy.
    pub(crate) expansion_failure: Option<String>,
    /// A StatefulSet was changed, or the attempt failed. Its pods may be about to get another image.
    pub(crate) has_changed_sets: bool,
    /// Why the store of `spec.restore` could not be read.
    pub(crate) unreadable_store: Option<String>,
    /// A pod that the API server would refuse.
    pub(crate) pod_refusal: Option<Refusal>,
    /// The objects that were to be deleted and still exist, by name.
    pub(crate) undeleted: BTreeSet<String>,
}

/// Performs the plan's writes to Kubernetes, unless reconciliation is suspended.
///
/// # Errors
/// If the cluster-state ConfigMap or the keys Secret was not written: nothing else may be done without them.
pub(crate) async fn apply(scope: Scope<'_>, plan: &Plan) -> kube::Result<Outcome> {
    if plan.spec.paused == Paused::Yes {
        return Ok(Outcome::default());
    }
    let Changes { cluster_state, keys, objects, growths, claim_annotations, retained, deletes } = &plan.changes;
    let mut applied = Applied::Nothing;
    if let Some(cluster_state) = cluster_state {
        write_cluster_state(scope, cluster_state).await?;
        applied = Applied::Something;
    }
    let (mut refused, mut pending_eviction, mut expansion_failure) = (None, None, None);
    if let Some(keys) = keys {
        refused = Box::pin(keys_secret::write(scope, keys)).await?;
        applied = Applied::Something;
    }
    let (mut unexpandable_classes, mut has_changed_sets) = (BTreeSet::new(), false);
    for objects in objects.chunks(CONCURRENT_WRITES_MAX) {
        let results = join_all(objects.iter().map(|object| apply_object(scope, object))).await;
        for (object, done) in objects.iter().zip(results) {
            has_changed_sets |= object.is_stateful_set() && !matches!(done, Ok(Applied::Nothing));
            match done {
                Ok(done) => applied = applied.and(done),
                Err(error) => drop(refused.get_or_insert(error)),
            }
        }
    }
    for growth in growths {
        // A StorageClass refuses all of its volumes; under a limit or a quota a smaller one may still grow.
        if unexpandable_classes.contains(&growth.class) {
            continue;
        }
        match grow(scope, growth).await {
            Ok(()) => applied = Applied::Something,
            Err(kube::Error::Api(status)) if let Some(obstacle) = Obstacle::of(&status) => {
                applied = Applied::Something;
                expansion_failure.get_or_insert_with(|| cannot_grow(growth, obstacle, &status.message));
                unexpandable_classes.extend((obstacle == Obstacle::Class).then_some(&growth.class));
            }
            Err(error) => drop(refused.get_or_insert(error)),
        }
    }
    for patches in claim_annotations.chunks(CONCURRENT_WRITES_MAX) {
        applied = Applied::Something;
        let results = join_all(patches.iter().map(|patch| annotate_claim(scope, patch))).await;
        refused = refused.or(results.into_iter().find_map(Result::err));
    }
    for Delete { name, uid, .. } in retained {
        applied = Applied::Something;
        let patch = json!({ "metadata": { "uid": uid, "labels": { RETAINED_LABEL: "true" } } });
        refused = refused.or(patch_claim(scope, name, patch).await.err());
    }
    let mut undeleted = BTreeSet::new();
    for objects in deletes.chunks(CONCURRENT_WRITES_MAX) {
        applied = Applied::Something;
        let deleted = join_all(objects.iter().map(|object| delete(scope, object))).await;
        for (object, deleted) in objects.iter().zip(deleted) {
            undeleted.extend(deleted.is_err().then(|| object.name.clone()));
            match deleted {
                Ok(()) => {}
                Err(error) if is_budget_refusal(&error) => {
                    pending_eviction.get_or_insert_with(|| object.name.clone());
                }
                Err(error) => drop(refused.get_or_insert(error)),
            }
        }
    }
    Ok(Outcome {
        applied,
        refused,
        pending_eviction,
        expansion_failure,
        has_changed_sets,
        undeleted,
        ..Outcome::default()
    })
}

/// Makes the plan's admin calls, unless reconciliation is suspended, and counts and logs all of its actions.
pub(crate) async fn call_replicas(
    scope: Scope<'_>,
    plan: &Plan,
    existing: &ClusterObjects,
    outcome: &Outcome,
    addresses: &Addresses,
) {
    if plan.spec.paused == Paused::Yes {
        return;
    }
    erasures::start_planned(scope, &plan.actions, addresses);
    // Pods count as outdated only after Kubernetes has seen their new template. Raising a level before that could
    // finalize an upgrade that is just being rolled back.
    let may_activate = !outcome.has_changed_sets && existing.sets.iter().all(is_up_to_date);
    let mut actions = plan.actions.clone();
    actions.retain(|action| may_activate || !matches!(action.verb, Verb::Activate { .. }));
    let calls: Vec<_> = actions.iter().filter_map(|action| Call::of(&action.verb)).collect();
    let failed = scope.call(addresses, &calls).await;
    scope.context.meters.count_actions(&actions, |verb| match Call::of(verb) {
        Some((replica, _)) => failed.contains(replica),
        None => outcome.refused.is_some(),
    });
    let names = &plan.spec.names;
    let is_deleted = |name: String| !outcome.undeleted.contains(&name);
    let done = journal::planned(scope, &actions, |verb| match (verb, Call::of(verb)) {
        (_, Some((replica, _))) => !failed.contains(replica),
        (Verb::RestartReplica { replica, .. } | Verb::ReplaceReplica { replica, .. }, None) => {
            is_deleted(names.pod(replica)) && is_deleted(names.claim(replica))
        }
        (_, None) => true,
    });
    let events: Vec<_> = done.into_iter().filter_map(|action| events::of_action(scope, names, action)).collect();
    for chunk in events.chunks(CONCURRENT_WRITES_MAX) {
        join_all(chunk.iter().map(|event| events::create(scope, event))).await;
    }
}

pub(crate) async fn write_cluster_state(scope: Scope<'_>, cluster_state: &ConfigMap) -> kube::Result<()> {
    let maps: Api<ConfigMap> = scope.api();
    if cluster_state.metadata.resource_version.is_some() {
        maps.replace(&cluster_state.name_any(), &PostParams::default(), cluster_state).await.map(drop)
    } else {
        maps.create(&PostParams::default(), cluster_state).await.map(drop)
    }
}

/// Creates the keys Secret with random values. The API server rejects it if one exists, and that one stays valid.
pub(crate) async fn create_keys(scope: Scope<'_>, spec: &ValidatedSpec) -> kube::Result<()> {
    let keys = ["peer-token", "token-key"].map(|key| (key.to_owned(), (scope.context.secret)()));
    let metadata = state_metadata(spec, spec.names.keys());
    let secret = Secret { metadata, string_data: Some(BTreeMap::from(keys)), ..Secret::default() };
    scope.api::<Secret>().create(&PostParams::default(), &secret).await?;
    journal::performed(scope, "Create", &format!("Secret/{}", spec.names.keys()), "the cluster is new");
    Ok(())
}

async fn apply_object(scope: Scope<'_>, change: &ObjectChange) -> kube::Result<Applied> {
    let ObjectChange { desired, live_version } = change;
    let (version, kind, name) =
        (text(&desired["apiVersion"]), text(&desired["kind"]), text(&desired["metadata"]["name"]));
    let (group, version) = version.split_once('/').unwrap_or(("", version));
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    let api: Api<DynamicObject> = Api::namespaced_with(scope.context.client.clone(), scope.namespace(), &resource);
    if live_version.is_none()
        && let Some(other) = api.get_opt(name).await?
        && other.labels().get(CLUSTER_LABEL).map(String::as_str) != Some(scope.name())
    {
        let why = format!(
            "a {kind} named {name} already exists and does not belong to this cluster: delete it, or use a \
             different name for the ChatCluster"
        );
        // Not `AlreadyExists`: that is a race, after which the next reconciliation follows at once.
        return Err(kube::Error::Api(Status::failure(&why, "Invalid").with_code(422).boxed()));
    }
    let after = api.patch(name, &PatchParams::apply(MANAGER).force(), &Patch::Apply(desired)).await?;
    // An item that another controller has added to a list stays, and always appears to be drift.
    let is_unchanged = live_version.is_some() && after.resource_version() == *live_version;
    if is_unchanged {
        return Ok(Applied::Nothing);
    }
    let (action, reason) = match live_version {
        Some(_) => ("Update", "it differed from the desired state"),
        None => ("Create", "it did not exist"),
    };
    journal::performed(scope, action, &format!("{kind}/{name}"), reason);
    Ok(Applied::Something)
}

/// Expands a PVC. The API server refuses if the StorageClass does not allow it.
async fn grow(scope: Scope<'_>, Growth { claim, uid, from, to, cause, .. }: &Growth) -> kube::Result<()> {
    let patch = json!({ "metadata": { "uid": uid }, "spec": { "resources": { "requests": { "storage": to } } } });
    patch_claim(scope, claim, patch).await?;
    let cause = match cause {
        Cause::Spec => "spec.storage.size is larger",
        Cause::FillingUp => "a volume of its cell is filling up",
    };
    let object = format!("PersistentVolumeClaim/{claim}");
    journal::performed(scope, "Expand", &object, &format!("from {from} to {to}, because {cause}"));
    Ok(())
}

async fn annotate_claim(scope: Scope<'_>, ClaimPatch { name, patch }: &ClaimPatch) -> kube::Result<()> {
    patch_claim(scope, name, patch.clone()).await?;
    journal::performed(
        scope,
        "Patch",
        &format!("PersistentVolumeClaim/{name}"),
        "its metadata differs from spec.storage",
    );
    Ok(())
}

async fn patch_claim(scope: Scope<'_>, claim: &str, patch: Value) -> kube::Result<()> {
    let claims: Api<PersistentVolumeClaim> = scope.api();
    claims.patch(claim, &PatchParams::default(), &Patch::Merge(patch)).await.map(drop)
}

/// What prevents the expansion of a volume.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    Class,
    Quota,
    Limit,
}

impl Obstacle {
    /// Matches the API server's message, because a missing RBAC permission has the same status code.
    fn of(refusal: &Status) -> Option<Self> {
        let known = [
            ("must support resize", Self::Class),
            ("exceeded quota", Self::Quota),
            ("maximum storage usage", Self::Limit),
        ];
        known
            .into_iter()
            .find(|(words, _)| refusal.code == 403 && refusal.message.contains(words))
            .map(|(_, obstacle)| obstacle)
    }
}

fn cannot_grow(Growth { claim, class, from, to, cause, .. }: &Growth, obstacle: Obstacle, why: &str) -> String {
    let place = match obstacle {
        Obstacle::Class => &format!("the StorageClass `{class}` (allowVolumeExpansion: true)"),
        Obstacle::Quota => "the namespace's ResourceQuota",
        Obstacle::Limit => "the namespace's LimitRange",
    };
    let instead = match cause {
        Cause::Spec => format!("set spec.storage.size back to {from}"),
        Cause::FillingUp => format!("add cells before the volume is full and set spec.storage.sizeMax to {from}"),
    };
    format!("failed to expand PVC {claim} from {from} to {to}: {why}. Allow the expansion in {place}, or {instead}")
}

async fn delete(scope: Scope<'_>, Delete { kind, name, uid }: &Delete) -> kube::Result<()> {
    let preconditions = Preconditions { uid: Some(uid.clone()), ..Preconditions::default() };
    let params = DeleteParams::background().preconditions(preconditions);
    match kind {
        Kind::Pod => delete_one::<Pod>(scope, name, &params).await,
        Kind::EvictedPod => evict(scope, name, params).await,
        Kind::LostPod => delete_one::<Pod>(scope, name, &params.grace_period(0)).await,
        Kind::Claim => delete_one::<PersistentVolumeClaim>(scope, name, &params).await,
        Kind::Set => delete_one::<StatefulSet>(scope, name, &params).await,
        Kind::Deployment => delete_one::<Deployment>(scope, name, &params).await,
        Kind::Service => delete_one::<Service>(scope, name, &params).await,
        Kind::ChatCell => delete_one::<ChatCellObject>(scope, name, &params).await,
        Kind::NetworkPolicy => delete_one::<NetworkPolicy>(scope, name, &params).await,
        Kind::Ingress => delete_one::<Ingress>(scope, name, &params).await,
        Kind::HttpRoute => delete_one::<crate::cluster::HttpRoute>(scope, name, &params).await,
        Kind::Budget => delete_one::<PodDisruptionBudget>(scope, name, &params).await,
    }
}

/// Refused while another replica of the cell is unavailable, for example during a node drain.
async fn evict(scope: Scope<'_>, pod: &str, params: DeleteParams) -> kube::Result<()> {
    let params = EvictParams { delete_options: Some(params), ..EvictParams::default() };
    match scope.api::<Pod>().evict(pod, &params).await {
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
        evicted => evicted.map(drop),
    }
}

/// Checks the cause, because an overloaded API server responds with the same status code.
fn is_budget_refusal(error: &kube::Error) -> bool {
    let kube::Error::Api(status) = error else { return false };
    let mut causes = status.details.iter().flat_map(|details| &details.causes);
    status.code == 429 && causes.any(|cause| cause.reason == "DisruptionBudget")
}

async fn delete_one<K: Listed>(scope: Scope<'_>, name: &str, params: &DeleteParams) -> kube::Result<()> {
    let (kind, deleted) = (K::kind(&()), scope.api::<K>().delete_opt(name, params).await?);
    // The planner's action accounts for a pod or PVC, and knows the reason.
    if deleted.is_some() && !matches!(&*kind, "Pod" | "PersistentVolumeClaim") {
        journal::performed(scope, "Delete", &format!("{kind}/{name}"), "the cluster no longer needs it");
    }
    Ok(())
}
