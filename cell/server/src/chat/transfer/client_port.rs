//! Serves one transfer on a connection that the gateway has passed on, with CORS.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cell_api::Problem;
use cell_gateway::Rewound;
use cell_gateway::transfers::{self, Admission, Stream, TransferContext};
use cell_protocol::{ErrorCode, Failure};
use futures_util::future::BoxFuture;
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS, ORIGIN, VARY,
};
use http::{Method, Request, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt;
use tokio::time::timeout;

use super::{Transfers, pace};

/// Bounds each chunk of an upload, and the data that is buffered for a client that downloads.
const BUFFER_LEN_MAX: usize = 128 << 10;

/// Closing a socket with unread input resets it, and the client may lose the response that explains why.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);

const EXPOSED: &str = "Accept-Ranges, Content-Disposition, Content-Range, ETag, Retry-After";

impl transfers::Transfers for Transfers {
    fn serve<'a>(&'a self, mut stream: Rewound<&'a mut dyn Stream>, handover: TransferContext) -> BoxFuture<'a, ()> {
        let this = self.this.upgrade().expect("the caller holds a reference");
        let service = service_fn(move |request| respond(this.clone(), request, handover));
        Box::pin(async move {
            let mut http = http1::Builder::new();
            // The gateway has read the whole head already.
            http.keep_alive(false).header_read_timeout(None).max_buf_size(BUFFER_LEN_MAX);
            let serving: BoxFuture<'_, _> = Box::pin(http.serve_connection(TokioIo::new(&mut stream), service));
            // Only the end of a download, which waits in buffers, has no tighter limit.
            let served = timeout(2 * pace::time_for(self.files.size_max), serving).await;
            if !matches!(served, Ok(Ok(()))) {
                tracing::debug!(?served, "a transfer's connection closed with an error");
            }
            let linger = async {
                stream.shutdown().await?;
                tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
            };
            // The connection has ended either way.
            drop(timeout(LINGER_TIMEOUT, linger).await);
        })
    }
}

async fn respond(
    transfers: Arc<Transfers>,
    request: Request<Incoming>,
    handover: TransferContext,
) -> Result<Response, Infallible> {
    let origin = request.headers().get(ORIGIN).cloned();
    let response = match handover.admission {
        Admission::ForeignOrigin => {
            return Ok(Problem(Failure::new(ErrorCode::Denied, "this origin is not allowed")).into_response());
        }
        // This succeeds for any URL, because a page can read the error of its request, but not that of a preflight.
        _ if request.method() == Method::OPTIONS => preflight(&request),
        Admission::SlowDown { retry_ms } => {
            let failure = Failure::new(ErrorCode::SlowDown, "too many requests from this address");
            Problem(failure.retry_after(retry_ms)).into_response()
        }
        Admission::Admitted => transfers.serve(request.map(Body::new), handover.prefix_len).await,
    };
    let allowed = origin.map(|origin| [(ACCESS_CONTROL_ALLOW_ORIGIN, origin)]);
    Ok((allowed, [(ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED), (VARY, "Origin")], response).into_response())
}

/// The URL alone authorizes a request, so a page may send any header.
fn preflight(request: &Request<Incoming>) -> Response {
    let requested = request.headers().get(ACCESS_CONTROL_REQUEST_HEADERS).cloned();
    let fixed = [(ACCESS_CONTROL_ALLOW_METHODS, "GET, HEAD, PUT"), (ACCESS_CONTROL_MAX_AGE, "900")];
    (StatusCode::NO_CONTENT, requested.map(|requested| [(ACCESS_CONTROL_ALLOW_HEADERS, requested)]), fixed, ())
        .into_response()
}
