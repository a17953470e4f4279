//! The cluster's certificate, key and CA bundle as rustls configurations, and the checks on certificates.

use std::fmt;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use cell_types::Timestamp;
use rustls::client::danger::ServerCertVerifier;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::crypto::{CryptoProvider, ring};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, DnsName, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use x509_cert::Certificate;
use x509_cert::der::Decode;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use super::Error;

/// The limit for a chain or a bundle. A rotation needs two CAs, and every handshake lists the subjects of all.
const CERTIFICATES_MAX: usize = 16;

/// The contents of the files.
pub(super) struct Files<'a> {
    pub(super) name: &'a [u8],
    pub(super) certificate: &'a [u8],
    pub(super) key: &'a [u8],
    pub(super) bundle: &'a [u8],
}

pub(super) struct Identity {
    pub(super) client: Arc<ClientConfig>,
    pub(super) server: Arc<ServerConfig>,
    /// When the certificate expires, in Unix seconds.
    pub(super) expires: u64,
    name: DnsName<'static>,
    /// Never empty.
    chain: Vec<CertificateDer<'static>>,
    bundle: Vec<CertificateDer<'static>>,
    server_verifier: Arc<WebPkiServerVerifier>,
    client_verifier: Arc<dyn ClientCertVerifier>,
}

impl Identity {
    pub(super) fn parse(files: &Files<'_>) -> Result<Self, Error> {
        let name = String::from_utf8_lossy(files.name).trim().to_owned();
        let name = DnsName::try_from(name).map_err(|_| Error::Name)?;
        let chain = certificates(files.certificate).map_err(Error::Certificate)?;
        let expires = *validity(files.certificate)?.end();
        check_name(&chain[0], &name)?;

        let provider = Arc::new(cryptography());
        // The parser's own error can quote a line of the file.
        let key = PrivateKeyDer::from_pem_slice(files.key).map_err(|_| Error::Key("no key was found".to_owned()))?;
        let own =
            CertifiedKey::from_der(chain.clone(), key, &provider).map_err(|error| Error::Key(error.to_string()))?;
        let own = Arc::new(SingleCertAndKey::from(own));

        let bundle = certificates(files.bundle).map_err(Error::Bundle)?;
        let mut roots = RootCertStore::empty();
        bundle.iter().try_for_each(|ca| roots.add(ca.clone())).map_err(bundle_error)?;
        let roots = Arc::new(roots);
        let server_verifier = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone());
        let server_verifier = server_verifier.build().map_err(bundle_error)?;
        let client_verifier = WebPkiClientVerifier::builder_with_provider(roots, provider.clone());
        let client_verifier = client_verifier.build().map_err(bundle_error)?;

        let mut client = ClientConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports TLS 1.3")
            .with_webpki_verifier(server_verifier.clone())
            .with_client_cert_resolver(own.clone());
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .expect("the provider supports TLS 1.3")
            .with_client_cert_verifier(client_verifier.clone())
            .with_cert_resolver(own);
        // A resumed session would skip the check of a certificate that has expired since.
        (client.resumption, server.send_tls13_tickets) = (Resumption::disabled(), 0);
        // Standard gRPC clients insist on it. Replicas offer no protocol.
        server.alpn_protocols = vec![b"h2".to_vec()];
        let (client, server) = (Arc::new(client), Arc::new(server));
        Ok(Self { client, server, expires, name, chain, bundle, server_verifier, client_verifier })
    }

    pub(super) fn server_name(&self) -> ServerName<'static> {
        ServerName::DnsName(self.name.clone())
    }

    pub(super) fn verify(&self, now: Timestamp) -> Result<(), Error> {
        let now = UnixTime::since_unix_epoch(Duration::from_millis(now.as_millis()));
        let (leaf, intermediates) = (&self.chain[0], &self.chain[1..]);
        let as_server = self.server_verifier.verify_server_cert(leaf, intermediates, &self.server_name(), &[], now);
        let as_both = as_server.and_then(|_| self.client_verifier.verify_client_cert(leaf, intermediates, now));
        as_both.map(drop).map_err(|error| {
            Error::Rejected(match error {
                // The detailed forms contain the time of the check, so they would differ in every report.
                rustls::Error::InvalidCertificate(rustls::CertificateError::ExpiredContext { .. }) => {
                    "it has expired".to_owned()
                }
                rustls::Error::InvalidCertificate(rustls::CertificateError::NotValidYetContext { .. }) => {
                    "it is not valid yet".to_owned()
                }
                other => other.to_string(),
            })
        })
    }

    /// Checks the name in a chain that the handshake has verified. One CA may serve several clusters.
    pub(super) fn check_peer(&self, chain: Option<&[CertificateDer<'_>]>) -> Result<(), Error> {
        let leaf = chain.and_then(<[_]>::first).ok_or_else(|| other_name(&self.name))?;
        check_name(leaf, &self.name)
    }

    pub(super) fn trusts_all_of(&self, other: &Self) -> bool {
        self.name == other.name && other.bundle.iter().all(|ca| self.bundle.contains(ca))
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity").field("name", &self.name).field("expires", &self.expires).finish_non_exhaustive()
    }
}

/// From when to when the first certificate of a PEM file is valid, in Unix seconds.
///
/// # Errors
/// If the file has no certificate, or a malformed one.
pub fn validity(pem: &[u8]) -> Result<RangeInclusive<u64>, Error> {
    let first = certificates(pem).map_err(Error::Certificate)?.swap_remove(0);
    let first = Certificate::from_der(&first).map_err(|error| Error::Certificate(error.to_string()))?;
    let validity = first.tbs_certificate().validity().to_owned();
    Ok(validity.not_before.to_unix_duration().as_secs()..=validity.not_after.to_unix_duration().as_secs())
}

/// Parses a PEM file with at least one certificate.
fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let parsed: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let parsed = parsed.map_err(|_| "it is not well-formed PEM".to_owned())?;
    if !(1..=CERTIFICATES_MAX).contains(&parsed.len()) {
        return Err(format!("it must have 1 to {CERTIFICATES_MAX} PEM certificates, but has {}", parsed.len()));
    }
    Ok(parsed)
}

/// A wildcard does not count, because it would also name the neighboring clusters.
fn check_name(leaf: &CertificateDer<'_>, name: &DnsName<'_>) -> Result<(), Error> {
    let names = Certificate::from_der(leaf).and_then(|leaf| leaf.tbs_certificate().get_extension::<SubjectAltName>());
    let names = names.map_err(|error| Error::Certificate(error.to_string()))?;
    let is_ours = |candidate: &GeneralName| matches!(candidate, GeneralName::DnsName(dns) if dns.as_str().eq_ignore_ascii_case(name.as_ref()));
    if names.is_some_and(|(_, names)| names.0.iter().any(is_ours)) { Ok(()) } else { Err(other_name(name)) }
}

fn other_name(name: &DnsName<'_>) -> Error {
    Error::OtherName(name.as_ref().to_owned())
}

fn bundle_error(error: impl fmt::Display) -> Error {
    Error::Bundle(error.to_string())
}

#[expect(deprecated, reason = "it lacks post-quantum algorithms; the provider that has them needs a C toolchain")]
fn cryptography() -> CryptoProvider {
    ring::default_provider()
}
