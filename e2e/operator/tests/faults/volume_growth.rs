//! Volumes fill up, and are expanded up to their limit.

use cell_types::Space;
use e2e_operator::api::has_condition;
use e2e_operator::text;

use crate::fault::Server;
use crate::lifecycle::{Operator, with_paused_time};
use crate::pairs::{Operation, destroy};

/// Returns the final PVC sizes when the replicas report `used` of `size` GiB in use.
async fn sizes_at(operator: &mut Operator, used: u64, size: u64) -> Vec<String> {
    operator.server.state().kubernetes.cells.space = Some(Space { used_bytes: used << 30, size_bytes: size << 30 });
    operator.settle().await.unwrap();
    let claims = operator.server.state().kubernetes.api.all("persistentvolumeclaims");
    claims.iter().map(|claim| text(&claim["spec"]["resources"]["requests"]["storage"]).to_owned()).collect()
}

#[test]
fn volumes_grow_before_they_are_full() {
    with_paused_time(async {
        let operator = &mut Operator::start(&Server::default());
        operator.apply_spec(r#"{"cells":1,"storage":{"sizeMax":"25Gi"}}"#);
        assert_eq!(sizes_at(operator, 7, 10).await, ["10Gi"; 3]);
        assert_eq!(sizes_at(operator, 450, 500).await, ["10Gi"; 3], "folders on their nodes' disks");
        assert_eq!(sizes_at(operator, 8, 10).await, ["16Gi"; 3]);
        assert_eq!(sizes_at(operator, 10, 10).await, ["16Gi"; 3], "they have not grown yet");
        destroy(operator, Operation::VolumeLoss);
        assert_eq!(sizes_at(operator, 1, 16).await, ["16Gi"; 3], "a new one is as large as the others");
        assert_eq!(sizes_at(operator, 15, 16).await, ["25Gi"; 3]);
    });
}

#[test]
fn a_nearly_full_volume_and_an_unchecked_audience_are_reported_and_the_cluster_stays_ready() {
    with_paused_time(async {
        let operator = &mut Operator::start(&Server::default());
        let conditions = |operator: &Operator| {
            let cluster = operator.server.state().kubernetes.api.get("chatclusters", "demo").unwrap().clone();
            ["Ready", "StorageLow", "TokenWarning"].map(|kind| has_condition(&cluster, kind, "True"))
        };
        operator.apply_spec(r#"{"cells":1,"tokens":{"jwksConfigMap":"keys","audience":"chat"}}"#);
        sizes_at(operator, 450, 500).await;
        assert_eq!(conditions(operator), [true, false, true]);
        sizes_at(operator, 500, 500).await;
        assert_eq!(conditions(operator), [true, true, true]);
    });
}
