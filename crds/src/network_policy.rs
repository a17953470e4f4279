//! `spec.networkPolicy`. The rules have the shape of Kubernetes' own, whose types a local cluster does not link.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::BTreeMap;
use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

/// The NetworkPolicy of the replicas' pods.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct NetworkPolicy {
    /// If false, the operator deletes its NetworkPolicy and ignores the other fields. Default: true.
    pub enabled: Option<bool>,
    /// Sources that may connect to the client port. Default: any source.
    // Kubernetes reads an empty list as any source, which is the opposite of what it seems to say.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 32)))]
    pub clients_from: Option<Vec<Peer>>,
    /// Sources that may connect to the metrics port. Default: any source.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 32)))]
    pub metrics_from: Option<Vec<Peer>>,
    /// Sources that may connect to the server API, if `api.enabled` is true. Default: all pods in the ChatCluster's
    /// namespace.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 32)))]
    pub api_from: Option<Vec<Peer>>,
    /// Further ingress rules, for example for the port of a sidecar. Default: none.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub extra_ingress: Option<Vec<IngressRule>>,
    /// If set, even to an empty list, the policy also restricts egress: to the cluster's replicas, to DNS on port 53,
    /// and to what these rules allow. Default: the policy does not cover egress.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub extra_egress: Option<Vec<EgressRule>>,
}

/// An ingress rule of a NetworkPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct IngressRule {
    /// Allowed sources. Default: any source.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub from: Option<Vec<Peer>>,
    /// Allowed ports. Default: all ports.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub ports: Option<Vec<Port>>,
}

/// An egress rule of a NetworkPolicy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct EgressRule {
    /// Allowed destinations. Default: any destination.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub to: Option<Vec<Peer>>,
    /// Allowed ports. Default: all ports.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub ports: Option<Vec<Port>>,
}

/// A source or destination: pods, namespaces, pods in namespaces, or an IP range.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Peer {
    /// Selects pods by label. Default: all pods of the selected namespaces.
    pub pod_selector: Option<Selector>,
    /// Selects namespaces by label. Default: the ChatCluster's namespace.
    pub namespace_selector: Option<Selector>,
    /// Selects an IP range. It cannot be combined with the selectors.
    pub ip_block: Option<IpBlock>,
}

/// A label selector. An empty one matches everything.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Selector {
    /// Labels that must have these values.
    pub match_labels: Option<BTreeMap<String, String>>,
    /// Requirements that must all hold.
    #[cfg_attr(feature = "kube", schemars(length(max = 32)))]
    pub match_expressions: Option<Vec<Requirement>>,
}

/// A requirement on one label.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Requirement {
    /// Key of the label.
    pub key: String,
    /// One of `In`, `NotIn`, `Exists` and `DoesNotExist`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^(In|NotIn|Exists|DoesNotExist)$")))]
    pub operator: String,
    /// Values for `In` and `NotIn`.
    #[cfg_attr(feature = "kube", schemars(length(max = 256)))]
    pub values: Option<Vec<String>>,
}

/// An IP range.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct IpBlock {
    /// The range in CIDR notation, for example `10.0.0.0/8`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = crate::network::CIDR)))]
    pub cidr: String,
    /// Ranges within `cidr` to exclude.
    #[cfg_attr(feature = "kube", schemars(length(max = 256), inner(regex(pattern = crate::network::CIDR))))]
    pub except: Option<Vec<String>>,
}

/// A port or a range of ports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Port {
    /// Number or name of the port. Default: all ports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "kube", schemars(with = "k8s_openapi::apimachinery::pkg::util::intstr::IntOrString"))]
    pub port: Option<NumberOrName>,
    /// Last port of a range that begins at `port`.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 65_535)))]
    pub end_port: Option<NonZeroU16>,
    /// One of `TCP`, `UDP` and `SCTP`. Default: `TCP`.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^(TCP|UDP|SCTP)$")))]
    pub protocol: Option<String>,
}

/// How a rule refers to a port. The API server checks the value when the operator writes the NetworkPolicy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum NumberOrName {
    Number(i64),
    Name(String),
}
