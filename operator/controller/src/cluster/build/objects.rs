//! The desired objects of a cluster: its gateway, and for each cell a StatefulSet, a headless Service, a
//! PodDisruptionBudget and a `ChatCell`. They leave this module as JSON, in which drift is detected.

use std::collections::BTreeMap;

use cell_types::{CellName, ReplicaName};
use crds::ChatCellObject;
use crds::pods::WhenDeleted;
use k8s_openapi::api::apps::v1::{
    StatefulSet, StatefulSetPersistentVolumeClaimRetentionPolicy, StatefulSetSpec, StatefulSetUpdateStrategy,
};
use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, ServiceAccount, VolumeResourceRequirements,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use planner::Recovery;
use planner::custody::Custody;
use serde::Serialize;
use serde_json::Value;

use crate::cluster::build::network::{api_service, client_service, headless_service};
use crate::cluster::build::network_policy::network_policy;
use crate::cluster::build::pod;
use crate::cluster::names::Names;
use crate::cluster::validate::ValidatedSpec;

pub(crate) const CLIENT_PORT: u16 = 8080;
pub(crate) const PEER_PORT: u16 = 7000;
pub(crate) const METRICS_PORT: u16 = 9090;

/// The parameters of a cell's StatefulSet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CellSet {
    pub(crate) cell: CellName,
    pub(crate) pods: u32,
    /// How many replicas know each other.
    pub(crate) peers: u32,
    pub(crate) recovery: Option<Recovery>,
    pub(crate) custody: Custody,
}

/// A replica's address for its peers. The pods' DNS search path completes the short name.
pub(crate) fn peer_address(names: &Names, cell: &CellName, ordinal: u32) -> String {
    let replica = ReplicaName::in_cell(cell, ordinal);
    format!("{replica}={}.{}:{PEER_PORT}", names.pod(&replica), names.cell(cell))
}

/// The pods' identity, the Services for clients and for the backend, and the rules for incoming connections.
pub(crate) fn of_cluster(spec: &ValidatedSpec) -> Vec<Value> {
    let required = [to_json(&service_account(spec)), to_json(&client_service(spec))];
    required.into_iter().chain(api_service(spec).as_ref().map(to_json)).chain(network_policy(spec)).collect()
}

pub(crate) fn of_cell(spec: &ValidatedSpec, set: &CellSet) -> Vec<Value> {
    let mut stateful = to_json(&stateful_set(spec, set));
    // `k8s-openapi` adds type information to every PVC. Release 0.1.0 creates this immutable template without it.
    if let Some(template) = stateful["spec"]["volumeClaimTemplates"][0].as_object_mut() {
        template.remove("apiVersion");
        template.remove("kind");
    }
    vec![to_json(&headless_service(spec, &set.cell)), to_json(&disruption_budget(spec, &set.cell)), stateful]
}

/// The operator writes the status separately. `offline`, `restore` and `recovery` belong to administrators.
pub(crate) fn chat_cell(spec: &ValidatedSpec, cell: &CellName) -> Value {
    let cluster = spec.names.0.clone();
    to_json(&ChatCellObject {
        metadata: cell_metadata(spec, cell),
        spec: crds::chat_cell::Spec { cluster, cell: cell.to_string(), offline: None, restore: None },
        status: None,
    })
}

fn service_account(spec: &ValidatedSpec) -> ServiceAccount {
    let annotations = spec.account_annotations.clone();
    ServiceAccount {
        metadata: ObjectMeta { annotations, ..cluster_metadata(spec, spec.names.account()) },
        automount_service_account_token: Some(false),
        ..ServiceAccount::default()
    }
}

fn disruption_budget(spec: &ValidatedSpec, cell: &CellName) -> PodDisruptionBudget {
    PodDisruptionBudget {
        metadata: cell_metadata(spec, cell),
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: Some(IntOrString::Int(1)),
            selector: Some(cell_selector(&spec.names, cell)),
            ..PodDisruptionBudgetSpec::default()
        }),
        status: None,
    }
}

fn stateful_set(spec: &ValidatedSpec, set: &CellSet) -> StatefulSet {
    let when_deleted = match spec.when_deleted {
        WhenDeleted::Delete => "Delete",
        WhenDeleted::Retain => "Retain",
    };
    StatefulSet {
        metadata: cell_metadata(spec, &set.cell),
        spec: Some(StatefulSetSpec {
            service_name: Some(spec.names.cell(&set.cell)),
            replicas: Some(i32::try_from(set.pods).unwrap_or(i32::MAX)),
            pod_management_policy: Some("Parallel".into()),
            // The operator chooses the order and the moment of restarts.
            update_strategy: Some(StatefulSetUpdateStrategy { type_: Some("OnDelete".into()), rolling_update: None }),
            persistent_volume_claim_retention_policy: Some(StatefulSetPersistentVolumeClaimRetentionPolicy {
                when_deleted: Some(when_deleted.into()),
                when_scaled: Some("Retain".into()),
            }),
            selector: cell_selector(&spec.names, &set.cell),
            template: pod::template(spec, set),
            volume_claim_templates: Some(vec![claim_template(spec, &set.cell)]),
            ..StatefulSetSpec::default()
        }),
        status: None,
    }
}

fn claim_template(spec: &ValidatedSpec, cell: &CellName) -> PersistentVolumeClaim {
    let requests = BTreeMap::from([("storage".to_owned(), Quantity(spec.pods.storage_size.clone()))]);
    let labels = Some(spec.names.labels(Some(cell)));
    let annotations = crate::cluster::build::claim_annotations::of_template(spec);
    PersistentVolumeClaim {
        metadata: ObjectMeta { name: Some("data".into()), labels, annotations, ..ObjectMeta::default() },
        spec: Some(PersistentVolumeClaimSpec {
            access_modes: Some(vec!["ReadWriteOnce".into()]),
            storage_class_name: spec.pods.storage_class.clone(),
            resources: Some(VolumeResourceRequirements { requests: Some(requests), limits: None }),
            ..PersistentVolumeClaimSpec::default()
        }),
        status: None,
    }
}

/// The metadata of the cluster-state ConfigMap and the keys Secret. They have no owner, unless the volumes are deleted
/// with the `ChatCluster`.
pub(crate) fn state_metadata(spec: &ValidatedSpec, name: String) -> ObjectMeta {
    let owners = if spec.when_deleted == WhenDeleted::Delete { vec![spec.owner.clone()] } else { Vec::new() };
    ObjectMeta { owner_references: Some(owners), ..cluster_metadata(spec, name) }
}

pub(crate) fn cluster_metadata(spec: &ValidatedSpec, name: String) -> ObjectMeta {
    ObjectMeta {
        name: Some(name),
        labels: Some(spec.names.labels(None)),
        owner_references: Some(vec![spec.owner.clone()]),
        ..ObjectMeta::default()
    }
}

pub(crate) fn cell_metadata(spec: &ValidatedSpec, cell: &CellName) -> ObjectMeta {
    ObjectMeta { labels: Some(spec.names.labels(Some(cell))), ..cluster_metadata(spec, spec.names.cell(cell)) }
}

/// Selects the pods of one cell.
pub(crate) fn cell_selector(names: &Names, cell: &CellName) -> LabelSelector {
    LabelSelector { match_labels: Some(names.pod_selector(Some(cell))), match_expressions: None }
}

pub(crate) fn to_json(object: &impl Serialize) -> Value {
    serde_json::to_value(object).expect("a Kubernetes object is valid JSON")
}

/// Removes unset fields at any depth, as the types of `k8s-openapi` do.
pub(crate) fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let set = fields.into_iter().filter(|(_, value)| !value.is_null());
            set.map(|(key, value)| (key, without_nulls(value))).collect()
        }
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        scalar => scalar,
    }
}
