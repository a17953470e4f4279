//! Writes the keys Secret, and before it the Secret with the operator's CA. Part of the apply step.

use k8s_openapi::api::core::v1::Secret;
use kube::api::PostParams;
use kube::core::Status;
use kube::{Api, ResourceExt};

use crate::cluster::apply::journal;
use crate::cluster::build::changes::{CaSecret, KeysChange};
use crate::cluster::context::Scope;
use crate::cluster::update_status::status::is_forbidden;

/// Returns the error of a write that was forbidden and that the cells can do without.
///
/// # Errors
/// If any other write fails.
pub(crate) async fn write(scope: Scope<'_>, change: &KeysChange) -> kube::Result<Option<kube::Error>> {
    let KeysChange { secret, has_new_metadata, missing, entries, tls, ca } = change;
    let mut keys = secret.clone();
    missing.iter().for_each(|entry| entry.add_to(&mut keys, (scope.context.secret)()));
    let data = keys.data.get_or_insert_default();
    data.extend(entries.clone());

    let mut with_tls = data.clone();
    let new_ca = tls.as_ref().map(|tls| tls.perform(&mut with_tls)).transpose();
    let new_ca =
        new_ca.map_err(|error| kube::Error::Service(format!("failed to issue a certificate: {error}").into()))?;
    let ca_written = match new_ca.flatten() {
        Some(data) => write_ca(scope, ca, Secret { data: Some(data), ..ca.secret.clone() }).await,
        None if ca.has_new_metadata => write_ca(scope, ca, ca.secret.clone()).await,
        None => Ok(()),
    };
    let refused = match ca_written {
        Ok(()) => {
            *data = with_tls;
            None
        }
        Err(error) if is_forbidden(&error) => Some(error),
        Err(error) => return Err(error),
    };

    if *has_new_metadata || keys.data != secret.data {
        match scope.api::<Secret>().replace(&keys.name_any(), &PostParams::default(), &keys).await {
            Ok(_) => {}
            Err(error) if is_forbidden(&error) && !has_new_metadata && missing.is_empty() => return Ok(Some(error)),
            Err(error) => return Err(error),
        }
    }
    let object = format!("Secret/{}", keys.name_any());
    if !entries.is_empty() {
        let names: Vec<&str> = entries.keys().map(String::as_str).collect();
        journal::performed(scope, "UpdateKeys", &object, &format!("{} changed", names.join(", ")));
    }
    if let Some((action, reason)) = tls.as_ref().filter(|_| refused.is_none()).and_then(|tls| tls.describe()) {
        let object = if action == "CreateCa" { format!("Secret/{}", ca.secret.name_any()) } else { object };
        journal::performed(scope, action, &object, reason);
    }
    Ok(refused)
}

async fn write_ca(scope: Scope<'_>, ca: &CaSecret, secret: Secret) -> kube::Result<()> {
    let (secrets, name): (Api<Secret>, _) = (scope.api(), secret.name_any());
    if ca.is_foreign {
        let why = format!("a Secret named {name} already exists and does not belong to this cluster: delete it");
        return Err(kube::Error::Api(Status::failure(&why, "Invalid").with_code(422).boxed()));
    }
    if secret.metadata.resource_version.is_some() {
        secrets.replace(&name, &PostParams::default(), &secret).await.map(drop)
    } else {
        secrets.create(&PostParams::default(), &secret).await.map(drop)
    }
}
