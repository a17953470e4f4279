//! Servers on loopback, and the requests that the tests send to them.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Path;
use axum::response::Redirect;
use axum::routing::get;
use bytes::Bytes;
use cell_outbound::{Client, Limits, Proxies};
use http::{HeaderMap, Request, Uri, Version};
use rcgen::{CertifiedKey, generate_simple_self_signed};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

pub(crate) const LIMITS: Limits = Limits { timeout: Duration::from_secs(20), response_len_max: 1_000 };

pub(crate) struct Server {
    pub(crate) address: SocketAddr,
    pub(crate) url: String,
    /// The root certificates that a client must trust.
    pub(crate) roots: RootCertStore,
}

impl Server {
    pub(crate) async fn plain() -> Self {
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(tcp, routes()).await });
        Self { address, url: format!("http://{address}"), roots: RootCertStore::empty() }
    }

    /// Offers only this ALPN protocol. The certificate is also valid for `origin.test`.
    pub(crate) async fn tls(protocol: &str) -> Self {
        let (tls, roots) = acceptor(protocol);
        let tcp = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = tcp.local_addr().unwrap();
        tokio::spawn(async move { axum::serve(SecureListener { tcp, tls }, routes()).await });
        Self { address, url: format!("https://{address}"), roots }
    }

    pub(crate) fn client(&self) -> Client {
        Client::with(self.roots.clone(), Proxies::default())
    }
}

fn routes() -> Router {
    let hop = async |Path(left): Path<u32>| match left {
        1 => Redirect::to("/version"),
        _ => Redirect::temporary(&(left - 1).to_string()),
    };
    Router::new()
        .route("/version", get(async |version: Version| format!("{version:?}")))
        .route("/headers", get(async |headers: HeaderMap| format!("{headers:?}")))
        .route("/bytes/{len}", get(async |Path(len): Path<usize>| "x".repeat(len)))
        .route("/hops/{left}", get(hop))
        .route("/redirect", get(async |url: Uri| Redirect::permanent(url.query().unwrap())))
        .route("/never", get(std::future::pending::<()>))
}

fn acceptor(protocol: &str) -> (TlsAcceptor, RootCertStore) {
    let names = ["127.0.0.1", "origin.test"].map(str::to_owned);
    let CertifiedKey { cert, signing_key } = generate_simple_self_signed(names).unwrap();
    let key = PrivatePkcs8KeyDer::from(signing_key.serialize_der());
    #[expect(deprecated, reason = "the provider that the client uses")]
    let cryptography = Arc::new(rustls::crypto::ring::default_provider());
    let builder = ServerConfig::builder_with_provider(cryptography).with_safe_default_protocol_versions().unwrap();
    let mut config = builder.with_no_client_auth().with_single_cert(vec![cert.der().clone()], key.into()).unwrap();
    config.alpn_protocols = vec![protocol.into()];
    let mut roots = RootCertStore::empty();
    roots.add(cert.der().clone()).unwrap();
    (TlsAcceptor::from(Arc::new(config)), roots)
}

struct SecureListener {
    tcp: TcpListener,
    tls: TlsAcceptor,
}

impl axum::serve::Listener for SecureListener {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            let (stream, peer) = self.tcp.accept().await.unwrap();
            // The handshake fails with clients that do not trust the certificate.
            if let Ok(stream) = self.tls.accept(stream).await {
                return (stream, peer);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<Self::Addr> {
        self.tcp.local_addr()
    }
}

pub(crate) fn request(url: &str) -> Request<Bytes> {
    Request::get(url).body(Bytes::new()).unwrap()
}

pub(crate) fn http2_request(url: &str) -> Request<Bytes> {
    Request::get(url).version(Version::HTTP_2).body(Bytes::new()).unwrap()
}

/// The body of the response.
pub(crate) async fn text(client: &Client, request: Request<Bytes>) -> String {
    String::from_utf8(client.send(request, LIMITS).await.unwrap().into_body().into()).unwrap()
}
