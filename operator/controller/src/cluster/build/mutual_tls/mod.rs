//! Mutual TLS on the peer and admin ports: the mode, the certificate and the CAs in the keys Secret.
//!
//! [`read`] is part of the first step of a reconciliation. [`plan`] is part of the build step: `files.rs` parses the
//! Secrets, `replicas.rs` compares them with what the replicas have loaded, `decide.rs` chooses one step, and
//! `report.rs` computes the status. `change.rs` performs the step, with the CA of `authority.rs`. All state is in the
//! two Secrets, so the operator may crash at any point.

mod authority;
mod change;
mod decide;
mod files;
mod replicas;
mod report;
#[cfg(test)]
mod tests;

use cell_admin::tls::{Mode, Tls};
use crds::mutual_tls::{MutualTls, MutualTlsStatus, ROTATE_CA, ROTATE_CERTIFICATE};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::{Api, Resource, ResourceExt};
use serde::{Deserialize, Serialize};

pub(crate) use change::Change;
pub(crate) use report::omit_if_pruned;

use crate::cluster::context::Scope;
use crate::cluster::dereference::cluster_state::ClusterState;
use crate::cluster::dereference::survey::Statuses;
use crate::cluster::dereference::{ClusterObjects, Guarded};
use crate::cluster::names::Names;
use crate::cluster::update_status::status::Finding;
use crate::cluster::validate::stores::is_object_name;
use crate::cluster::validate::{Paused, ValidatedSpec};
use change::Requests;
use decide::{Authority, Situation, Source, Step};
use files::State;
use replicas::Replicas;

/// The length limit for an annotation's value, which is copied to the Secrets and the status.
const REQUEST_CHARS_MAX: usize = 128;

/// The Secrets beside the keys Secret.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Secrets {
    /// The one named by [`ca_secret`].
    pub(crate) ca: Option<Secret>,
    /// The one named by `spec.mutualTls.secret`.
    pub(crate) external: Option<Secret>,
}

/// What one reconciliation changes and reports.
#[derive(Default)]
pub(crate) struct Plan {
    pub(crate) change: Option<Change>,
    pub(crate) status: Option<MutualTlsStatus>,
    pub(crate) finding: Option<Finding>,
    /// A further step is expected within seconds.
    pub(crate) is_waiting: bool,
}

/// The name of the Secret with the key of the operator's CA.
pub(crate) fn ca_secret(names: &Names) -> String {
    format!("{}-operator-ca", names.0)
}

pub(crate) async fn read(secrets: &Api<Secret>, cluster: &Guarded) -> kube::Result<Secrets> {
    let ca = secrets.get_opt(&ca_secret(&Names(cluster.name_any()))).await?;
    let external = match settings(cluster).and_then(|settings| settings.secret.as_ref()) {
        Some(name) if is_object_name(name) => secrets.get_opt(name).await?,
        _ => None,
    };
    Ok(Secrets { ca, external })
}

/// How the operator connects to replicas: in their own mode, whatever image they run.
pub(crate) fn client(keys: Option<&Secret>) -> Tls {
    // Damaged files are replaced in this reconciliation.
    Tls::from_files(|name| files::entry(keys?, name)).unwrap_or_default()
}

pub(crate) fn plan(
    scope: Scope<'_>,
    spec: &ValidatedSpec,
    existing: &ClusterObjects,
    cluster_state: &ClusterState,
    statuses: &Statuses,
    now: Timestamp,
) -> Plan {
    let Some(keys) = &existing.keys else { return Plan::default() };
    let (settings, before) = (settings(scope.cluster), scope.status());
    let is_new =
        existing.sets.is_empty() && cluster_state.bootstrap_records.is_empty() && cluster_state.bootstrapped.is_empty();
    let (stored, mode) = (State::read(keys), files::mode(keys));
    let was_enabled = match &stored {
        Some(stored) => stored.enabled,
        // The state is lost if the Secret is replaced by an older copy.
        None => is_new || mode != Some(Mode::Off) || before.conditions.iter().any(|old| old.type_ == report::CONDITION),
    };
    if settings.is_none() && stored.is_none() && !was_enabled {
        return Plan::default();
    }
    let MutualTls { enabled, secret } = settings.cloned().unwrap_or_default();
    let replicas = Replicas::of(&spec.names, &existing.pods, statuses, keys);
    let mut state = stored.clone().unwrap_or_default();
    state.enabled = enabled.unwrap_or(was_enabled || secret.is_some());
    state.verified_image = verified_image(spec, existing, &replicas, &state);

    let (name, now_s) = (format!("peers.{}.{}.svc", scope.name(), scope.namespace()), now.as_second().unsigned_abs());
    let requests = requests(scope.cluster);
    let authority = existing.tls_secrets.ca.as_ref().and_then(Authority::read);
    let handled = authority.as_ref().and_then(|authority| authority.request.as_ref());
    let situation = Situation {
        now_s,
        is_enabled: state.enabled,
        is_new,
        mode: mode.unwrap_or(Mode::Send),
        installed: mode.filter(|mode| *mode != Mode::Off).and_then(|_| files::installed(keys, &name, now_s)),
        changed_s: state.changed_s,
        source: secret.map_or(Source::Operator, |secret| source(&secret, existing, &name, now_s)),
        is_ca_requested: requests.ca.is_some() && requests.ca.as_ref() != handled,
        is_certificate_requested: requests.certificate.is_some() && requests.certificate != state.certificate_request,
        authority,
        replicas: replicas.counts,
        is_image_verified: state.verified_image.is_some(),
    };
    let step = decide::decide(&situation);
    let has_change = !matches!(step, Step::Idle | Step::Wait) || stored.as_ref() != Some(&state);
    Plan {
        status: Some(report::status(&situation, &replicas, &step, &state, before.mutual_tls.as_ref())),
        finding: report::finding(&situation, &replicas, &step),
        is_waiting: step != Step::Idle && spec.paused == Paused::No,
        change: has_change.then(|| {
            let Situation { mode, installed, .. } = situation;
            Change { step, state, mode, installed, name, requests, now_s }
        }),
    }
}

fn settings(cluster: &Guarded) -> Option<&MutualTls> {
    cluster.0.as_ref().ok()?.spec.mutual_tls.as_ref()
}

fn requests(cluster: &Guarded) -> Requests {
    let request = |annotation: &str| {
        let value = cluster.meta().annotations.as_ref()?.get(annotation)?;
        Some(value.chars().take(REQUEST_CHARS_MAX).collect())
    };
    Requests { ca: request(ROTATE_CA), certificate: request(ROTATE_CERTIFICATE) }
}

fn source(secret: &str, existing: &ClusterObjects, name: &str, now_s: u64) -> Source {
    match files::external(existing.tls_secrets.external.as_ref(), name, now_s) {
        Ok(credentials) => Source::Secret(credentials),
        Err(defect) => Source::Unusable(format!("the Secret {secret} of spec.mutualTls.secret {defect}")),
    }
}

/// The keys Secret is written before the StatefulSets, so this is cleared before a pod can run another image.
fn verified_image(
    spec: &ValidatedSpec,
    existing: &ClusterObjects,
    replicas: &Replicas,
    state: &State,
) -> Option<String> {
    let (image, counts) = (&spec.pods.image, replicas.counts);
    let is_verified = state.verified_image.as_ref() == Some(image)
        || (counts.current + counts.late > 0 && replicas::all_run(image, &spec.names, existing));
    (is_verified && counts.unsupported == 0).then(|| image.clone())
}
