//! The stores for attachments: a folder or a bucket, written and read as streams.
//!
//! Every upload writes a separate object, `<file>.<conversation>/<upload>`, and the file's row records which one is
//! valid. No upload can therefore replace another's bytes, and a partial object is never served. A name contains
//! neither a cell nor a cluster, so that range moves and restores copy no bytes.

mod copies;
mod folder;
pub mod owner;
mod s3;
mod trash;

use std::fmt;
use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cell_types::{ConversationId, FileId, Timestamp};
pub use copies::{Copies, Error as CopyError};
pub use folder::{FolderFiles, space};
use futures_util::stream::BoxStream;
pub use trash::{Trash, Trashed};

use crate::store::{Error, Store};

/// The bytes of an object, or of a range of it. An error ends the stream.
pub type Chunks = BoxStream<'static, Result<Bytes, Error>>;

/// The caller must set a timeout on `put` and `get`, whose duration depends on a client. The other calls take bounded
/// time.
#[async_trait]
pub trait FileStore: Send + Sync {
    /// The same folder or bucket, for the small objects that name its owner and schedule its deletions.
    fn records(&self) -> &dyn Store;

    /// The usage of a folder's file system. `None` for a bucket.
    fn space(&self) -> Option<cell_types::Space> {
        None
    }

    /// Returns once the object is durable. Fails if `chunks` ends before `len` bytes, and may then leave a partial object.
    async fn put(&self, object: Object, len: u64, chunks: BoxStream<'static, Bytes>) -> Result<(), Error>;

    /// `range` is not empty and lies within the object.
    async fn get(&self, object: Object, range: Range<u64>) -> Result<Chunks, Error>;

    /// A URL at which a client can read the object directly from the store, if the store supports that.
    async fn presign(&self, object: Object, presigned: Presigned<'_>) -> Result<Option<String>, Error>;

    async fn exists(&self, object: Object) -> Result<bool, Error>;

    /// The first `limit` objects after `after`, by name. Foreign names are skipped.
    async fn list(&self, after: Option<Object>, limit: usize) -> Result<Vec<ListedFile>, Error>;

    /// Deletes all uploads of a file, also partial ones. Succeeds if there is none.
    async fn delete(&self, key: FileKey) -> Result<(), Error>;

    /// Succeeds if the object does not exist.
    async fn delete_upload(&self, object: Object) -> Result<(), Error>;
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FileKey {
    pub conversation: ConversationId,
    pub file: FileId,
}

/// One upload of a file. Its text form is its name in the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Object {
    pub key: FileKey,
    pub upload: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ListedFile {
    pub object: Object,
    pub len: u64,
    pub modified: Timestamp,
}

/// The lifetime of a presigned URL, and the headers of its response.
#[derive(Debug, Clone, Copy)]
pub struct Presigned<'a> {
    pub lifetime: Duration,
    pub content_type: &'a str,
    pub content_disposition: &'a str,
    pub cache_control: &'a str,
}

/// Returns at the first object that cannot be deleted.
async fn delete_folder(store: &dyn Store, folder: &str) -> Result<(), Error> {
    for listed in store.list(folder).await? {
        store.delete(&listed.name).await?;
    }
    Ok(())
}

impl fmt::Display for FileKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.file, self.conversation)
    }
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{:016x}", self.key, self.upload)
    }
}

/// Accepts only what `Display` writes.
impl FromStr for Object {
    type Err = ();

    fn from_str(name: &str) -> Result<Self, ()> {
        let (file, rest) = name.split_once('.').ok_or(())?;
        let (conversation, upload) = rest.split_once('/').ok_or(())?;
        let key = FileKey { conversation: conversation.parse().map_err(drop)?, file: file.parse().map_err(drop)? };
        let object = Self { key, upload: u64::from_str_radix(upload, 16).map_err(drop)? };
        if object.to_string() == name { Ok(object) } else { Err(()) }
    }
}
