//! An upload: the body streams into a new object, which counts only if it is the first that the leader records.

use std::sync::Arc;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cell_api::op::FileOp;
use cell_backup::files::{FileKey, Object};
use cell_protocol::{ErrorCode, Failure};
use cell_raft::runtime::spawn;
use cell_types::{FileContent, PlacementKey};
use data_encoding::HEXLOWER;
use futures_util::{StreamExt, stream};
use serde_json::json;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::metrics::Direction;
use super::receive::Receiver;
use super::{STORE_TIMEOUT, Transfers};

/// Lets the client's connection and the store work at the same time.
const QUEUED_CHUNKS_MAX: usize = 4;

/// The most concurrent uploads of one file in one process. A client may start again before its broken connection has
/// timed out.
const ATTEMPTS_MAX: u64 = 2;

impl Transfers {
    pub(super) async fn upload(
        self: Arc<Self>,
        key: FileKey,
        by: PlacementKey,
        body: Body,
    ) -> Result<Response, Failure> {
        // The server drops this future when the client disconnects, but a partial object must still be deleted.
        let uploading = spawn(async move { self.run_upload(key, by, body).await });
        uploading.await.map_err(|error| Failure::new(ErrorCode::Unavailable, format!("the upload failed: {error}")))?
    }

    async fn run_upload(&self, key: FileKey, by: PlacementKey, body: Body) -> Result<Response, Failure> {
        let _slot = self.slot(by).await?;
        let info = self.call_leader(key, FileOp::Inspect(key.file)).await?;
        let receiver = Receiver::new(body, info.size)?;
        let content = match info.content {
            Some(first) => compare(receiver, first).await?,
            None => {
                let (_attempt, bytes) = self.admit(key, by, info.size)?;
                let content =
                    self.store_and_record(Object { key, upload: self.entropy.u64() }, info.size, receiver).await?;
                bytes.keep();
                content
            }
        };
        let (media_type, sha256) = (content.media_type, HEXLOWER.encode(&content.sha256));
        Ok(axum::Json(json!({ "file": key.file, "size": info.size, "type": media_type, "sha256": sha256 }))
            .into_response())
    }

    fn admit(&self, key: FileKey, by: PlacementKey, size: u64) -> Result<(super::Share, super::Share), Failure> {
        let file =
            PlacementKey::new(u64::from_be_bytes(*key.file.to_bytes().first_chunk().expect("a file ID has 16 bytes")));
        let attempt = self.uploads.take(file, 1, ATTEMPTS_MAX);
        let attempt =
            attempt.ok_or_else(|| Failure::new(ErrorCode::SlowDown, "this file is being uploaded already"))?;
        let bytes = self.disk.take(by, size, self.free_bytes()).ok_or_else(disk_full)?;
        Ok((attempt, bytes))
    }

    /// Files get none of a volume's reserve, which is for messages. A bucket has no limit.
    fn free_bytes(&self) -> u64 {
        let space = self.files.store.space();
        space.map_or(u64::MAX, cell_types::Space::spare_bytes)
    }

    async fn store_and_record(&self, object: Object, size: u64, receiver: Receiver) -> Result<FileContent, Failure> {
        let content = match self.store(object, size, receiver).await {
            Ok(content) => content,
            Err(failure) => {
                self.discard(object).await;
                return Err(failure);
            }
        };
        let recorded = self.call_leader(object.key, FileOp::Complete(object.key.file, content)).await;
        let has_lost = match &recorded {
            Ok(info) => info.content.is_some_and(|first| first.upload != object.upload),
            // After any other failure, the row may name this object.
            Err(failure) => matches!(failure.code, ErrorCode::Conflict | ErrorCode::NotFound),
        };
        if has_lost {
            self.discard(object).await;
        }
        recorded.map(|_| content)
    }

    async fn store(&self, object: Object, size: u64, mut receiver: Receiver) -> Result<FileContent, Failure> {
        let (chunks, mut queued) = mpsc::channel::<Bytes>(QUEUED_CHUNKS_MAX);
        let (received, is_received) = oneshot::channel::<()>();
        let receiving = async {
            let (chunks, _received) = (chunks, received);
            while let Some(chunk) = receiver.next().await? {
                self.metrics.count_bytes(Direction::Upload, chunk.len());
                // Other uploads, including those of other processes, have been admitted to the same free space.
                if self.free_bytes() == 0 {
                    return Err(disk_full());
                }
                // A store that reads no further reports why.
                drop(timeout(STORE_TIMEOUT, chunks.send(chunk)).await.map_err(|_| self.store_timed_out())?);
            }
            Ok(receiver.finish(object.upload))
        };
        let storing = async {
            let chunks = stream::poll_fn(move |cx| queued.poll_recv(cx)).boxed();
            tokio::select! {
                biased;
                stored = self.files.store.put(object, size, chunks) => stored.map_err(|error| self.store_failed(&error)),
                () = async { drop(is_received.await); sleep(STORE_TIMEOUT).await } => Err(self.store_timed_out()),
            }
        };
        // `receiving` comes first, so that a client's mistake is never reported as the store's.
        futures_util::future::try_join(receiving, storing).await.map(|(content, ())| content)
    }

    /// If this fails, the object is deleted together with its file.
    async fn discard(&self, object: Object) {
        if let Err(error) = self.files.store.delete_upload(object).await {
            self.store_failed(&error);
        }
    }
}

fn disk_full() -> Failure {
    Failure::new(ErrorCode::Unavailable, "the disk has no room for more files of this user; retry later")
}

/// A repeated upload stores nothing.
async fn compare(mut receiver: Receiver, first: FileContent) -> Result<FileContent, Failure> {
    while receiver.next().await?.is_some() {}
    if receiver.finish(first.upload).sha256 == first.sha256 {
        return Ok(first);
    }
    Err(Failure::new(ErrorCode::Conflict, "the file was already uploaded with other bytes"))
}
