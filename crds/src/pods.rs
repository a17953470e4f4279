//! What a `ChatCluster` says of pods, volumes and Services: only Kubernetes has them.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use serde::{Deserialize, Serialize};

/// The size of each volume if a `ChatCluster` says none.
pub const STORAGE_SIZE: &str = "10Gi";

/// In CEL: volumes grow, or the operator has said that they cannot.
#[cfg(feature = "kube")]
pub(crate) fn size_may_change() -> String {
    let size = |of: &str| {
        format!(
            "quantity(has({of}.spec.storage) && has({of}.spec.storage.size) ? {of}.spec.storage.size : '{STORAGE_SIZE}')"
        )
    };
    let is_fixed = "has(self.status) && self.status.conditions.exists(said, said.reason == 'VolumesFixed')";
    format!("{}.compareTo({}) >= 0 || ({is_fixed})", size("self"), size("oldSelf"))
}

/// In CEL: the class is not changed, named or left out.
#[cfg(feature = "kube")]
pub(crate) fn class_stays() -> String {
    let class =
        |of: &str| format!("(has({of}.spec.storage) && has({of}.spec.storage.class) ? {of}.spec.storage.class : '')");
    format!("{} == {}", class("self"), class("oldSelf"))
}

/// Each replica's volume.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.whenScaled) && self.whenScaled == 'Retain' && has(self.whenDeleted) && self.whenDeleted == 'Delete')").message("volumes that go with their cluster also go with their cell: whenScaled: Retain needs whenDeleted: Retain")))]
pub struct Storage {
    /// The StorageClass; the Kubernetes cluster's default if none. Cannot be changed.
    pub class: Option<String>,
    /// The size of each volume; 10Gi by default. It can grow where the StorageClass allows it.
    #[cfg_attr(feature = "kube", schemars(length(max = 16), regex(pattern = "^[1-9][0-9]*(Mi|Gi|Ti)$")))]
    pub size: Option<String>,
    /// The volumes of a cell grow by themselves when one is three quarters full, up to this; ten times `size` by default. With `size` or
    /// less they do not.
    #[cfg_attr(feature = "kube", schemars(length(max = 16), regex(pattern = "^[1-9][0-9]*(Mi|Gi|Ti)$")))]
    pub size_max: Option<String>,
    pub when_deleted: Option<WhenDeleted>,
    pub when_scaled: Option<WhenScaled>,
}

/// What becomes of the volumes of a cell that has given everything to others, and has ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum WhenScaled {
    /// Their claims get the label `chatcells.dev/retained`, and stay until somebody deletes them. No cell uses them again.
    Retain,
    /// They are deleted; the default.
    #[default]
    Delete,
}

/// What becomes of volumes when their `ChatCluster` is deleted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum WhenDeleted {
    /// They stay, and a `ChatCluster` of the same name goes on with them; the default.
    #[default]
    Retain,
    /// They are deleted, and everything that people wrote with them.
    Delete,
}

/// What each replica's pod asks for, and may use at most.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Resources {
    /// Cores, for example `500m`; 500m by default. A pod may use more where there is more.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[1-9][0-9]*m?$")))]
    pub cpu: Option<String>,
    /// The most cores that a pod may use, no less than `cpu`. None by default, which is best: name one where a ResourceQuota demands
    /// it, or a LimitRange would set a smaller one.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[1-9][0-9]*m?$")))]
    pub cpu_limit: Option<String>,
    /// Memory, for example `2Gi`; 1Gi by default. This is also the most that a pod gets.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^[1-9][0-9]*(Mi|Gi|Ti)$")))]
    pub memory: Option<String>,
}

/// Where pods may run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Placement {
    /// Zones that pods may be in, as the nodes' label `topology.kubernetes.io/zone` names them; any if none is named. A replica stays
    /// where its volume is, so do not take out a zone that has one.
    #[cfg_attr(feature = "kube", schemars(length(max = 16)))]
    pub zones: Option<Vec<String>>,
    /// Labels that a node must have.
    pub node_selector: Option<BTreeMap<String, String>>,
    /// Taints of nodes that do not keep these pods away.
    #[cfg_attr(feature = "kube", schemars(length(max = 16)))]
    pub tolerations: Option<Vec<Toleration>>,
    pub spread: Option<Spread>,
}

/// As Kubernetes has them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Toleration {
    /// The taint's key; every taint if none, with the operator `Exists`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// `Equal`, the default, or `Exists`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^(Equal|Exists)$")))]
    pub operator: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// All effects if none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^(NoSchedule|PreferNoSchedule|NoExecute)$")))]
    pub effect: Option<String>,
    /// How long a pod stays on a node with a `NoExecute` taint; for ever if none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub toleration_seconds: Option<i64>,
}

/// How the replicas of one cell share nodes and zones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum Spread {
    /// Each on its own node, and evenly over zones, as far as they have room; the default.
    #[default]
    Preferred,
    /// A replica that would share a node with another one of its cell waits for a node. Zones remain a preference.
    Required,
}

/// The Service that clients connect to.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Gateway {
    pub r#type: Option<ServiceType>,
    /// For the cloud's load balancer.
    pub annotations: Option<BTreeMap<String, String>>,
    /// A Secret of type `kubernetes.io/tls`: clients connect by TLS (`wss://`) and see its certificate. A renewed one is taken
    /// without a restart. Without it the port speaks plain WebSocket, for a proxy that ends TLS.
    pub tls_secret: Option<String>,
    /// Clients that a replica sends to the others in a second before its pod ends; 2000 by default. A pod's grace period is
    /// `limits.connectionsMax` divided by this, and 20 seconds.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub drain_rate: Option<NonZeroU32>,
}

/// As Kubernetes has them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum ServiceType {
    /// Reachable inside the Kubernetes cluster; the default.
    #[default]
    ClusterIP,
    NodePort,
    LoadBalancer,
}
