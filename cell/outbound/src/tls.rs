//! The trusted certificate authorities, and the TLS configuration.

use std::path::Path;
use std::sync::Arc;

use rustls::{ClientConfig, RootCertStore};

/// The system's CA certificates (or those in `SSL_CERT_FILE`), or Mozilla's if it has none, plus those in the PEM file that
/// `CHATCELLS_EXTRA_CA_CERTS` names. A file that cannot be read is logged.
pub(crate) fn trusted_roots(purpose: &str) -> RootCertStore {
    let mut roots = system_roots(purpose);
    if let Some(file) = std::env::var_os("CHATCELLS_EXTRA_CA_CERTS") {
        add_roots(&mut roots, Path::new(&file), purpose);
    }
    roots
}

fn add_roots(roots: &mut RootCertStore, file: &Path, purpose: &str) {
    let loaded = rustls_native_certs::load_certs_from_paths(Some(file), None);
    let ((added, unusable), file, errors) =
        (roots.add_parsable_certificates(loaded.certs), file.display(), loaded.errors);
    if added > 0 && unusable == 0 && errors.is_empty() {
        tracing::info!(%file, added, "loaded a custom CA bundle for {purpose}");
    } else {
        tracing::error!(%file, added, unusable, ?errors, "failed to load the CA bundle; TLS verification of {purpose} may fail: put PEM certificates in this file and restart");
    }
}

fn system_roots(purpose: &str) -> RootCertStore {
    let mut roots = RootCertStore::empty();
    let loaded = rustls_native_certs::load_native_certs();
    for error in loaded.errors {
        tracing::warn!(%error, "failed to load the system CA certificates; TLS verification of {purpose} may fail");
    }
    roots.add_parsable_certificates(loaded.certs);
    if roots.is_empty() {
        roots.extend(webpki_roots::TLS_SERVER_ROOTS.iter().cloned());
    }
    roots
}

pub(crate) fn config(roots: RootCertStore) -> ClientConfig {
    #[expect(deprecated, reason = "the provider with post-quantum algorithms takes a C toolchain and minutes to build")]
    let cryptography = rustls::crypto::ring::default_provider();
    let builder = ClientConfig::builder_with_provider(Arc::new(cryptography));
    let builder = builder.with_safe_default_protocol_versions().expect("the provider has the suites of both versions");
    builder.with_root_certificates(roots).with_no_client_auth()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pem_file_adds_its_certificates() {
        let certificate = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap().cert;
        let (mut roots, file) = (RootCertStore::empty(), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&file, certificate.pem()).unwrap();
        add_roots(&mut roots, file.path(), "this test");
        assert_eq!(roots.len(), 1);
    }
}
