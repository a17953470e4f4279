//! Detects drift: whether an object differs from its desired state. Defaults that Kubernetes adds do not count.

use crds::quantity::thousandths as quantity;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

/// Reveals a field that was desired earlier and no longer is. The annotation is on the object and not on its pod
/// template, so a different hash restarts no pod.
pub(crate) const HASH: &str = "chatcells.dev/hash";

/// Annotates a desired object with its hash, which does not depend on the compiler's version.
pub(crate) fn with_hash(mut desired: Value) -> Value {
    let hash = xxh3_64(desired.to_string().as_bytes());
    desired["metadata"]["annotations"][HASH] = json!(format!("{hash:016x}"));
    desired
}

/// Whether every field that is desired has its value.
pub(crate) fn is_satisfied(desired: &Value, live: &Value) -> bool {
    match (desired, live) {
        (Value::Object(desired), Value::Object(live)) => {
            desired.iter().all(|(key, value)| is_satisfied(value, live.get(key).unwrap_or(&Value::Null)))
        }
        (Value::Array(desired), Value::Array(live)) => {
            desired.len() == live.len() && desired.iter().zip(live).all(|(desired, live)| is_satisfied(desired, live))
        }
        // Kubernetes omits empty values.
        (Value::Object(desired), Value::Null) => desired.is_empty(),
        (Value::Array(desired), Value::Null) => desired.is_empty(),
        (Value::String(desired), Value::Null) => desired.is_empty(),
        (Value::Bool(false), Value::Null) => true,
        (Value::Number(desired), Value::Null) => desired.as_i64() == Some(0),
        (Value::String(desired), Value::String(live)) => {
            desired == live || (quantity(desired).is_some() && quantity(desired) == quantity(live))
        }
        (desired, live) => desired == live,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_that_kubernetes_adds_do_not_count() {
        let desired = json!({ "spec": { "ports": [{ "port": 1 }], "selector": {}, "x": false, "y": "" } });
        assert!(is_satisfied(
            &desired,
            &json!({ "spec": { "ports": [{ "port": 1, "nodePort": 7 }], "type": "ClusterIP" } })
        ));
    }

    #[test]
    fn another_value_counts() {
        let desired = json!({ "spec": { "ports": [{ "port": 1 }], "replicas": 3 } });
        for live in [
            json!({ "spec": { "ports": [{ "port": 1 }], "replicas": 1 } }),
            json!({ "spec": { "ports": [{ "port": 1 }, { "port": 2 }], "replicas": 3 } }),
            json!({ "spec": { "replicas": 3 } }),
        ] {
            assert!(!is_satisfied(&desired, &live), "{live}");
        }
    }

    #[test]
    fn the_same_amount_may_be_written_in_two_ways() {
        assert!(is_satisfied(&json!("1024Mi"), &json!("1Gi")) && is_satisfied(&json!("1000m"), &json!("1")));
        assert!(!is_satisfied(&json!("1024Mi"), &json!("2Gi")) && !is_satisfied(&json!("a"), &json!("b")));
    }

    #[test]
    fn removing_a_desired_field_changes_the_hash() {
        let (with, without) = (json!({ "metadata": { "annotations": { "a": "b" } } }), json!({ "metadata": {} }));
        assert!(!is_satisfied(&with_hash(without.clone()), &with_hash(with)));
        assert!(is_satisfied(&with_hash(without.clone()), &with_hash(without)));
    }

    #[test]
    fn the_hash_is_stable_and_leaves_the_pod_template_alone() {
        let hashed = with_hash(json!({ "spec": { "template": {} } }));
        let annotations = json!({ HASH: "f744d8a3e9bc51c1" });
        assert_eq!(hashed, json!({ "metadata": { "annotations": annotations }, "spec": { "template": {} } }));
    }
}
