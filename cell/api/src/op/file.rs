//! Operations on attachments. The conversation's home cell executes them.

use cell_types::{FileContent, FileId, FileName, MessageId, UserId};
use serde::{Deserialize, Serialize};

use super::NewMessage;

/// The comment on each variant names its response type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileOp {
    /// [`crate::model::Reservation`].
    Reserve {
        /// From the idempotency key, or random. A repeat with the same value reserves no second file.
        request: MessageId,
        from: UserId,
        /// Set if the request named a user, in which case the direct conversation need not exist yet.
        to_user: Option<UserId>,
        name: FileName,
        size: u64,
    },
    /// [`crate::model::Sent`]. There is at least one file.
    Send(NewMessage, Vec<FileId>),
    /// [`crate::model::FileLink`].
    Link(FileId),
    /// Between replicas, before an upload and for each download: [`cell_types::FileInfo`].
    Inspect(FileId),
    /// Between replicas, after an upload: [`cell_types::FileInfo`] with the content that was recorded first.
    Complete(FileId, FileContent),
    /// Between replicas, for the orphan check: an array with one `Option<FileInfo>` for each ID.
    InspectAll(Vec<FileId>),
    /// Between replicas: a page of the files from this conversation and file on.
    ListFrom(FileId),
}
