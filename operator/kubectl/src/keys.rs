//! The Secret in which the operator keeps a cluster's peer token and token signing key.

use anyhow::Context;
use cell_admin::Token;
use cell_admin::rotation::{Rotation, SUFFIX};
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use crate::cluster_handle::ClusterHandle;

pub(crate) const PEER_TOKEN: &str = "peer-token";
pub(crate) const TOKEN_KEY: &str = "token-key";

pub(crate) async fn secret(handle: &ClusterHandle) -> anyhow::Result<Secret> {
    let name = format!("{}-keys", handle.name);
    handle.api::<Secret>().get(&name).await.with_context(|| format!("failed to read the Secret {name}"))
}

/// Every value that a replica may expect.
pub(crate) fn peer_token(secret: &Secret) -> anyhow::Result<Token> {
    Token::try_from(&rotation(secret, PEER_TOKEN)?).context("the peer-token in the cluster's Secret is not valid")
}

/// The valid values of one entry, as replicas read them.
pub(crate) fn rotation(secret: &Secret, entry: &str) -> anyhow::Result<Rotation> {
    Rotation::read(text(secret, entry).unwrap_or_default(), text(secret, &format!("{entry}{SUFFIX}")))
        .with_context(|| format!("the Secret {} has no valid {entry}", secret.name_any()))
}

/// None if the entry is missing or is not text.
pub(crate) fn text<'a>(secret: &'a Secret, entry: &str) -> Option<&'a str> {
    str::from_utf8(&secret.data.as_ref()?.get(entry)?.0).ok()
}
