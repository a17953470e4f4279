//! Keeps `spec.storage.annotations` on the PVCs. Pure.
//!
//! A StatefulSet's PVC template is immutable, so only new cells get the annotations from there. All other PVCs are
//! patched, which restarts nothing.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use serde_json::{Map, Value, json};

use crate::cluster::validate::ValidatedSpec;

const RESERVED_PREFIXES: [&str; 4] =
    ["chatcells.dev/", "pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-"];

/// Lists the annotations that came from the spec, so that the operator removes those and no others.
const MANAGED: &str = "chatcells.dev/managed-annotations";

/// An annotation that would interfere with the operator or with volume binding.
#[derive(Debug, thiserror::Error)]
#[error("spec.storage.annotations: {0:?} is reserved for the operator or for Kubernetes")]
pub(crate) struct Error(String);

pub(crate) fn checked(annotations: BTreeMap<String, String>) -> Result<BTreeMap<String, String>, Error> {
    match annotations.keys().find(|key| RESERVED_PREFIXES.iter().any(|prefix| key.starts_with(prefix))) {
        Some(key) => Err(Error(key.clone())),
        None => Ok(annotations),
    }
}

/// A merge patch for one PVC.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClaimPatch {
    pub(crate) name: String,
    pub(crate) patch: Value,
}

/// The annotations of a new PVC.
pub(crate) fn of_template(spec: &ValidatedSpec) -> Option<BTreeMap<String, String>> {
    let mut annotations = spec.pods.claim_annotations.clone();
    let keys = annotations.keys().map(String::as_str).collect::<Vec<_>>().join(",");
    (!keys.is_empty()).then(|| {
        annotations.insert(MANAGED.to_owned(), keys);
        annotations
    })
}

pub(crate) fn patches(spec: &ValidatedSpec, claims: &[PersistentVolumeClaim]) -> Vec<ClaimPatch> {
    let desired = of_template(spec).unwrap_or_default();
    let is_in_use = |claim: &&PersistentVolumeClaim| {
        claim.metadata.deletion_timestamp.is_none() && spec.names.replica_of_claim(&claim.name_any()).is_some()
    };
    claims.iter().filter(is_in_use).filter_map(|claim| patch(claim, &desired)).collect()
}

fn patch(claim: &PersistentVolumeClaim, desired: &BTreeMap<String, String>) -> Option<ClaimPatch> {
    let live = claim.annotations();
    let managed = live.get(MANAGED).into_iter().flat_map(|keys| keys.split(',').chain([MANAGED]));
    let keys = managed.chain(desired.keys().map(String::as_str));
    let differing = keys.filter(|key| live.get(*key) != desired.get(*key));
    let changes: Map<String, Value> = differing.map(|key| (key.to_owned(), json!(desired.get(key)))).collect();
    (!changes.is_empty()).then(|| ClaimPatch {
        name: claim.name_any(),
        patch: json!({ "metadata": { "uid": claim.metadata.uid, "annotations": changes } }),
    })
}
