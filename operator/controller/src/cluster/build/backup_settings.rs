//! Gives the replicas the spec for their backup, and applies a backup's settings to a cluster that is restored from it.

use std::collections::BTreeMap;

use cell_types::status::fingerprint;
use crds::backend::{API_KEYS_ENTRY, api_keys_secret};
use crds::backup_settings::{self, ClusterSettings, Dependency, Place, SETTINGS_FILE};
use crds::chat_cluster::{ChatClusterObject, Spec};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::api::{ObjectMeta, Patch, PatchParams, PostParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use crate::cluster::CLUSTER_LABEL;
use crate::cluster::apply::journal;
use crate::cluster::context::Scope;
use crate::cluster::dereference::{ClusterObjects, Guarded};
use crate::cluster::validate::stores::is_object_name;

/// How far a cluster has taken the settings of a backup.
pub(crate) enum Adoption {
    /// The restore can start, with these warnings.
    Done(Vec<String>),
    SpecChanged,
    /// What an administrator must do first.
    Blocked(String),
}

/// Part of the dereference step. It makes no request for a cluster that neither writes nor reads a backup.
pub(crate) async fn read_fingerprints(
    secrets: &Api<Secret>,
    spec: Option<&Spec>,
    keys: Option<&Secret>,
) -> kube::Result<BTreeMap<String, String>> {
    let Some(spec) = spec.filter(|spec| spec.backup.is_some() || spec.restore.is_some()) else {
        return Ok(BTreeMap::new());
    };
    let mut named = BTreeMap::new();
    for Dependency { place, if_changed, .. } in backup_settings::dependencies(spec) {
        if let (Place::Secret { name, .. }, Some(_)) = (place, if_changed)
            && is_object_name(&name)
        {
            named.extend(secrets.get_opt(&name).await?.map(|secret| (name, secret)));
        }
    }
    Ok(backup_settings::fingerprints(spec, |place| {
        let (secret, entry) = match place {
            Place::TokenKey => (keys?, "token-key"),
            Place::Secret { name, entry } => (named.get(name)?, *entry),
            Place::File(_) | Place::ConfigMap(_) => return None,
        };
        Some(fingerprint(secret.data.as_ref()?.get(entry)?.0.trim_ascii()))
    }))
}

/// The entry to set in the keys Secret, which reaches the replicas without a restart.
pub(crate) fn entry(cluster: &Guarded, existing: &ClusterObjects) -> Option<(String, ByteString)> {
    let spec = &cluster.0.as_ref().ok().filter(|cluster| cluster.spec.backup.is_some())?.spec;
    let content = ByteString(backup_settings::file(spec, existing.fingerprints.clone()).into_bytes());
    let stored = existing.keys.as_ref()?.data.as_ref()?.get(SETTINGS_FILE);
    (stored != Some(&content)).then(|| (SETTINGS_FILE.to_owned(), content))
}

/// Adds the omitted fields to the `ChatCluster` and restores the API keys. `cells` is the number of cells in the backup.
pub(crate) async fn adopt(
    scope: Scope<'_>,
    existing: &ClusterObjects,
    stored: &ClusterSettings,
    cells: usize,
) -> kube::Result<Adoption> {
    let Ok(cluster) = &scope.cluster.0 else { return Ok(Adoption::SpecChanged) };
    let read = backup_settings::restored_spec(stored)
        .and_then(|spec| Ok((spec, backup_settings::warnings(stored, &existing.fingerprints)?)));
    let (mut restored, warnings) = match read {
        Ok((Some(restored), warnings)) => (restored, warnings),
        Ok((None, warnings)) => return Ok(Adoption::Done(warnings)),
        Err(error) => return Ok(Adoption::Blocked(error.to_string())),
    };
    restored.tokens.iter_mut().for_each(|tokens| tokens.sign_in = None);
    let mut patch = backup_settings::omitted(&cluster.spec, &restored);
    let added: Spec = serde_json::from_value(Value::Object(patch.clone())).expect("every field of a spec is optional");
    let missing = missing(scope, &added).await?;
    if !missing.is_empty() {
        return Ok(Adoption::Blocked(format!(
            "the backup's settings need {}. Create what is missing, or set these fields in the ChatCluster",
            missing.join("; ")
        )));
    }
    if cells > 1 && !states_cells(cluster) {
        patch.insert("cells".to_owned(), cells.into());
    }
    if patch.is_empty() {
        return restore_api_keys(scope, stored).await.map(|()| Adoption::Done(warnings));
    }
    let fields = patch.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    let patch = Patch::Merge(json!({ "metadata": { "resourceVersion": cluster.resource_version() }, "spec": patch }));
    match scope.api::<Guarded>().patch(scope.name(), &PatchParams::default(), &patch).await {
        Err(kube::Error::Api(refusal)) if refusal.code == 422 => {
            return Ok(Adoption::Blocked(format!(
                "the backup's settings were refused: {}. Set these fields in the ChatCluster",
                refusal.message
            )));
        }
        patched => patched?,
    };
    journal::performed(
        scope,
        "RestoreSpec",
        &format!("ChatCluster/{}", scope.name()),
        &format!("took {fields} from the backup"),
    );
    Ok(Adoption::SpecChanged)
}

/// The API server defaults `cells` to 1, so only the record of an `apply` shows that its author meant it.
fn states_cells(cluster: &ChatClusterObject) -> bool {
    let applied = cluster.managed_fields().iter().filter(|entry| entry.operation.as_deref() == Some("Apply"));
    let mut applied = applied.filter_map(|entry| entry.fields_v1.as_ref());
    let last = cluster.annotations().get("kubectl.kubernetes.io/last-applied-configuration");
    cluster.spec.cells.is_some_and(|cells| cells != 1)
        || applied.any(|fields| fields.0.pointer("/f:spec/f:cells").is_some())
        || last.is_some_and(|last| {
            serde_json::from_str::<Value>(last).is_ok_and(|last| last.pointer("/spec/cells").is_some())
        })
}

async fn missing(scope: Scope<'_>, spec: &Spec) -> kube::Result<Vec<String>> {
    let mut missing = Vec::new();
    for Dependency { name: field, place, if_changed } in backup_settings::dependencies(spec) {
        let key_secret = spec.tokens.as_ref().and_then(|tokens| tokens.key_secret.as_ref());
        let (kind, name) = match (place, key_secret) {
            (Place::TokenKey, None) => continue,
            (Place::TokenKey, Some(secret)) => ("Secret", secret.name.clone()),
            (Place::Secret { name, .. }, _) => ("Secret", name),
            (Place::ConfigMap(name), _) => ("ConfigMap", name),
            (Place::File(path), _) => ("local file", path),
        };
        let exists = match kind {
            "Secret" if is_object_name(&name) => scope.api::<Secret>().get_opt(&name).await?.is_some(),
            "ConfigMap" if is_object_name(&name) => scope.api::<ConfigMap>().get_opt(&name).await?.is_some(),
            _ => false,
        };
        let unless = if_changed.map(|follows| format!(" (with another value, {follows})")).unwrap_or_default();
        missing.extend((!exists).then(|| format!("the {kind} {name} for {field}{unless}")));
    }
    Ok(missing)
}

/// An existing Secret is newer than the backup, and stays. Like that of `kubectl chat keys`, it has no owner.
async fn restore_api_keys(scope: Scope<'_>, stored: &ClusterSettings) -> kube::Result<()> {
    if stored.api_keys.keys.is_empty() {
        return Ok(());
    }
    let (name, labels) = (api_keys_secret(scope.name()), [(CLUSTER_LABEL.to_owned(), scope.name().to_owned())]);
    let json = serde_json::to_vec(&stored.api_keys).expect("keys are plain data");
    let secret = Secret {
        metadata: ObjectMeta { name: Some(name.clone()), labels: Some(labels.into()), ..ObjectMeta::default() },
        data: Some([(API_KEYS_ENTRY.to_owned(), ByteString(json))].into()),
        ..Secret::default()
    };
    match scope.api::<Secret>().create(&PostParams::default(), &secret).await {
        Err(kube::Error::Api(status)) if status.is_already_exists() => {}
        created => {
            created?;
            journal::performed(scope, "Create", &format!("Secret/{name}"), "the backup has API keys");
        }
    }
    Ok(())
}
