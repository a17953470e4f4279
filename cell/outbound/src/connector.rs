//! Opens the byte stream that TLS or plain HTTP runs on: directly, through a `CONNECT` tunnel, or to a forwarding proxy.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use http::header::USER_AGENT;
use http::uri::Scheme;
use http::{HeaderMap, Uri};
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use tokio::net::TcpStream;
use tower::{BoxError, Service, ServiceExt};

use crate::proxy::Proxies;
use crate::resolver::Resolver;

/// Divided among the addresses of a name, so that an unresponsive one leaves time for the next.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// All connections to a dead machine, including idle ones, close after about this long. Otherwise each would fail one
/// request.
#[cfg(target_os = "linux")]
const SILENCE_MAX: Duration = Duration::from_secs(7);
const PROBE_INTERVAL: Duration = Duration::from_secs(4);

#[derive(Clone)]
pub(crate) struct Connector {
    proxies: Arc<Proxies>,
    direct: HttpConnector<Resolver>,
    /// Uses TLS if the proxy's own URL is https.
    to_proxy: HttpsConnector<HttpConnector<Resolver>>,
}

impl Connector {
    pub(crate) fn new(proxies: Arc<Proxies>, tls: ClientConfig) -> Self {
        let mut direct = HttpConnector::new_with_resolver(Resolver::new());
        direct.enforce_http(false);
        direct.set_nodelay(true);
        direct.set_connect_timeout(Some(CONNECT_TIMEOUT));
        direct.set_keepalive(Some(PROBE_INTERVAL));
        direct.set_keepalive_interval(Some(PROBE_INTERVAL));
        #[cfg(target_os = "linux")]
        direct.set_tcp_user_timeout(Some(SILENCE_MAX));
        Self { proxies, to_proxy: HttpsConnector::from((direct.clone(), tls)), direct }
    }

    async fn connect(self, target: Uri) -> Result<Stream, BoxError> {
        let Some(proxy) = self.proxies.route(&target) else {
            let io = MaybeHttpsStream::Http(self.direct.oneshot(target).await?);
            return Ok(Stream { io, is_forwarded: false });
        };
        // Proxies commonly allow `CONNECT` only to port 443, so plain HTTP is not tunnelled.
        if is_forwarded(&target) {
            return Ok(Stream { io: self.to_proxy.oneshot(proxy.uri().clone()).await?, is_forwarded: true });
        }
        let headers = HeaderMap::from_iter([(USER_AGENT, crate::USER_AGENT.clone())]);
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.to_proxy).with_headers(headers);
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        Ok(Stream { io: tunnel.oneshot(target).await?, is_forwarded: false })
    }
}

/// Whether a proxy reads and forwards each request to `target`, instead of tunnelling the connection.
pub(crate) fn is_forwarded(target: &Uri) -> bool {
    target.scheme() == Some(&Scheme::HTTP)
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, BoxError>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, target: Uri) -> Self::Future {
        Box::pin(self.clone().connect(target))
    }
}

pub(crate) struct Stream {
    io: MaybeHttpsStream<TokioIo<TcpStream>>,
    /// Makes hyper put the whole URL into the request line.
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.io.connected().proxy(self.is_forwarded)
    }
}

impl Read for Stream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, buffer)
    }
}

impl Write for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}
