//! Gateways are created, updated and removed with the spec, and the client Service always has a ready pod.

use cell_types::Level;
use e2e_operator::api::{has_condition, is_settled};
use e2e_operator::cells::PREVIOUS_IMAGE;
use e2e_operator::{controllers, text};
use serde_json::{Value, json};

use crate::lifecycle::{Operator, with_paused_time};

const TWO: &str = r#"{"cells":1,"gateway":{"replicas":2}}"#;
const NAME: &str = "demo-gateway";

/// More than a rolling update of three replicas and three gateways needs.
const ROUNDS: usize = 80;

fn get(operator: &Operator, kind: &str, name: &str) -> Value {
    operator.server.state().kubernetes.api.get(kind, name).cloned().unwrap_or_default()
}

/// The ready pods that the client Service selects.
fn endpoints(operator: &Operator) -> Vec<String> {
    let selector = get(operator, "services", "demo")["spec"]["selector"].take();
    controllers::names(&operator.server.state().kubernetes.api, "pods", |pod| {
        let mut labels = selector.as_object().unwrap().iter();
        let is_selected = labels.all(|(label, value)| pod["metadata"]["labels"][label] == *value);
        is_selected && has_condition(pod, "Ready", "True") && !controllers::is_deleting(pod)
    })
}

fn gateways(operator: &Operator) -> Vec<Value> {
    operator.server.state().kubernetes.api.named("pods", NAME).map(|(_, pod)| pod.clone()).collect()
}

fn reason(operator: &Operator, condition: &str) -> String {
    let conditions = get(operator, "chatclusters", "demo")["status"]["conditions"].take();
    let matching = conditions.as_array().unwrap().iter().find(|one| one["type"] == condition);
    matching.map(|one| text(&one["reason"]).to_owned()).unwrap_or_default()
}

/// Applies a spec, and checks the Service after every reconciliation.
async fn change(operator: &mut Operator, spec: &str) {
    operator.apply_spec(spec);
    for _ in 0..ROUNDS {
        Box::pin(operator.reconcile()).await;
        assert!(!endpoints(operator).is_empty(), "the Service has no endpoint on the way to {spec}");
    }
    operator.settle().await.unwrap();
}

#[test]
fn gateways_are_switched_on_and_off_without_a_gap_or_a_trace() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let kept = |operator: &Operator| {
            let objects = [("services", "demo"), ("statefulsets", "demo-c0"), ("networkpolicies", "demo")];
            (objects.map(|(kind, name)| get(operator, kind, name)["spec"].take()), endpoints(operator))
        };
        let before = kept(&operator);

        change(&mut operator, TWO).await;
        let status = get(&operator, "chatclusters", "demo")["status"].take();
        let listed: Vec<_> = status["gateways"].as_array().unwrap().iter().map(|one| text(&one["name"])).collect();
        assert_eq!((listed.len(), reason(&operator, "GatewaysReady").as_str()), (2, "GatewaysServing"));
        assert_eq!(endpoints(&operator), listed);
        assert_eq!(status["selector"], "chatcells.dev/cluster=demo,chatcells.dev/role=leader");

        change(&mut operator, r#"{"cells":1}"#).await;
        assert_eq!(kept(&operator), before);
        let state = operator.server.state();
        assert_eq!(state.kubernetes.api.objects.keys().find(|(_, name)| name.starts_with(NAME)), None);
        assert!(state.kubernetes.api.get("chatclusters", "demo").unwrap()["status"]["gateways"].is_null());
    });
}

#[test]
fn an_autoscaler_keeps_its_number_until_the_spec_names_another() {
    with_paused_time(async {
        let mut operator = Operator::settled(TWO).await;
        let scale = |operator: &Operator, pods: u32| {
            let api = &mut operator.server.state().kubernetes.api;
            api.change("deployments", NAME, |deployment| deployment["spec"]["replicas"] = json!(pods));
        };
        scale(&operator, 3);
        change(&mut operator, r#"{"cells":1,"image":"next","gateway":{"replicas":2}}"#).await;
        let images: Vec<_> =
            gateways(&operator).iter().map(|pod| pod["spec"]["containers"][0]["image"].clone()).collect();
        assert_eq!(images, ["next"; 3]);

        change(&mut operator, r#"{"cells":1,"image":"next","gateway":{"replicas":1}}"#).await;
        assert_eq!(gateways(&operator).len(), 1);

        scale(&operator, 0);
        operator.reconcile_times(ROUNDS).await;
        assert_eq!(endpoints(&operator), ["demo-c0-0", "demo-c0-1", "demo-c0-2"]);
    });
}

#[test]
fn gateways_keep_their_template_until_a_replica_serves_with_the_new_spec_and_are_scaled_meanwhile() {
    with_paused_time(async {
        let mut operator = Operator::settled(TWO).await;
        change(&mut operator, r#"{"cells":1,"updates":"manual","image":"next","gateway":{"replicas":3}}"#).await;
        let images: Vec<_> =
            gateways(&operator).iter().map(|pod| pod["spec"]["containers"][0]["image"].clone()).collect();
        assert_eq!(images, ["first"; 3]);
    });
}

#[test]
fn the_supported_level_is_that_of_the_gateways_if_it_is_lower() {
    with_paused_time(async {
        let spec = r#"{"cells":1,"mutualTls":{"enabled":false},"gateway":{"replicas":2}}"#;
        let mut operator = Operator::settled(spec).await;
        let pod = text(&gateways(&operator)[0]["metadata"]["name"]).to_owned();
        let downgrade = |pod: &mut Value| pod["spec"]["containers"][0]["image"] = json!(PREVIOUS_IMAGE);
        operator.server.state().kubernetes.api.change("pods", &pod, downgrade);
        operator.reconcile_times(3).await;
        let upgrade = get(&operator, "chatclusters", "demo")["status"]["upgrade"].take();
        assert_eq!(upgrade["supportedLevel"], json!(Level::OLDEST));
    });
}

#[test]
fn gateways_stop_and_start_with_hibernation() {
    with_paused_time(async {
        let mut operator = Operator::settled(TWO).await;
        operator.apply_spec(r#"{"cells":1,"hibernate":true,"gateway":{"replicas":2}}"#);
        operator.reconcile_times(ROUNDS).await;
        let cluster = get(&operator, "chatclusters", "demo");
        assert!(has_condition(&cluster, "Hibernated", "True") && !is_settled(&cluster), "{cluster}");
        assert_eq!(operator.server.state().kubernetes.api.all("pods"), Vec::<Value>::new());

        operator.apply_spec(TWO);
        operator.settle().await.unwrap();
        assert!(endpoints(&operator).iter().all(|pod| pod.starts_with(NAME)) && gateways(&operator).len() == 2);
    });
}
