//! What the replicas and gateways report about their TLS files, and whether their image supports mutual TLS. Pure.

use std::collections::HashSet;

use cell_admin::keys::{TLS_FILES, TLS_MODE};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{Pod, Secret};
use kube::ResourceExt;

use super::decide::ReplicaCounts;
use super::files::entry;
use crate::cluster::build::observe::is_up_to_date;
use crate::cluster::build::pod::CONTAINER;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::survey::Statuses;
use crate::cluster::names::{CELL_LABEL, Names};

pub(super) struct Replicas {
    pub(super) counts: ReplicaCounts,
    /// The pods whose image has no mutual TLS.
    pub(super) unsupported: Vec<String>,
    /// A pod that is late or else unresponsive, with the cause.
    pub(super) awaited: Option<String>,
    /// Every replica that reports its files has the current mode.
    pub(super) have_mode: bool,
}

impl Replicas {
    pub(super) fn of(names: &Names, pods: &[Pod], statuses: &Statuses, keys: &Secret) -> Self {
        let (mut counts, mut unsupported, mut have_mode) = (ReplicaCounts::default(), Vec::new(), true);
        let (mut late, mut unresponsive) = (None, None);
        for pod in pods {
            let name = pod.name_any();
            let Some(replica) = names.process(pod) else { continue };
            match statuses.get(&replica).map(|status| &status.keys) {
                Some(Some(loaded)) if TLS_FILES.iter().all(|file| loaded.has(file, entry(keys, file))) => {
                    counts.current += 1;
                }
                Some(Some(loaded)) => {
                    counts.late += 1;
                    have_mode &= loaded.has(TLS_MODE, entry(keys, TLS_MODE));
                    let cause = loaded.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
                    late.get_or_insert_with(|| format!("{name} to load the keys Secret{cause}"));
                }
                Some(None) => unsupported.push(name),
                // It will mount the files that are current when it gets a node.
                None if pod.spec.as_ref().is_none_or(|spec| spec.node_name.is_none()) => {}
                None => {
                    counts.unresponsive += 1;
                    unresponsive.get_or_insert_with(|| format!("{name}, which does not answer"));
                }
            }
        }
        counts.unsupported = unsupported.len();
        Self { counts, unsupported, awaited: late.or(unresponsive), have_mode }
    }
}

/// Whether every pod runs this image, and every new pod will. Pods are judged by their revision, because an admission
/// webhook may rewrite their image to a mirror.
pub(super) fn all_run(image: &str, names: &Names, existing: &ClusterObjects) -> bool {
    let has_image = |set: &StatefulSet| {
        let pod = set.spec.as_ref().and_then(|spec| spec.template.spec.as_ref());
        let container = pod.and_then(|pod| pod.containers.iter().find(|container| container.name == CONTAINER));
        is_up_to_date(set) && container.is_some_and(|container| container.image.as_deref() == Some(image))
    };
    let revisions = existing.sets.iter().map(|set| {
        (set.labels().get(CELL_LABEL), set.status.as_ref().and_then(|status| status.update_revision.as_ref()))
    });
    let revisions: HashSet<_> = revisions.collect();
    let is_current =
        |pod: &Pod| revisions.contains(&(pod.labels().get(CELL_LABEL), pod.labels().get("controller-revision-hash")));
    let mut pods = existing.pods.iter().filter(|pod| names.replica(&pod.name_any()).is_some());
    existing.sets.iter().all(has_image) && pods.all(is_current)
}
