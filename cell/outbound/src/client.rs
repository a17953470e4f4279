//! Sends requests over pooled connections, within a time limit and a response size limit.

use std::convert::Infallible;
use std::error::Error as _;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use http::header::{PROXY_AUTHORIZATION, USER_AGENT};
use http::{Request, Response, Uri, Version};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper_rustls::{HttpsConnectorBuilder, MaybeHttpsStream};
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use rustls::RootCertStore;
use tokio::time::timeout;
use tower::BoxError;
use tower::timeout::Timeout;
use tower::util::BoxCloneSyncService;

use crate::connector::{Connector, Stream, is_forwarded};
use crate::error::{Error, with_causes};
use crate::proxy::Proxies;
use crate::{redirect, tls};

/// Covers DNS, the tunnel and TLS. The pool keeps opening a connection even after its request has obtained another one.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Pings find a dead HTTP/2 connection before requests are lost on it.
const PING_INTERVAL: Duration = Duration::from_secs(30);
const PONG_TIMEOUT: Duration = Duration::from_secs(10);

/// Applies until the server announces its own limit. APNs allows one stream until it has answered an authenticated request, and
/// refuses the others.
const INITIAL_STREAMS_MAX: usize = 1;

/// Enough for a change of scheme, host and path, one at a time.
const REDIRECTS_MAX: usize = 5;

/// Boxed because the pool needs a future that is `Unpin`.
type Opener = BoxCloneSyncService<Uri, MaybeHttpsStream<Stream>, BoxError>;
type Pool = legacy::Client<Opener, Outgoing>;
type Outgoing = UnsyncBoxBody<Bytes, Infallible>;

/// The body of a response as it arrives. An error ends it.
pub type ResponseChunks = BoxStream<'static, Result<Bytes, Error>>;

/// The bounds of one call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The time from the call to the last byte of the response.
    pub timeout: Duration,
    /// The maximum size of the response body, in bytes.
    pub response_len_max: usize,
}

/// An HTTP client. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    proxies: Arc<Proxies>,
    any_version: Pool,
    http2: Pool,
}

impl Client {
    /// Takes the trusted certificate authorities and the proxies from the environment. `purpose` names the servers in log lines about
    /// certificates, as in "the identity provider".
    pub fn new(purpose: &'static str) -> Self {
        Self::with(tls::trusted_roots(purpose), Proxies::from_env())
    }

    /// Like [`Self::new`], but reads nothing from the environment.
    pub fn with(roots: RootCertStore, proxies: Proxies) -> Self {
        let (tls, proxies) = (tls::config(roots), Arc::new(proxies));
        let connector = Connector::new(proxies.clone(), tls.clone());
        let https = || HttpsConnectorBuilder::new().with_tls_config(tls.clone()).https_or_http();
        let any_version = https().enable_all_versions().wrap_connector(connector.clone());
        let http2 = https().enable_http2().wrap_connector(connector);
        Self {
            proxies,
            any_version: pool().build(Opener::new(Timeout::new(any_version, OPEN_TIMEOUT))),
            http2: pool().http2_only(true).build(Opener::new(Timeout::new(http2, OPEN_TIMEOUT))),
        }
    }

    /// Sends one request and follows no redirect. A request whose version is HTTP/2 uses only that version, even without TLS. Others
    /// use the version that TLS negotiates.
    ///
    /// # Errors
    /// When there is no complete response within the limits. An error status is a response.
    pub async fn send(&self, request: Request<Bytes>, limits: Limits) -> Result<Response<Bytes>, Error> {
        with_timeout(limits.timeout, async {
            let (head, body) = self.start(request.map(whole)).await?.into_parts();
            let mut bytes = Vec::new();
            read(body, &mut bytes, limits.response_len_max).await?;
            Ok(Response::from_parts(head, bytes.into()))
        })
        .await
    }

    /// Like [`Self::send`], for callers that rely only on the status: a body that is too long or interrupted is
    /// truncated.
    ///
    /// # Errors
    /// If there is no response in time.
    pub async fn send_truncating(&self, request: Request<Bytes>, limits: Limits) -> Result<Response<Bytes>, Error> {
        with_timeout(limits.timeout, async {
            let (head, body) = self.start(request.map(whole)).await?.into_parts();
            let mut bytes = Vec::new();
            if let Err(error) = read(body, &mut bytes, limits.response_len_max).await {
                tracing::debug!(%error, "truncated a response");
            }
            Ok(Response::from_parts(head, bytes.into()))
        })
        .await
    }

    /// Fetches a URL and follows up to five redirects, but never from https to http. The time-out covers all of them. Use it only for
    /// URLs that an administrator has configured.
    ///
    /// # Errors
    /// As for [`Self::send`], and when a redirect cannot be followed.
    pub async fn get(&self, mut url: Uri, limits: Limits) -> Result<Response<Bytes>, Error> {
        with_timeout(limits.timeout, async {
            for _ in 0..=REDIRECTS_MAX {
                let mut request = Request::new(Bytes::new());
                *request.uri_mut() = url.clone();
                let response = self.send(request, limits).await?;
                match redirect::target(&url, &response)? {
                    Some(next) => url = next,
                    None => return Ok(response),
                }
            }
            Err(Error::Other(format!("the server redirected more than {REDIRECTS_MAX} times")))
        })
        .await
    }

    /// Sends one request and follows no redirect. Neither body is held in memory, and the caller limits the time and the size. A
    /// request body needs a `Content-Length` header, and the request fails if the body ends earlier.
    ///
    /// # Errors
    /// When there is no response. An error status is a response.
    pub async fn stream(
        &self,
        request: Request<Option<BoxStream<'static, Bytes>>>,
    ) -> Result<Response<ResponseChunks>, Error> {
        let request = request.map(|chunks| chunks.map_or_else(|| whole(Bytes::new()), streamed));
        Ok(self.start(request).await?.map(|body| body.into_data_stream().map_err(|error| unreadable(&error)).boxed()))
    }

    async fn start(&self, mut request: Request<Outgoing>) -> Result<Response<Incoming>, Error> {
        let proxy = self.proxies.route(request.uri());
        request.headers_mut().entry(USER_AGENT).or_insert_with(|| crate::USER_AGENT.clone());
        // Inside a tunnel, the header would reach the server.
        if is_forwarded(request.uri())
            && let Some(credentials) = proxy.as_ref().and_then(|proxy| proxy.basic_auth())
        {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        let host = request.uri().host().unwrap_or_default().to_owned();
        let pool = if request.version() == Version::HTTP_2 { &self.http2 } else { &self.any_version };
        pool.request(request).await.map_err(|error| {
            let via = proxy.map(|proxy| format!(" through the proxy {}", proxy.uri())).unwrap_or_default();
            let text = format!("{host}{via}: {}", with_causes(error.source().unwrap_or(&error)));
            if error.is_connect() {
                Error::Connect(text)
            } else {
                Error::Other(format!("failed to get a response from {text}"))
            }
        })
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("proxies", &self.proxies).finish_non_exhaustive()
    }
}

fn pool() -> legacy::Builder {
    let mut builder = legacy::Client::builder(TokioExecutor::new());
    builder
        .timer(TokioTimer::new())
        .pool_timer(TokioTimer::new())
        .http2_initial_max_send_streams(INITIAL_STREAMS_MAX)
        .http2_keep_alive_interval(PING_INTERVAL)
        .http2_keep_alive_timeout(PONG_TIMEOUT)
        .http2_keep_alive_while_idle(true);
    builder
}

fn whole(bytes: Bytes) -> Outgoing {
    Outgoing::new(Full::new(bytes))
}

fn streamed(chunks: BoxStream<'static, Bytes>) -> Outgoing {
    Outgoing::new(StreamBody::new(chunks.map(|chunk| Ok(Frame::data(chunk)))))
}

fn unreadable(error: &hyper::Error) -> Error {
    Error::Other(format!("failed to read the response: {}", with_causes(error)))
}

async fn with_timeout<T>(limit: Duration, call: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    timeout(limit, call).await.map_err(|_| Error::Timeout(limit))?
}

/// After an error, `bytes` holds the start of the body.
async fn read(mut body: Incoming, bytes: &mut Vec<u8>, len_max: usize) -> Result<(), Error> {
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| unreadable(&error))?;
        let data = frame.data_ref().map(Bytes::as_ref).unwrap_or_default();
        let remaining = len_max - bytes.len();
        bytes.extend_from_slice(&data[..data.len().min(remaining)]);
        if data.len() > remaining {
            return Err(Error::TooLong(len_max));
        }
    }
    Ok(())
}
