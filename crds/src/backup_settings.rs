//! The spec in a backup: what a cluster stores, what a restored cluster takes from it, and which secrets it needs besides.

use std::collections::BTreeMap;

pub use cell_backup::ClusterSettings;
pub use cell_backup::settings::SETTINGS_FILE;
use serde_json::{Map, Value};

use crate::chat_cluster::Spec;

/// Fields that describe one installation. A copy that took them could claim the original's store, addresses or nodes.
const NOT_RESTORED: [&str; 19] = [
    "backup",
    "restore",
    "cells",
    "offline",
    "paused",
    "hibernate",
    "deletionProtection",
    "upgrade",
    "image",
    "imagePullSecrets",
    "placement",
    "podTemplate",
    "userIds",
    "gateway",
    "networkPolicy",
    "replicaLookup",
    "mutualTls",
    "serviceAccount",
    "tracing",
];
/// Groups whose fields depend on each other, so a spec that has the group takes nothing of it from a backup.
const INDIVISIBLE: [&str; 7] = ["coldStorage", "tokens", "push", "beforeSend", "s3", "resources", "autoscaling"];
const TOKEN_KEY: &str = "the token key";

/// Something that a cluster needs, and that its backup does not contain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dependency {
    /// The dependency's name in messages and in [`ClusterSettings::secrets`].
    pub name: String,
    pub place: Place,
    /// The consequence if it differs from the original. `None` if any valid value will do.
    pub if_changed: Option<&'static str>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// `token.key`, or the entry `token-key` of the keys Secret.
    TokenKey,
    File(String),
    Secret {
        name: String,
        entry: &'static str,
    },
    ConfigMap(String),
}

#[derive(Debug, thiserror::Error)]
#[error("the backup's spec cannot be read, and may be from a newer version: {0}")]
pub struct Error(#[from] serde_json::Error);

/// What the spec refers to, except for the keys of the backup itself.
pub fn dependencies(spec: &Spec) -> Vec<Dependency> {
    let place = |secret: &Option<String>, entry, file: &Option<String>| {
        file.clone().map(Place::File).or_else(|| Some(Place::Secret { name: secret.clone()?, entry }))
    };
    let tokens = spec.tokens.clone().unwrap_or_default();
    let has_key_set = tokens.jwks_url.is_some() || tokens.jwks_config_map.is_some() || tokens.discovery == Some(true);
    let push = spec.push.as_ref().and_then(|push| place(&push.secret, "push.json", &push.file));
    let files = spec.files.as_ref().and_then(|files| files.credentials());
    let files = files.and_then(|of| place(&of.secret, crate::files::CREDENTIALS_ENTRY, &of.file));
    let cold = spec.cold_storage.as_ref().and_then(|cold| place(&cold.secret, "AWS_ACCESS_KEY_ID", &None));
    let tls = spec
        .api
        .as_ref()
        .filter(|api| api.enabled == Some(true))
        .and_then(|api| place(&api.tls_secret, "tls.crt", &None));
    let fixed = [
        (
            TOKEN_KEY,
            (!has_key_set).then_some(Place::TokenKey),
            Some("user tokens that were signed with the original get 401"),
        ),
        (
            "spec.push",
            push,
            Some("registered devices get no notifications unless the providers' accounts and keys are the same"),
        ),
        ("spec.files.s3.credentials", files, None),
        ("spec.coldStorage.secret", cold, None),
        ("spec.api.tlsSecret", tls, None),
        ("spec.tokens.jwksConfigMap", tokens.jwks_config_map.map(Place::ConfigMap), None),
        ("spec.authoritiesConfigMap", spec.authorities_config_map.clone().map(Place::ConfigMap), None),
    ];
    let fixed = fixed.into_iter().map(|(name, place, if_changed)| (name.to_owned(), place, if_changed));
    let subscriptions =
        spec.subscriptions.iter().flatten().map(|of| (format!("spec.subscriptions[{}]", of.name), &of.signing));
    let signings =
        subscriptions.chain(spec.before_send.iter().map(|hook| ("spec.beforeSend".to_owned(), &hook.signing)));
    let signings = signings.map(|(name, signing)| {
        let place = signing.as_ref().and_then(|of| place(&of.secret, crate::backend::SIGNING_ENTRY, &of.file));
        (format!("{name}.signing"), place, Some("its receiver rejects requests until it has the new secret"))
    });
    fixed
        .chain(signings)
        .filter_map(|(name, place, if_changed)| Some(Dependency { name, place: place?, if_changed }))
        .collect()
}

/// The fingerprint of each dependency that exists and whose value matters.
pub fn fingerprints(spec: &Spec, fingerprint: impl Fn(&Place) -> Option<String>) -> BTreeMap<String, String> {
    let needed = dependencies(spec).into_iter().filter(|of| of.if_changed.is_some());
    needed.filter_map(|of| Some((of.name, fingerprint(&of.place)?))).collect()
}

/// The content of [`SETTINGS_FILE`].
pub fn file(spec: &Spec, secrets: BTreeMap<String, String>) -> String {
    let settings = ClusterSettings { spec: Some(Value::Object(fields(spec))), secrets, ..ClusterSettings::default() };
    serde_json::to_string(&settings).expect("settings are plain data")
}

/// The part of a backup's spec that a restored cluster takes. `None` if the backup has no spec.
///
/// # Errors
/// If this version does not know a field.
pub fn restored_spec(stored: &ClusterSettings) -> Result<Option<Spec>, Error> {
    let Some(mut spec) = stored.spec.clone() else { return Ok(None) };
    if let Some(fields) = spec.as_object_mut() {
        fields.retain(|name, _| !NOT_RESTORED.contains(&name.as_str()));
        if let Some(Value::Object(storage)) = fields.get_mut("storage") {
            storage.retain(|name, _| name.starts_with("size"));
        }
    }
    Ok(Some(serde_json::from_value(spec)?))
}

/// The fields of `restored` that `spec` omits, as a JSON merge patch.
pub fn omitted(spec: &Spec, restored: &Spec) -> Map<String, Value> {
    fn without(mut all: Map<String, Value>, given: &Map<String, Value>) -> Map<String, Value> {
        all.retain(|name, value| match (value, given.get(name)) {
            (_, None) => true,
            (Value::Object(inner), Some(Value::Object(given))) if !INDIVISIBLE.contains(&name.as_str()) => {
                *inner = without(std::mem::take(inner), given);
                !inner.is_empty()
            }
            _ => false,
        });
        all
    }
    without(fields(restored), &fields(spec))
}

/// One sentence for each secret of the backed-up cluster that is missing or different in `present`.
///
/// # Errors
/// As [`restored_spec`].
pub fn warnings(stored: &ClusterSettings, present: &BTreeMap<String, String>) -> Result<Vec<String>, Error> {
    let Some(spec) = restored_spec(stored)? else {
        return Ok(vec!["the backup is of release 0.2.0 or was written without an operator, and has no spec: set permissions, hooks and retention, \
            create new API keys, and bring back the token key and the attachments yourself".to_owned()]);
    };
    let warning = |Dependency { name, place, if_changed }| {
        let original = stored.secrets.get(&name)?;
        let state = match present.get(&name) {
            Some(present) if present == original => return None,
            Some(_) => "differs from the original",
            None => "is missing",
        };
        let place = match place {
            Place::TokenKey => "token.key, or token-key in the keys Secret".to_owned(),
            Place::File(path) => path,
            Place::Secret { name, .. } | Place::ConfigMap(name) => format!("Secret {name}"),
        };
        Some(format!("{name} ({place}) {state}: {}", if_changed?))
    };
    Ok(dependencies(&spec).into_iter().filter_map(warning).collect())
}

/// The spec's fields, without the unset ones, which an older version may not know.
fn fields(spec: &Spec) -> Map<String, Value> {
    fn prune(value: &mut Value) {
        match value {
            Value::Object(fields) => fields.retain(|_, field| {
                prune(field);
                !field.is_null()
            }),
            Value::Array(items) => items.iter_mut().for_each(prune),
            _ => {}
        }
    }
    let mut json = serde_json::to_value(spec).expect("a spec is JSON");
    prune(&mut json);
    serde_json::from_value(json).expect("a spec is a JSON object")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn spec(json: Value) -> Spec {
        serde_json::from_value(json).unwrap()
    }

    fn stored(json: Value) -> ClusterSettings {
        let spec = spec(json);
        serde_json::from_str(&file(&spec, fingerprints(&spec, |_| Some("original".to_owned())))).unwrap()
    }

    #[test]
    fn a_manifest_gets_the_application_settings_that_it_omits_and_nothing_of_the_installation() {
        let stored = stored(json!({
            "retention": { "directDays": 50, "groupDays": 4000 }, "permissions": { "createGroups": false },
            "tokens": { "issuer": "old", "audience": "app" }, "storage": { "class": "fast", "size": "1Ti" },
            "image": "old", "backup": { "store": "cells" }, "paused": true,
        }));
        let manifest = spec(json!({ "retention": { "directDays": 60 }, "tokens": { "issuer": "new" } }));
        let patch = omitted(&manifest, &restored_spec(&stored).unwrap().unwrap());
        let expected = json!({ "retention": { "groupDays": 4000 }, "permissions": { "createGroups": false }, "storage": { "size": "1Ti" } });
        assert_eq!(Value::Object(patch), expected);
    }

    #[test]
    fn each_missing_or_different_secret_is_named_with_what_follows() {
        let hook = json!({ "url": "https://a.example", "signing": { "secret": "hook" } });
        let stored = stored(json!({ "beforeSend": hook, "push": { "secret": "push" } }));
        let present =
            [(TOKEN_KEY, "other"), ("spec.push", "original")].map(|(name, value)| (name.to_owned(), value.to_owned()));
        let warnings = warnings(&stored, &present.into()).unwrap();
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].contains("differs from the original: user tokens"), "{warnings:?}");
        assert!(warnings[1].starts_with("spec.beforeSend.signing (Secret hook) is missing"), "{warnings:?}");
    }

    #[test]
    fn a_spec_of_a_newer_version_is_refused() {
        let stored = ClusterSettings { spec: Some(json!({ "teleport": true })), ..ClusterSettings::default() };
        assert!(restored_spec(&stored).unwrap_err().to_string().contains("teleport"));
    }
}
