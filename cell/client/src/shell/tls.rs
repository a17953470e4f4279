//! TLS, for `wss://`.

use std::io;
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio::sync::OnceCell;
use tokio::task::spawn_blocking;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// The trusted root certificates.
#[derive(Debug, Clone)]
pub(crate) enum Trust {
    /// The system's root certificates.
    System,
    Custom(Arc<ClientConfig>),
}

impl Trust {
    /// Trusts only this CA bundle. The error explains why it is invalid or empty.
    pub(crate) fn from_pem(pem: &[u8]) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(pem) {
            roots.add(certificate.map_err(|error| error.to_string())?).map_err(|error| error.to_string())?;
        }
        if roots.is_empty() {
            Err("no `BEGIN CERTIFICATE` block found".into())
        } else {
            Ok(Self::Custom(config(roots)))
        }
    }

    /// Performs the handshake. `host` is in URL form, so an IPv6 address has brackets.
    pub(super) async fn secure(self, host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        /// Loading reads a few hundred files, so all clients of a process share the result.
        static SYSTEM: OnceCell<Arc<ClientConfig>> = OnceCell::const_new();
        let config = match self {
            Self::System => SYSTEM.get_or_try_init(|| spawn_blocking(|| config(system_roots()))).await?.clone(),
            Self::Custom(config) => config,
        };
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(io::Error::other)?;
        TlsConnector::from(config).connect(name, stream).await
    }
}

fn system_roots() -> RootCertStore {
    let (loaded, mut roots) = (rustls_native_certs::load_native_certs(), RootCertStore::empty());
    for error in loaded.errors {
        tracing::warn!(%error, "failed to load the system CA certificates; TLS verification of the server may fail");
    }
    roots.add_parsable_certificates(loaded.certs);
    roots
}

fn config(roots: RootCertStore) -> Arc<ClientConfig> {
    #[expect(deprecated, reason = "the provider with post-quantum algorithms takes a C toolchain and minutes to build")]
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().expect("the provider has the suites of both versions");
    Arc::new(builder.with_root_certificates(roots).with_no_client_auth())
}
