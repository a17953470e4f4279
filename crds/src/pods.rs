//! The settings of a `ChatCluster` for pods, volumes and Services, which exist only on Kubernetes.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::quantity::Bytes;
pub use crate::resources::Resources;

pub use crate::network::{Gateway, ServiceType};

/// The default size of each volume.
pub const STORAGE_SIZE: &str = "10Gi";

/// A CEL rule: the size does not shrink, unless the operator has reported that the volumes cannot be expanded.
#[cfg(feature = "kube")]
pub(crate) fn size_may_change() -> String {
    let size = |of: &str| {
        let size = format!("{of}.spec.storage.size");
        // The cost of `quantity(string(size))` cannot be estimated.
        let given = format!("type({size}) == string ? quantity({size}) : quantity('0').add(int({size}))");
        format!("(has({of}.spec.storage) && has({size}) ? ({given}) : quantity('{STORAGE_SIZE}'))")
    };
    let is_fixed = "has(self.status) && self.status.conditions.exists(said, said.reason == 'VolumesFixed')";
    format!("{}.compareTo({}) >= 0 || ({is_fixed})", size("self"), size("oldSelf"))
}

/// A CEL rule: the storage class is not changed, added or removed.
#[cfg(feature = "kube")]
pub(crate) fn class_stays() -> String {
    let class =
        |of: &str| format!("(has({of}.spec.storage) && has({of}.spec.storage.class) ? {of}.spec.storage.class : '')");
    format!("{} == {}", class("self"), class("oldSelf"))
}

/// Persistent volume of each replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.whenScaled) && self.whenScaled == 'Retain' && has(self.whenDeleted) && self.whenDeleted == 'Delete')").message("whenScaled: Retain needs whenDeleted: Retain")))]
pub struct Storage {
    /// Name of the StorageClass. Immutable. Default: the Kubernetes cluster's default StorageClass.
    pub class: Option<String>,
    /// Size of each volume, for example `50Gi` or `100G`. It can be increased if the StorageClass allows volume
    /// expansion; volumes never shrink. Default: `10Gi`.
    pub size: Option<Bytes>,
    /// Upper limit for automatic volume expansion. When a volume is 75% full, all volumes of its cell grow to twice the
    /// used space, up to this limit. A value of `size` or less disables automatic expansion.
    /// Default: ten times `size`.
    pub size_max: Option<Bytes>,
    /// Annotations of the PVCs. Changes also reach existing PVCs, and restart no pod. The prefix `chatcells.dev/` is
    /// reserved. Default: none.
    #[cfg_attr(feature = "kube", schemars(extend("maxProperties" = 256)))]
    pub annotations: Option<BTreeMap<String, String>>,
    pub when_deleted: Option<WhenDeleted>,
    pub when_scaled: Option<WhenScaled>,
}

/// What happens to the PVCs of a cell that was drained and decommissioned. `Delete` deletes them. `Retain` labels them
/// `chatcells.dev/retained` and keeps them until you delete them; no cell uses them again. `Retain` requires
/// `whenDeleted: Retain`. Default: `Delete`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum WhenScaled {
    /// The PVCs are labelled `chatcells.dev/retained` and kept.
    Retain,
    /// The PVCs are deleted.
    #[default]
    Delete,
}

/// What happens to the PVCs, the keys Secret and the cluster-state ConfigMap when the ChatCluster is deleted. `Retain`
/// keeps them, and a new ChatCluster of the same name reuses them. `Delete` deletes them, including all messages.
/// Default: `Retain`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum WhenDeleted {
    /// The data is kept for a `ChatCluster` of the same name.
    #[default]
    Retain,
    /// The data is deleted.
    Delete,
}

/// Who chooses the user and group IDs of the replicas' pods. With `Fixed`, they are 65532. With `Platform`, the pods set
/// no `runAsUser`, `runAsGroup` or `fsGroup`, so that the platform can assign them, as OpenShift does. Kubernetes only.
/// Default: `Fixed`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum UserIds {
    /// The IDs of the image's user.
    #[default]
    Fixed,
    /// An admission controller assigns the IDs.
    Platform,
}

/// Scheduling constraints for the replicas' pods.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Placement {
    /// Zones in which pods may run, as values of the node label `topology.kubernetes.io/zone`. A replica stays in the
    /// zone of its volume, so do not remove a zone that holds one. Default: any zone.
    #[cfg_attr(feature = "kube", schemars(length(max = 16)))]
    pub zones: Option<Vec<String>>,
    /// Labels that a node must have to run the pods. Default: none.
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Tolerations of the pods. Default: none.
    #[cfg_attr(feature = "kube", schemars(length(max = 16)))]
    pub tolerations: Option<Vec<Toleration>>,
    pub spread: Option<Spread>,
}

/// A Kubernetes toleration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Toleration {
    /// Taint key to tolerate. If unset, with the operator `Exists`, all taints are tolerated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// How the taint's value is matched: `Equal` or `Exists`. Default: `Equal`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^(Equal|Exists)$")))]
    pub operator: Option<String>,
    /// Taint value to match with the operator `Equal`. Default: empty.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// Taint effect to tolerate: `NoSchedule`, `PreferNoSchedule` or `NoExecute`. Default: all effects.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^(NoSchedule|PreferNoSchedule|NoExecute)$")))]
    pub effect: Option<String>,
    /// Time in seconds for which a pod stays on a node with a matching `NoExecute` taint. Default: indefinitely.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub toleration_seconds: Option<i64>,
}

/// How strictly the replicas of a cell are spread over nodes. With `Preferred`, the scheduler places them on separate
/// nodes and evenly over zones where capacity allows. With `Required`, a replica stays pending rather than share a node
/// with another replica of its cell; spreading over zones remains a preference. Default: `Preferred`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum Spread {
    /// Separate nodes and zones where capacity allows.
    #[default]
    Preferred,
    /// Separate nodes are mandatory; zones remain a preference.
    Required,
}

/// The ServiceAccount of the replicas' pods.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct ServiceAccount {
    /// Annotations of the ServiceAccount, for example `eks.amazonaws.com/role-arn` to reach the backup store without
    /// access keys. Changing them starts a rolling update, because a pod gets its identity when it is created.
    /// Default: none.
    pub annotations: Option<BTreeMap<String, String>>,
}
