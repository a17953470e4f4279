//! What the operator reports in the status, in events and in pod labels, and the restarts that it holds back.

use e2e_operator::controllers::names;
use e2e_operator::{Api, text};
use k8s_openapi::jiff::SignedDuration;
use serde_json::{Value, json};

use crate::lifecycle::{NOW, Operator, with_paused_time};

const NEXT: &str = r#"{"cells":1,"image":"cell:next"}"#;

fn api<T>(operator: &Operator, access: impl FnOnce(&mut Api) -> T) -> T {
    access(&mut operator.server.state().kubernetes.api)
}

fn status(operator: &Operator) -> Value {
    api(operator, |api| api.get("chatclusters", "demo").unwrap()["status"].clone())
}

fn condition(operator: &Operator, kind: &str) -> Value {
    status(operator)["conditions"].as_array().unwrap().iter().find(|one| one["type"] == *kind).unwrap().clone()
}

/// The status and reason of a condition, such as `True PodRefused`.
fn state(operator: &Operator, kind: &str) -> String {
    let condition = condition(operator, kind);
    format!("{} {}", text(&condition["status"]), text(&condition["reason"]))
}

fn uids(operator: &Operator) -> Vec<Value> {
    api(operator, |api| api.all("pods").iter().map(|pod| pod["metadata"]["uid"].clone()).collect())
}

fn labelled(operator: &Operator, key: &str, value: &str) -> Vec<String> {
    api(operator, |api| names(api, "pods", |pod| pod["metadata"]["labels"][key] == *value))
}

fn wait(seconds: i64) {
    NOW.set(NOW.get() + SignedDuration::from_secs(seconds));
}

/// Reconciles this often, and returns the type and reason of each new event.
async fn events(operator: &mut Operator, rounds: usize) -> Vec<String> {
    let mut events = Vec::new();
    for _ in 0..rounds {
        let before = api(operator, |api| names(api, "events", |_| true));
        operator.reconcile().await;
        let new = api(operator, |api| api.all("events"));
        let new = new.iter().filter(|event| !before.iter().any(|name| event["metadata"]["name"] == **name));
        events.extend(new.map(|event| format!("{} {}", text(&event["type"]), text(&event["reason"]))));
    }
    events
}

fn warnings(events: &[String]) -> Vec<&str> {
    events.iter().filter_map(|event| event.strip_prefix("Warning ")).collect()
}

#[test]
fn a_quiet_cluster_gets_one_write_every_five_minutes() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let before = operator.server.state().writes.len();
        for _ in 0..16 {
            wait(60);
            operator.reconcile_times(2).await;
        }
        assert_eq!(operator.server.state().writes.len() - before, 3);
        assert_eq!(status(&operator)["heartbeat"]["time"], "1970-01-01T00:15:00Z");
    });
}

#[test]
fn a_cluster_is_not_ready_before_its_service_has_an_endpoint() {
    with_paused_time(async {
        let mut operator = Operator::start(&Default::default());
        operator.server.state().kubernetes.cells.probes_lag = true;
        operator.apply_spec(r#"{"cells":1}"#);
        operator.reconcile_times(40).await;
        assert_eq!(["Ready", "Available"].map(|kind| state(&operator, kind)), ["False NoReadyPod", "True Serving"]);
        operator.server.state().kubernetes.cells.probes_lag = false;
        operator.reconcile_times(2).await;
        assert_eq!(state(&operator, "Ready"), "True AsWished");
    });
}

#[test]
fn a_rolling_update_has_no_warning_and_the_labels_follow_it() {
    with_paused_time(async {
        let mut operator = Operator::start(&Default::default());
        operator.apply_spec(r#"{"cells":1}"#);
        let mut reported = events(&mut operator, 40).await;
        reported.retain(|event| event != "Warning OneNode");
        assert_eq!(warnings(&reported), [""; 0], "{reported:?}");
        operator.apply_spec(NEXT);
        let mut reported = events(&mut operator, 60).await;
        reported.sort();
        let expected = ["AsWished", "Restarting"].into_iter().chain(["RestartingReplica"; 3]);
        assert_eq!(reported, expected.map(|reason| format!("Normal {reason}")).collect::<Vec<_>>());
        let leader = format!("demo-{}", text(&status(&operator)["members"][0]["leader"]));
        assert_eq!(labelled(&operator, "chatcells.dev/role", "leader"), [leader]);
        assert_eq!(labelled(&operator, "app.kubernetes.io/version", "next").len(), 3);

        operator.server.state().kubernetes.cells.unreached.insert("c0-2".parse().unwrap());
        assert_eq!(warnings(&events(&mut operator, 5).await), ["ReplicasDown"], "a failure right afterwards");
    });
}

#[test]
fn a_replica_that_does_not_return_from_a_planned_restart_is_a_warning() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator.apply_spec(NEXT);
        let deleting =
            |operator: &Operator| api(operator, |api| names(api, "pods", e2e_operator::controllers::is_deleting));
        while deleting(&operator).is_empty() {
            operator.reconcile().await;
        }
        let replica = deleting(&operator)[0].trim_start_matches("demo-").parse().unwrap();
        operator.server.state().kubernetes.cells.unreached.insert(replica);
        assert_eq!(warnings(&events(&mut operator, 10).await), [""; 0]);
        wait(121);
        assert_eq!(warnings(&events(&mut operator, 10).await), ["ReplicasDown"]);
    });
}

#[test]
fn no_replica_is_evicted_for_a_pod_that_would_be_refused() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let before = uids(&operator);
        api(&operator, |api| api.refused_image = Some("cell:next"));
        operator.apply_spec(NEXT);
        assert_eq!(warnings(&events(&mut operator, 20).await), ["PodRefused"]);
        assert_eq!(uids(&operator), before);
        let states = ["Ready", "Available", "Blocked", "Degraded"].map(|kind| state(&operator, kind));
        assert_eq!(states, ["False PodRefused", "True Serving", "True PodRefused", "False AllWell"]);
        assert!(text(&condition(&operator, "Blocked")["message"]).ends_with("the image is not signed"));
        api(&operator, |api| api.refused_image = None);
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

#[test]
fn a_missing_pod_is_reported_with_the_refusal() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        api(&operator, |api| {
            api.refused_image = Some("first");
            api.remove("pods", "demo-c0-2");
        });
        operator.reconcile_times(5).await;
        wait(5);
        operator.reconcile_times(2).await;
        for kind in ["Ready", "Degraded", "Blocked", "Progressing"] {
            let message = condition(&operator, kind)["message"].to_string();
            assert!(message.contains("demo-c0-2 cannot be created: admission webhook"), "{kind}: {message}");
        }
        api(&operator, |api| api.refused_image = None);
        operator.settle().await.unwrap();
    });
}

#[test]
fn without_the_new_permissions_a_rolling_update_still_completes() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        api(&operator, |api| api.forbidden_on_pods = &["POST", "PATCH"]);
        operator.apply_spec(NEXT);
        assert_eq!(warnings(&events(&mut operator, 60).await), ["AdmissionUnchecked", "PodLabelsRefused"]);
        operator.settle().await.unwrap();
        operator.check().await.unwrap();
    });
}

#[test]
fn available_stays_current_while_the_spec_is_invalid() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator.apply_spec(r#"{"cells":1,"later":true}"#);
        operator.reconcile_times(2).await;
        assert_eq!([state(&operator, "Blocked"), state(&operator, "Available")], ["True InvalidSpec", "True Serving"]);
        // Their pods stay ready.
        operator.server.state().kubernetes.cells.unreached.extend(["c0-0", "c0-1"].map(|name| name.parse().unwrap()));
        operator.reconcile_times(2).await;
        assert_eq!(condition(&operator, "Available")["status"], "False");
        operator.server.state().kubernetes.cells.unreached.clear();
        operator.reconcile_times(5).await;
        assert_eq!([state(&operator, "Blocked"), state(&operator, "Available")], ["True InvalidSpec", "True Serving"]);
    });
}

#[test]
fn replicas_that_do_not_answer_are_not_a_cell_without_a_leader() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        operator
            .server
            .state()
            .kubernetes
            .cells
            .silent
            .extend(["c0-0", "c0-1", "c0-2"].map(|name| name.parse().unwrap()));
        assert_eq!(events(&mut operator, 5).await, ["Warning NotAnswering"]);
        assert_eq!(
            condition(&operator, "Available")["message"],
            "the state of c0 is unknown: c0-0, c0-1, c0-2 did not answer"
        );
        assert!(!status(&operator).to_string().contains("no leader\""), "{}", status(&operator));
        operator.server.state().kubernetes.cells.silent.clear();
        assert_eq!(events(&mut operator, 5).await, ["Normal AsWished"]);
    });
}

#[test]
fn without_its_keys_the_operator_relies_on_pod_readiness() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        api(&operator, |api| {
            api.remove("secrets", "demo-keys");
            api.refused_image = Some("first");
            ["demo-c0-0", "demo-c0-1"].into_iter().for_each(|pod| api.remove("pods", pod));
        });
        operator.reconcile_times(3).await;
        let states = ["Blocked", "Available", "Degraded"].map(|kind| state(&operator, kind));
        assert_eq!(states, ["True KeysUnusable", "False NoQuorum", "True ReplicasDown"]);
        assert_ne!(status(&operator)["replicas"], json!("3/3"));
    });
}
