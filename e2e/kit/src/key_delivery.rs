//! Gives replicas new key files while they run.

use cell_admin::keys::TLS_FILES;
use cell_types::ReplicaStatus;

use super::certificates::rotation_in;
use crate::mixed::Secret;
use crate::{HEAL_LIMIT, MixedCluster, await_condition};

/// Gives these replicas new key files, and waits until they have loaded them.
pub async fn deliver(cluster: &mut MixedCluster, replicas: &[&str], secret: &Secret) -> anyhow::Result<()> {
    replicas.iter().try_for_each(|replica| cluster.mount(replica, secret))?;
    let is_done = |status: &ReplicaStatus| {
        has_loaded(status, secret) && status.keys.as_ref().is_some_and(|keys| keys.errors.is_empty())
    };
    for replica in replicas {
        wait_for(cluster, replica, secret, is_done).await?;
    }
    Ok(())
}

pub fn has_loaded(status: &ReplicaStatus, secret: &Secret) -> bool {
    let (Some(keys), Ok(rotation)) = (&status.keys, rotation_in(secret)) else { return false };
    keys.peer_token == Some(rotation.fingerprint())
        && TLS_FILES.iter().all(|file| keys.has(file, secret.get(*file).map(String::as_bytes)))
}

pub async fn wait_for(
    cluster: &MixedCluster,
    replica: &str,
    secret: &Secret,
    accept: impl Fn(&ReplicaStatus) -> bool,
) -> anyhow::Result<ReplicaStatus> {
    let admin = cluster.admin_with(replica, secret)?;
    await_condition(&format!("{replica} has read its key files"), HEAL_LIMIT, async || match admin.status().await {
        Ok(status) if accept(&status) => Ok(status),
        other => Err(format!("{:?}", other.map(|status| status.keys))),
    })
    .await
}
