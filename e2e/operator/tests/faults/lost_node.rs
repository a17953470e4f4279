//! Permanently lost nodes, and replicas that share a node or must not.

use e2e_operator::api::has_condition;
use e2e_operator::text;

use crate::fault::{Fault, Mode, Server};
use crate::lifecycle::{Operator, with_paused_time};
use crate::pairs::{Operation, destroy};

/// Enough reconciliations to replace a lost replica and try to schedule its successor.
const ROUNDS: usize = 20;

#[test]
fn an_unschedulable_replica_is_reported() {
    with_paused_time(async {
        let mut operator = Operator::start(&Server::default());
        operator.server.state().kubernetes.api.nodes = Some(3);
        operator.apply_spec(r#"{"cells":1,"placement":{"spread":"Required"}}"#);
        operator.settle().await.unwrap();
        operator.server.state().kubernetes.api.nodes = Some(2);
        destroy(&operator, Operation::NodeLoss);
        operator.reconcile_times(ROUNDS).await;
        {
            let api = &mut operator.server.state().kubernetes.api;
            let cluster = api.get("chatclusters", "demo").unwrap();
            assert!(
                has_condition(cluster, "Available", "True") && has_condition(cluster, "Degraded", "True"),
                "{}",
                cluster["status"]
            );
            let conditions = cluster["status"]["conditions"].as_array().unwrap();
            let degraded = conditions.iter().find(|condition| condition["type"] == "Degraded").unwrap();
            assert_eq!(degraded["reason"], "NoNodeTakes");
            assert!(
                text(&degraded["message"]).starts_with("c0-1 cannot be scheduled: 0/2 nodes are available"),
                "{degraded}"
            );
            api.nodes = Some(3);
        }
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

#[test]
fn a_cell_that_depends_on_one_node_is_reported_and_stays_ready() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        for (last, is_fragile) in [(Some("n1"), "True"), (None, "True"), (Some("n3"), "False"), (None, "False")] {
            for (ordinal, node) in [Some("n1"), Some("n2"), last].into_iter().enumerate() {
                let api = &mut operator.server.state().kubernetes.api;
                api.change("pods", &format!("demo-c0-{ordinal}"), |pod| pod["spec"]["nodeName"] = node.into());
            }
            operator.settle().await.unwrap();
            let api = &operator.server.state().kubernetes.api;
            assert!(has_condition(api.get("chatclusters", "demo").unwrap(), "Fragile", is_fragile), "{last:?}");
        }
    });
}

/// A new pod on the old PVC would wait for the lost node forever, and not count as lost.
#[test]
fn a_lost_replica_gets_a_new_volume_whichever_write_fails() {
    let replace = |fault: Option<usize>| {
        with_paused_time(async {
            let mut operator = Operator::settled(r#"{"cells":1}"#).await;
            let server = operator.server.clone();
            let volume = || {
                let state = server.state();
                let claim = state.kubernetes.api.get("persistentvolumeclaims", "data-demo-c0-1");
                claim.map(|claim| claim["metadata"]["uid"].clone())
            };
            let (lost, before) = (volume(), server.state().calls);
            destroy(&operator, Operation::NodeLoss);
            server.state().fault = fault.map(|at| Fault { at, mode: Mode::ServerError });
            operator.reconcile_times(ROUNDS).await;
            assert_ne!(volume(), lost, "call {fault:?} failed");
            server.state().writes.iter().copied().filter(|call| *call > before).collect::<Vec<_>>()
        })
    };
    let writes = replace(None);
    assert!(writes.len() >= 2, "the claim and the pod go");
    for call in writes {
        replace(Some(call));
    }
}
