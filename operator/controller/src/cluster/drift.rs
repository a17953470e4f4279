//! Whether an object is as it should be. What Kubernetes adds by itself does not count.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::{Value, json};

/// Tells also what was wished before and is not any more.
const HASH: &str = "chatcells.dev/hash";

/// Marks an object with what is wished of it.
pub(crate) fn mark(mut wished: Value) -> Value {
    let mut hasher = DefaultHasher::new();
    wished.to_string().hash(&mut hasher);
    wished["metadata"]["annotations"][HASH] = json!(format!("{:016x}", hasher.finish()));
    wished
}

/// Whether every field that is wished has its value.
pub(crate) fn is_so(wished: &Value, live: &Value) -> bool {
    match (wished, live) {
        (Value::Object(wished), Value::Object(live)) => {
            wished.iter().all(|(key, value)| is_so(value, live.get(key).unwrap_or(&Value::Null)))
        }
        (Value::Array(wished), Value::Array(live)) => {
            wished.len() == live.len() && wished.iter().zip(live).all(|(wished, live)| is_so(wished, live))
        }
        // Kubernetes leaves out what is empty.
        (Value::Object(wished), Value::Null) => wished.is_empty(),
        (Value::Array(wished), Value::Null) => wished.is_empty(),
        (Value::String(wished), Value::Null) => wished.is_empty(),
        (Value::Bool(false), Value::Null) => true,
        (Value::String(wished), Value::String(live)) => {
            wished == live || (quantity(wished).is_some() && quantity(wished) == quantity(live))
        }
        (wished, live) => wished == live,
    }
}

/// Of `1024Mi` Kubernetes makes `1Gi`. In thousandths.
pub(crate) fn quantity(text: &str) -> Option<u128> {
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let unit: u128 = match unit {
        "m" => 1,
        "" => 1000,
        "Ki" => 1000 << 10,
        "Mi" => 1000 << 20,
        "Gi" => 1000 << 30,
        "Ti" => 1000 << 40,
        _ => return None,
    };
    number.parse::<u64>().ok().map(|number| u128::from(number) * unit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_that_kubernetes_adds_do_not_count() {
        let wished = json!({ "spec": { "ports": [{ "port": 1 }], "selector": {}, "x": false, "y": "" } });
        assert!(is_so(&wished, &json!({ "spec": { "ports": [{ "port": 1, "nodePort": 7 }], "type": "ClusterIP" } })));
    }

    #[test]
    fn another_value_counts() {
        let wished = json!({ "spec": { "ports": [{ "port": 1 }], "replicas": 3 } });
        for live in [
            json!({ "spec": { "ports": [{ "port": 1 }], "replicas": 1 } }),
            json!({ "spec": { "ports": [{ "port": 1 }, { "port": 2 }], "replicas": 3 } }),
            json!({ "spec": { "replicas": 3 } }),
        ] {
            assert!(!is_so(&wished, &live), "{live}");
        }
    }

    #[test]
    fn the_same_amount_may_be_written_in_two_ways() {
        assert!(is_so(&json!("1024Mi"), &json!("1Gi")) && is_so(&json!("1000m"), &json!("1")));
        assert!(!is_so(&json!("1024Mi"), &json!("2Gi")) && !is_so(&json!("a"), &json!("b")));
    }

    #[test]
    fn a_wish_that_was_taken_back_changes_the_mark() {
        let (with, without) = (json!({ "metadata": { "annotations": { "a": "b" } } }), json!({ "metadata": {} }));
        assert!(!is_so(&mark(without.clone()), &mark(with)));
        assert!(is_so(&mark(without.clone()), &mark(without)));
    }
}
