//! Reads and writes the TLS entries of the keys Secret, and reads a cert-manager Secret. Pure.

use std::collections::{BTreeMap, BTreeSet};

use cell_admin::keys::{TLS_CA, TLS_CERTIFICATE, TLS_FILES, TLS_KEY, TLS_MODE, TLS_NAME};
use cell_admin::tls::{self, Mode, Tls, validity};
use cell_types::Timestamp;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use serde::{Deserialize, Serialize};

use super::decide::{Certificate, Credentials};

/// The entry with the operator's [`State`]. Replicas ignore it.
const STATE: &str = "peer-tls-state";

/// Replicas take 16 CAs, and a rotation adds one.
const CAS_MAX: usize = 15;

/// The size limit for each entry of a cert-manager Secret. The keys Secret holds a copy, and Kubernetes limits it to 1
/// MiB.
const ENTRY_BYTES_MAX: usize = 48 << 10;

/// A certificate that becomes valid within this time comes from an issuer whose clock is ahead.
const EARLY_MAX_S: u64 = 300;

pub(super) type Entries = BTreeMap<String, ByteString>;

/// What the operator remembers between steps. It is written together with the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct State {
    /// Applies while the spec does not set it.
    pub(super) enabled: bool,
    /// Counts the changes of the files.
    pub(super) revision: u64,
    pub(super) changed_s: u64,
    /// The image of the spec, once all pods run it and it is known to support mutual TLS.
    pub(super) verified_image: Option<String>,
    /// The request for a new certificate that was pending when the installed one was written.
    pub(super) certificate_request: Option<String>,
}

impl State {
    /// None if it is missing or damaged. The operator then derives it from the files.
    pub(super) fn read(keys: &Secret) -> Option<Self> {
        serde_json::from_str(text(keys, STATE)?).ok()
    }

    pub(super) fn write(&self, entries: &mut Entries) {
        entries.insert(STATE.to_owned(), ByteString(serde_json::to_vec(self).expect("the state is valid JSON")));
    }
}

/// None if the entry holds what the operator never writes.
pub(super) fn mode(keys: &Secret) -> Option<Mode> {
    let Some(bytes) = entry(keys, TLS_MODE) else { return Some(Mode::Off) };
    String::from_utf8_lossy(bytes).parse().ok().filter(|mode| *mode != Mode::Accept)
}

/// None unless replicas could use them now.
pub(super) fn installed(keys: &Secret, name: &str, now_s: u64) -> Option<Credentials> {
    text(keys, TLS_NAME).filter(|written| *written == name)?;
    let files = Files { chain: text(keys, TLS_CERTIFICATE)?, key: text(keys, TLS_KEY)?, name };
    files.check(certificates(text(keys, TLS_CA)?).collect(), now_s).ok()
}

/// Replaces all TLS files. The bundle names the revision, so a replica's fingerprints identify one revision even if the
/// mode returns to an earlier value.
pub(super) fn write(entries: &mut Entries, revision: u64, mode: Mode, name: &str, credentials: Option<&Credentials>) {
    entries.retain(|entry, _| !TLS_FILES.contains(&entry.as_str()));
    let mut set = |entry: &str, text: &str| entries.insert(entry.to_owned(), ByteString(text.into()));
    let mut bundle = format!("# revision {revision}\n");
    if let Some(Credentials { certificate, trusted }) = credentials.filter(|_| mode != Mode::Off) {
        bundle.extend(trusted.iter().map(String::as_str));
        set(TLS_NAME, name);
        set(TLS_CERTIFICATE, &certificate.chain);
        set(TLS_KEY, &certificate.key);
    }
    set(TLS_CA, &bundle);
    set(TLS_MODE, mode.as_str());
}

/// The content of a cert-manager Secret. An error completes "the Secret NAME", and quotes no key.
pub(super) fn external(secret: Option<&Secret>, name: &str, now_s: u64) -> Result<Credentials, String> {
    let secret = secret.ok_or("does not exist")?;
    let get = |entry: &str| match text(secret, entry).filter(|text| !text.trim().is_empty()) {
        Some(text) if text.len() > ENTRY_BYTES_MAX => {
            Err(format!("has a {entry} of more than {ENTRY_BYTES_MAX} bytes"))
        }
        Some(text) => Ok(text),
        None => Err(format!("has no PEM text in {entry}")),
    };
    let files = Files { chain: get("tls.crt")?, key: get("tls.key")?, name };
    let trusted: BTreeSet<String> = certificates(get("ca.crt")?).collect();
    if !(1..=CAS_MAX).contains(&trusted.len()) {
        return Err(format!("must have 1 to {CAS_MAX} PEM certificates in ca.crt, but has {}", trusted.len()));
    }
    files.check(trusted, now_s).map_err(|error| {
        let cause = error.to_string().replace(TLS_CERTIFICATE, "tls.crt");
        format!("cannot be used: {}", cause.replace(TLS_KEY, "tls.key").replace(TLS_CA, "ca.crt"))
    })
}

struct Files<'a> {
    chain: &'a str,
    key: &'a str,
    name: &'a str,
}

impl Files<'_> {
    /// Runs a replica's checks, and finds the CA that has issued the certificate.
    fn check(&self, trusted: BTreeSet<String>, now_s: u64) -> Result<Credentials, tls::Error> {
        let period = validity(self.chain.as_bytes())?;
        let at_s = (*period.start()).clamp(now_s, now_s + EARLY_MAX_S);
        self.verify(&trusted.iter().map(String::as_str).collect::<String>(), at_s)?;
        // A CA that was renewed with the same key also verifies the older certificates.
        let issuers = trusted.iter().filter(|ca| trusted.len() == 1 || self.verify(ca, at_s).is_ok());
        let ca = issuers.max_by_key(|ca| validity(ca.as_bytes()).ok().map(|period| *period.end()));
        let ca = ca.ok_or_else(|| tls::Error::Rejected("no single CA has issued it".to_owned()))?.clone();
        let certificate = Certificate { chain: self.chain.to_owned(), key: self.key.to_owned(), ca, validity: period };
        Ok(Credentials { certificate, trusted })
    }

    fn verify(&self, bundle: &str, at_s: u64) -> Result<(), tls::Error> {
        let files = [
            (TLS_MODE, Mode::Require.as_str()),
            (TLS_NAME, self.name),
            (TLS_CERTIFICATE, self.chain),
            (TLS_KEY, self.key),
            (TLS_CA, bundle),
        ];
        let file = |wanted: &str| files.iter().find(|(name, _)| *name == wanted).map(|(_, text)| text.as_bytes());
        Tls::from_files(file)?.verify(Timestamp::from_millis(at_s * 1_000))
    }
}

/// Each certificate of a PEM text, without the text around it.
pub(super) fn certificates(pem: &str) -> impl Iterator<Item = String> {
    const END: &str = "-----END CERTIFICATE-----";
    let blocks = pem.split_inclusive(END).filter(|block| block.ends_with(END));
    blocks.filter_map(|block| Some(format!("{}\n", &block[block.rfind("-----BEGIN CERTIFICATE-----")?..])))
}

pub(super) fn entry<'a>(secret: &'a Secret, name: &str) -> Option<&'a [u8]> {
    Some(&secret.data.as_ref()?.get(name)?.0)
}

pub(super) fn text<'a>(secret: &'a Secret, name: &str) -> Option<&'a str> {
    std::str::from_utf8(entry(secret, name)?).ok()
}
