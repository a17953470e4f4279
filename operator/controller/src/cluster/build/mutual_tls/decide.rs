//! Decides the next step towards the desired mode and certificate. Pure.
//!
//! Replicas load the keys Secret at different times, so each step leads to files that work together with the previous
//! ones, and waits until all replicas have loaded those:
//!
//! * The mode moves between `off`, `send` and `require`. `send` works together with both others.
//! * A CA changes in three steps: trust both CAs, replace the certificate, and trust only the new CA.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use cell_admin::tls::Mode;

pub(super) const DAY_S: u64 = 86_400;

/// A certificate is renewed with this much time left, so cells outlast almost two months without the operator.
const CERTIFICATE_MARGIN_S: u64 = 60 * DAY_S;

/// Longer than a certificate's lifetime, so no certificate outlives its CA.
const CA_MARGIN_S: u64 = 180 * DAY_S;

/// How long a step waits for a replica that does not answer. A kubelet refreshes a volume within about 90 s, and a pod
/// that starts later mounts the current files.
pub(super) const LOAD_TIMEOUT_S: u64 = 180;

/// cert-manager does not backdate certificates, and a replica whose clock is behind would reject a brand-new one.
const CLOCK_SKEW_S: u64 = 60;

/// A certificate that has passed verification. All texts are PEM.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Certificate {
    pub(super) chain: String,
    pub(super) key: String,
    /// The CA to which the chain leads.
    pub(super) ca: String,
    /// In Unix seconds.
    pub(super) validity: RangeInclusive<u64>,
}

/// A certificate, and the CAs that its holders trust.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Credentials {
    pub(super) certificate: Certificate,
    pub(super) trusted: BTreeSet<String>,
}

/// The operator's own CA.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Authority {
    pub(super) certificate: String,
    pub(super) key: String,
    pub(super) expires_s: u64,
    /// The request for a rotation that was pending when it was created.
    pub(super) request: Option<String>,
}

/// Where certificates come from.
#[derive(Clone)]
pub(super) enum Source {
    Operator,
    Secret(Credentials),
    /// Why the Secret of `spec.mutualTls.secret` cannot be used.
    Unusable(String),
}

/// Numbers of replicas, by what they report.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ReplicaCounts {
    /// Replicas that have loaded the current files.
    pub(super) current: usize,
    /// Replicas that respond, and have other files.
    pub(super) late: usize,
    /// Replicas that have a pod on a node, and do not respond.
    pub(super) unresponsive: usize,
    /// Replicas whose image has no mutual TLS.
    pub(super) unsupported: usize,
}

/// Everything that a decision depends on.
#[derive(Clone)]
pub(super) struct Situation {
    pub(super) now_s: u64,
    pub(super) is_enabled: bool,
    /// No cell was ever started.
    pub(super) is_new: bool,
    /// The mode in the keys Secret.
    pub(super) mode: Mode,
    /// The credentials in the keys Secret. None if they are missing, damaged or expired.
    pub(super) installed: Option<Credentials>,
    /// When the files last changed.
    pub(super) changed_s: u64,
    pub(super) source: Source,
    pub(super) authority: Option<Authority>,
    pub(super) is_ca_requested: bool,
    pub(super) is_certificate_requested: bool,
    pub(super) replicas: ReplicaCounts,
    /// All pods run the image of the spec, and it supports mutual TLS.
    pub(super) is_image_verified: bool,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Step {
    /// Nothing needs to be done, or nothing can be.
    Idle,
    /// Waits for replicas to load the files, or for a new certificate to become valid everywhere.
    Wait,
    SetMode(Mode),
    /// Replaces the operator's CA. The files of the replicas follow in later steps.
    CreateCa,
    /// Writes a certificate and its CAs where there are no working ones.
    Install(Origin),
    /// Replaces the CA bundle.
    Trust(BTreeSet<String>),
    /// Replaces the certificate.
    Renew(Origin),
}

/// The source of a new certificate.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Origin {
    Secret(Credentials),
    Authority(Authority),
    NewAuthority,
}

pub(super) fn decide(situation: &Situation) -> Step {
    let when_loaded = |step: Step| if situation.is_loaded() { step } else { Step::Wait };
    if situation.mode == Mode::Off {
        // A new cluster never sends plain text: the operator's CA stands in until the Secret can be used.
        let has_source = situation.is_new || !matches!(situation.source, Source::Unusable(_));
        return when_loaded(if situation.is_enabled && has_source {
            Step::Install(situation.origin())
        } else {
            Step::Idle
        });
    }
    // No new connection succeeds, so waiting protects nothing.
    let Some(installed) = &situation.installed else { return Step::Install(situation.origin()) };
    match next_mode(situation) {
        Some(mode) => Step::SetMode(mode),
        None => rotate(situation, installed),
    }
}

fn next_mode(situation: &Situation) -> Option<Mode> {
    let ReplicaCounts { current, unresponsive, unsupported, .. } = situation.replicas;
    if situation.mode == Mode::Require {
        return (!situation.is_enabled).then_some(Mode::Send);
    }
    if !situation.is_enabled {
        return situation.is_loaded().then_some(Mode::Off);
    }
    // An unresponsive replica may run an image without support, and would be cut off.
    let is_supported = current > 0 && unsupported == 0 && (unresponsive == 0 || situation.is_image_verified);
    (is_supported && situation.is_loaded()).then_some(Mode::Require)
}

fn rotate(situation: &Situation, Credentials { certificate, trusted }: &Credentials) -> Step {
    // No step follows the last one, so a replica that is just restarting is not waited for.
    let idle = if situation.replicas.late == 0 { Step::Idle } else { Step::Wait };
    let is_own = situation.authority.as_ref().is_some_and(|authority| authority.certificate == certificate.ca);
    if matches!(situation.source, Source::Unusable(_)) && !is_own {
        return idle;
    }
    let origin = situation.origin();
    let (mut needed, issuer, is_outdated, is_valid_everywhere) = match &origin {
        Origin::NewAuthority => return Step::CreateCa,
        Origin::Authority(Authority { certificate: ca, .. }) => {
            let is_due =
                situation.is_certificate_requested || situation.has_less_than(CERTIFICATE_MARGIN_S, certificate);
            (BTreeSet::from([ca.clone()]), ca, !is_own || is_due, true)
        }
        Origin::Secret(Credentials { certificate: next, trusted }) => {
            let is_valid_everywhere = next.validity.start() + CLOCK_SKEW_S <= situation.now_s;
            (trusted.clone(), &next.ca, next.chain != certificate.chain, is_valid_everywhere)
        }
    };
    needed.insert(certificate.ca.clone());
    if !is_outdated && needed == *trusted {
        return idle;
    }
    // Every replica trusts the CA of the installed certificate, so this needs no waiting.
    if is_outdated && is_valid_everywhere && *issuer == certificate.ca {
        return Step::Renew(origin);
    }
    // It is better to cut off a replica that does not load its files than to let the certificate of all expire.
    let lifetime_s = certificate.validity.end().saturating_sub(*certificate.validity.start());
    let is_urgent = is_outdated && situation.has_less_than(lifetime_s / 4, certificate) && situation.has_timed_out();
    if !situation.is_loaded() && !is_urgent {
        Step::Wait
    } else if needed != *trusted {
        Step::Trust(needed)
    } else if is_valid_everywhere {
        Step::Renew(origin)
    } else {
        Step::Wait
    }
}

impl Situation {
    fn is_loaded(&self) -> bool {
        self.replicas.late == 0 && (self.replicas.unresponsive == 0 || self.has_timed_out())
    }

    fn has_timed_out(&self) -> bool {
        self.now_s >= self.changed_s.saturating_add(LOAD_TIMEOUT_S)
    }

    fn has_less_than(&self, margin_s: u64, certificate: &Certificate) -> bool {
        self.now_s + margin_s > *certificate.validity.end()
    }

    fn origin(&self) -> Origin {
        match (&self.source, &self.authority) {
            (Source::Secret(credentials), _) => Origin::Secret(credentials.clone()),
            (_, Some(authority)) if !self.is_ca_requested && self.now_s + CA_MARGIN_S <= authority.expires_s => {
                Origin::Authority(authority.clone())
            }
            _ => Origin::NewAuthority,
        }
    }
}
