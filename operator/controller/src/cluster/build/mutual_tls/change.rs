//! Turns a step into the new contents of the two Secrets. Part of the apply step, because new keys are random.

use std::collections::BTreeSet;

use cell_admin::tls::Mode;

use super::decide::{Authority, Credentials, Origin, Step};
use super::files::{self, Entries, State};

/// A step, a new [`State`], or both.
#[derive(Clone)]
pub(crate) struct Change {
    pub(super) step: Step,
    /// The state without the effects of `step`.
    pub(super) state: State,
    pub(super) mode: Mode,
    pub(super) installed: Option<Credentials>,
    pub(super) name: String,
    pub(super) requests: Requests,
    pub(super) now_s: u64,
}

/// The values of the annotations that request a rotation.
#[derive(Clone, Default)]
pub(super) struct Requests {
    pub(super) ca: Option<String>,
    pub(super) certificate: Option<String>,
}

impl Change {
    /// Edits the entries of the keys Secret. Returns the entries of the CA's Secret if there is a new CA, which must be
    /// stored first.
    pub(crate) fn perform(&self, keys: &mut Entries) -> Result<Option<Entries>, rcgen::Error> {
        let (mut state, mut mode, mut credentials) = (self.state.clone(), self.mode, self.installed.clone());
        let mut created = None;
        match &self.step {
            Step::Idle | Step::Wait => {}
            Step::CreateCa => created = Some(self.create_ca()?),
            Step::SetMode(next) => mode = *next,
            Step::Trust(trusted) => {
                credentials = credentials.map(|old| Credentials { trusted: trusted.clone(), ..old })
            }
            Step::Install(origin) | Step::Renew(origin) => {
                let mut new = match origin {
                    Origin::Secret(credentials) => credentials.clone(),
                    Origin::Authority(authority) => self.issue(authority)?,
                    Origin::NewAuthority => self.issue(created.insert(self.create_ca()?))?,
                };
                if let (Step::Renew(_), Some(old)) = (&self.step, credentials) {
                    new.trusted = old.trusted;
                }
                (credentials, mode) = (Some(new), mode.max(Mode::Send));
                state.certificate_request.clone_from(&self.requests.certificate);
            }
        }
        if !matches!(self.step, Step::Idle | Step::Wait | Step::CreateCa) {
            (state.revision, state.changed_s) = (state.revision.wrapping_add(1), self.now_s);
            files::write(keys, state.revision, mode, &self.name, credentials.as_ref());
        }
        state.write(keys);
        Ok(created.map(|authority| authority.entries()))
    }

    /// The action and its reason, for the log. None if only the state changes.
    pub(crate) fn describe(&self) -> Option<(&'static str, &'static str)> {
        Some(match &self.step {
            Step::Idle | Step::Wait => return None,
            Step::SetMode(Mode::Require) => ("RequireTls", "all replicas have loaded their certificate"),
            Step::SetMode(Mode::Off) => ("DisableTls", "spec.mutualTls.enabled is false"),
            Step::SetMode(_) if self.state.enabled => ("AcceptPlainText", "a replica's image has no mutual TLS"),
            Step::SetMode(_) => ("AcceptPlainText", "spec.mutualTls.enabled is false"),
            Step::CreateCa => ("CreateCa", "the CA is missing or due for rotation, or a rotation was requested"),
            Step::Install(_) => ("InstallCertificate", "the replicas have no valid certificate"),
            Step::Trust(_) => ("UpdateCaBundle", "the CA is being replaced"),
            Step::Renew(Origin::Secret(_)) => ("RenewCertificate", "spec.mutualTls.secret has another certificate"),
            Step::Renew(_) => ("RenewCertificate", "the certificate is due, has a previous CA, or was asked to rotate"),
        })
    }

    fn create_ca(&self) -> Result<Authority, rcgen::Error> {
        Authority::create(self.now_s, self.requests.ca.clone())
    }

    fn issue(&self, authority: &Authority) -> Result<Credentials, rcgen::Error> {
        let certificate = authority.issue(&self.name, self.now_s)?;
        Ok(Credentials { trusted: BTreeSet::from([certificate.ca.clone()]), certificate })
    }
}
