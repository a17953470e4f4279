//! A `ChatCluster` as a file states it, and how it changes the settings of a local cluster.
//!
//! A field with a value replaces the setting, and an omitted field keeps it. `null` resets a field, and `null` or `{}` resets a group of
//! fields. Resetting works on the JSON form of the spec, so it covers every field without code of its own.

use cell_types::ClusterId;
use planner::{Desired, Error};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::chat_cluster::Spec;

/// A whole document.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ChatCluster {
    pub api_version: String,
    pub kind: String,
    pub metadata: Metadata,
    #[serde(default, deserialize_with = "spec_or_null")]
    pub spec: Spec,
    status: Option<IgnoredAny>,
    /// The paths of the fields of `spec` that are `null` or `{}`.
    #[serde(skip)]
    resets: Vec<Vec<String>>,
}

/// The metadata of a Kubernetes object. A local cluster uses only the name, but a misspelt field is still an error.
#[derive(Debug, Clone, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Metadata {
    /// The cluster's id.
    pub name: ClusterId,
    namespace: Option<IgnoredAny>,
    labels: Option<IgnoredAny>,
    annotations: Option<IgnoredAny>,
    creation_timestamp: Option<IgnoredAny>,
    deletion_grace_period_seconds: Option<IgnoredAny>,
    deletion_timestamp: Option<IgnoredAny>,
    finalizers: Option<IgnoredAny>,
    generate_name: Option<IgnoredAny>,
    generation: Option<IgnoredAny>,
    managed_fields: Option<IgnoredAny>,
    owner_references: Option<IgnoredAny>,
    resource_version: Option<IgnoredAny>,
    self_link: Option<IgnoredAny>,
    uid: Option<IgnoredAny>,
}

impl ChatCluster {
    /// The earlier settings, changed by this document.
    pub fn over(&self, earlier: &Desired) -> Result<Desired, Error> {
        let mut kept = to_json(earlier);
        for (name, groups) in self.resets.iter().filter_map(|path| path.split_last()) {
            let group = groups.iter().try_fold(&mut kept, |value, group| value.get_mut(group));
            if let Some(Value::Object(group)) = group {
                group.remove(name);
            }
        }
        let kept: Spec = serde_json::from_value(kept).expect("every field of a spec is optional");
        self.spec.over(&kept.over(&Desired::default_of(earlier.cluster.clone()))?)
    }

    /// The fields that this document resets and that differ between two states, as in `spec.limits`.
    pub fn changed_by_reset(&self, before: &Desired, after: &Desired) -> Vec<String> {
        let (before, after) = (to_json(before), to_json(after));
        let differs = |path: &&Vec<String>| {
            let [before, after] = [&before, &after].map(|spec| path.iter().fold(spec, |value, name| &value[name]));
            before != after
        };
        self.resets.iter().filter(differs).map(|path| format!("spec.{}", path.join("."))).collect()
    }

    /// `spec` is the untyped form of [`Self::spec`], in which `null` differs from an omitted field.
    pub(crate) fn with_resets_of(self, spec: &Value) -> Self {
        Self { resets: resets(spec, &[]), ..self }
    }
}

/// Every omitted field gets its default.
impl TryFrom<&ChatCluster> for Desired {
    type Error = Error;

    fn try_from(cluster: &ChatCluster) -> Result<Self, Error> {
        cluster.over(&Desired::default_of(cluster.metadata.name.clone()))
    }
}

fn spec_or_null<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Spec, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

fn to_json(desired: &Desired) -> Value {
    serde_json::to_value(Spec::from(desired)).expect("a spec is a JSON object")
}

/// An empty `spec` itself resets nothing: it is the minimal manifest, and resetting the retention could delete messages.
fn resets(group: &Value, path: &[String]) -> Vec<Vec<String>> {
    let of_field = |(name, value): (&String, &Value)| {
        let path = [path, std::slice::from_ref(name)].concat();
        if is_empty(value) { vec![path] } else { resets(value, &path) }
    };
    group.as_object().into_iter().flatten().flat_map(of_field).collect()
}

/// Whether a value is `null` or `{}`.
pub(crate) fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_object().is_some_and(serde_json::Map::is_empty)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::from_yaml;

    const FULL: &str = "{ cells: 4, offline: [c1], balance: manual, updates: manual, upgrade: { finalize: manual }, replicas: 5, \
        tokens: { issuer: me, jwksUrl: 'https://id.example', signIn: false }, limits: { userRate: 5, userDailyMb: 7 }, \
        origins: ['https://a.example'], push: { file: /etc/push.json }, retention: { groupDays: 90 } }";

    fn file(spec: &str) -> ChatCluster {
        from_yaml(&format!(
            "apiVersion: chatcells.dev/v1alpha1\nkind: ChatCluster\nmetadata: {{ name: a }}\nspec: {spec}"
        ))
        .unwrap()
    }

    fn full() -> Desired {
        Desired::try_from(&file(FULL)).unwrap()
    }

    #[test]
    fn null_resets_every_field() {
        let nulls = serde_json::to_string(&Spec::default()).unwrap();
        assert_eq!(file(&nulls).over(&full()), Ok(Desired::default_of("a".parse().unwrap())));
    }

    #[test]
    fn a_reset_field_leaves_its_neighbours_as_they_were() {
        let after = file("{ tokens: { jwksUrl: null, audience: chat }, limits: { userDailyMb: ~ } }").over(&full());
        let expected = FULL.replace("jwksUrl: 'https://id.example'", "audience: chat").replace(", userDailyMb: 7", "");
        assert_eq!(after, Desired::try_from(&file(&expected)));
    }

    #[test]
    fn an_empty_group_is_reset_and_reported_if_that_changes_it() {
        let change = file("\n  limits: {}\n  tokens:\n  http: {}\n");
        let after = change.over(&full()).unwrap();
        assert_eq!((after.limits.user_rate, after.tokens.jwks.as_deref(), after.cells()), (None, None, 4));
        assert_eq!(after.environment.variables().count(), 0);
        assert_eq!(change.changed_by_reset(&full(), &after), ["spec.limits", "spec.tokens"]);
    }

    #[test]
    fn an_empty_spec_changes_nothing() {
        for spec in ["{}", "null", ""] {
            assert_eq!(file(spec).over(&full()), Ok(full()), "{spec}");
        }
    }
}
