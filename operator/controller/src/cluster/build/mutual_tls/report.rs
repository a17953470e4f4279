//! `status.mutualTls` and the condition `MutualTls`. Pure.

use cell_admin::tls::{Mode, validity};
use crds::mutual_tls::{MutualTlsStatus, TlsMode};
use crds::status::{Reason, Status};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;

use super::decide::{Situation, Source, Step};
use super::files::State;
use super::replicas::Replicas;
use crate::cluster::update_status::status::Finding;

pub(super) const CONDITION: &str = "MutualTls";

/// A mode counts once the replicas have loaded it.
fn mode(situation: &Situation, replicas: &Replicas) -> TlsMode {
    match situation.mode {
        Mode::Require if replicas.have_mode && replicas.unsupported.is_empty() => TlsMode::Required,
        Mode::Off if replicas.have_mode => TlsMode::Disabled,
        _ => TlsMode::Optional,
    }
}

pub(super) fn status(
    situation: &Situation,
    replicas: &Replicas,
    step: &Step,
    state: &State,
    before: Option<&MutualTlsStatus>,
) -> MutualTlsStatus {
    let time = |seconds: &u64| Timestamp::from_second(i64::try_from(*seconds).ok()?).ok().map(Time);
    let certificate = situation.installed.as_ref().map(|installed| &installed.certificate);
    let issuer = situation.authority.as_ref().filter(|ca| certificate.is_some_and(|own| own.ca == ca.certificate));
    let (rotated_ca, rotated_certificate) = match (issuer.filter(|_| *step == Step::Idle), before) {
        (Some(authority), _) => (authority.request.clone(), state.certificate_request.clone()),
        (None, Some(before)) => (before.rotated_ca.clone(), before.rotated_certificate.clone()),
        (None, None) => (None, None),
    };
    MutualTlsStatus {
        mode: mode(situation, replicas),
        certificate_expires: certificate.and_then(|certificate| time(certificate.validity.end())),
        ca_expires: certificate.and_then(|certificate| time(validity(certificate.ca.as_bytes()).ok()?.end())),
        rotated_ca,
        rotated_certificate,
    }
}

/// None once mutual TLS is off.
pub(super) fn finding(situation: &Situation, replicas: &Replicas, step: &Step) -> Option<Finding> {
    let waiting = replicas.awaited.as_ref().map(|awaited| format!("; waiting for {awaited}")).unwrap_or_default();
    let (holds, reason, message) = match (mode(situation, replicas), &situation.source, replicas.unsupported.first()) {
        (TlsMode::Disabled, ..) if !situation.is_enabled => return None,
        _ if !situation.is_enabled => {
            (false, Reason::TlsSwitching, format!("mutual TLS is being switched off{waiting}"))
        }
        (_, Source::Unusable(why), _) => {
            let effect =
                if situation.mode == Mode::Off { "mutual TLS stays off" } else { "replicas keep their certificate" };
            (false, Reason::TlsSecretUnusable, format!("{why}; {effect}"))
        }
        (.., Some(pod)) => {
            let message =
                format!("the image of {pod} has no mutual TLS, so plain text is accepted until it is upgraded");
            (false, Reason::TlsUnsupported, message)
        }
        (TlsMode::Required, ..) if *step == Step::Idle => {
            (true, Reason::TlsRequired, "the peer and admin ports accept only mutual TLS".to_owned())
        }
        (TlsMode::Required, ..) => {
            (true, Reason::CertificatesRotating, format!("replicas are receiving new certificate files{waiting}"))
        }
        _ => (false, Reason::TlsSwitching, format!("mutual TLS is being switched on{waiting}")),
    };
    Some(Finding::new(CONDITION, holds, reason, message))
}

/// An older CRD prunes `status.mutualTls`, so its absence alone is no reason to write the status.
pub(crate) fn omit_if_pruned(before: &Status, status: &mut Status) {
    if before.mutual_tls.is_none() {
        let field = status.mutual_tls.take();
        status.mutual_tls = field.filter(|_| status != before);
    }
}
