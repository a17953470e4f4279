//! PVCs that are deleted under running pods.

use std::collections::BTreeSet;

use e2e_operator::text;
use serde_json::json;

use crate::lifecycle::{Operator, with_paused_time};

/// The UIDs of all PVCs.
pub(crate) fn volumes(operator: &Operator) -> BTreeSet<String> {
    let claims = operator.server.state().kubernetes.api.all("persistentvolumeclaims");
    claims.iter().map(|claim| text(&claim["metadata"]["uid"]).to_owned()).collect()
}

/// Marks all PVCs as deleted a while ago, like `kubectl delete pvc --all`. Returns their UIDs.
pub(crate) fn delete_all_volumes(operator: &Operator) -> BTreeSet<String> {
    let old = volumes(operator);
    let kubernetes = &mut operator.server.state().kubernetes;
    kubernetes.cells.destroyed.extend(old.iter().cloned());
    for claim in kubernetes.api.all("persistentvolumeclaims") {
        kubernetes.api.change("persistentvolumeclaims", text(&claim["metadata"]["name"]), |claim| {
            claim["metadata"]["deletionTimestamp"] = json!("1969-01-01T00:00:00Z");
        });
    }
    old
}

/// The status and the reason of a condition, separated by a space.
pub(crate) fn condition(operator: &Operator, kind: &str) -> String {
    let state = operator.server.state();
    let conditions = state.kubernetes.api.get("chatclusters", "demo").unwrap()["status"]["conditions"].as_array();
    let matching = conditions.into_iter().flatten().find(|condition| condition["type"] == kind);
    matching.map(|matching| format!("{} {}", text(&matching["status"]), text(&matching["reason"]))).unwrap_or_default()
}

#[test]
#[ignore = "long"]
fn all_volumes_are_replaced_while_the_cluster_stays_available() {
    for spec in
        [r#"{"cells":2}"#, r#"{"cells":1,"replicas":5}"#, r#"{"cells":1,"replicas":1}"#, r#"{"cells":2,"replicas":1}"#]
    {
        // A rolling update at the same time must not restart a second replica, or the only one.
        for image in ["first", "next"] {
            with_paused_time(async {
                let mut operator = Operator::settled(spec).await;
                let old = delete_all_volumes(&operator);
                operator.apply_spec(&spec.replacen('{', &format!(r#"{{"image":"{image}","#), 1));
                operator.reconcile().await;
                assert_eq!(condition(&operator, "Degraded"), "True VolumeDeleting", "{spec}");
                for _ in 0..100 {
                    operator.reconcile().await;
                    assert!(condition(&operator, "Blocked").starts_with("False"), "{spec} {image}");
                    if !spec.contains(r#""replicas":1"#) {
                        assert_eq!(condition(&operator, "Available"), "True Serving", "{spec} {image}");
                    }
                }
                operator.settle().await.unwrap();
                operator.check().await.unwrap();
                assert!(volumes(&operator).is_disjoint(&old), "{spec} {image}");
            });
        }
    }
}

#[test]
fn no_drain_may_evict_a_single_replica_from_a_deleted_volume() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1,"replicas":1}"#).await;
        delete_all_volumes(&operator);
        operator.reconcile().await;
        let state = operator.server.state();
        assert_eq!(state.kubernetes.api.get("poddisruptionbudgets", "demo-c0").unwrap()["spec"]["maxUnavailable"], 0);
    });
}
