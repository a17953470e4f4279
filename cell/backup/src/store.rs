//! The calls of a store, and their errors.

mod access_key;
mod credentials;
pub(crate) mod folder;
mod memory;
mod s3;
mod transport;

use async_trait::async_trait;
use bytes::Bytes;

pub use access_key::{AccessKey, InvalidAccessKey, SharedAccessKey};
pub use credentials::Credentials;
pub use folder::FolderStore;
pub use memory::{Fault, MemoryStore};
pub use s3::S3Store;

/// The largest sealed object: [`crate::seal::CONTENT_LEN_MAX`] bytes that do not compress.
pub const OBJECT_LEN_MAX: usize = crate::seal::CONTENT_LEN_MAX + (1 << 20);

/// With the prefix `piece.`, a name must fit into the 255 bytes of a file name.
pub const NAME_LEN_MAX: usize = 240;

/// A place for immutable objects. Every call can be repeated, and ends within a bounded time.
#[async_trait]
pub trait Store: Send + Sync {
    /// Returns once the object is durable. After an error, the object is either absent or complete.
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error>;

    async fn get(&self, name: &str) -> Result<Bytes, Error>;

    /// A part of an object. It is shorter than asked if the object is.
    async fn get_range(&self, name: &str, range: std::ops::Range<usize>) -> Result<Bytes, Error> {
        let whole = self.get(name).await?;
        Ok(whole.slice(range.start.min(whole.len())..range.end.min(whole.len())))
    }

    /// The objects whose names start with `prefix`, sorted by name.
    async fn list(&self, prefix: &str) -> Result<Vec<Listed>, Error>;

    /// The first `limit` objects of a folder without subfolders whose names sort after `after`. `folder` ends with a slash.
    async fn list_after(&self, folder: &str, after: &str, limit: usize) -> Result<Vec<Listed>, Error> {
        Ok(self.list(folder).await?.into_iter().filter(|listed| listed.name.as_str() > after).take(limit).collect())
    }

    /// The sorted subfolders of a folder, each with its full name and a trailing slash. One may be empty.
    async fn folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        let subfolder =
            |Listed { name, .. }| Some(format!("{folder}{}/", name.strip_prefix(folder)?.split_once('/')?.0));
        let mut folders: Vec<_> = self.list(folder).await?.into_iter().filter_map(subfolder).collect();
        folders.dedup();
        Ok(folders)
    }

    /// Deletes every version of the object. Succeeds if it does not exist.
    async fn delete(&self, name: &str) -> Result<(), Error>;
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Listed {
    pub name: String,
    pub len: u64,
}

/// A failed call to a store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("failed to {call} {}: {cause}", if name.is_empty() { "the store" } else { name })]
pub struct Error {
    pub call: Call,
    /// The object, or the prefix of a listing.
    pub name: String,
    pub cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Call {
    Put,
    Get,
    List,
    Delete,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, serde::Serialize, serde::Deserialize)]
pub enum Cause {
    #[error("the object does not exist")]
    NotFound,
    /// The same call may succeed later without an administrator's help.
    #[error("the store is unreachable: {0}")]
    Unreachable(String),
    #[error("access was denied: {0}")]
    Denied(String),
    #[error("the store is full: {0}")]
    Full(String),
    /// The object exists, but the store cannot produce its bytes.
    #[error("the object is damaged: {0}")]
    Damaged(String),
    /// The request or the configuration is wrong, for example the bucket does not exist.
    #[error("{0}")]
    Invalid(String),
    #[error("the store `cells` needs at least one other cell")]
    NoOtherCell,
    /// The bucket's Object Lock keeps the object until its retention period ends.
    #[error("the object is locked: {0}")]
    Locked(String),
}

impl Error {
    pub fn is_not_found(&self) -> bool {
        self.cause == Cause::NotFound
    }

    pub fn is_retryable(&self) -> bool {
        matches!(self.cause, Cause::Unreachable(_))
    }
}

impl Call {
    pub fn failed(self, name: &str, cause: Cause) -> Error {
        Error { call: self, name: name.to_owned(), cause }
    }

    /// Refuses a name or prefix that could leave the store's folder or would need escaping.
    pub(crate) fn check(self, name: &str) -> Result<(), Error> {
        let path = if self == Self::List { name.strip_suffix('/').unwrap_or(name) } else { name };
        if is_valid_name(path) || (self == Self::List && name.is_empty()) {
            return Ok(());
        }
        let rule = format!(
            "a name has at most {NAME_LEN_MAX} letters, digits, '.', '_', '-' and '/', and no part is empty or starts with '.'"
        );
        Err(self.failed(&name.escape_debug().take(NAME_LEN_MAX).collect::<String>(), Cause::Invalid(rule)))
    }
}

impl std::fmt::Display for Call {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Put => "write",
            Self::Get => "read",
            Self::List => "list",
            Self::Delete => "delete",
        })
    }
}

pub(crate) fn is_valid_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_valid_part = |part: &str| !part.is_empty() && !part.starts_with('.') && part.bytes().all(is_allowed);
    name.len() <= NAME_LEN_MAX && name.split('/').all(is_valid_part)
}

/// Refuses to write what `get` would refuse to read.
pub(crate) fn check_put(name: &str, bytes: &[u8]) -> Result<(), Error> {
    Call::Put.check(name)?;
    if bytes.len() > OBJECT_LEN_MAX {
        return Err(Call::Put.failed(name, Cause::Invalid(format!("an object has at most {OBJECT_LEN_MAX} bytes"))));
    }
    Ok(())
}

/// The folder that contains everything with this prefix, without a trailing slash.
fn folder_of(prefix: &str) -> &str {
    prefix.rsplit_once('/').map_or("", |(folder, _)| folder)
}
