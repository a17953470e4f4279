//! Reserves and uploads the files of a batch, which then attaches them.
//!
//! A reservation's idempotency key depends only on the file and its message's position. After an interruption, the next run therefore
//! gets the same reservations, and leaves no second copy behind.

use std::cell::Cell;

use bytes::Bytes;
use cell_types::{FileName, UserId};
use futures_util::{StreamExt, TryStreamExt, stream};
use http::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::Semaphore;
use uuid::Uuid;

use crate::api::{Api, Failure};
use crate::attachment::Attachment;
use crate::export::{Export, Kind, Message};
use crate::report::Reason;

/// Concurrent uploads per conversation.
const CONCURRENT_FILES: usize = 4;

/// A file is in memory during its upload. This is the limit for all of them; a larger file is uploaded alone.
const BUFFERED_MIB_MAX: u32 = 256;

/// Parts of the server's refusals, which share their status with others.
const NOT_CONFIGURED: &str = "not configured";
const NO_SUCH_ROUTE: &str = "no such route";
const TOO_MANY_UNATTACHED: &str = "unattached";

/// An uploaded file, or why it is skipped.
pub(super) type Outcome = Result<Uploaded, Reason>;

/// An element of a body's `files`.
#[derive(Serialize)]
pub(super) struct Uploaded {
    pub(super) id: String,
    name: FileName,
    pub(super) size: u64,
    #[serde(rename = "type")]
    media_type: String,
}

#[derive(Deserialize)]
struct Reservation {
    file: String,
    url: String,
}

#[derive(Deserialize)]
struct Stored {
    #[serde(rename = "type")]
    media_type: String,
}

pub(super) struct Uploader<'a> {
    api: &'a Api,
    export: &'a Export,
    buffered_mib: Semaphore,
    is_disabled: Cell<bool>,
}

impl<'a> Uploader<'a> {
    pub(super) fn new(api: &'a Api, export: &'a Export) -> Self {
        Self { api, export, buffered_mib: Semaphore::new(BUFFERED_MIB_MAX as usize), is_disabled: Cell::new(false) }
    }

    /// The outcomes for each message of a batch that follows the `cseq` `head`.
    pub(super) async fn upload_all(
        &self,
        kind: &Kind,
        conv: &str,
        batch: &[Message],
        head: u64,
    ) -> Result<Vec<Vec<Outcome>>, Failure> {
        let mut uploads = Vec::new();
        for (cseq, Message { from, files, .. }) in (head + 1..).zip(batch) {
            for (number, file) in files.iter().enumerate() {
                let request = json!({"from": from, "to": recipient(kind, conv, from), "name": file.name, "size": file.source.size});
                let identity = json!([conv, cseq, number, file.source.path, request]).to_string();
                uploads.push(self.upload(
                    file,
                    request.to_string(),
                    Uuid::new_v5(&Uuid::NAMESPACE_OID, identity.as_bytes()),
                ));
            }
        }
        let outcomes: Vec<_> = stream::iter(uploads).buffered(CONCURRENT_FILES).try_collect().await?;
        let mut outcomes = outcomes.into_iter();
        Ok(batch.iter().map(|message| outcomes.by_ref().take(message.files.len()).collect()).collect())
    }

    async fn upload(&self, file: &Attachment, request: String, key: Uuid) -> Result<Outcome, Failure> {
        let mib = u32::try_from(file.source.size.div_ceil(1 << 20)).unwrap_or(u32::MAX).min(BUFFERED_MIB_MAX);
        let _permit = self.buffered_mib.acquire_many(mib).await.expect("the semaphore is never closed");
        match self.attempt(file, &request, key).await {
            // An earlier run's reservation has expired, or holds other bytes.
            Err(Failure::Refused {
                status: StatusCode::FORBIDDEN | StatusCode::NOT_FOUND | StatusCode::CONFLICT,
                ..
            }) => self.attempt(file, &request, Uuid::new_v4()).await,
            outcome => outcome,
        }
    }

    async fn attempt(&self, file: &Attachment, request: &str, key: Uuid) -> Result<Outcome, Failure> {
        if self.is_disabled.get() {
            return Ok(Err(Reason::FilesDisabled));
        }
        let Reservation { file: id, url } =
            match self.api.call_as(key, Method::POST, "/v1/files", request.to_owned()).await {
                Ok(reservation) => reservation,
                Err(failure) => {
                    let reason = reason_to_skip(&failure).ok_or(failure)?;
                    self.is_disabled.set(self.is_disabled.get() || reason == Reason::FilesDisabled);
                    return Ok(Err(reason));
                }
            };
        // The file is read only now, because the reservation has shown that its size is within the cluster's limit.
        let bytes = match read(self.export, file).map_err(Failure::Conflict)? {
            Ok(bytes) => Bytes::from(bytes),
            Err(reason) => return Ok(Err(reason)),
        };
        let Stored { media_type } = self.api.put_file(&url, bytes).await?;
        Ok(Ok(Uploaded { id, name: file.name.clone(), size: file.source.size, media_type }))
    }
}

/// The outer error holds back the conversation.
pub(super) fn read(export: &Export, file: &Attachment) -> Result<Result<Vec<u8>, Reason>, String> {
    match export.archive.borrow_mut().read_attached(&file.source) {
        Ok(bytes) => Ok(Ok(bytes)),
        Err(_) if export.skip_unreadable => Ok(Err(Reason::FileUnreadable)),
        Err(error) => Err(format!("failed to read {}: {error}; fix it, or pass --skip-unreadable", file.source.path)),
    }
}

/// A direct conversation may not exist yet, so it is named by the other user.
fn recipient(kind: &Kind, conv: &str, from: &UserId) -> Value {
    match kind {
        Kind::Direct([one, other]) => json!({"user": if one == from { other } else { one }}),
        Kind::Group(_) => json!({"conv": conv}),
    }
}

/// Any other failure stops the conversation, because a file cannot be added to its message later.
fn reason_to_skip(failure: &Failure) -> Option<Reason> {
    let Failure::Refused { status, detail } = failure else { return None };
    match *status {
        StatusCode::PAYLOAD_TOO_LARGE if !detail.contains(TOO_MANY_UNATTACHED) => Some(Reason::FileTooLarge),
        StatusCode::BAD_REQUEST if detail.contains(NOT_CONFIGURED) => Some(Reason::FilesDisabled),
        // The cluster runs a release without attachments.
        StatusCode::NOT_FOUND if detail.contains(NO_SUCH_ROUTE) => Some(Reason::FilesDisabled),
        _ => None,
    }
}
