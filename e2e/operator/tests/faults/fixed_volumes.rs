//! The spec requests larger volumes, but they cannot be expanded. An administrator must decide, and all other work
//! continues.

use e2e_operator::text;
use serde_json::json;

use crate::lifecycle::{Operator, with_paused_time};

/// Enough reconciliations to bootstrap and fill a cell.
const ROUNDS: usize = 60;

#[test]
fn volumes_that_cannot_grow_block_nothing_else() {
    // This is the exact message of a real API server.
    let why = "persistentvolumeclaims is forbidden: only dynamically provisioned pvc can be resized and the storageclass that \
               provisions the pvc must support resize";
    assert_blocks_nothing_else(why, "allowVolumeExpansion: true");
}

#[test]
#[ignore = "long"]
fn volumes_capped_by_a_quota_or_a_limit_block_nothing_else() {
    assert_blocks_nothing_else(
        "is forbidden: exceeded quota: disks, requested: requests.storage=10Gi",
        "ResourceQuota",
    );
    assert_blocks_nothing_else("is forbidden: maximum storage usage per PersistentVolumeClaim is 15Gi", "LimitRange");
}

fn assert_blocks_nothing_else(why: &'static str, advice: &str) {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator.server.state().kubernetes.api.growth_refused = Some(why);
        operator.apply_spec(r#"{"cells":2,"image":"next","storage":{"size":"20Gi"}}"#);
        operator.reconcile_times(ROUNDS).await;
        {
            let kubernetes = &mut operator.server.state().kubernetes;
            assert_eq!(kubernetes.cells.active(), 2);
            let pods = kubernetes.api.all("pods");
            assert!(pods.iter().all(|pod| text(&pod["spec"]["containers"][0]["image"]) == "next"));
            let status = &kubernetes.api.get("chatclusters", "demo").unwrap()["status"];
            let condition =
                |kind: &str| status["conditions"].as_array().unwrap().iter().find(|one| one["type"] == *kind).unwrap();
            assert_eq!(
                (&condition("Available")["status"], &condition("Ready")["status"]),
                (&json!("True"), &json!("False"))
            );
            assert_eq!(
                (&condition("Blocked")["status"], &condition("Blocked")["reason"]),
                (&json!("True"), &json!("VolumesFixed"))
            );
            let message = text(&condition("Blocked")["message"]);
            for part in ["data-demo-c0-0", "from 10Gi to 20Gi", why, advice] {
                assert!(message.contains(part), "{message}");
            }
            kubernetes.api.growth_refused = None;
        }
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}
