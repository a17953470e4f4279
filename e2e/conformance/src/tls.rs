//! A server certificate, and a client that trusts it.

use std::net::SocketAddr;
use std::sync::Arc;

use rcgen::{CertificateParams, CertifiedKey, KeyPair, date_time_ymd};
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

const NAME: &str = "chat.example";

/// A self-signed certificate.
pub struct Certificate(CertifiedKey<KeyPair>);

impl Certificate {
    /// Generates a new certificate.
    pub fn new() -> anyhow::Result<Self> {
        Self::until(4096)
    }

    /// Generates a certificate that expires at the start of this year.
    pub fn until(year: i32) -> anyhow::Result<Self> {
        let (mut params, signing_key) = (CertificateParams::new([NAME.to_owned()])?, KeyPair::generate()?);
        params.not_after = date_time_ymd(year, 1, 1);
        Ok(Self(CertifiedKey { cert: params.self_signed(&signing_key)?, signing_key }))
    }

    /// The certificate as PEM.
    pub fn public(&self) -> String {
        self.0.cert.pem()
    }

    /// Its key as PEM.
    pub fn secret(&self) -> String {
        self.0.signing_key.serialize_pem()
    }

    /// Connects, and fails if the server presents another certificate.
    pub async fn connect(&self, address: SocketAddr) -> anyhow::Result<TlsStream<TcpStream>> {
        let mut roots = RootCertStore::empty();
        roots.add(self.0.cert.der().clone())?;
        #[expect(deprecated, reason = "the provider with post-quantum algorithms takes minutes to build")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let config = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let stream = TcpStream::connect(address).await?;
        Ok(TlsConnector::from(Arc::new(config)).connect(ServerName::try_from(NAME)?, stream).await?)
    }
}
