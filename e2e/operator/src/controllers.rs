//! The relevant Kubernetes controllers: StatefulSets with their pods and volumes, and the garbage collector.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::{Value, json};

use crate::api::{Api, text};

/// Runs each controller once. They create pods and mark them for deletion, and the caller starts and removes them.
pub fn reconcile(api: &mut Api) {
    collect_garbage(api);
    remove_volumes(api);
    crate::deployments::reconcile(api);
    for set in names(api, "statefulsets", |_| true) {
        reconcile_stateful_set(api, &set);
    }
}

/// The names of the objects of a kind that match a predicate.
pub fn names(api: &Api, kind: &str, predicate: impl Fn(&Value) -> bool) -> Vec<String> {
    api.named(kind, "").filter(|(_, object)| predicate(object)).map(|(name, _)| name.clone()).collect()
}

/// Simulates the kubelets terminating deleted pods. Each pod still responds for one more tick.
pub fn terminate_pods(api: &mut Api) {
    for name in names(api, "pods", |pod| is_deleting(pod) && pod["status"]["unheard"] != true) {
        if api.get("pods", &name).is_some_and(|pod| pod["status"]["ending"] == true) {
            api.remove("pods", &name);
        } else {
            api.change("pods", &name, |pod| pod["status"]["ending"] = json!(true));
        }
    }
}

/// Simulates the kubelets starting new pods. Every start gets a new address.
pub fn start_pods(api: &mut Api, mut address: impl FnMut() -> String) {
    for name in names(api, "pods", |pod| text(&pod["status"]["podIP"]).is_empty() && !is_deleting(pod)) {
        if !has_node(api, &name) {
            let why = "0/2 nodes are available: 2 node(s) didn't match pod topology spread constraints.";
            let refused =
                json!([{ "type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": why }]);
            api.change("pods", &name, |pod| pod["status"] = json!({ "conditions": refused }));
            continue;
        }
        let address = address();
        api.change("pods", &name, |pod| pod["status"] = json!({ "podIP": address }));
    }
}

/// Whether the scheduler has a node for this pod.
fn has_node(api: &Api, pod: &str) -> bool {
    let (Some(nodes), Some(pod)) = (api.nodes, api.get("pods", pod)) else { return true };
    let constraints = pod["spec"]["topologySpreadConstraints"].as_array();
    let is_strict = constraints.is_some_and(|all| all.iter().any(|one| one["whenUnsatisfiable"] == "DoNotSchedule"));
    let cell = &pod["metadata"]["labels"]["chatcells.dev/cell"];
    let is_sibling = |other: &Value| {
        other["metadata"]["labels"]["chatcells.dev/cell"] == *cell && !other["status"]["podIP"].is_null()
    };
    !is_strict || names(api, "pods", is_sibling).len() < nodes
}

/// Whether an object has a deletion timestamp.
pub fn is_deleting(object: &Value) -> bool {
    !object["metadata"]["deletionTimestamp"].is_null()
}

/// Removes the objects whose owners have all been deleted.
fn collect_garbage(api: &mut Api) {
    let uids: BTreeSet<&str> = api.objects.values().map(|object| text(&object["metadata"]["uid"])).collect();
    let is_orphan = |object: &Value| {
        let owners = object["metadata"]["ownerReferences"].as_array();
        owners
            .is_some_and(|owners| !owners.is_empty() && owners.iter().all(|owner| !uids.contains(text(&owner["uid"]))))
    };
    let orphans = api.objects.iter().filter(|(_, object)| is_orphan(object)).map(|(key, _)| key.clone());
    for (kind, name) in orphans.collect::<Vec<_>>() {
        api.remove(&kind, &name);
    }
}

/// Removes deleted PVCs that no pod uses.
fn remove_volumes(api: &mut Api) {
    for claim in names(api, "persistentvolumeclaims", is_deleting) {
        if !api.claims_linger && api.get("pods", claim.trim_start_matches("data-")).is_none() {
            api.remove("persistentvolumeclaims", &claim);
        }
    }
}

/// Reconciles the pods and PVCs of one StatefulSet.
fn reconcile_stateful_set(api: &mut Api, name: &str) {
    let Some(set) = api.get("statefulsets", name).cloned() else { return };
    let spec = &set["spec"];
    let wanted = spec["replicas"].as_u64().unwrap_or(1);
    let mut hasher = DefaultHasher::new();
    spec["template"].to_string().hash(&mut hasher);
    let revision = format!("{name}-{:x}", hasher.finish());
    let stem = format!("{name}-");
    let is_one_too_many = |pod: &&String| pod[stem.len()..].parse::<u64>().is_ok_and(|ordinal| ordinal >= wanted);
    let too_many: Vec<String> = api.named("pods", &stem).map(|(pod, _)| pod).filter(is_one_too_many).cloned().collect();
    too_many.iter().for_each(|pod| api.mark_deleted("pods", pod));
    let owner = json!([{ "uid": set["metadata"]["uid"] }]);
    let is_retained = spec["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] != "Delete";
    let claim_owner = if is_retained { Value::Null } else { owner.clone() };
    for ordinal in 0..wanted {
        let (pod, claim) = (format!("{name}-{ordinal}"), format!("data-{name}-{ordinal}"));
        let mut labels = spec["template"]["metadata"]["labels"].clone();
        match api.get("persistentvolumeclaims", &claim) {
            Some(claim) if is_deleting(claim) => continue,
            Some(_) => {}
            None => {
                let metadata = json!({ "labels": labels, "ownerReferences": claim_owner });
                let object = json!({ "metadata": metadata, "spec": spec["volumeClaimTemplates"][0]["spec"] });
                api.put("persistentvolumeclaims", &claim, object);
            }
        }
        if api.get("pods", &pod).is_none() && api.admits(&spec["template"]["spec"]) {
            labels["controller-revision-hash"] = json!(revision);
            let metadata = json!({ "labels": labels, "ownerReferences": owner });
            api.put("pods", &pod, json!({ "metadata": metadata, "spec": spec["template"]["spec"] }));
        }
    }
    let status =
        json!({ "replicas": wanted, "observedGeneration": set["metadata"]["generation"], "updateRevision": revision });
    api.change("statefulsets", name, |set| set["status"] = status);
}
