//! Comparing the attachment store with the cells' records, a page at a time.

use std::time::Duration;

use cell_types::{ConversationId, FileId};

use crate::client::{Client, Error, call};
use crate::field::{self, parse};
use crate::wire;

/// A page takes some hundred requests to the store and to other cells.
const PAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// What a check does with orphans.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Orphans {
    Report,
    Delete,
    /// Reports them, after making this cluster the owner of the store.
    Adopt,
}

/// One page of a check.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckedFiles {
    /// Objects of the store that were looked up in the cells.
    pub objects: u64,
    /// Uploaded files of the cells that were looked up in the store.
    pub files: u64,
    /// Objects that belong to no file.
    pub orphans: Vec<StoredFile>,
    /// Files whose object is not in the store.
    pub missing: Vec<StoredFile>,
    /// The cursor of the next page; `None` at the end.
    pub next: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredFile {
    pub conversation: ConversationId,
    pub file: FileId,
    pub bytes: u64,
}

impl Client {
    /// For any replica. The first page has no cursor.
    pub async fn check_file_store(&self, cursor: Option<String>, orphans: Orphans) -> Result<CheckedFiles, Error> {
        let (fence, delete) = (Some((&self.fence).into()), orphans == Orphans::Delete);
        let message = wire::CheckFileStoreRequest { fence, cursor, delete, adopt: orphans == Orphans::Adopt };
        let response = call!(self.admin.check_file_store(message), PAGE_TIMEOUT).await;
        response?.try_into().map_err(|error: field::Error| Error::Malformed(error.to_string()))
    }
}

impl From<CheckedFiles> for wire::CheckFileStoreResponse {
    fn from(CheckedFiles { objects, files, orphans, missing, next }: CheckedFiles) -> Self {
        let write = |StoredFile { conversation, file, bytes }| wire::StoredFile {
            conversation: conversation.to_string(),
            file: file.to_string(),
            bytes,
        };
        let [orphans, missing] = [orphans, missing].map(|list| list.into_iter().map(write).collect());
        Self { objects, files, orphans, missing, next }
    }
}

impl TryFrom<wire::CheckFileStoreResponse> for CheckedFiles {
    type Error = field::Error;

    fn try_from(response: wire::CheckFileStoreResponse) -> Result<Self, field::Error> {
        let wire::CheckFileStoreResponse { objects, files, orphans, missing, next } = response;
        let read = |wire::StoredFile { conversation, file, bytes }| {
            Ok(StoredFile { conversation: parse("conversation", &conversation)?, file: parse("file", &file)?, bytes })
        };
        let [orphans, missing]: [Result<_, field::Error>; 2] =
            [orphans, missing].map(|list| list.into_iter().map(read).collect());
        Ok(Self { objects, files, orphans: orphans?, missing: missing?, next })
    }
}
