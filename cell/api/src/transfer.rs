//! Reads request bodies within their limits, and streams exports.

use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cell_protocol::{ErrorCode, Failure};
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryStreamExt};
use http::header::CONTENT_TYPE;
use http_body_util::BodyExt;
use tokio::time::timeout;

const REQUEST_LEN_MAX: usize = 262_144;

/// Enough for the largest request at 26 kB/s. A slower one must not occupy a concurrency permit.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) const NDJSON: &str = "application/x-ndjson";

/// Passes the whole body to `consume`. After an error, the connection cannot carry another request.
pub(crate) async fn receive(mut body: Body, mut consume: impl FnMut(&[u8])) -> Result<(), Failure> {
    let too_large = || Failure::new(ErrorCode::TooLarge, format!("the request has more than {REQUEST_LEN_MAX} bytes"));
    let broken = |why| Failure::new(ErrorCode::BadRequest, format!("failed to read the request body: {why}"));
    if body.size_hint().lower() > REQUEST_LEN_MAX as u64 {
        return Err(too_large());
    }
    let frames = async {
        let mut remaining = REQUEST_LEN_MAX;
        while let Some(frame) = body.frame().await {
            if let Some(data) = frame.map_err(|error| broken(error.to_string()))?.data_ref() {
                remaining = remaining.checked_sub(data.len()).ok_or_else(too_large)?;
                consume(data);
            }
        }
        Ok(())
    };
    let timed_out = |_| Err(broken(format!("it did not arrive within {} s", REQUEST_TIMEOUT.as_secs())));
    timeout(REQUEST_TIMEOUT, frames).await.unwrap_or_else(timed_out)
}

/// Waits for the first chunk, so that an early failure has a status. The response holds `guard` until it ends.
///
/// A later failure aborts the response, which HTTP/1.1 clients report as an error. For callers that ignore this error, the data
/// then ends in a line that is not JSON.
pub(crate) async fn export(
    mut chunks: BoxStream<'static, Result<Bytes, Failure>>,
    guard: impl Send + 'static,
) -> Result<Response, Failure> {
    let first = chunks.try_next().await?;
    let rest = chunks.flat_map(move |chunk| {
        let _held = &guard;
        let marker = chunk.as_ref().err().map(|failure| {
            tracing::warn!(error = %failure, "an export failed after its response had begun");
            Ok(Bytes::from(format!("INCOMPLETE EXPORT: {}\n", failure.message.escape_debug())))
        });
        // The server discards what it has buffered when it sees the error, and flushes when the stream is pending.
        let item = async {
            if chunk.is_err() {
                tokio::task::yield_now().await;
            }
            chunk
        };
        stream::iter(marker).chain(stream::once(item))
    });
    Ok(([(CONTENT_TYPE, NDJSON)], Body::from_stream(stream::iter(first.map(Ok)).chain(rest))).into_response())
}
