//! The NetworkPolicy of a cluster's pods: the rules that replicas and the operator need, and those of the spec.

use std::collections::BTreeMap;

use crds::network_policy::{EgressRule, IngressRule, NumberOrName, Peer, Port, Selector};
use serde_json::{Value, json};

use crate::cluster::build::objects::{CLIENT_PORT, METRICS_PORT, PEER_PORT, cluster_metadata, without_nulls};
use crate::cluster::names::{MANAGER, NAME_LABEL};
use crate::cluster::validate::ValidatedSpec;
use crate::cluster::validate::backend::API_PORT;
use crate::replicas::ADMIN_PORT;

const DNS_PORT: u16 = 53;

/// None if it is turned off.
pub(crate) fn network_policy(spec: &ValidatedSpec) -> Option<Value> {
    let settings = spec.network.policy.clone()?;
    let pods = selector(spec.names.pod_selector(None));
    let replicas = || Some(vec![Peer { pod_selector: Some(pods.clone()), ..Peer::default() }]);
    let operator = Peer {
        pod_selector: Some(selector(BTreeMap::from([(NAME_LABEL.to_owned(), MANAGER.to_owned())]))),
        namespace_selector: Some(Selector::default()),
        ip_block: None,
    };
    let mut ingress = if settings.clients_from == settings.metrics_from {
        vec![allow(&[CLIENT_PORT, METRICS_PORT], settings.clients_from)]
    } else {
        vec![allow(&[CLIENT_PORT], settings.clients_from), allow(&[METRICS_PORT], settings.metrics_from)]
    };
    ingress.extend([allow(&[PEER_PORT], replicas()), allow(&[ADMIN_PORT], Some(vec![operator]))]);
    let namespace = || vec![Peer { pod_selector: Some(Selector::default()), ..Peer::default() }];
    ingress.extend(spec.backend.has_api.then(|| allow(&[API_PORT], Some(settings.api_from.unwrap_or_else(namespace)))));
    ingress.extend(settings.extra_ingress.into_iter().flatten());
    let egress = settings.extra_egress.map(|extra| {
        let peers = EgressRule { to: replicas(), ports: Some(vec![port("TCP", PEER_PORT)]) };
        // To any destination, because the resolver may be a pod, a cache on the node, or outside Kubernetes.
        let dns = EgressRule { to: None, ports: Some(vec![port("UDP", DNS_PORT), port("TCP", DNS_PORT)]) };
        [vec![peers, dns], extra].concat()
    });
    let types: &[&str] = if egress.is_some() { &["Ingress", "Egress"] } else { &["Ingress"] };
    Some(without_nulls(json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": cluster_metadata(spec, spec.names.0.clone()),
        "spec": { "podSelector": pods, "policyTypes": types, "ingress": ingress, "egress": egress },
    })))
}

/// Without `from`, the ports are open to all sources.
fn allow(ports: &[u16], from: Option<Vec<Peer>>) -> IngressRule {
    IngressRule { from, ports: Some(ports.iter().map(|number| port("TCP", *number)).collect()) }
}

fn port(protocol: &str, number: u16) -> Port {
    Port { port: Some(NumberOrName::Number(number.into())), end_port: None, protocol: Some(protocol.to_owned()) }
}

fn selector(labels: BTreeMap<String, String>) -> Selector {
    Selector { match_labels: Some(labels), match_expressions: None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::build::network::tests::validated;

    fn policy_for(settings: &Value) -> Value {
        network_policy(&validated(&json!({ "networkPolicy": settings }))).unwrap()["spec"].take()
    }

    #[test]
    fn restricting_clients_leaves_the_other_ports_as_they_were() {
        let proxies = json!([{ "namespaceSelector": { "matchLabels": { "role": "ingress" } } }]);
        let (default, restricted) = (policy_for(&json!({})), policy_for(&json!({ "clientsFrom": proxies })));
        let expected = json!([
            { "from": proxies, "ports": [{ "port": 8080, "protocol": "TCP" }] },
            { "ports": [{ "port": 9090, "protocol": "TCP" }] },
            default["ingress"][1],
            default["ingress"][2],
        ]);
        assert_eq!(restricted["ingress"], expected);
    }

    #[test]
    fn restricted_egress_allows_peers_and_dns() {
        let policy = policy_for(&json!({ "extraEgress": [] }));
        let expected = json!([
            { "to": [{ "podSelector": policy["podSelector"] }], "ports": [{ "port": 7000, "protocol": "TCP" }] },
            { "ports": [{ "port": 53, "protocol": "UDP" }, { "port": 53, "protocol": "TCP" }] },
        ]);
        assert_eq!(policy["egress"], expected);
        assert_eq!(policy["policyTypes"], json!(["Ingress", "Egress"]));
    }
}
