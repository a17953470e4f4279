//! Labels and annotations that are patched into running pods. In the pod template they would restart every replica.

use std::collections::{BTreeMap, HashMap};

use cell_types::{CellName, ReplicaName};
use futures_util::future::join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::jiff::SignedDuration;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use planner::ObservedCell;
use serde_json::{Value, json};

use crate::cluster::apply::CONCURRENT_WRITES_MAX;
use crate::cluster::build::Plan;
use crate::cluster::build::observe::{cell_of, is_up_to_date};
use crate::cluster::build::pod::CONTAINER;
use crate::cluster::context::Scope;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::names::ROLE_LABEL;
use crate::cluster::update_status::availability::is_ready;
use crate::cluster::update_status::events;
use crate::cluster::update_status::status::{error_message, is_forbidden};
use crate::cluster::validate::Paused;

const VERSION_LABEL: &str = "app.kubernetes.io/version";

/// Any change to a pod makes its kubelet refresh the Secret volumes, which otherwise takes up to 90 s.
const KEYS_ANNOTATION: &str = "chatcells.dev/keys-version";

/// Per reconciliation, so that labelling thousands of pods does not delay failure recovery. The patches trigger the next.
const PATCHES_MAX: usize = 256;

/// No watch reports a new RBAC permission or admission rule.
const RETRY_AFTER: SignedDuration = SignedDuration::from_mins(5);

const LABEL_VALUE_LEN_MAX: usize = 63;

type Entries = BTreeMap<String, String>;

/// A merge patch for the version of a pod that was read.
pub(crate) struct PodPatch {
    name: String,
    patch: Value,
}

/// The patches that are due. There are none while reconciliation is suspended, or soon after a refusal.
pub(crate) fn patches(scope: Scope<'_>, plan: &Plan, existing: &ClusterObjects) -> Vec<PodPatch> {
    let refused_at = scope.notes(|notes| notes.patch_refused_at);
    if plan.spec.paused == Paused::Yes || refused_at.is_some_and(|at| plan.now.duration_since(at) < RETRY_AFTER) {
        return Vec::new();
    }
    let sets: HashMap<CellName, &StatefulSet> =
        existing.sets.iter().filter_map(|set| Some((cell_of(set)?, set))).collect();
    let annotations = annotations(existing);
    let of_replica = |pod: &Pod| {
        let replica = plan.spec.names.replica(pod.metadata.name.as_deref()?)?;
        let cell = replica.cell()?;
        let mut labels = standard_labels(scope.name(), pod, sets.get(&cell)?);
        labels.insert(ROLE_LABEL.to_owned(), role(pod, &replica, plan.observed.cells.get(&cell)?).to_owned());
        Some(labels)
    };
    let patch = |pod: &Pod| {
        // A gateway has all of its labels from its template.
        let labels = of_replica(pod).or_else(|| plan.spec.names.gateway(pod).map(|_| Entries::new()))?;
        let has = |live: &Entries, all: &Entries| all.iter().all(|(key, value)| live.get(key) == Some(value));
        (!has(pod.labels(), &labels) || !has(pod.annotations(), &annotations)).then(|| {
            let version = &pod.metadata.resource_version;
            let metadata = json!({ "resourceVersion": version, "labels": labels, "annotations": annotations });
            PodPatch { name: pod.name_any(), patch: json!({ "metadata": metadata }) }
        })
    };
    existing.pods.iter().filter_map(patch).take(PATCHES_MAX).collect()
}

/// A failure stops nothing else: the next reconciliation computes the patch again.
pub(crate) async fn apply(scope: Scope<'_>, patches: &[PodPatch]) {
    for chunk in patches.chunks(CONCURRENT_WRITES_MAX) {
        let written = join_all(chunk.iter().map(|patch| write(scope, patch))).await;
        for error in written.into_iter().filter_map(Result::err) {
            if is_forbidden(&error) {
                let now = scope.now();
                scope.notes(|notes| notes.patch_refused_at = Some(now));
                let note = format!(
                    "failed to label pods, so {ROLE_LABEL} may be missing or outdated: {}. Upgrade the operator's \
                     Helm chart, or allow the patch",
                    error_message(&error)
                );
                return events::warn_once(scope, "PodLabelsRefused", &note).await;
            }
            tracing::debug!(cluster = scope.name(), error = error_message(&error), "failed to label a pod; retrying");
        }
    }
}

async fn write(scope: Scope<'_>, PodPatch { name, patch }: &PodPatch) -> kube::Result<()> {
    scope.api::<Pod>().patch(name, &PatchParams::default(), &Patch::Merge(patch)).await.map(drop)
}

/// The same for all pods.
fn annotations(existing: &ClusterObjects) -> Entries {
    let version = existing.keys.as_ref().and_then(ResourceExt::resource_version);
    version.map(|version| (KEYS_ANNOTATION.to_owned(), version)).into_iter().collect()
}

/// The pod template has `name` and `managed-by`. If it has one of these too, its value wins.
fn standard_labels(cluster: &str, pod: &Pod, set: &StatefulSet) -> Entries {
    let template = set.spec.as_ref().map(|spec| &spec.template);
    let own = template.and_then(|template| template.metadata.as_ref()?.labels.as_ref());
    let revision = set.status.as_ref().and_then(|status| status.update_revision.as_ref());
    let is_current = is_up_to_date(set) && pod.labels().get("controller-revision-hash") == revision;
    let container = template.and_then(|it| it.spec.as_ref()?.containers.iter().find(|one| one.name == CONTAINER));
    let version = container.filter(|_| is_current).and_then(|container| tag(container.image.as_deref()?));
    recommended_labels(cluster, "cell", version, own)
}

/// The labels that Kubernetes recommends, with the values of `own` where it has them.
pub(crate) fn recommended_labels(
    cluster: &str,
    component: &str,
    version: Option<&str>,
    own: Option<&Entries>,
) -> Entries {
    let defaults = [
        ("app.kubernetes.io/instance", Some(cluster)),
        ("app.kubernetes.io/component", Some(component)),
        ("app.kubernetes.io/part-of", Some("chatcells")),
        (VERSION_LABEL, version),
    ];
    let label = |(key, default): (&str, Option<&str>)| {
        let value = own.and_then(|own| own.get(key)).map(String::as_str).or(default)?;
        Some((key.to_owned(), value.to_owned()))
    };
    defaults.into_iter().filter_map(label).collect()
}

/// The tag of an image, if it has one that is a valid label value.
pub(crate) fn tag(image: &str) -> Option<&str> {
    let (_, tag) = image.split('@').next()?.rsplit('/').next()?.split_once(':')?;
    let is_edge = |c: char| c.is_ascii_alphanumeric();
    let is_valid = tag.starts_with(is_edge) && tag.ends_with(is_edge) && tag.len() <= LABEL_VALUE_LEN_MAX;
    (is_valid && tag.chars().all(|c| is_edge(c) || "-_.".contains(c))).then_some(tag)
}

fn role(pod: &Pod, replica: &ReplicaName, cell: &ObservedCell) -> &'static str {
    let is_leader = match cell.serving_leader() {
        Some((leader, _)) => leader == replica,
        // One status request that times out does not depose a leader.
        None => {
            let is_silent = cell.slots.get(replica).is_some_and(|slot| slot.status.is_none());
            is_silent && is_ready(pod) && pod.labels().get(ROLE_LABEL).is_some_and(|role| role == "leader")
        }
    };
    if is_leader { "leader" } else { "follower" }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_the_image_tag_if_a_label_can_hold_it() {
        assert_eq!(tag("registry:5000/chatcells/cell:0.2.0@sha256:ab"), Some("0.2.0"));
        for image in
            ["registry:5000/cell", "cell@sha256:ab", "cell:_x", "cell:a+b", &format!("cell:{}", "a".repeat(64))]
        {
            assert_eq!(tag(image), None, "{image}");
        }
    }

    #[test]
    fn a_label_of_the_pod_template_wins() {
        let template = json!({ "metadata": { "labels": { "app.kubernetes.io/part-of": "shop", "team": "a" } } });
        let set = serde_json::from_value(json!({ "spec": { "selector": {}, "template": template } })).unwrap();
        let expected = json!({
            "app.kubernetes.io/instance": "demo", "app.kubernetes.io/component": "cell", "app.kubernetes.io/part-of": "shop",
        });
        assert_eq!(json!(standard_labels("demo", &Pod::default(), &set)), expected);
    }
}
