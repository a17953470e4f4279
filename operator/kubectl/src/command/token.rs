//! `kubectl chat token`: prints a JWT for a user, signed with the cluster's own key.

use std::process::ExitCode;

use anyhow::{Context, bail};
use cell_admin::user_token::Signer;
use k8s_openapi::jiff::Timestamp;
use operator_commands::args::TokenArgs;
use operator_terminal::output::print_line;
use serde_json::Value;

use crate::cluster_handle::ClusterHandle;
use crate::keys;

pub(crate) async fn run(handle: &ClusterHandle, args: &TokenArgs) -> anyhow::Result<ExitCode> {
    print_line(sign(handle, &handle.raw_cluster().await?.data["spec"], args).await?)?;
    Ok(ExitCode::SUCCESS)
}

/// Reads `spec` as plain JSON, because it may contain fields of a later version.
pub(super) async fn sign(handle: &ClusterHandle, spec: &Value, args: &TokenArgs) -> anyhow::Result<String> {
    let setting = |name: &str| spec["tokens"][name].as_str().map(str::to_owned);
    if let Some(field) = key_set_field(spec) {
        bail!(
            "{} only accepts tokens from its identity provider (spec.tokens.{field}); get a token there",
            handle.name
        );
    }
    // The operator copies the key of `spec.tokens.keySecret`, and every replica accepts the current value.
    let key = keys::rotation(&keys::secret(handle).await?, keys::TOKEN_KEY)?.current().to_owned();
    let audience = setting("audience").or_else(|| spec["tokens"]["audiences"][0].as_str().map(str::to_owned));
    let signer = Signer { key, issuer: setting("issuer"), audience };
    let now = Timestamp::now().as_second().try_into().context("the system clock is before 1970")?;
    Ok(signer.sign_as(setting("userClaim").as_deref().unwrap_or("sub"), &args.user, now, args.ttl)?)
}

/// The field of `spec.tokens` that replaces the token key with an identity provider's keys.
pub(super) fn key_set_field(spec: &Value) -> Option<&'static str> {
    let is_set = |field: &&str| spec["tokens"][*field].is_string() || spec["tokens"][*field] == true;
    ["jwksUrl", "jwksConfigMap", "discovery"].into_iter().find(is_set)
}
