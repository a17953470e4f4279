//! Streams a file's bytes over HTTP/1.1, on a connection that lasts only as long as the future that uses it.

use std::convert::Infallible;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::{BodyExt, Empty, Limited, StreamBody};
use hyper::body::{Body, Frame, Incoming};
use hyper::header::{CONTENT_LENGTH, HOST, LOCATION, RETRY_AFTER};
use hyper::http::request::Builder;
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::either::Either;

use super::task::causes;
use super::tls::Trust;
use crate::files::Progress;
use crate::refusal::Refusal;
use crate::transfer_error::TransferError;

/// How long the network may make no progress. The application's source and destination have no limit.
const STALL_TIME_MAX: Duration = Duration::from_secs(60);

/// Bytes read from the source at a time, and so between two progress reports.
const CHUNK_LEN: usize = 64 * 1024;

/// The size limit of a response that is not a file: a few fields of JSON, or a proxy's error page.
const DOCUMENT_LEN_MAX: usize = 64 * 1024;

/// The server of the session's latest connection.
#[derive(Debug, Clone)]
pub(crate) struct Gateway {
    /// The WebSocket URL. Empty before the first attempt.
    pub(super) endpoint: String,
    pub(super) trust: Trust,
}

/// A response, and the task that feeds its body. Dropping it closes the connection.
struct Exchange {
    response: Response<Incoming>,
    _connection: JoinSet<hyper::Result<()>>,
}

impl Gateway {
    /// Keeps a proxy's path prefix: the endpoint `wss://host/chat/v1/ws` has its files below `https://host/chat`.
    pub(crate) fn url(&self, path: &str) -> Result<String, TransferError> {
        let endpoint: Uri = self.endpoint.parse().map_err(|error| invalid(&error))?;
        let (Some(authority), true) = (endpoint.authority(), path.starts_with('/')) else {
            return Err(TransferError::InvalidResponse { why: "the file's URL is not a path".into() });
        };
        let scheme = if endpoint.scheme_str() == Some("wss") { "https" } else { "http" };
        let prefix = endpoint.path().strip_suffix("/v1/ws").unwrap_or_default();
        Ok(format!("{scheme}://{authority}{prefix}{path}"))
    }

    /// Returns the body of the response.
    pub(crate) async fn put(
        &self,
        url: &str,
        size: u64,
        source: impl AsyncRead + Unpin,
        progress: impl FnMut(Progress),
    ) -> Result<Bytes, TransferError> {
        let (chunks, mut queue) = mpsc::channel(1);
        let frames = stream::poll_fn(move |cx| queue.poll_recv(cx)).map(|chunk| Ok(Frame::data(chunk)));
        let request = Request::builder().method(Method::PUT).header(CONTENT_LENGTH, size);
        let mut exchange = pin!(self.exchange(url, request, StreamBody::new(frames)));
        // The server can refuse the request before it has read the body.
        let exchange = tokio::select! {
            exchange = &mut exchange => exchange?,
            pumped = pump(source, size, chunks, progress) => {
                pumped?;
                with_stall_timeout(exchange).await??
            }
        };
        exchange.successful().await?.document().await
    }

    pub(crate) async fn get(
        &self,
        url: &str,
        size: u64,
        mut destination: impl AsyncWrite + Unpin,
        mut progress: impl FnMut(Progress),
    ) -> Result<(), TransferError> {
        let mut exchange = with_stall_timeout(self.exchange(url, Request::builder(), Empty::new())).await??;
        if let Some(location) = exchange.redirect(url)? {
            exchange = with_stall_timeout(self.exchange(&location, Request::builder(), Empty::new())).await??;
        }
        let mut exchange = exchange.successful().await?;
        let mut transferred = 0;
        while let Some(frame) = with_stall_timeout(exchange.response.frame()).await? {
            let Ok(chunk) = frame.map_err(|error| interrupted(&error))?.into_data() else { continue };
            transferred += chunk.len() as u64;
            if transferred > size {
                return Err(TransferError::InvalidResponse { why: format!("the file has more than {size} bytes") });
            }
            destination.write_all(&chunk).await.map_err(TransferError::Write)?;
            progress(Progress { transferred, total: size });
        }
        if transferred < size {
            return Err(TransferError::Interrupted { why: format!("received {transferred} of {size} bytes") });
        }
        destination.flush().await.map_err(TransferError::Write)
    }

    async fn exchange<B>(&self, url: &str, request: Builder, body: B) -> Result<Exchange, TransferError>
    where
        B: Body<Data = Bytes, Error = Infallible> + Send + 'static,
    {
        let uri: Uri = url.parse().map_err(|error| invalid(&error))?;
        let (Some(scheme @ ("http" | "https")), Some(authority), Some(target)) =
            (uri.scheme_str(), uri.authority(), uri.path_and_query())
        else {
            return Err(TransferError::InvalidResponse { why: "the file's URL is not an HTTP URL".into() });
        };
        let request = request.uri(target.as_str()).header(HOST, authority.as_str()).body(body);
        let request = request.map_err(|error| invalid(&error))?;
        let (host, is_secure) = (authority.host(), scheme == "https");
        let port = authority.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
        // Not `dial`: its TCP time limit also ends a connection whose receiver applies backpressure for a second.
        let stream = TcpStream::connect(format!("{host}:{port}")).await.map_err(|error| interrupted(&error))?;
        stream.set_nodelay(true).map_err(|error| interrupted(&error))?;
        let stream = if is_secure {
            let secured = self.trust.clone().secure(host, stream).await;
            Either::Right(Box::new(secured.map_err(|error| interrupted(&error))?))
        } else {
            Either::Left(stream)
        };
        let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
        let (mut sender, driver) = handshake.map_err(|error| interrupted(&error))?;
        // The connection's errors also reach the response or its body.
        let mut connection = JoinSet::new();
        connection.spawn(driver);
        let response = sender.send_request(request).await.map_err(|error| interrupted(&error))?;
        Ok(Exchange { response, _connection: connection })
    }
}

impl Exchange {
    /// A cluster can redirect downloads to its S3 store.
    fn redirect(&self, from: &str) -> Result<Option<String>, TransferError> {
        let is_redirect = self.response.status() == StatusCode::TEMPORARY_REDIRECT;
        let Some(location) = self.response.headers().get(LOCATION).filter(|_| is_redirect) else { return Ok(None) };
        let location = location.to_str().map_err(|error| invalid(&error))?;
        if from.starts_with("https:") && !location.starts_with("https:") {
            return Err(TransferError::InvalidResponse { why: "it redirects to a URL without TLS".into() });
        }
        Ok(Some(location.to_owned()))
    }

    async fn successful(self) -> Result<Self, TransferError> {
        #[derive(Deserialize)]
        struct Problem {
            name: String,
            detail: String,
        }
        let status = self.response.status();
        if status == StatusCode::OK {
            return Ok(self);
        }
        let seconds = self.response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
        // A proxy or an S3 store sends no problem details, and the status is then all that is known.
        let problem = self.document().await.ok().and_then(|body| serde_json::from_slice(&body).ok());
        let Problem { name, detail } =
            problem.unwrap_or_else(|| Problem { name: "http".into(), detail: status.to_string() });
        let refusal = Refusal { name, message: detail, retry_after: seconds.map(Duration::from_secs) };
        Err(TransferError::Refused { status: status.as_u16(), refusal })
    }

    async fn document(mut self) -> Result<Bytes, TransferError> {
        let body = with_stall_timeout(Limited::new(self.response.body_mut(), DOCUMENT_LEN_MAX).collect()).await?;
        Ok(body.map_err(|error| interrupted(&*error))?.to_bytes())
    }
}

/// Feeds the request's body. It withholds the last chunk of a source that is too long, so that no truncated file is stored.
async fn pump(
    mut source: impl AsyncRead + Unpin,
    size: u64,
    chunks: mpsc::Sender<Bytes>,
    mut progress: impl FnMut(Progress),
) -> Result<(), TransferError> {
    let mut transferred = 0;
    while transferred < size {
        let mut chunk = Vec::with_capacity(CHUNK_LEN);
        let len = source.read_buf(&mut chunk).await.map_err(TransferError::Read)?;
        transferred += len as u64;
        let has_more = transferred == size && source.read(&mut [0]).await.map_err(TransferError::Read)? > 0;
        if len == 0 || transferred > size || has_more {
            return Err(TransferError::WrongSize { size });
        }
        if with_stall_timeout(chunks.send(chunk.into())).await?.is_err() {
            // The request has ended, and its result has the cause.
            break;
        }
        progress(Progress { transferred, total: size });
    }
    Ok(())
}

async fn with_stall_timeout<T>(step: impl Future<Output = T>) -> Result<T, TransferError> {
    let stalled = |_| TransferError::Interrupted { why: format!("no progress for {} s", STALL_TIME_MAX.as_secs()) };
    timeout(STALL_TIME_MAX, step).await.map_err(stalled)
}

fn interrupted(error: &dyn std::error::Error) -> TransferError {
    TransferError::Interrupted { why: causes(error) }
}

fn invalid(error: &dyn std::error::Error) -> TransferError {
    TransferError::InvalidResponse { why: causes(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_on_the_sessions_host_below_its_path_prefix() {
        let url = |endpoint: &str, path| Gateway { endpoint: endpoint.into(), trust: Trust::System }.url(path).ok();
        assert_eq!(url("wss://a.example/chat/v1/ws", "/v1/files/x?y").unwrap(), "https://a.example/chat/v1/files/x?y");
        assert_eq!(url("ws://[::1]:8080/v1/ws", "/v1/files/x").unwrap(), "http://[::1]:8080/v1/files/x");
        assert_eq!(url("wss://a.example/v1/ws", "@b.example/"), None);
    }
}
