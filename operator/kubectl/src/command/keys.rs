//! `kubectl chat keys`: manages the keys of the server API, whose hashes are in the Secret `NAME-api-keys`.

use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use cell_types::backend::KeySet;
use crds::backend::{API_KEYS_ENTRY, api_keys_secret};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;
use kube::api::{ObjectMeta, PostParams};
use operator_commands::api_keys::{self, KeysCommand};
use operator_terminal::output::print_line;

use crate::cluster_handle::{CLUSTER_LABEL, ClusterHandle};

/// In each round, one of the concurrent commands succeeds.
const ATTEMPTS_MAX: usize = 20;

pub(crate) async fn run(handle: &ClusterHandle, command: KeysCommand) -> anyhow::Result<ExitCode> {
    let cluster = handle.raw_cluster().await?;
    match command {
        KeysCommand::Create(args) => {
            let key = args.key(&super::rotate::random()?);
            change(handle, |keys| args.store(&key, keys)).await?;
            args.print(&key)?;
            if cluster.data["spec"]["api"]["enabled"] == true {
                eprintln!("Replicas accept the key within two minutes. It cannot be shown again.");
            } else {
                eprintln!("The server API of {} is off. Set spec.api.enabled to true to use the key.", handle.name);
            }
        }
        KeysCommand::List(args) => args.print(&keys_in(&read(handle).await?)?)?,
        KeysCommand::Revoke(args) => {
            change(handle, |keys| api_keys::revoke(keys, &args.name)).await?;
            print_line(format_args!("revoked {}; replicas refuse it within two minutes", args.name))?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The write carries the version that was read, so concurrent commands lose no change.
async fn change(
    handle: &ClusterHandle,
    edit: impl Fn(&mut KeySet) -> Result<(), api_keys::Error>,
) -> anyhow::Result<()> {
    let (secrets, params, name) = (handle.api::<Secret>(), PostParams::default(), api_keys_secret(&handle.name));
    for _ in 0..ATTEMPTS_MAX {
        let mut secret = read(handle).await?;
        let mut keys = keys_in(&secret)?;
        edit(&mut keys)?;
        secret.data.get_or_insert_default().insert(API_KEYS_ENTRY.to_owned(), ByteString(serde_json::to_vec(&keys)?));
        let written = match secret.resource_version() {
            Some(_) => secrets.replace(&name, &params, &secret).await,
            None => secrets.create(&params, &secret).await,
        };
        match written {
            Err(kube::Error::Api(status)) if status.is_conflict() || status.is_already_exists() => {}
            written => return written.map(drop).with_context(|| format!("failed to write the Secret {name}")),
        }
    }
    bail!("failed to write the Secret {name}, because another client keeps changing it")
}

/// A Secret that does not exist yet has no resource version. It gets no owner, so the keys outlive the `ChatCluster`.
async fn read(handle: &ClusterHandle) -> anyhow::Result<Secret> {
    let name = api_keys_secret(&handle.name);
    let result = handle.api::<Secret>().get_opt(&name).await;
    let Some(secret) = result.with_context(|| format!("failed to read the Secret {name}"))? else {
        let labels = Some([(CLUSTER_LABEL.to_owned(), handle.name.clone())].into());
        let metadata = ObjectMeta { name: Some(name), labels, ..ObjectMeta::default() };
        return Ok(Secret { metadata, ..Secret::default() });
    };
    // A cluster named `NAME-api` keeps its peer token under the same name.
    let owner = secret.labels().get(CLUSTER_LABEL).unwrap_or(&handle.name);
    ensure!(*owner == handle.name, "the Secret {name} belongs to the ChatCluster {owner}");
    Ok(secret)
}

fn keys_in(secret: &Secret) -> anyhow::Result<KeySet> {
    let Some(json) = secret.data.as_ref().and_then(|data| data.get(API_KEYS_ENTRY)) else {
        return Ok(KeySet::default());
    };
    serde_json::from_slice(&json.0)
        .with_context(|| format!("invalid {API_KEYS_ENTRY} in the Secret {}", secret.name_any()))
}
