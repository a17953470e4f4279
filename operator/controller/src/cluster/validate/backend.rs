//! What a cluster needs for the application's backend: the server API's port, and the Secrets with its keys, its
//! certificate, the signing secrets and the credentials of the file store. With the spec's fields unset, nothing here changes
//! the pod template.

use std::collections::BTreeSet;

use cell_types::backend::{
    API_KEYS_VARIABLE, API_TLS_CERTIFICATE_VARIABLE, API_TLS_KEY_VARIABLE, API_VARIABLE, SigningSecrets,
};
use crds::backend::{API_KEYS_ENTRY, SIGNING_DIRECTORY, SIGNING_ENTRY, api_keys_secret};
use crds::chat_cluster::Spec;
use crds::files::{AccessKey, CREDENTIALS_ENTRY, CREDENTIALS_VOLUME};
use k8s_openapi::api::core::v1::{
    KeyToPath, ProjectedVolumeSource, Secret, SecretProjection, Volume, VolumeProjection,
};
use kube::Api;
use serde::{Deserialize, Serialize};

use crate::cluster::build::pod::{SECRET_MODE, optional_secret_volume, secret_volume};
use crate::cluster::dereference::Guarded;
use crate::cluster::names::Names;
use crate::cluster::validate::ValidatedSpec;
use crate::cluster::validate::stores::is_object_name;

pub(crate) const API_PORT: u16 = 8090;

const TLS_ENTRIES: [&str; 2] = ["tls.crt", "tls.key"];

/// The settings that only Kubernetes has. The others are in [`planner::Desired`].
#[derive(Debug, Clone)]
pub(crate) struct Backend {
    pub(crate) has_api: bool,
    /// None while the API is off.
    pub(crate) tls_secret: Option<String>,
    signing_secrets: BTreeSet<String>,
    files_secret: Option<String>,
}

/// Why the settings cannot be rolled out.
#[derive(Serialize, Deserialize)]
pub(crate) enum Obstacle {
    Secret(String),
    Name(String),
}

impl Backend {
    pub(crate) fn of(spec: &Spec) -> Self {
        let api = spec.api.as_ref().filter(|api| api.enabled == Some(true));
        Self {
            has_api: api.is_some(),
            tls_secret: api.and_then(|api| api.tls_secret.clone()),
            signing_secrets: spec.signings().filter_map(|(_, signing)| signing.secret.clone()).collect(),
            files_secret: spec.files.as_ref().and_then(|files| files.credentials()?.secret.clone()),
        }
    }
}

pub(crate) fn variables(spec: &ValidatedSpec) -> Vec<(&'static str, String)> {
    // Kubernetes would expand `$(NAME)` in a URL.
    let settings = crds::backend::variable(&spec.desired).map(|(name, json)| (name, json.replace('$', "$$")));
    let mut variables = Vec::from_iter(settings);
    if spec.backend.has_api {
        variables.push((API_VARIABLE, format!("0.0.0.0:{API_PORT}")));
        variables.push((API_KEYS_VARIABLE, format!("/api-keys/{API_KEYS_ENTRY}")));
    }
    if spec.backend.tls_secret.is_some() {
        let paths = TLS_ENTRIES.map(|entry| format!("/api-tls/{entry}"));
        variables.extend([API_TLS_CERTIFICATE_VARIABLE, API_TLS_KEY_VARIABLE].into_iter().zip(paths));
    }
    variables
}

/// A pod starts without the API keys and the signing secrets, and loads them when they appear.
pub(crate) fn volumes(spec: &ValidatedSpec) -> Vec<Volume> {
    let Backend { has_api, tls_secret, signing_secrets, files_secret: _ } = &spec.backend;
    let keys = has_api.then(|| optional_secret_volume("api-keys", &api_keys_secret(&spec.names.0)));
    let tls = tls_secret.as_ref().map(|secret| secret_volume("api-tls", secret));
    let source = |name: &String| {
        let item = KeyToPath { key: SIGNING_ENTRY.to_owned(), path: name.clone(), mode: None };
        let secret = SecretProjection { name: name.clone(), items: Some(vec![item]), optional: Some(true) };
        VolumeProjection { secret: Some(secret), ..VolumeProjection::default() }
    };
    let signing = (!signing_secrets.is_empty()).then(|| Volume {
        name: SIGNING_DIRECTORY.trim_start_matches('/').to_owned(),
        projected: Some(ProjectedVolumeSource {
            default_mode: Some(SECRET_MODE),
            sources: Some(signing_secrets.iter().map(source).collect()),
        }),
        ..Volume::default()
    });
    [keys, tls, signing].into_iter().flatten().collect()
}

/// Replicas and gateways both mount this volume. A pod starts without the Secret, and loads it when it appears.
pub(crate) fn files_volume(spec: &ValidatedSpec) -> Option<Volume> {
    spec.backend.files_secret.as_ref().map(|secret| optional_secret_volume(CREDENTIALS_VOLUME, secret))
}

/// Part of the dereference step. It makes no request for a cluster without these settings.
pub(crate) async fn find_obstacle(
    secrets: &Api<Secret>,
    clusters: &Api<Guarded>,
    names: &Names,
    spec: &Spec,
) -> kube::Result<Option<Obstacle>> {
    let backend = Backend::of(spec);
    if backend.has_api && clusters.get_opt(&names.api()).await?.is_some() {
        return Ok(Some(Obstacle::Name(format!(
            "the server API needs the Service {0} and the Secret {0}-keys, which belong to the ChatCluster {0}: move one \
             of the clusters to another namespace, or turn off spec.api.enabled",
            names.api()
        ))));
    }
    type Check = fn(&Secret) -> Result<(), String>;
    let tls = backend.tls_secret.iter().map(|name| ("spec.api.tlsSecret".to_owned(), name, check_tls as Check));
    let signing = spec.signings().filter_map(|(field, signing)| {
        Some((format!("{field}.secret"), signing.secret.as_ref()?, check_signing as Check))
    });
    let files = backend.files_secret.iter();
    let files = files.map(|name| ("spec.files.s3.credentials.secret".to_owned(), name, check_access_key as Check));
    let needed: Vec<_> = tls.chain(signing).chain(files).collect();
    for (field, name, check) in needed {
        let secret = if is_object_name(name) { secrets.get_opt(name).await? } else { None };
        if let Err(defect) = secret.as_ref().map_or_else(|| Err("does not exist".to_owned()), check) {
            return Ok(Some(Obstacle::Secret(format!("the Secret {name} of {field} {defect}"))));
        }
    }
    Ok(None)
}

fn check_signing(secret: &Secret) -> Result<(), String> {
    let parsed = String::from_utf8_lossy(entry(secret, SIGNING_ENTRY)?).parse::<SigningSecrets>();
    parsed.map(drop).map_err(|error| format!("has an unusable {SIGNING_ENTRY}: {error}"))
}

fn check_access_key(secret: &Secret) -> Result<(), String> {
    let parsed = AccessKey::from_entries(CREDENTIALS_ENTRY, |name| entry(secret, name).ok());
    let key = parsed.map_err(|error| format!("has an unusable {CREDENTIALS_ENTRY}: {error}"))?;
    key.map(drop).ok_or_else(|| format!("has no entry {CREDENTIALS_ENTRY} or AWS_ACCESS_KEY_ID"))
}

fn check_tls(secret: &Secret) -> Result<(), String> {
    TLS_ENTRIES.into_iter().try_for_each(|name| {
        let is_pem = String::from_utf8_lossy(entry(secret, name)?).contains("-----BEGIN ");
        is_pem.then_some(()).ok_or_else(|| format!("has a {name} that is not in PEM format"))
    })
}

fn entry<'a>(secret: &'a Secret, name: &str) -> Result<&'a [u8], String> {
    let value = secret.data.as_ref().and_then(|data| data.get(name));
    value.map(|value| value.0.as_slice()).ok_or_else(|| format!("has no entry {name}"))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::cluster::build::network::tests::validated;
    use crate::cluster::build::objects::{CellSet, of_cluster, to_json};
    use crate::cluster::build::pod::{gateway_template, template};

    fn pod(spec: &Value) -> Value {
        let set = CellSet { cell: "c0".parse().unwrap(), pods: 3, peers: 3, recovery: None, custody: <_>::default() };
        to_json(&template(&validated(spec), &set))["spec"].take()
    }

    #[test]
    fn settings_without_an_effect_restart_no_pod() {
        let spec = json!({
            "api": { "enabled": false, "tlsSecret": "tls" }, "permissions": { "startDirect": true }, "subscriptions": [],
        });
        assert_eq!(pod(&spec), pod(&json!({})));
    }

    #[test]
    fn every_path_in_a_variable_is_mounted() {
        let signing = json!({ "secret": "hook" });
        let pod = pod(&json!({
            "api": { "enabled": true, "tlsSecret": "tls" },
            "subscriptions": [{ "name": "crm", "url": "https://a/$(SEEDS)", "signing": signing }],
            "beforeSend": { "url": "https://a", "signing": signing },
        }));
        let expected = json!([
            { "name": "api-keys", "secret": { "secretName": "demo-api-keys", "defaultMode": 0o440, "optional": true } },
            { "name": "api-tls", "secret": { "secretName": "tls", "defaultMode": 0o440 } },
            { "name": "signing", "projected": { "defaultMode": 0o440, "sources": [
                { "secret": { "name": "hook", "optional": true, "items": [{ "key": "signing.key", "path": "hook" }] } },
            ] } },
        ]);
        assert_eq!(pod["volumes"].as_array().unwrap()[1..], expected.as_array().unwrap()[..]);
        let variables = pod["containers"][0]["env"].to_string();
        for value in ["0.0.0.0:8090", "/api-keys/keys.json", "/api-tls/tls.key", "/signing/hook", "/$$(SEEDS)"] {
            assert!(variables.contains(value), "{value}: {variables}");
        }
        assert_eq!(
            pod["containers"][0]["ports"][4],
            json!({ "name": "api", "containerPort": 8090, "protocol": "TCP" })
        );
    }

    #[test]
    fn replicas_and_gateways_get_the_bucket_and_its_credentials() {
        let spec = json!({ "files": { "s3": { "bucket": "chat", "credentials": { "secret": "s3" } } } });
        for pod in [pod(&spec), to_json(&gateway_template(&validated(&spec)))["spec"].take()] {
            let has = |list: &Value, item: Value| list.as_array().unwrap().contains(&item);
            let (container, secret) =
                (&pod["containers"][0], json!({ "secretName": "s3", "defaultMode": 0o440, "optional": true }));
            assert!(has(&pod["volumes"], json!({ "name": "files-s3", "secret": secret })), "{pod}");
            assert!(has(
                &container["volumeMounts"],
                json!({ "name": "files-s3", "mountPath": "/files-s3", "readOnly": true })
            ));
            assert!(has(
                &container["env"],
                json!({ "name": "CHATCELLS_FILES_CREDENTIALS", "value": "/files-s3/s3.json" })
            ));
            assert!(has(&container["env"], json!({ "name": "CHATCELLS_FILES_BUCKET", "value": "chat" })));
        }
    }

    #[test]
    fn the_api_is_open_to_its_own_namespace_unless_other_sources_are_named() {
        let rule = |policy: Value| {
            let objects = of_cluster(&validated(&json!({ "api": { "enabled": true }, "networkPolicy": policy })));
            let policy = objects.iter().find(|object| object["kind"] == "NetworkPolicy").unwrap();
            let rules = policy["spec"]["ingress"].as_array().unwrap();
            rules.iter().find(|rule| rule["ports"][0]["port"] == 8090).unwrap()["from"].clone()
        };
        assert_eq!(rule(json!({})), json!([{ "podSelector": {} }]));
        let backend = json!([{ "podSelector": { "matchLabels": { "app": "shop" } } }]);
        assert_eq!(rule(json!({ "apiFrom": backend })), backend);
    }
}
