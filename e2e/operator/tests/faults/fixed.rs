//! The spec requests larger volumes, but they cannot be expanded. An administrator must decide, and all other work
//! continues.

use e2e_operator::text;
use serde_json::json;

use crate::life::{Operator, in_its_time};

/// Enough reconciliations to bootstrap and fill a cell.
const LOOKS: usize = 60;

#[test]
fn volumes_that_cannot_grow_hold_up_nothing_else() {
    // This is the exact message of a real API server.
    let why = "persistentvolumeclaims is forbidden: only dynamically provisioned pvc can be resized and the storageclass that \
               provisions the pvc must support resize";
    hold_up_nothing_else(why, "allowVolumeExpansion: true");
}

#[test]
fn nor_do_volumes_that_a_quota_or_a_limit_keeps_small() {
    hold_up_nothing_else("is forbidden: exceeded quota: disks, requested: requests.storage=10Gi", "ResourceQuota");
    hold_up_nothing_else("is forbidden: maximum storage usage per PersistentVolumeClaim is 15Gi", "LimitRange");
}

fn hold_up_nothing_else(why: &'static str, advice: &str) {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator.server.way().kubernetes.api.growth_refused = Some(why);
        operator.wish(r#"{"cells":2,"image":"next","storage":{"size":"20Gi"}}"#);
        operator.look_often(LOOKS).await;
        {
            let kubernetes = &mut operator.server.way().kubernetes;
            assert_eq!(kubernetes.cells.living(), 2);
            let pods = kubernetes.api.all("pods");
            assert!(pods.iter().all(|pod| text(&pod["spec"]["containers"][0]["image"]) == "next"));
            let status = &kubernetes.api.get("chatclusters", "demo").unwrap()["status"];
            let says =
                |kind: &str| status["conditions"].as_array().unwrap().iter().find(|one| one["type"] == *kind).unwrap();
            assert_eq!((&says("Available")["status"], &says("Ready")["status"]), (&json!("True"), &json!("False")));
            assert_eq!(
                (&says("Blocked")["status"], &says("Blocked")["reason"]),
                (&json!("True"), &json!("VolumesFixed"))
            );
            let message = text(&says("Blocked")["message"]);
            for part in ["data-demo-c0-0", "from 10Gi to 20Gi", why, advice] {
                assert!(message.contains(part), "{message}");
            }
            kubernetes.api.growth_refused = None;
        }
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}
