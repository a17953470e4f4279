//! Whether a cell would lose its majority with one node or one zone. Only pods are used, because the operator may not
//! read nodes.

use std::collections::{BTreeMap, BTreeSet};

use cell_types::{CellName, ReplicaCount, ReplicaName};
use crds::status::{Reason, Status};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::cluster::build::pod::ZONE_LABEL;
use crate::cluster::names::Names;
use crate::cluster::update_status::status::Finding;
use crate::cluster::validate::ValidatedSpec;

/// The replicas that each cell has on each node, or in each zone.
type Places<'a> = BTreeMap<(CellName, &'a str), Vec<ReplicaName>>;

/// None for cells of one replica, and before any pod has a node.
pub(crate) fn judge(spec: &ValidatedSpec, pods: &[Pod], before: &Status) -> Option<Finding> {
    let (names, replicas) = (&spec.names, spec.desired.replicas);
    let nodes = places(names, replicas, pods, |pod| pod.spec.as_ref()?.node_name.as_deref());
    // Kubernetes copies this label from the node, since 1.35.
    let zones = places(names, replicas, pods, |pod| pod.labels().get(ZONE_LABEL).map(String::as_str));
    if replicas == ReplicaCount::One || nodes.is_empty() {
        return None;
    }
    // A re-created pod has no node for a while, and usually returns to the node of its volume.
    let cells = nodes.keys().map(|(cell, _)| cell).collect::<BTreeSet<_>>().len();
    let is_any_unscheduled = nodes.values().map(Vec::len).sum::<usize>() < cells * replicas.get() as usize;
    if is_any_unscheduled && let Some(previous) = held(before) {
        return Some(previous);
    }
    let do_zones_count = match spec.pods.zones.len() {
        0 => zones.keys().map(|(_, zone)| zone).collect::<BTreeSet<_>>().len() > 1,
        // With two zones, one always has the majority, and the spec asks for that.
        zone_count => zone_count > 2 && !zones.is_empty(),
    };
    let (holds, reason, message) = match (majority(&nodes, replicas), majority(&zones, replicas)) {
        (Some(description), _) => {
            (true, Reason::OneNode, format!("a majority of a cell's replicas is on one node: {description}"))
        }
        (None, Some(description)) if do_zones_count => {
            (true, Reason::OneZone, format!("a majority of a cell's replicas is in one zone: {description}"))
        }
        _ if do_zones_count => {
            (false, Reason::OverZones, "no node or zone hosts a majority of any cell's replicas".to_owned())
        }
        _ => (
            false,
            Reason::OverNodes,
            "no node hosts a majority of any cell's replicas; zones are unknown or too few to check".to_owned(),
        ),
    };
    Some(Finding::new("Fragile", holds, reason, message))
}

/// The previous condition, if it was true.
fn held(before: &Status) -> Option<Finding> {
    let was = before.conditions.iter().find(|condition| condition.type_ == "Fragile")?;
    let reason = Reason::parse(&was.reason).filter(|reason| matches!(reason, Reason::OneNode | Reason::OneZone))?;
    Some(Finding::new("Fragile", true, reason, was.message.clone()))
}

/// The nodes or zones of the replicas that stay.
fn places<'a>(names: &Names, replicas: ReplicaCount, pods: &'a [Pod], place: fn(&Pod) -> Option<&str>) -> Places<'a> {
    let mut places = Places::new();
    for pod in pods {
        let Some(replica) = pod.metadata.name.as_deref().and_then(|name| names.replica(name)) else { continue };
        if let Some(key) = replica.cell().zip(place(pod)).filter(|_| replica.ordinal() < Some(replicas.get())) {
            places.entry(key).or_default().push(replica);
        }
    }
    places
}

/// Describes the first node or zone that a cell cannot afford to lose, with the number of affected cells.
fn majority(places: &Places<'_>, replicas: ReplicaCount) -> Option<String> {
    let mut needed = places.iter().filter(|(_, colocated)| colocated.len() > replicas.losses_survived() as usize);
    let ((_, place), colocated) = needed.next()?;
    let colocated: Vec<&str> = colocated.iter().map(ReplicaName::as_str).collect();
    Some(format!("{} share {place}; affected cells: {}", colocated.join(", "), needed.count() + 1))
}

#[cfg(test)]
mod tests {
    use k8s_openapi::jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;
    use crate::cluster::validate::validate_spec;

    /// For each cell the nodes of its replicas. A node's first letter is its zone, unless that is `_`.
    fn judged(spec: Value, cells: &[&str]) -> Option<Finding> {
        let cluster = serde_json::from_value(json!({ "metadata": { "name": "chat" }, "spec": spec })).unwrap();
        let spec = validate_spec(&cluster, "image", Timestamp::UNIX_EPOCH).unwrap();
        let mut pods: Vec<Pod> = Vec::new();
        for (cell, nodes) in cells.iter().enumerate() {
            for (ordinal, node) in nodes.split(' ').enumerate() {
                let labels = if node.starts_with('_') { json!({}) } else { json!({ ZONE_LABEL: node[..1] }) };
                let metadata = json!({ "name": format!("chat-c{cell}-{ordinal}"), "labels": labels });
                let pod = json!({ "metadata": metadata, "spec": { "nodeName": node, "containers": [] } });
                pods.push(serde_json::from_value(pod).unwrap());
            }
        }
        judge(&spec, &pods, &Status::default())
    }

    fn reason(spec: Value, cells: &[&str]) -> &'static str {
        judged(spec, cells).map_or("", |finding| finding.reason.as_str())
    }

    #[test]
    fn a_majority_on_one_node_is_named() {
        let message =
            "a majority of a cell's replicas is on one node: c1-0, c1-2 share _1; affected cells: 2".to_owned();
        let finding = judged(json!({}), &["_1 _2 _3", "_1 _2 _1", "_3 _3 _3"]);
        assert_eq!(finding, Some(Finding::new("Fragile", true, Reason::OneNode, message)));
        assert_eq!(reason(json!({}), &["_1 _2 _3", "_1 _2 _3"]), "OverNodes");
    }

    #[test]
    fn a_majority_in_one_zone_counts_where_another_one_is_known() {
        let within = |zones: &[&str]| json!({ "placement": { "zones": zones } });
        assert_eq!(reason(json!({}), &["a1 b1 c1"]), "OverZones");
        assert_eq!(reason(json!({}), &["a1 a2 b1"]), "OneZone");
        assert_eq!(reason(json!({}), &["a1 a2 a3"]), "OverNodes");
        assert_eq!(reason(json!({}), &["a1 a2 a3", "b1 b2 b3"]), "OneZone");
        assert_eq!(reason(within(&["a", "b", "c"]), &["a1 a2 a3"]), "OneZone");
        assert_eq!(reason(within(&["a", "b", "c"]), &["_1 _2 _3"]), "OverNodes", "pods do not tell");
        assert_eq!(reason(within(&["a", "b"]), &["a1 a2 b1"]), "OverNodes", "it is wished so");
    }

    #[test]
    fn five_replicas_may_share_in_pairs_and_leaving_ones_do_not_count() {
        assert_eq!(reason(json!({ "replicas": 5 }), &["a1 a1 b1 b1 c1"]), "OverZones");
        assert_eq!(reason(json!({ "replicas": 5 }), &["a1 a2 a3 b1 c1"]), "OneZone");
        assert_eq!(reason(json!({}), &["a1 b1 c1 a1 a1"]), "OverZones");
    }

    #[test]
    fn cells_of_one_replica_or_without_pods_have_no_condition() {
        assert_eq!([reason(json!({ "replicas": 1 }), &["a1"]), reason(json!({}), &[])], ["", ""]);
    }
}
