//! The operator's CA: creates it, issues certificates with it, and stores it in a Secret that no pod mounts.

use std::time::Duration;

use cell_admin::tls::validity;
use cell_types::status::fingerprint;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::decide::{Authority, Certificate, DAY_S};
use super::files::{Entries, certificates, text};

const CA_LIFETIME_S: u64 = 730 * DAY_S;
const CERTIFICATE_LIFETIME_S: u64 = 90 * DAY_S;

/// Certificates are backdated for nodes whose clock is behind.
const BACKDATED_S: u64 = 3_600;

const CERTIFICATE: &str = "ca.crt";
const KEY: &str = "ca.key";
const REQUEST: &str = "request";

impl Authority {
    /// Creates a CA with a new random key.
    pub(super) fn create(now_s: u64, request: Option<String>) -> Result<Self, rcgen::Error> {
        let (key, expires_s) = (KeyPair::generate()?, now_s + CA_LIFETIME_S);
        let pem = valid(ca_params(&key), now_s, expires_s).self_signed(&key)?.pem();
        Ok(Self { certificate: certificates(&pem).collect(), key: key.serialize_pem(), expires_s, request })
    }

    /// A certificate for servers and clients of this DNS name, with a new random key.
    pub(super) fn issue(&self, name: &str, now_s: u64) -> Result<Certificate, rcgen::Error> {
        let (key, ca_key) = (KeyPair::generate()?, KeyPair::from_pem(&self.key)?);
        let expires_s = now_s + CERTIFICATE_LIFETIME_S;
        let mut params = valid(CertificateParams::new([name.to_owned()])?, now_s, expires_s);
        params.distinguished_name = common_name("Chatcells peer".to_owned());
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        let chain = params.signed_by(&key, &Issuer::new(ca_params(&ca_key), ca_key))?.pem();
        let validity = now_s.saturating_sub(BACKDATED_S)..=expires_s;
        Ok(Certificate { chain, key: key.serialize_pem(), ca: self.certificate.clone(), validity })
    }

    /// None unless the Secret holds a CA as [`Self::create`] makes it. Any other content is replaced by a rotation.
    pub(super) fn read(secret: &Secret) -> Option<Self> {
        let (certificate, key) = (certificates(text(secret, CERTIFICATE)?).next()?, text(secret, KEY)?);
        let der = CertificateDer::from_pem_slice(certificate.as_bytes()).ok()?;
        let subject = subject(&KeyPair::from_pem(key).ok()?);
        der.windows(subject.len()).find(|bytes| *bytes == subject.as_bytes())?;
        let expires_s = *validity(certificate.as_bytes()).ok()?.end();
        Some(Self { certificate, key: key.to_owned(), expires_s, request: text(secret, REQUEST).map(str::to_owned) })
    }

    pub(super) fn entries(&self) -> Entries {
        let request = self.request.as_ref().map(|request| (REQUEST, request));
        let entries = [(CERTIFICATE, &self.certificate), (KEY, &self.key)].into_iter().chain(request);
        entries.map(|(name, text)| (name.to_owned(), ByteString(text.clone().into_bytes()))).collect()
    }
}

/// It follows from the key, so the CA's certificate need not be parsed for signing, and two CAs in one bundle differ.
fn subject(key: &KeyPair) -> String {
    format!("Chatcells CA {}", fingerprint(key.public_key_raw()))
}

fn ca_params(key: &KeyPair) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(subject(key));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn common_name(text: String) -> DistinguishedName {
    let mut name = DistinguishedName::new();
    name.push(DnType::CommonName, text);
    name
}

fn valid(mut params: CertificateParams, now_s: u64, expires_s: u64) -> CertificateParams {
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    params.not_before = epoch + Duration::from_secs(now_s.saturating_sub(BACKDATED_S));
    params.not_after = epoch + Duration::from_secs(expires_s);
    params
}
