//! A deleted cluster is applied again while objects of its second cell still exist.

use e2e_operator::api::says;
use serde_json::json;

use crate::fault::Server;
use crate::life::{Operator, in_its_time};

#[test]
fn a_new_cluster_waits_for_the_last_pod_of_the_one_before() {
    for (since, is_told) in [("1970-01-01T00:00:00Z", false), ("1969-12-31T23:00:00Z", true)] {
        in_its_time(async {
            let mut operator = Operator::start(&Server::default());
            let labels = json!({ "chatcells.dev/cluster": "demo" });
            let metadata = json!({ "labels": labels, "deletionTimestamp": since });
            let pod = json!({ "metadata": metadata, "status": { "unheard": true } });
            operator.server.way().kubernetes.api.put("pods", "demo-c1-0", pod);
            operator.wish(r#"{"cells":1}"#);
            operator.look_often(5).await;
            {
                let api = &mut operator.server.way().kubernetes.api;
                assert_eq!(api.all("statefulsets").len(), 0);
                assert_eq!(says(api.get("chatclusters", "demo").unwrap(), "Blocked", "True"), is_told, "{since}");
                api.remove("pods", "demo-c1-0");
            }
            operator.settle().await.unwrap();
            operator.check().await.unwrap();
        });
    }
}

#[test]
fn a_new_cluster_does_not_begin_beside_a_volume_that_the_one_before_has_retained() {
    in_its_time(async {
        let mut operator = Operator::start(&Server::default());
        let labels = json!({ "chatcells.dev/cluster": "demo", "chatcells.dev/retained": "true" });
        let claim = json!({ "metadata": { "labels": labels } });
        operator.server.way().kubernetes.api.put("persistentvolumeclaims", "data-demo-c1-0", claim);
        operator.wish(r#"{"cells":2}"#);
        operator.look_often(5).await;
        {
            let api = &mut operator.server.way().kubernetes.api;
            assert_eq!(api.all("statefulsets").len(), 0);
            let cluster = api.get("chatclusters", "demo").unwrap();
            assert!(says(cluster, "Blocked", "True"), "{}", cluster["status"]);
            assert!(cluster["status"].to_string().contains("data-demo-c1-0"), "{}", cluster["status"]);
            api.remove("persistentvolumeclaims", "data-demo-c1-0");
        }
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}
