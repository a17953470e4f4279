//! A deleted cluster is applied again while objects of its second cell still exist.

use e2e_operator::api::has_condition;
use serde_json::json;

use crate::fault::Server;
use crate::lifecycle::{Operator, with_paused_time};

#[test]
fn a_new_cluster_waits_for_the_last_pod_of_its_predecessor() {
    for (since, is_blocked) in [("1970-01-01T00:00:00Z", false), ("1969-12-31T23:00:00Z", true)] {
        with_paused_time(async {
            let mut operator = Operator::start(&Server::default());
            let labels = json!({ "chatcells.dev/cluster": "demo" });
            let metadata = json!({ "labels": labels, "deletionTimestamp": since });
            let pod = json!({ "metadata": metadata, "status": { "unheard": true } });
            operator.server.state().kubernetes.api.put("pods", "demo-c1-0", pod);
            operator.apply_spec(r#"{"cells":1}"#);
            operator.reconcile_times(5).await;
            {
                let api = &mut operator.server.state().kubernetes.api;
                assert_eq!(api.all("statefulsets").len(), 0);
                assert_eq!(
                    has_condition(api.get("chatclusters", "demo").unwrap(), "Blocked", "True"),
                    is_blocked,
                    "{since}"
                );
                api.remove("pods", "demo-c1-0");
            }
            operator.settle().await.unwrap();
            operator.check().await.unwrap();
        });
    }
}

#[test]
fn a_volume_retained_by_its_predecessor_blocks_a_new_cluster() {
    with_paused_time(async {
        let mut operator = Operator::start(&Server::default());
        let labels = json!({ "chatcells.dev/cluster": "demo", "chatcells.dev/retained": "true" });
        let claim = json!({ "metadata": { "labels": labels } });
        operator.server.state().kubernetes.api.put("persistentvolumeclaims", "data-demo-c1-0", claim);
        operator.apply_spec(r#"{"cells":2}"#);
        operator.reconcile_times(5).await;
        {
            let api = &mut operator.server.state().kubernetes.api;
            assert_eq!(api.all("statefulsets").len(), 0);
            let cluster = api.get("chatclusters", "demo").unwrap();
            assert!(has_condition(cluster, "Blocked", "True"), "{}", cluster["status"]);
            assert!(cluster["status"].to_string().contains("data-demo-c1-0"), "{}", cluster["status"]);
            api.remove("persistentvolumeclaims", "data-demo-c1-0");
        }
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}
