//! The settings for the application's backend: their Service, their Secrets, and images that do not support them.

use base64::prelude::{BASE64_STANDARD, Engine};

use e2e_operator::text;
use serde_json::{Value, json};

use crate::lifecycle::{Operator, with_paused_time};

fn get(operator: &Operator, kind: &str, name: &str) -> Option<Value> {
    operator.server.state().kubernetes.api.get(kind, name).cloned()
}

/// Formats a condition, such as `True NameInUse: ...`.
fn condition(operator: &Operator, kind: &str) -> String {
    let cluster = get(operator, "chatclusters", "demo").unwrap();
    let matching = cluster["status"]["conditions"].as_array().unwrap().iter().find(|one| one["type"] == *kind).unwrap();
    format!("{} {}: {}", text(&matching["status"]), text(&matching["reason"]), text(&matching["message"]))
}

#[test]
fn the_api_service_comes_and_goes_with_the_spec() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1,"api":{"enabled":true}}"#).await;
        assert_eq!(get(&operator, "services", "demo-api").unwrap()["spec"]["ports"][0]["port"], 8090);
        assert!(condition(&operator, "BackendActive").starts_with("True"));
        operator.apply_spec(r#"{"cells":1}"#);
        operator.settle().await.unwrap();
        assert_eq!(get(&operator, "services", "demo-api"), None);
    });
}

#[test]
fn an_unusable_signing_secret_is_reported_and_changes_no_pod() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        let template =
            |operator: &Operator| get(operator, "statefulsets", "demo-c0").unwrap()["spec"]["template"].take();
        let before = template(&operator);
        operator.apply_spec(r#"{"cells":1,"beforeSend":{"url":"https://app.example","signing":{"secret":"hook"}}}"#);
        for (defect, next) in
            [("does not exist", "password".to_owned()), ("whsec_", format!("whsec_{}", "AQEB".repeat(8)))]
        {
            operator.reconcile_times(3).await;
            let blocked = condition(&operator, "Blocked");
            assert!(blocked.starts_with("True BackendSecretUnusable") && blocked.contains(defect), "{blocked}");
            assert_eq!(template(&operator), before);
            let api = &mut operator.server.state().kubernetes.api;
            api.remove("secrets", "hook");
            api.put("secrets", "hook", json!({ "data": { "signing.key": BASE64_STANDARD.encode(next) } }));
        }
        operator.settle().await.unwrap();
        assert_ne!(template(&operator), before);
        assert!(condition(&operator, "Ready").starts_with("True"));
    });
}
