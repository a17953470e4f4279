//! The writes that a cluster needs on Kubernetes: the steps, without those that are already done. Pure, and part of the
//! build step.

use std::collections::{BTreeMap, HashMap};

use k8s_openapi::ByteString;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use serde_json::Value;

use crate::cluster::build::claim_annotations::{self, ClaimPatch};
use crate::cluster::build::deletable::Delete;
use crate::cluster::build::drift::{HASH, is_satisfied, with_hash};
use crate::cluster::build::gateways::keep_scale;
use crate::cluster::build::growth::Growth;
use crate::cluster::build::mutual_tls;
use crate::cluster::build::objects::{state_metadata, to_json};
use crate::cluster::build::steps::Steps;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::names::CLUSTER_LABEL;
use crate::cluster::validate::ValidatedSpec;
use crate::cluster::validate::stores::Generated;

/// The writes, in the order in which they are applied.
pub(crate) struct Changes {
    /// The cluster-state ConfigMap, with the resource version that was read, if it exists.
    pub(crate) cluster_state: Option<ConfigMap>,
    pub(crate) keys: Option<KeysChange>,
    pub(crate) objects: Vec<ObjectChange>,
    pub(crate) growths: Vec<Growth>,
    pub(crate) claim_annotations: Vec<ClaimPatch>,
    /// PVCs that are labelled instead of deleted.
    pub(crate) retained: Vec<Delete>,
    pub(crate) deletes: Vec<Delete>,
}

/// What key rotation and mutual TLS need in the keys Secret.
pub(crate) struct KeysEdits {
    /// Entries to set.
    pub(crate) entries: BTreeMap<String, ByteString>,
    pub(crate) tls: Option<mutual_tls::Change>,
}

/// The keys Secret or the CA's Secret needs other owners or other entries.
pub(crate) struct KeysChange {
    /// The keys Secret with its new owners. Retained volumes are useless without their keys, so both are kept or
    /// deleted together.
    pub(crate) secret: Secret,
    pub(crate) has_new_metadata: bool,
    pub(crate) missing: Vec<Generated>,
    pub(crate) entries: BTreeMap<String, ByteString>,
    pub(crate) tls: Option<mutual_tls::Change>,
    pub(crate) ca: CaSecret,
}

/// The Secret with the operator's CA, which is kept or deleted together with the keys Secret.
pub(crate) struct CaSecret {
    /// The Secret with its new owners. It has no resource version if it does not exist.
    pub(crate) secret: Secret,
    pub(crate) has_new_metadata: bool,
    /// Another Secret has its name, and must not be overwritten.
    pub(crate) is_foreign: bool,
}

/// An object that is missing or has drifted.
pub(crate) struct ObjectChange {
    pub(crate) desired: Value,
    /// The resource version that was read. None if the object is missing.
    pub(crate) live_version: Option<String>,
}

impl ObjectChange {
    pub(crate) fn is_stateful_set(&self) -> bool {
        self.desired["kind"] == "StatefulSet"
    }
}

impl Changes {
    pub(crate) fn new(
        spec: &ValidatedSpec,
        existing: &ClusterObjects,
        steps: Steps,
        growths: Vec<Growth>,
        edits: KeysEdits,
    ) -> Self {
        let Steps { cluster_state, objects, deletes, retained } = steps;
        let live = Live::of(existing);
        let is_unused = existing.sets.is_empty()
            && existing.claims.is_empty()
            && cluster_state.bootstrapped.is_empty()
            && cluster_state.bootstrap_records.is_empty();
        let is_new = is_unused && objects.iter().any(|object| object["kind"] == "StatefulSet");
        Self {
            cluster_state: cluster_state_change(
                state_config_map(spec, &cluster_state),
                existing.cluster_state.as_ref(),
            ),
            keys: keys_change(spec, existing, edits, is_new),
            objects: objects.into_iter().filter_map(|desired| live.change(desired)).collect(),
            growths,
            claim_annotations: claim_annotations::patches(spec, &existing.claims),
            retained,
            deletes,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        let Self { cluster_state, keys, objects, growths, claim_annotations, retained, deletes } = self;
        cluster_state.is_none()
            && keys.is_none()
            && objects.is_empty()
            && growths.is_empty()
            && claim_annotations.is_empty()
            && retained.is_empty()
            && deletes.is_empty()
    }
}

pub(crate) fn state_config_map(spec: &ValidatedSpec, cluster_state: &ClusterState) -> ConfigMap {
    let (data, bytes) = cluster_state.encode();
    ConfigMap {
        metadata: state_metadata(spec, spec.names.cluster_state()),
        data: Some(data),
        binary_data: Some(bytes).filter(|bytes| !bytes.is_empty()),
        immutable: None,
    }
}

/// The change carries the version that was read, so the API server rejects the second of two writers.
pub(crate) fn cluster_state_change(mut desired: ConfigMap, read: Option<&ConfigMap>) -> Option<ConfigMap> {
    let Some(read) = read else { return Some(desired) };
    let bytes = read.binary_data.as_ref().filter(|bytes| !bytes.is_empty());
    let has_content = read.data == desired.data && bytes == desired.binary_data.as_ref();
    if has_content && have_same_owners(&read.metadata, &desired.metadata) {
        return None;
    }
    desired.metadata.resource_version.clone_from(&read.metadata.resource_version);
    desired.metadata.uid.clone_from(&read.metadata.uid);
    Some(desired)
}

fn keys_change(
    spec: &ValidatedSpec,
    existing: &ClusterObjects,
    KeysEdits { entries, tls }: KeysEdits,
    is_new: bool,
) -> Option<KeysChange> {
    let read = existing.keys.as_ref()?;
    let desired = state_metadata(spec, spec.names.keys());
    let (missing, ca) =
        (Generated::missing(&spec.desired, read, is_new), ca_secret(spec, existing.tls_secrets.ca.as_ref()));
    let has_new_metadata = !have_same_owners(&read.metadata, &desired);
    if !has_new_metadata && !ca.has_new_metadata && missing.is_empty() && entries.is_empty() && tls.is_none() {
        return None;
    }
    Some(KeysChange { secret: with_owners(read, desired), has_new_metadata, missing, entries, tls, ca })
}

fn ca_secret(spec: &ValidatedSpec, read: Option<&Secret>) -> CaSecret {
    let metadata = state_metadata(spec, mutual_tls::ca_secret(&spec.names));
    let Some(read) = read else {
        return CaSecret {
            secret: Secret { metadata, ..Secret::default() },
            has_new_metadata: false,
            is_foreign: false,
        };
    };
    let is_foreign = read.labels().get(CLUSTER_LABEL) != Some(&spec.names.0);
    let has_new_metadata = !is_foreign && !have_same_owners(&read.metadata, &metadata);
    CaSecret { secret: with_owners(read, metadata), has_new_metadata, is_foreign }
}

fn with_owners(read: &Secret, desired: ObjectMeta) -> Secret {
    let mut secret = read.clone();
    secret.metadata.owner_references = desired.owner_references;
    secret
}

fn have_same_owners(one: &ObjectMeta, other: &ObjectMeta) -> bool {
    let uids = one.owner_references.iter().flatten().map(|owner| &owner.uid);
    uids.eq(other.owner_references.iter().flatten().map(|owner| &owner.uid))
}

/// The existing objects, by name.
struct Live<'a> {
    sets: HashMap<&'a str, &'a StatefulSet>,
    /// By kind and name.
    others: HashMap<(&'a str, &'a str), &'a Value>,
}

impl<'a> Live<'a> {
    fn of(existing: &'a ClusterObjects) -> Self {
        let keyed = |object: &'a Value| ((text(&object["kind"]), text(&object["metadata"]["name"])), object);
        Self {
            sets: existing.sets.iter().filter_map(|set| Some((set.metadata.name.as_deref()?, set))).collect(),
            others: existing.others.iter().map(keyed).collect(),
        }
    }

    /// A StatefulSet or Deployment is changed only in the version that was read, because its number of pods follows from
    /// that.
    fn change(&self, mut desired: Value) -> Option<ObjectChange> {
        let (kind, name) = (text(&desired["kind"]).to_owned(), text(&desired["metadata"]["name"]).to_owned());
        let (is_set, is_deployment) = (kind == "StatefulSet", kind == "Deployment");
        let live = if is_set {
            self.sets.get(&*name).map(to_json)
        } else {
            self.others.get(&(&*kind, &*name)).map(|live| (*live).clone())
        };
        let Some(live) = live else { return Some(ObjectChange { desired: with_hash(desired), live_version: None }) };
        desired = if is_set { set_with_hash(desired, &live) } else { with_hash(desired) };
        if is_deployment {
            keep_scale(&mut desired, &live);
        }
        if is_satisfied(&desired, &live) {
            return None;
        }
        let version = text(&live["metadata"]["resourceVersion"]);
        if is_set || is_deployment {
            desired["metadata"]["resourceVersion"] = Value::from(version);
        }
        Some(ObjectChange { desired, live_version: Some(version.to_owned()) })
    }
}

/// Whether the StatefulSet was last applied as it is desired now. It may have drifted since.
pub(crate) fn has_same_hash(desired: &Value, live: &StatefulSet) -> bool {
    let live = to_json(live);
    set_with_hash(desired.clone(), &live)["metadata"]["annotations"][HASH] == live["metadata"]["annotations"][HASH]
}

fn set_with_hash(mut desired: Value, live: &Value) -> Value {
    // This field is immutable.
    desired["spec"]["volumeClaimTemplates"] = live["spec"]["volumeClaimTemplates"].clone();
    with_hash(desired)
}

/// Empty if the value is not a string.
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
