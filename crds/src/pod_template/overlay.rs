//! Checks a partial pod template against the Kubernetes types, and applies it as a strategic merge patch.
//!
//! Maps merge by key, and `null` removes a key. The lists in [`merge_key`] merge by item, and all others are replaced.
//! `$patch: replace` and `$patch: delete` work as in `kubectl patch`. Unlike there, new items follow the existing ones,
//! so that the replica stays the first container and a new variable can refer to an existing one.

use k8s_openapi::api::core::v1::PodTemplateSpec;
use serde_json::{Map, Value};

use super::PodTemplate;

const ROOT: &str = "spec.podTemplate";
const DIRECTIVE: &str = "$patch";

/// The size limit of the JSON form. The operator keeps a copy in every cell's StatefulSet.
const LEN_MAX: usize = 64 << 10;

/// Why a value is not a partial pod template.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{ROOT} has {0} bytes as JSON; the limit is {LEN_MAX}")]
    TooLarge(usize),
    #[error("{ROOT}.{}: {}", .0.path(), .0.inner())]
    Type(#[from] serde_path_to_error::Error<serde_json::Error>),
    #[error("{path}: unknown field. Check its spelling; if it is new in Kubernetes, upgrade the operator")]
    UnknownField { path: String },
    #[error("{path}: `{key}` is required, because the list is merged by it")]
    NoMergeKey { path: String, key: &'static str },
    #[error("{path}.{DIRECTIVE}: expected `replace` or `delete`")]
    Directive { path: String },
}

/// A partial pod template in which every field is known and has the right type.
#[derive(Debug, Clone, Default)]
pub struct Overlay {
    patch: Map<String, Value>,
    values: PodTemplateSpec,
}

impl TryFrom<PodTemplate> for Overlay {
    type Error = Error;

    fn try_from(PodTemplate(patch): PodTemplate) -> Result<Self, Error> {
        let written = Value::Object(patch.clone());
        let len = written.to_string().len();
        if len > LEN_MAX {
            return Err(Error::TooLarge(len));
        }
        check_directives(&written, ROOT, None)?;
        let plain = Value::Object(merge_map(Map::new(), &patch));
        let values: PodTemplateSpec = serde_path_to_error::deserialize(&plain)?;
        // The Kubernetes types skip unknown fields, which are then missing from their JSON form.
        check_known(&plain, &to_json(&values), ROOT)?;
        Ok(Self { patch, values })
    }
}

impl Overlay {
    /// What the overlay sets, without what it removes.
    pub fn values(&self) -> &PodTemplateSpec {
        &self.values
    }

    /// `base` with the overlay applied.
    pub fn over(&self, base: PodTemplateSpec) -> PodTemplateSpec {
        if self.patch.is_empty() {
            return base;
        }
        let merged = merge_map(into_map(to_json(&base)), &self.patch);
        serde_json::from_value(merged.into()).expect("both sides of the merge have the types of a pod template")
    }
}

/// The `patchMergeKey` of the lists in a pod template. No other list there has one of these names.
fn merge_key(field: &str) -> Option<&'static str> {
    match field {
        "containers"
        | "initContainers"
        | "ephemeralContainers"
        | "env"
        | "volumes"
        | "imagePullSecrets"
        | "resourceClaims"
        | "schedulingGates" => Some("name"),
        "ports" => Some("containerPort"),
        "volumeMounts" => Some("mountPath"),
        "volumeDevices" => Some("devicePath"),
        "hostAliases" => Some("ip"),
        "topologySpreadConstraints" => Some("topologyKey"),
        _ => None,
    }
}

fn merge_map(mut base: Map<String, Value>, patch: &Map<String, Value>) -> Map<String, Value> {
    if patch.contains_key(DIRECTIVE) {
        base.clear();
    }
    for (field, value) in patch.iter().filter(|(field, _)| *field != DIRECTIVE) {
        let earlier = base.remove(field).unwrap_or_default();
        let merged = match value {
            Value::Null => continue,
            Value::Object(_) if value[DIRECTIVE] == "delete" => continue,
            Value::Object(map) => merge_map(into_map(earlier), map).into(),
            Value::Array(items) => merge_list(earlier, items, merge_key(field)).into(),
            scalar => scalar.clone(),
        };
        base.insert(field.clone(), merged);
    }
    base
}

fn merge_list(base: Value, patch: &[Value], key: Option<&str>) -> Vec<Value> {
    let mut base = match base {
        Value::Array(items) if key.is_some() && !patch.iter().any(replaces_list) => items,
        _ => Vec::new(),
    };
    let mut added = Vec::new();
    for item in patch.iter().filter(|item| !replaces_list(item)) {
        let index = key.and_then(|key| base.iter().position(|earlier| earlier[key] == item[key]));
        match (item, index) {
            (_, Some(index)) if item[DIRECTIVE] == "delete" => drop(base.remove(index)),
            (_, None) if item[DIRECTIVE] == "delete" => {}
            (Value::Object(map), Some(index)) => base[index] = merge_map(into_map(base[index].take()), map).into(),
            (Value::Object(map), None) => added.push(merge_map(Map::new(), map).into()),
            (other, _) => added.push(other.clone()),
        }
    }
    base.extend(added);
    base
}

/// Whether an item is just `{$patch: replace}`.
fn replaces_list(item: &Value) -> bool {
    item[DIRECTIVE] == "replace" && item.as_object().is_some_and(|map| map.len() == 1)
}

/// `key` is the merge key, if the value is a list that has one.
fn check_directives(value: &Value, path: &str, key: Option<&'static str>) -> Result<(), Error> {
    match value {
        Value::Object(map) if map.get(DIRECTIVE).is_some_and(|word| word != "replace" && word != "delete") => {
            Err(Error::Directive { path: path.to_owned() })
        }
        Value::Object(map) => map.iter().try_for_each(|(field, value)| {
            check_directives(value, &format!("{path}.{}", field.escape_debug()), merge_key(field))
        }),
        Value::Array(items) => items.iter().enumerate().try_for_each(|(index, item)| {
            let path = format!("{path}[{index}]");
            match key {
                Some(key) if item[key].is_null() && !replaces_list(item) => Err(Error::NoMergeKey { path, key }),
                _ => check_directives(item, &path, None),
            }
        }),
        _ => Ok(()),
    }
}

fn check_known(written: &Value, known: &Value, path: &str) -> Result<(), Error> {
    match written {
        Value::Object(map) => map.iter().try_for_each(|(field, value)| {
            let path = format!("{path}.{}", field.escape_debug());
            match known.get(field) {
                Some(known) => check_known(value, known, &path),
                None => Err(Error::UnknownField { path }),
            }
        }),
        Value::Array(items) => (items.iter().enumerate())
            .try_for_each(|(index, item)| check_known(item, &known[index], &format!("{path}[{index}]"))),
        _ => Ok(()),
    }
}

fn into_map(value: Value) -> Map<String, Value> {
    if let Value::Object(map) = value { map } else { Map::new() }
}

fn to_json(template: &PodTemplateSpec) -> Value {
    serde_json::to_value(template).expect("a pod template is valid JSON")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn overlay(pod: &Value) -> Result<Overlay, Error> {
        serde_json::from_value::<PodTemplate>(json!({ "spec": pod })).unwrap().try_into()
    }

    fn merged(pod: &Value) -> Value {
        let base = json!({ "spec": {
            "containers": [{ "name": "a", "env": [{ "name": "X", "value": "1" }, { "name": "Y", "value": "2" }] }],
            "securityContext": { "runAsUser": 1, "fsGroup": 1 },
            "tolerations": [{ "key": "a" }],
        } });
        to_json(&overlay(pod).unwrap().over(serde_json::from_value(base).unwrap()))["spec"].take()
    }

    #[test]
    fn lists_with_a_merge_key_merge_by_item_and_others_are_replaced() {
        let pod = merged(&json!({
            "containers": [
                { "name": "b", "resources": { "limits": { "cpu": 0.5 } } },
                { "name": "a", "env": [{ "name": "Z" }, { "name": "Y", "value": "3" }] },
            ],
            "tolerations": [{ "key": "b" }],
        }));
        let env = json!([{ "name": "X", "value": "1" }, { "name": "Y", "value": "3" }, { "name": "Z" }]);
        let sidecar = json!({ "name": "b", "resources": { "limits": { "cpu": "0.5" } } });
        assert_eq!(pod["containers"], json!([{ "name": "a", "env": env }, sidecar]));
        assert_eq!(pod["tolerations"], json!([{ "key": "b" }]));
    }

    #[test]
    fn null_and_directives_remove_fields_and_items() {
        let context = |patch: Value| merged(&json!({ "securityContext": patch }))["securityContext"].take();
        assert_eq!(context(json!({ "runAsUser": null })), json!({ "fsGroup": 1 }));
        assert_eq!(context(json!({ "$patch": "replace", "runAsUser": 2 })), json!({ "runAsUser": 2 }));
        assert_eq!(context(json!({ "$patch": "delete" })), Value::Null);

        let env =
            |patch: Value| merged(&json!({ "containers": [{ "name": "a", "env": patch }] }))["containers"][0].take();
        assert_eq!(env(json!([{ "name": "X", "$patch": "delete" }]))["env"], json!([{ "name": "Y", "value": "2" }]));
        assert_eq!(env(json!([{ "$patch": "replace" }, { "name": "Z" }]))["env"], json!([{ "name": "Z" }]));
    }

    #[test]
    fn a_mistake_is_refused_with_its_path() {
        for (pod, expected) in [
            (json!({ "priorityClasName": "high" }), "spec.podTemplate.spec.priorityClasName: unknown field"),
            (
                json!({ "volumes": [{ "name": "a", "emptyDir": { "size": "1Gi" } }] }),
                "volumes[0].emptyDir.size: unknown",
            ),
            (
                json!({ "containers": [{ "name": "a", "env": [{ "name": "X", "value": 1 }] }] }),
                "env[0].value: invalid type",
            ),
            (json!({ "containers": { "name": "a" } }), "spec.podTemplate.spec.containers: invalid type"),
            (json!({ "initContainers": [{ "image": "a" }] }), "initContainers[0]: `name` is required"),
            (json!({ "affinity": { "$patch": "remove" } }), "affinity.$patch: expected"),
            (json!({ "priorityClassName": "x".repeat(LEN_MAX) }), "the limit is 65536"),
        ] {
            let error = overlay(&pod).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
