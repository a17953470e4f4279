//! A cluster's Services: for clients, for the server API, and the headless one that gives each replica its DNS name.
//! `network_policy.rs` and `routes.rs` build the optional objects around them. Pure, and part of the build step.

use std::num::NonZeroU16;

use cell_types::CellName;
use crds::chat_cluster::Spec;
use crds::network::{Gateway, IpFamilyPolicy, ReplicaLookup, ServiceType, TrafficPolicy};
use crds::network_policy::NetworkPolicy;
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde::Serialize;
use serde_json::Value;

use crate::cluster::build::changes::text;
use crate::cluster::build::deletable::{Delete, Kind};
use crate::cluster::build::objects::{CLIENT_PORT, PEER_PORT, cell_metadata, cluster_metadata, to_json};
use crate::cluster::build::routes;
use crate::cluster::dereference::ClusterObjects;
use crate::cluster::validate::ValidatedSpec;
use crate::cluster::validate::backend::API_PORT;
use crate::replicas::ADMIN_PORT;

/// The network settings of a spec.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    /// The cluster's namespace, which is part of the replicas' DNS names.
    pub(crate) namespace: String,
    pub(crate) gateway: Gateway,
    /// The path that an Ingress or HTTPRoute sends to the Service.
    pub(crate) path: String,
    /// None if it is turned off.
    pub(crate) policy: Option<NetworkPolicy>,
    pub(crate) lookup: ReplicaLookup,
}

impl Network {
    pub(crate) fn of(spec: &Spec, metadata: &ObjectMeta) -> Self {
        let prefix = spec.http.as_ref().and_then(|http| http.path_prefix.as_ref()).map(ToString::to_string);
        Self {
            namespace: metadata.namespace.clone().unwrap_or_default(),
            gateway: spec.gateway.clone().unwrap_or_default(),
            path: format!("/{}", prefix.unwrap_or_default().trim_matches('/')),
            policy: Some(spec.network_policy.clone().unwrap_or_default()).filter(|it| it.enabled != Some(false)),
            lookup: spec.replica_lookup.unwrap_or_default(),
        }
    }
}

/// Completes the desired `objects` with what depends on the existing ones, and returns the optional objects that the
/// spec no longer has.
pub(crate) fn complete(spec: &ValidatedSpec, existing: &ClusterObjects, objects: &mut Vec<Value>) -> Vec<Delete> {
    let (name, api) = (spec.names.0.as_str(), spec.names.api());
    let is = |object: &Value, kind: &str, name: &str| object["kind"] == kind && object["metadata"]["name"] == name;
    let live = |kind: &str, name: &str| existing.others.iter().find(|object| is(object, kind, name));
    let service = objects.iter_mut().find(|object| is(object, "Service", name));
    if let Some((desired, live)) = service.zip(live("Service", name)) {
        keep_secondary_family(&mut desired["spec"], &live["spec"]);
    }
    objects.extend(routes::desired(spec, &existing.unreadable_routes));
    let optional = [
        ("NetworkPolicy", Kind::NetworkPolicy, name),
        ("Ingress", Kind::Ingress, name),
        ("HTTPRoute", Kind::HttpRoute, name),
        ("Service", Kind::Service, api.as_str()),
    ];
    let unwanted = optional.into_iter().filter(|(kind, _, name)| !objects.iter().any(|object| is(object, kind, name)));
    let deletes = unwanted.filter_map(|(kind_name, kind, name)| {
        // An administrator's own object may have the same name and labels.
        let metadata = &live(kind_name, name)?["metadata"];
        let is_ours = metadata["ownerReferences"].as_array()?.iter().any(|owner| owner["uid"] == *spec.owner.uid);
        let delete = Delete { kind, name: name.to_owned(), uid: text(&metadata["uid"]).to_owned() };
        (is_ours && metadata["deletionTimestamp"].is_null()).then_some(delete)
    });
    deletes.collect()
}

/// Kubernetes appends the second family to a dual-stack Service, and refuses an update that omits it.
fn keep_secondary_family(desired: &mut Value, live: &Value) {
    let (Some(named), Some(assigned)) = (desired["ipFamilies"].as_array(), live["ipFamilies"].as_array()) else {
        return;
    };
    if desired["ipFamilyPolicy"] != "SingleStack" && assigned.starts_with(named) {
        desired["ipFamilies"] = live["ipFamilies"].clone();
    }
}

pub(crate) fn client_service(spec: &ValidatedSpec) -> Service {
    let gateway = spec.network.gateway.clone();
    let service_type = gateway.r#type.unwrap_or_default();
    // Otherwise clients arrive with the address of the node that forwarded them.
    let keeps_addresses = spec.desired.limits.address_rate.is_some() && service_type != ServiceType::ClusterIP;
    let traffic_policy = gateway.external_traffic_policy.or(keeps_addresses.then_some(TrafficPolicy::Local));
    // Without a policy, a Service that is dual-stack stays so.
    let family_policy = gateway.ip_family_policy.or(gateway.ip_families.as_ref().map(|_| IpFamilyPolicy::SingleStack));
    let port = ServicePort { app_protocol: gateway.app_protocol, ..named_port("chat", client_port(spec)) };
    let annotations = Some(gateway.annotations.unwrap_or_default());
    Service {
        metadata: ObjectMeta { annotations, ..cluster_metadata(spec, spec.names.0.clone()) },
        spec: Some(ServiceSpec {
            type_: Some(variant_name(service_type)),
            selector: Some(spec.names.pod_selector(None)),
            ports: Some(vec![port]),
            external_traffic_policy: traffic_policy.map(variant_name),
            load_balancer_class: gateway.load_balancer_class,
            load_balancer_source_ranges: gateway.load_balancer_source_ranges,
            ip_family_policy: family_policy.map(variant_name),
            ip_families: gateway.ip_families.map(|families| families.into_iter().map(variant_name).collect()),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// None while the server API is off. It is never exposed outside the Kubernetes cluster.
pub(crate) fn api_service(spec: &ValidatedSpec) -> Option<Service> {
    let protocol = if spec.backend.tls_secret.is_some() { "https" } else { "http" };
    spec.backend.has_api.then(|| Service {
        metadata: cluster_metadata(spec, spec.names.api()),
        spec: Some(ServiceSpec {
            type_: Some(variant_name(ServiceType::ClusterIP)),
            selector: Some(spec.names.pod_selector(None)),
            ports: Some(vec![ServicePort { app_protocol: Some(protocol.into()), ..named_port("api", API_PORT) }]),
            ..ServiceSpec::default()
        }),
        status: None,
    })
}

/// The port of the Service for clients.
pub(crate) fn client_port(spec: &ValidatedSpec) -> u16 {
    spec.network.gateway.port.map_or(CLIENT_PORT, NonZeroU16::get)
}

pub(crate) fn headless_service(spec: &ValidatedSpec, cell: &CellName) -> Service {
    // A service mesh secures only the ports that a Service declares. It must not parse these, which may carry TLS.
    let opaque = |name: &str, port: u16| ServicePort { app_protocol: Some("tcp".into()), ..named_port(name, port) };
    Service {
        metadata: cell_metadata(spec, cell),
        spec: Some(ServiceSpec {
            cluster_ip: Some("None".into()),
            // Replicas find each other before they are ready.
            publish_not_ready_addresses: Some(true),
            selector: Some(spec.names.pod_selector(Some(cell))),
            ports: Some(vec![opaque("peers", PEER_PORT), opaque("admin", ADMIN_PORT)]),
            ..ServiceSpec::default()
        }),
        status: None,
    }
}

/// Forwards to the container port of the same name.
pub(crate) fn named_port(name: &str, port: u16) -> ServicePort {
    ServicePort {
        name: Some(name.into()),
        port: port.into(),
        target_port: Some(IntOrString::String(name.into())),
        protocol: Some("TCP".into()),
        ..ServicePort::default()
    }
}

/// The spec's enums are spelled as in Kubernetes.
fn variant_name(variant: impl Serialize) -> String {
    text(&to_json(&variant)).to_owned()
}

#[cfg(test)]
pub(in crate::cluster) mod tests {
    use k8s_openapi::jiff::Timestamp;
    use serde_json::json;

    use super::*;
    use crate::cluster::validate::validate_spec;

    pub(crate) fn validated(spec: &Value) -> ValidatedSpec {
        let cluster = json!({ "metadata": { "name": "demo", "namespace": "chat", "uid": "uid-1" }, "spec": spec });
        validate_spec(&serde_json::from_value(cluster).unwrap(), "image", Timestamp::UNIX_EPOCH).unwrap()
    }

    fn service_for(spec: &Value) -> Value {
        to_json(&client_service(&validated(spec)))["spec"].take()
    }

    #[test]
    fn an_explicit_traffic_policy_wins_over_that_of_the_address_limit() {
        let gateway = json!({ "type": "NodePort", "externalTrafficPolicy": "Cluster" });
        let service = service_for(&json!({ "gateway": gateway, "limits": { "addressRate": 100 } }));
        assert_eq!(service["externalTrafficPolicy"], "Cluster");
    }

    #[test]
    fn a_dual_stack_service_keeps_the_family_that_kubernetes_added() {
        let families = |gateway: Value| {
            let mut service = service_for(&json!({ "gateway": gateway }));
            keep_secondary_family(&mut service, &json!({ "ipFamilies": ["IPv6", "IPv4"] }));
            service["ipFamilies"].take()
        };
        let preferring = |family: &str| json!({ "ipFamilyPolicy": "PreferDualStack", "ipFamilies": [family] });
        assert_eq!(families(preferring("IPv6")), json!(["IPv6", "IPv4"]));
        assert_eq!(families(preferring("IPv4")), json!(["IPv4"]), "Kubernetes refuses this, and the status says so");
        assert_eq!(families(json!({ "ipFamilies": ["IPv6"] })), json!(["IPv6"]));
    }

    #[test]
    fn a_service_mesh_learns_of_both_internal_ports() {
        let service = headless_service(&validated(&json!({})), &"c0".parse().unwrap());
        let ports = service.spec.unwrap().ports.unwrap();
        let declared: Vec<_> = ports.iter().map(|port| (port.port, port.app_protocol.as_deref())).collect();
        assert_eq!(declared, [(7000, Some("tcp")), (7001, Some("tcp"))]);
    }
}
