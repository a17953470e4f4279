//! `spec.gateway` and `spec.replicaLookup`: how clients and the operator reach the cluster.
#![allow(unreachable_pub, reason = "the schema's derive repeats each type inside a function")]

use std::collections::BTreeMap;
use std::num::{NonZeroU16, NonZeroU32};

use serde::{Deserialize, Serialize};

use crate::resources::Resources;

/// The Service that clients connect to, and the gateways behind it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(kube::KubeSchema))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!(has(self.loadBalancerClass) || has(self.loadBalancerSourceRanges)) || (has(self.type) && self.type == 'LoadBalancer')").message("loadBalancerClass and loadBalancerSourceRanges require type: LoadBalancer")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.externalTrafficPolicy) || (has(self.type) && self.type != 'ClusterIP')").message("externalTrafficPolicy requires type: NodePort or LoadBalancer")))]
#[cfg_attr(feature = "kube", x_kube(validation = Rule::new("!has(self.ipFamilies) || size(self.ipFamilies) < 2 || (self.ipFamilies[0] != self.ipFamilies[1] && has(self.ipFamilyPolicy) && self.ipFamilyPolicy != 'SingleStack')").message("two ipFamilies must differ, and require ipFamilyPolicy: PreferDualStack or RequireDualStack")))]
pub struct Gateway {
    /// Number of gateways, from 0 to 1000: processes that hold client connections and have no vote and no volume. On
    /// Kubernetes they are the Deployment `<cluster>-gateway`. The operator scales it only when this field changes, so a
    /// HorizontalPodAutoscaler can scale it too. Default: 0, and the replicas hold the
    /// connections.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 0, max = 1000)))]
    pub replicas: Option<u32>,
    /// CPU and memory of each gateway's container, in the form of `spec.resources`. Changing it starts a rolling update of
    /// the gateways only. Default: a request of `500m` CPU, and `1Gi` of memory.
    pub resources: Option<Resources>,
    pub r#type: Option<ServiceType>,
    /// Port of the Service. The pods listen on port 8080 in any case. Default: 8080.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 65_535)))]
    pub port: Option<NonZeroU16>,
    /// Application protocol of the Service's port, for a service mesh or a Gateway, for example `http` or
    /// `kubernetes.io/ws`. Default: none.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 317)))]
    pub app_protocol: Option<String>,
    /// Annotations of the Service, for example to configure a cloud load balancer. Default: none.
    pub annotations: Option<BTreeMap<String, String>>,
    /// CIDR ranges from which the load balancer accepts clients. Requires `type: LoadBalancer`. Default: any source.
    #[cfg_attr(feature = "kube", schemars(length(max = 1000), inner(regex(pattern = CIDR))))]
    pub load_balancer_source_ranges: Option<Vec<String>>,
    /// Load balancer implementation. Requires `type: LoadBalancer`. Kubernetes does not let it change on an existing
    /// load balancer. Default: that of the cloud provider.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 317)))]
    pub load_balancer_class: Option<String>,
    pub external_traffic_policy: Option<TrafficPolicy>,
    pub ip_family_policy: Option<IpFamilyPolicy>,
    /// IP families of the Service, the primary one first. Kubernetes does not let the primary family of an existing
    /// Service change. Default: chosen by Kubernetes.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 2)))]
    pub ip_families: Option<Vec<IpFamily>>,
    /// An Ingress with the cluster's name that routes to the Service. Default: none.
    pub ingress: Option<Ingress>,
    /// A Gateway API HTTPRoute with the cluster's name that routes to the Service. Requires the Gateway API CRDs.
    /// Default: none.
    pub http_route: Option<HttpRoute>,
    /// Name of a Secret of type `kubernetes.io/tls`. If set, clients connect with TLS (`wss://`). A renewed certificate
    /// is loaded without a restart. Default: no TLS, for use behind a proxy that terminates TLS.
    pub tls_secret: Option<String>,
    /// Clients per second that a terminating replica or gateway redirects to others. The pod's termination grace period is
    /// `limits.connectionsMax` divided by this rate, plus 20 seconds. Default: 2000.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1)))]
    pub drain_rate: Option<NonZeroU32>,
}

impl Gateway {
    /// The fields that a local cluster has too.
    pub fn of_local(replicas: Option<u32>) -> Self {
        Self { replicas, ..Self::default() }
    }

    /// The name of the settings that have no local effect: the whole group, unless it also has `replicas`.
    pub(crate) fn only_on_kubernetes(&self) -> Option<&'static str> {
        match self.replicas {
            None => Some("gateway"),
            Some(_) => (*self != Self::of_local(self.replicas)).then_some("gateway, except for `replicas`,"),
        }
    }
}

/// Summary of one gateway.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct GatewayStatus {
    /// Name of the pod.
    pub name: String,
    /// IP address and port at which the pod accepts clients. Absent until the pod has an address.
    pub client: Option<String>,
    /// Whether the Service sends new clients to the pod.
    pub ready: bool,
}

/// The shape of a range. The API server checks its value when the operator writes the Service or NetworkPolicy.
#[cfg(feature = "kube")]
pub(crate) const CIDR: &str = "^[0-9A-Fa-f.:]{2,45}/[0-9]{1,3}$";

/// A DNS name in lower case, whose first label may be `*`.
#[cfg(feature = "kube")]
const HOST: &str = r"^(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$";

/// Type of the Service: `ClusterIP`, `NodePort` or `LoadBalancer`. Default: `ClusterIP`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum ServiceType {
    /// Reachable only inside the Kubernetes cluster.
    #[default]
    ClusterIP,
    NodePort,
    LoadBalancer,
}

/// How nodes forward external clients. `Local` preserves the client's address, and `Cluster` also uses nodes without a
/// replica. Requires `type: NodePort` or `LoadBalancer`. Default: `Local` if `limits.addressRate` is set, otherwise
/// `Cluster`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum TrafficPolicy {
    Cluster,
    Local,
}

/// Whether the Service has both an IPv4 and an IPv6 address. Default: `SingleStack`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum IpFamilyPolicy {
    SingleStack,
    PreferDualStack,
    RequireDualStack,
}

/// A version of the Internet Protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum IpFamily {
    IPv4,
    IPv6,
}

/// An Ingress. Its path is `http.pathPrefix`, or `/`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct Ingress {
    /// Name of the IngressClass. Default: the Kubernetes cluster's default IngressClass.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub class_name: Option<String>,
    /// Host names to serve, for example `[chat.example.com]`. Default: any host.
    #[cfg_attr(feature = "kube", schemars(length(max = 16), inner(length(max = 253), regex(pattern = HOST))))]
    pub hosts: Option<Vec<String>>,
    /// Name of the Secret with which the ingress controller terminates TLS for `hosts`. Default: no TLS.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub tls_secret: Option<String>,
    /// Annotations of the Ingress, for example for cert-manager or the ingress controller. Default: none.
    pub annotations: Option<BTreeMap<String, String>>,
}

/// A Gateway API HTTPRoute. Its path is `http.pathPrefix`, or `/`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct HttpRoute {
    /// Gateways that the route attaches to. Required.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 32)))]
    pub parent_refs: Vec<ParentRef>,
    /// Host names to serve, for example `[chat.example.com]`. Default: those of the Gateway's listeners.
    #[cfg_attr(feature = "kube", schemars(length(max = 16), inner(length(max = 253), regex(pattern = HOST))))]
    pub hostnames: Option<Vec<String>>,
    /// Request timeout of the route. Set `0s`, which disables it, if your Gateway would cut off polls and event
    /// streams. Default: that of the Gateway.
    #[cfg_attr(feature = "kube", schemars(regex(pattern = "^([0-9]{1,5}(h|m|s|ms)){1,4}$")))]
    pub request_timeout: Option<String>,
    /// Annotations of the HTTPRoute. Default: none.
    pub annotations: Option<BTreeMap<String, String>>,
}

/// A reference to a Gateway, as in the Gateway API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub struct ParentRef {
    /// Name of the Gateway. Required.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub name: String,
    /// Namespace of the Gateway. Default: that of the ChatCluster.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 63)))]
    pub namespace: Option<String>,
    /// Name of one listener of the Gateway. Default: all listeners that allow the route.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 253)))]
    pub section_name: Option<String>,
    /// Port of the Gateway's listeners. Default: any port.
    #[cfg_attr(feature = "kube", schemars(with = "Option<i32>", range(min = 1, max = 65_535)))]
    pub port: Option<NonZeroU16>,
    /// API group of the parent. Default: `gateway.networking.k8s.io`.
    #[cfg_attr(feature = "kube", schemars(length(max = 253)))]
    pub group: Option<String>,
    /// Kind of the parent. Default: `Gateway`.
    #[cfg_attr(feature = "kube", schemars(length(min = 1, max = 63)))]
    pub kind: Option<String>,
}

/// How the operator resolves a replica's DNS name. `PodStatus` takes the address from the pod, which is never stale.
/// `DNS` asks the resolver, for networks in which the operator cannot use pod addresses; a restarted replica is then
/// noticed only when DNS caches expire. Kubernetes only. Default: `PodStatus`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "kube", derive(schemars::JsonSchema))]
pub enum ReplicaLookup {
    #[default]
    PodStatus,
    #[serde(rename = "DNS")]
    Dns,
}
