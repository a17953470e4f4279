//! `kubectl chat rotate ca|certificate`: asks the operator to replace the CA or the certificate of mutual TLS.

use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use crds::ChatClusterObject;
use crds::mutual_tls::{MutualTlsStatus, ROTATE_CA, ROTATE_CERTIFICATE, TlsMode};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use operator_terminal::output::print_line;
use serde_json::json;

use super::waiting::{State, wait_unless_stuck};
use crate::cluster_handle::ClusterHandle;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Target {
    Ca,
    Certificate,
}

pub(crate) async fn rotate(handle: &ClusterHandle, target: Target, no_wait: bool) -> anyhow::Result<ExitCode> {
    let (annotation, what) = match target {
        Target::Ca => (ROTATE_CA, "CA"),
        Target::Certificate => (ROTATE_CERTIFICATE, "certificate"),
    };
    if let Some(secret) = handle.raw_cluster().await?.data["spec"]["mutualTls"]["secret"].as_str() {
        bail!("the {what} comes from the Secret {secret}: renew it with its issuer, and the operator copies it");
    }
    ensure!(
        enabled(&handle.cluster().await?).is_some(),
        "{} does not use mutual TLS: set spec.mutualTls.enabled to true, and check that the CRDs are up to date",
        handle.name
    );
    let request = Timestamp::now().to_string();
    let patch = json!({ "metadata": { "annotations": { annotation: request } } });
    handle.patch_cluster(patch).await.context("failed to request the rotation")?;
    if no_wait {
        print_line(format_args!("requested a new {what}; the condition MutualTls shows the progress"))?;
        return Ok(ExitCode::SUCCESS);
    }
    wait_unless_stuck(handle, async |cluster: &ChatClusterObject| {
        let Some(status) = enabled(cluster) else {
            return Ok(State::Failed("mutual TLS was switched off".to_owned()));
        };
        let rotated = match target {
            Target::Ca => &status.rotated_ca,
            Target::Certificate => &status.rotated_certificate,
        };
        Ok(if rotated.as_ref() == Some(&request) {
            State::Done(format!("the replicas use a new {what}"))
        } else if cluster.annotations().get(annotation) != Some(&request) {
            State::Failed("the request was replaced by another one".to_owned())
        } else {
            State::in_progress(progress(cluster))
        })
    })
    .await
}

fn enabled(cluster: &ChatClusterObject) -> Option<&MutualTlsStatus> {
    cluster.status.as_ref()?.mutual_tls.as_ref().filter(|status| status.mode != TlsMode::Disabled)
}

fn progress(cluster: &ChatClusterObject) -> String {
    let mut conditions = cluster.status.iter().flat_map(|status| &status.conditions);
    let busy = conditions.find(|condition| condition.type_ == "MutualTls" && condition.reason != "TlsRequired");
    busy.map_or_else(|| "waiting for the operator".to_owned(), |condition| condition.message.clone())
}
