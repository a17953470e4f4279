//! A download: the whole file or one range of it, or a redirect to the store.

use axum::http::HeaderMap;
use cell_api::model::ReportId;
use cell_api::op::{ConversationOp, Request};
use cell_types::{FileId, FileInfo};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cell_api::op::FileOp;
use cell_backup::files::{Chunks, FileKey, Object, Presigned};
use cell_protocol::{ErrorCode, Failure};
use cell_raft::runtime::spawn;
use data_encoding::HEXLOWER;
use futures_util::{StreamExt, stream};
use http::header::{
    ACCEPT_RANGES, CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, ETAG, IF_RANGE, LOCATION, RANGE,
};
use http::request::Parts;
use http::{Method, StatusCode};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::{timeout, timeout_at};

use super::headers::{self, CACHING, RequestedRange};
use super::metrics::Direction;
use super::pace::Pace;
use super::{STORE_TIMEOUT, Transfers};

/// For this long, a redirected client can still read a file that was deleted.
const REDIRECT_LIFETIME: Duration = Duration::from_secs(60);

/// A slow reader frees space in the socket's buffer only in large steps.
const PAUSE_MAX: Duration = Duration::from_secs(120);

impl Transfers {
    pub(super) async fn download(
        self: Arc<Self>,
        key: FileKey,
        by: cell_types::PlacementKey,
        head: &Parts,
    ) -> Result<Response, Failure> {
        let slot = self.slot(by).await?;
        let info = self.call_leader(key, FileOp::Inspect(key.file)).await?;
        // The store's URL would be valid only for GET.
        let may_redirect = self.files.redirect && head.method == Method::GET;
        self.respond(key, info, slot, (&head.headers, may_redirect)).await
    }

    /// A file of a report, for a caller whose API key is checked.
    pub(crate) async fn evidence(
        self: Arc<Self>,
        ReportId(conversation, report): ReportId,
        file: FileId,
    ) -> Result<Response, Failure> {
        let slot = self.slot(conversation.home()).await?;
        let request = Request::Conversation(conversation, ConversationOp::Evidence { report, file });
        let info = self.router.call(conversation.home(), request).await?.parse()?;
        self.respond(FileKey { conversation, file }, info, slot, (&HeaderMap::new(), false)).await.map(headers::protect)
    }

    async fn respond(
        self: Arc<Self>,
        key: FileKey,
        info: FileInfo,
        slot: impl Send + 'static,
        (request, may_redirect): (&HeaderMap, bool),
    ) -> Result<Response, Failure> {
        let content = info.content.ok_or_else(|| Failure::new(ErrorCode::NotFound, "the file is not uploaded"))?;
        let (object, content_type) = (Object { key, upload: content.upload }, content.media_type.as_str());
        let disposition = headers::disposition(content.media_type, &info.name);
        // A player seeks at the URL to which it was redirected, and that would have expired.
        let is_playback =
            request.contains_key(RANGE) && matches!(content_type.split_once('/'), Some(("audio" | "video", _)));
        if may_redirect
            && !is_playback
            && let Some(url) = self.presign(object, content_type, &disposition).await?
        {
            return Ok((StatusCode::TEMPORARY_REDIRECT, [(LOCATION, url)]).into_response());
        }

        let tag = format!("\"{}\"", HEXLOWER.encode(&content.sha256));
        let is_same = request.get(IF_RANGE).is_none_or(|known| *known == tag);
        let requested = request.get(RANGE).filter(|_| is_same).and_then(|range| range.to_str().ok());
        let (status, range, content_range) = match headers::requested_range(requested, info.size) {
            RequestedRange::Whole => (StatusCode::OK, 0..info.size, None),
            RequestedRange::Part(range) => {
                let text = format!("bytes {}-{}/{}", range.start, range.end - 1, info.size);
                (StatusCode::PARTIAL_CONTENT, range, Some([(CONTENT_RANGE, text)]))
            }
            RequestedRange::Unsatisfiable => return Ok(unsatisfiable(info.size)),
        };
        let response_headers = [
            (CONTENT_TYPE, content_type.to_owned()),
            (CONTENT_LENGTH, (range.end - range.start).to_string()),
            (CONTENT_DISPOSITION, disposition),
            (ACCEPT_RANGES, "bytes".to_owned()),
            (ETAG, tag),
        ];
        let opened = timeout(STORE_TIMEOUT, self.files.store.get(object, range)).await;
        let chunks = opened.map_err(|_| self.store_timed_out())?.map_err(|error| {
            // A restore brings back the rows of files that were deleted since.
            let missing = || Failure::new(ErrorCode::NotFound, "the file's bytes are not in the store");
            if error.is_not_found() { missing() } else { self.store_failed(&error) }
        })?;
        let (sender, mut queued) = mpsc::channel(1);
        // This runs in a separate task, because nothing polls the body of a client that does not read.
        spawn(async move {
            self.send(chunks, sender).await;
            drop(slot);
        });
        let body = stream::poll_fn(move |cx| queued.poll_recv(cx)).map(Ok::<_, Failure>);
        Ok((status, content_range, response_headers, Body::from_stream(body)).into_response())
    }

    async fn presign(&self, object: Object, content_type: &str, disposition: &str) -> Result<Option<String>, Failure> {
        let presigned = Presigned {
            lifetime: REDIRECT_LIFETIME,
            content_type,
            content_disposition: disposition,
            cache_control: CACHING,
        };
        self.files.store.presign(object, presigned).await.map_err(|error| self.store_failed(&error))
    }

    /// If this ends early, the body is shorter than its `Content-Length`, and the server aborts the connection.
    async fn send(&self, mut chunks: Chunks, sender: mpsc::Sender<Bytes>) {
        let (pace, mut sent) = (Pace::begin(PAUSE_MAX), 0);
        loop {
            let chunk = match timeout(STORE_TIMEOUT, chunks.next()).await {
                Ok(Some(Ok(chunk))) => chunk,
                Ok(None) => return,
                Ok(Some(Err(error))) => return drop(self.store_failed(&error)),
                Err(_) => return drop(self.store_timed_out()),
            };
            let len = chunk.len();
            if !matches!(timeout_at(pace.deadline(sent), sender.send(chunk)).await, Ok(Ok(()))) {
                return tracing::debug!(sent, "ended a download whose client is gone or too slow");
            }
            self.metrics.count_bytes(Direction::Download, len);
            sent += len as u64;
        }
    }
}

fn unsatisfiable(size: u64) -> Response {
    let problem = json!({
        "type": "https://chatcells.dev/problems/range",
        "title": "Range Not Satisfiable",
        "status": 416,
        "detail": format!("the range is outside the file's {size} bytes"),
        "name": "range",
        "temp": false,
    });
    let response_headers =
        [(CONTENT_TYPE, "application/problem+json".to_owned()), (CONTENT_RANGE, format!("bytes */{size}"))];
    (StatusCode::RANGE_NOT_SATISFIABLE, response_headers, problem.to_string()).into_response()
}
