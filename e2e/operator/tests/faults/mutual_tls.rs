//! Mutual TLS over a cluster's lifetime. `mounts.rs` checks at every moment that all replicas can connect.

use cell_admin::tls::Mode as TlsMode;
use e2e_operator::cells::PREVIOUS_IMAGE;
use e2e_operator::text;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::fault::{Fault, Mode};
use crate::lifecycle::{NOW, Operator, with_paused_time};

const DEFAULT: &str = r#"{"cells":1}"#;
const DAY: SignedDuration = SignedDuration::from_hours(24);

fn object(operator: &Operator, kind: &str, name: &str) -> Value {
    operator.server.state().kubernetes.api.get(kind, name).cloned().unwrap_or_default()
}

fn status(operator: &Operator) -> Value {
    object(operator, "chatclusters", "demo")["status"]["mutualTls"].take()
}

/// The mode in the status, and the reason of the condition.
fn reported(operator: &Operator) -> [String; 2] {
    [text(&status(operator)["mode"]).to_owned(), text(&condition(operator)["reason"]).to_owned()]
}

fn condition(operator: &Operator) -> Value {
    let conditions = object(operator, "chatclusters", "demo")["status"]["conditions"].take();
    conditions.as_array().unwrap().iter().find(|one| one["type"] == "MutualTls").cloned().unwrap_or_default()
}

fn file(operator: &Operator, name: &str) -> Value {
    object(operator, "secrets", "demo-keys")["data"][name].take()
}

fn pod_uids(operator: &Operator) -> Vec<Value> {
    operator.server.state().kubernetes.api.all("pods").iter().map(|pod| pod["metadata"]["uid"].clone()).collect()
}

fn request(operator: &Operator, what: &str, value: &str) {
    operator.server.state().kubernetes.api.change("chatclusters", "demo", |cluster| {
        cluster["metadata"]["annotations"][format!("chatcells.dev/rotate-{what}")] = json!(value);
    });
}

/// Time passes first, so that the operator polls its Secrets.
async fn settle(operator: &mut Operator) {
    NOW.set(NOW.get() + SignedDuration::from_secs(5));
    operator.settle().await.unwrap();
    assert_eq!(operator.server.state().kubernetes.cells.violations, Vec::<String>::new());
}

async fn change(operator: &mut Operator, spec: Value) {
    operator.apply_spec(&spec.to_string());
    settle(operator).await;
}

#[test]
fn a_new_cluster_requires_tls_and_a_field_switches_it_without_a_restart() {
    with_paused_time(async {
        let mut operator = Operator::settled(DEFAULT).await;
        let pods = pod_uids(&operator);
        assert_eq!(reported(&operator), ["Required", "TlsRequired"]);
        assert_eq!(status(&operator)["certificateExpires"], "1970-04-01T00:00:00Z");
        for (settings, expected) in [
            (json!({ "enabled": false }), ["Disabled", ""]),
            (Value::Null, ["Disabled", ""]),
            (json!({ "enabled": true }), ["Required", "TlsRequired"]),
            (Value::Null, ["Required", "TlsRequired"]),
        ] {
            change(&mut operator, json!({ "cells": 1, "mutualTls": settings })).await;
            assert_eq!(reported(&operator), expected, "{settings}");
        }
        assert_eq!(pod_uids(&operator), pods);
    });
}

#[test]
fn a_cluster_from_an_earlier_operator_stays_as_it_is() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1,"mutualTls":{"enabled":false}}"#).await;
        operator.server.state().kubernetes.api.change("secrets", "demo-keys", |keys| {
            keys["data"].as_object_mut().unwrap().remove("peer-tls-state").unwrap();
        });
        let keys = object(&operator, "secrets", "demo-keys");
        change(&mut operator, json!({ "cells": 2 })).await;
        assert_eq!(object(&operator, "secrets", "demo-keys"), keys);
        assert_eq!([status(&operator), object(&operator, "secrets", "demo-operator-ca")], [Value::Null, Value::Null]);
    });
}

#[test]
fn an_image_change_never_lowers_the_mode() {
    with_paused_time(async {
        let spec = |image| json!({ "cells": 2, "image": image, "upgrade": { "finalize": "manual" } });
        let mut operator = Operator::settled(&spec(PREVIOUS_IMAGE).to_string()).await;
        change(&mut operator, spec("next")).await;
        operator.apply_spec(&spec(PREVIOUS_IMAGE).to_string());
        for _ in 0..100 {
            operator.reconcile().await;
            assert_eq!(status(&operator)["mode"], "Required", "a replica without TLS is not reached");
        }
        let mut without_tls = spec(PREVIOUS_IMAGE);
        without_tls["mutualTls"] = json!({ "enabled": false });
        change(&mut operator, without_tls).await;
        operator.check().await.unwrap();
    });
}

#[test]
#[ignore = "long"]
fn for_three_years_the_certificate_always_has_a_month_left() {
    with_paused_time(async {
        let mut operator = Operator::settled(DEFAULT).await;
        let first_ca = status(&operator)["caExpires"].take();
        for _ in 0..44 {
            NOW.set(NOW.get() + 25 * DAY);
            let expires: Timestamp = text(&status(&operator)["certificateExpires"]).parse().unwrap();
            assert!(expires > NOW.get() + 31 * DAY, "{expires} at {}", NOW.get());
            settle(&mut operator).await;
            assert_eq!(reported(&operator), ["Required", "TlsRequired"]);
        }
        assert_ne!(status(&operator)["caExpires"], first_ca);
    });
}

#[test]
fn an_operator_that_returns_after_the_certificate_or_the_ca_expired_repairs_the_cluster() {
    for days in [100, 1_000] {
        with_paused_time(async {
            let mut operator = Operator::settled(DEFAULT).await;
            let pods = pod_uids(&operator);
            NOW.set(NOW.get() + days * DAY);
            operator.restart();
            settle(&mut operator).await;
            assert_eq!(reported(&operator), ["Required", "TlsRequired"]);
            assert_eq!(pod_uids(&operator), pods);
        });
    }
}

#[test]
fn a_requested_rotation_waits_for_a_late_replica_and_names_it() {
    with_paused_time(async {
        let mut operator = Operator::settled(DEFAULT).await;
        let certificate = file(&operator, "peer-tls.crt");
        operator.server.state().kubernetes.mounts.frozen.insert("demo-c0-1".into());
        request(&operator, "ca", "one");
        settle(&mut operator).await;
        assert_eq!(reported(&operator), ["Required", "CertificatesRotating"]);
        assert!(text(&condition(&operator)["message"]).contains("demo-c0-1"));
        assert_eq!([&file(&operator, "peer-tls.crt"), &status(&operator)["rotatedCa"]], [&certificate, &Value::Null]);

        operator.server.state().kubernetes.mounts.frozen.clear();
        request(&operator, "certificate", "two");
        settle(&mut operator).await;
        assert_ne!(file(&operator, "peer-tls.crt"), certificate);
        assert_eq!([&status(&operator)["rotatedCa"], &status(&operator)["rotatedCertificate"]], ["one", "two"]);
    });
}

#[test]
#[ignore = "long"]
fn a_rotation_survives_a_crash_after_any_write() {
    let rotate = |crash_after: Option<usize>| {
        with_paused_time(async {
            let mut operator = Operator::settled(DEFAULT).await;
            let (ca, before) = (object(&operator, "secrets", "demo-operator-ca"), operator.server.state().writes.len());
            operator.server.state().fault = crash_after.map(|at| Fault { at, mode: Mode::CrashAfter });
            request(&operator, "ca", "one");
            settle(&mut operator).await;
            assert_eq!(status(&operator)["rotatedCa"], "one");
            assert_ne!(object(&operator, "secrets", "demo-operator-ca")["data"], ca["data"]);
            operator.server.state().writes[before..].to_vec()
        })
    };
    rotate(None).into_iter().for_each(|write| drop(rotate(Some(write))));
}

#[test]
fn a_deleted_ca_is_replaced_but_a_foreign_secret_of_its_name_is_kept() {
    with_paused_time(async {
        let mut operator = Operator::settled(DEFAULT).await;
        let (certificate, foreign) = (file(&operator, "peer-tls.crt"), json!({ "data": { "other": "MA==" } }));
        operator.server.state().kubernetes.api.remove("secrets", "demo-operator-ca");
        operator.server.state().kubernetes.api.put("secrets", "demo-operator-ca", foreign.clone());
        operator.restart();
        operator.reconcile_times(5).await;
        assert!(object(&operator, "chatclusters", "demo")["status"].to_string().contains("does not belong"));
        assert_eq!(object(&operator, "secrets", "demo-operator-ca")["data"], foreign["data"]);

        operator.server.state().kubernetes.api.remove("secrets", "demo-operator-ca");
        settle(&mut operator).await;
        assert_ne!(file(&operator, "peer-tls.crt"), certificate);
        assert_eq!(operator.server.state().kubernetes.mounts.mode("demo-c0-0"), TlsMode::Require);
    });
}

/// The files of another operator's cluster of the same name, as cert-manager would store them.
async fn issued_elsewhere() -> Value {
    let other = Operator::settled(DEFAULT).await;
    let [chain, key, ca] = ["peer-tls.crt", "peer-tls.key", "peer-ca.crt"].map(|name| file(&other, name));
    json!({ "tls.crt": chain, "tls.key": key, "ca.crt": ca })
}

#[test]
fn a_secret_is_copied_also_with_a_new_ca_and_an_unusable_one_is_reported() {
    with_paused_time(async {
        let (first, second) = (issued_elsewhere().await, issued_elsewhere().await);
        NOW.set(NOW.get() + DAY);
        let mut operator = Operator::settled(r#"{"cells":1,"mutualTls":{"secret":"issued"}}"#).await;
        assert_eq!(reported(&operator), ["Required", "TlsSecretUnusable"]);
        operator.server.state().kubernetes.api.put("secrets", "issued", json!({}));

        let mut mismatched = second.clone();
        mismatched["tls.key"] = first["tls.key"].clone();
        for (data, used, cause) in [(&first, &first, ""), (&mismatched, &first, "tls.key"), (&second, &second, "")] {
            operator.server.state().kubernetes.api.change("secrets", "issued", |secret| secret["data"] = data.clone());
            settle(&mut operator).await;
            assert_eq!(file(&operator, "peer-tls.crt"), used["tls.crt"]);
            assert_eq!(condition(&operator)["status"], if cause.is_empty() { "True" } else { "False" });
            assert!(text(&condition(&operator)["message"]).contains(cause));
        }
    });
}
