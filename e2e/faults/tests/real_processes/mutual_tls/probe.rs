//! A caller of the peer port and the admin port that shares no code with a replica.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use cell_admin::tls::Io;
use e2e_kit::certificates::{Authority, Leaf, NAME};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// A replica gives running admin calls 10 s before it cuts their connection.
const LIMIT: Duration = Duration::from_secs(20);

/// The client's preface with empty settings (RFC 9113, 3.4).
pub(super) const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// The frame by which c0-1 opens a bulk connection to c0-0, at feature level 7 or 8.
pub(super) fn greeting(token: &str) -> anyhow::Result<Vec<u8>> {
    let token = token.trim();
    let head = [13, u8::try_from(token.len())?];
    let frame = [&head, token.as_bytes(), b"\x05local\x04c0-1\x04c0-0\x01\x01\x00\x02\x07\x08"].concat();
    Ok([&u32::try_from(frame.len())?.to_be_bytes(), &frame[..]].concat())
}

#[derive(Clone, Copy)]
pub(super) enum Caller<'a> {
    Plain,
    /// Trusts this CA, and presents this certificate.
    Tls(&'a Authority, Option<&'a Leaf>),
}

/// A connection on which the replica has answered.
pub(super) struct OpenConnection(Box<dyn Io>);

impl Caller<'_> {
    /// Sends `first`. None if the replica closes the connection without an answer.
    pub(super) async fn open(self, address: SocketAddr, first: &[u8]) -> anyhow::Result<Option<OpenConnection>> {
        let socket = TcpStream::connect(address).await?;
        let mut stream: Box<dyn Io> = match self {
            Self::Plain => Box::new(socket),
            // In TLS 1.3, the server judges the client's certificate after the client's part of the handshake.
            Self::Tls(authority, leaf) => {
                Box::new(connector(authority, leaf)?.connect(NAME.try_into()?, socket).await?)
            }
        };
        let exchange = async {
            stream.write_all(first).await?;
            stream.read_u8().await
        };
        let answer = timeout(LIMIT, exchange).await.context("the replica neither answered nor closed")?;
        Ok(answer.is_ok().then_some(OpenConnection(stream)))
    }
}

impl OpenConnection {
    pub(super) async fn closes_within(&mut self, limit: Duration) -> bool {
        timeout(limit, self.0.read_to_end(&mut Vec::new())).await.is_ok()
    }

    pub(super) async fn closes(&mut self) -> bool {
        self.closes_within(LIMIT).await
    }
}

#[expect(deprecated, reason = "the provider that the replicas use")]
fn connector(authority: &Authority, leaf: Option<&Leaf>) -> anyhow::Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(authority.pem().as_bytes())?)?;
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config.with_safe_default_protocol_versions()?.with_root_certificates(roots);
    let config = match leaf {
        None => config.with_no_client_auth(),
        Some(Leaf { certificate, key }) => config.with_client_auth_cert(
            vec![CertificateDer::from_pem_slice(certificate.as_bytes())?],
            PrivateKeyDer::from_pem_slice(key.as_bytes())?,
        )?,
    };
    Ok(Arc::new(config).into())
}
