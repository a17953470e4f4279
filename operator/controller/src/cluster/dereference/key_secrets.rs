//! Reads the Secret of `spec.tokens.keySecret`, and notices changes to the Secrets that hold keys.
//!
//! Secrets are polled by name. A watch would need the permission to list every Secret of the namespace.

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::SignedDuration;
use kube::{Api, ResourceExt};
use serde::{Deserialize, Serialize};

use crate::cluster::context::Scope;
use crate::cluster::dereference::{ClusterObjects, Guarded};
use crate::cluster::validate::stores::is_object_name;

/// Just below the pace of a quiet cluster, so that each of its reconciliations polls.
const POLL_PERIOD_MIN: SignedDuration = SignedDuration::from_secs(4);

/// Each cluster adds this to the period, so that a large fleet causes no more than 20 polls per second.
const POLL_PERIOD_PER_CLUSTER: SignedDuration = SignedDuration::from_millis(50);

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct KeySecrets {
    /// The key from `spec.tokens.keySecret`, or why it cannot be used. None if the field is unset.
    pub(crate) token_key: Option<Result<String, String>>,
    /// The resource version of that Secret, if it exists.
    version: Option<String>,
    polled_at: Option<Time>,
}

pub(crate) async fn read(secrets: &Api<Secret>, cluster: &Guarded) -> kube::Result<KeySecrets> {
    let Some(source) = source(cluster) else { return Ok(KeySecrets::default()) };
    let secret = if is_object_name(&source.name) {
        match secrets.get_opt(&source.name).await {
            Ok(secret) => secret.ok_or_else(|| "does not exist".to_owned()),
            Err(kube::Error::Api(refusal)) if refusal.code == 403 => {
                Err(format!("cannot be read: {}", refusal.message))
            }
            Err(error) => return Err(error),
        }
    } else {
        Err("does not have a valid name".to_owned())
    };
    let version = secret.as_ref().ok().and_then(ResourceExt::resource_version);
    let key = secret.and_then(|secret| source.read(|name| Some(secret.data.as_ref()?.get(name)?.0.as_slice())));
    let key = key.map_err(|defect| format!("the Secret {} of spec.tokens.keySecret {defect}", source.name));
    Ok(KeySecrets { token_key: Some(key), version, polled_at: None })
}

/// Polls the Secrets if that is due. True if one differs from the cached objects, or could not be read.
pub(crate) async fn have_changed(scope: Scope<'_>, existing: &mut ClusterObjects) -> bool {
    let clusters = scope.context.cache.notes.count();
    let period = POLL_PERIOD_MIN.max(POLL_PERIOD_PER_CLUSTER * i32::try_from(clusters).unwrap_or(i32::MAX));
    let (now, last) = (scope.now(), existing.key_secrets.polled_at.as_ref().unwrap_or(&existing.read_at).0);
    if now.duration_since(last) < period {
        return false;
    }
    existing.key_secrets.polled_at = Some(Time(now));
    let own = existing.keys.as_ref().map(|keys| (keys.name_any(), keys.resource_version()));
    let token = source(scope.cluster).map(|source| (source.name.clone(), existing.key_secrets.version.clone()));
    let tls = scope.cluster.0.as_ref().ok().and_then(|cluster| cluster.spec.mutual_tls.as_ref()?.secret.clone());
    let tls = tls.map(|name| (name, existing.tls_secrets.external.as_ref().and_then(ResourceExt::resource_version)));
    for (name, cached) in [own, token, tls].into_iter().flatten().filter(|(name, _)| is_object_name(name)) {
        // The full reconciliation repeats a failed request, and reports the error.
        let live = scope.api::<Secret>().get_opt(&name).await;
        if !live.is_ok_and(|live| live.and_then(|live| live.metadata.resource_version) == cached) {
            return true;
        }
    }
    false
}

fn source(cluster: &Guarded) -> Option<&crds::tokens::KeySecret> {
    cluster.0.as_ref().ok()?.spec.tokens.as_ref()?.key_secret.as_ref()
}
