//! `kubectl chat rotate`: writes a new value into the keys Secret, and waits until the operator has rolled it out.

use std::process::ExitCode;

use anyhow::{Context, anyhow, bail, ensure};
use cell_admin::rotation::{Rotation, SUFFIX};
use crds::ChatClusterObject;
use crds::status::Reason;
use crds::tokens::KeySecret;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::api::PostParams;
use operator_commands::args::RotateFlags;
use operator_terminal::output::print_line;
use rand::TryRng;
use rand::rngs::SysRng;

use super::certificates::{self, Target};
use super::status::condition;
use super::waiting::{State, refuse_if_paused, wait, why_halted};
use crate::cli::{RotateArgs, RotateTarget};
use crate::cluster_handle::ClusterHandle;
use crate::keys::{self, PEER_TOKEN, TOKEN_KEY};

const CONDITION: &str = "KeysInSync";

/// The operator writes the Secret too, a few times per rotation.
const ATTEMPTS_MAX: u32 = 5;

pub(crate) async fn run(
    handle: &ClusterHandle,
    RotateArgs { target, flags: args }: &RotateArgs,
) -> anyhow::Result<ExitCode> {
    let target = match target {
        RotateTarget::TokenKey => return rotate_key(handle, TOKEN_KEY, args).await,
        RotateTarget::PeerToken => return rotate_key(handle, PEER_TOKEN, args).await,
        RotateTarget::Ca => Target::Ca,
        RotateTarget::Certificate => Target::Certificate,
    };
    ensure!(!args.revokes(), "--now and --revoke-previous apply only to token-key and peer-token");
    certificates::rotate(handle, target, args.no_wait).await
}

async fn rotate_key(handle: &ClusterHandle, entry: &str, args: &RotateFlags) -> anyhow::Result<ExitCode> {
    let cluster = handle.cluster().await?;

    let is_urgent = args.revokes();
    // Replicas act on a revoked token key without the operator.
    if !(is_urgent && entry == TOKEN_KEY) {
        refuse_if_paused(&cluster)?;
    }
    let external = if entry == TOKEN_KEY { external_key(handle, args).await? } else { None };
    let value = if args.revoke_previous { external } else { Some(random()?) };
    let mut attempts = 1..=ATTEMPTS_MAX;
    let desired = loop {
        let mut secret = keys::secret(handle).await?;
        let now = Timestamp::now().as_second().unsigned_abs();
        let desired = change(&mut secret, entry, value.as_deref(), is_urgent.then_some(now))?;
        match handle.api::<Secret>().replace(&secret.name_any(), &PostParams::default(), &secret).await {
            Ok(_) => break desired,
            Err(kube::Error::Api(status)) if status.is_conflict() && attempts.next().is_some() => {}
            Err(error) => return Err(error).context("failed to update the keys Secret"),
        }
    };
    if entry == TOKEN_KEY && !args.revoke_previous {
        eprintln!("Your backend must switch to the new token-key in the Secret {}-keys.", handle.name);
    }
    if args.no_wait {
        print_line(format_args!("rotation requested; follow the condition {CONDITION} of the ChatCluster"))?;
        return Ok(ExitCode::SUCCESS);
    }
    wait(async || {
        let rotation = keys::rotation(&keys::secret(handle).await?, entry)?;
        ensure!(rotation.desired() == desired, "another request changed the {entry}");
        progress(&handle.cluster().await?, entry, &rotation)
    })
    .await
}

/// The key of `spec.tokens.keySecret`, which the operator may not have copied yet.
async fn external_key(handle: &ClusterHandle, args: &RotateFlags) -> anyhow::Result<Option<String>> {
    let cluster = handle.raw_cluster().await?;
    let spec = &cluster.data["spec"];
    if let Some(field) = super::token::key_set_field(spec) {
        bail!(
            "{} does not use a token key (spec.tokens.{field}); rotate the keys at your identity provider",
            handle.name
        );
    }
    let source: Option<KeySecret> =
        serde_json::from_value(spec["tokens"]["keySecret"].clone()).context("invalid spec.tokens.keySecret")?;
    let Some(source) = source else { return Ok(None) };
    let name = &source.name;
    ensure!(
        args.revoke_previous,
        "the token key comes from the Secret {name} (spec.tokens.keySecret): change it there, and after a leak run this \
         command with --revoke-previous"
    );
    let secret = handle.api::<Secret>().get(name).await.with_context(|| format!("failed to read the Secret {name}"))?;
    let key = source.read(|entry| Some(secret.data.as_ref()?.get(entry)?.0.as_slice()));
    key.map(Some).map_err(|defect| anyhow!("the Secret {name} {defect}"))
}

/// Sets the entry to `value`, and revokes its other values if `revoke_at` is given. Returns the entry's value.
fn change(secret: &mut Secret, entry: &str, value: Option<&str>, revoke_at: Option<u64>) -> anyhow::Result<String> {
    let state_entry = format!("{entry}{SUFFIX}");
    let state = keys::text(secret, &state_entry).with_context(|| {
        format!("the operator has not recorded the {entry} that is in use; check that it runs, or upgrade it")
    })?;
    let desired = value.or_else(|| keys::text(secret, entry)).unwrap_or_default();
    let mut rotation = Rotation::read_at(desired, Some(state), revoke_at.unwrap_or_default())
        .with_context(|| format!("the Secret {} has no valid {entry}", secret.name_any()))?;
    let data = secret.data.get_or_insert_default();
    data.insert(entry.to_owned(), ByteString(rotation.desired().into()));
    if let Some(now) = revoke_at {
        if entry == TOKEN_KEY {
            rotation.revoke(now);
        } else {
            rotation.expedite();
        }
        data.insert(state_entry, ByteString(rotation.to_json().into()));
    }
    Ok(rotation.desired().to_owned())
}

fn progress(cluster: &ChatClusterObject, entry: &str, rotation: &Rotation) -> anyhow::Result<State> {
    if let Some(why) = why_halted(cluster) {
        return Ok(State::Failed(format!("the Secret was updated, but the operator is blocked: {why}")));
    }
    let keys = condition(cluster, CONDITION).map(|keys| (Reason::parse(&keys.reason), keys.message.clone()));
    let state = match keys {
        Some((Some(Reason::KeysNotReloaded), why)) => State::Failed(why),
        Some((Some(Reason::KeysRotating), what)) => State::in_progress(what),
        _ if !rotation.is_settled() => State::in_progress("waiting for the operator".to_owned()),
        Some((Some(Reason::KeysOverlap), overlap)) if rotation.accepted().count() > 1 => State::Done(overlap),
        _ if rotation.accepted().count() > 1 => State::Done(format!("the new {entry} is in use")),
        _ => State::Done(format!("replicas accept only the latest {entry}")),
    };
    if matches!(state, State::InProgress { .. }) {
        refuse_if_paused(cluster).context("the Secret was updated, but its delivery cannot be confirmed")?;
    }
    Ok(state)
}

/// 256 bits as hexadecimal digits, like the values that the operator generates.
pub(super) fn random() -> anyhow::Result<String> {
    let mut bytes = [0; 32];
    SysRng.try_fill_bytes(&mut bytes).context("failed to get random bytes")?;
    Ok(data_encoding::HEXLOWER.encode(&bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(entry: &str) -> Secret {
        let state = Rotation::read("old", None).unwrap().to_json();
        let data = [(entry.to_owned(), "old".to_owned()), (format!("{entry}{SUFFIX}"), state)];
        Secret { data: Some(data.map(|(name, text)| (name, ByteString(text.into()))).into()), ..Secret::default() }
    }

    fn accepted_after(entry: &str, revoke_at: Option<u64>) -> String {
        let mut secret = secret(entry);
        assert_eq!(change(&mut secret, entry, Some("new"), revoke_at).unwrap(), "new");
        keys::rotation(&secret, entry).unwrap().accepted().collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_a_revoked_token_key_is_dropped_in_the_same_write() {
        assert_eq!(accepted_after(TOKEN_KEY, None), "old new");
        assert_eq!(accepted_after(TOKEN_KEY, Some(1)), "new");
        assert_eq!(accepted_after(PEER_TOKEN, Some(1)), "old new", "the operator still needs the old one");
    }

    #[test]
    fn a_value_that_the_operator_has_not_recorded_is_never_overwritten() {
        let mut secret = secret(PEER_TOKEN);
        secret.data.as_mut().unwrap().retain(|name, _| name == PEER_TOKEN);
        assert!(change(&mut secret, PEER_TOKEN, Some("new"), None).unwrap_err().to_string().contains("upgrade it"));
        assert_eq!(keys::text(&secret, PEER_TOKEN), Some("old"));
    }
}
