//! Where backups are stored: the value of `spec.backup.store`, with its endpoint and region.

use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use crate::store::{Credentials, FolderStore, S3Store, Store, is_valid_name};

/// Applies to a store's URL and to an endpoint.
const URL_LEN_MAX: usize = 1_024;

/// Two spellings of one place, such as with and without a trailing slash, are equal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    /// Backups are off.
    None,
    Cells,
    Folder(PathBuf),
    S3(Bucket),
}

#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Bucket {
    pub(crate) name: String,
    /// Has no slash at either end.
    pub(crate) prefix: String,
    pub(crate) endpoint: Option<String>,
    pub(crate) region: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("expected s3://BUCKET/PREFIX, file:///FOLDER, cells or none, in at most {URL_LEN_MAX} bytes")]
    Scheme,
    #[error("a bucket name has 3 to 63 letters, digits, '.', '_' and '-'")]
    Bucket,
    #[error("a prefix has at most 240 letters, digits, '.', '_', '-' and '/', and no part is empty or starts with '.'")]
    Prefix,
    #[error("expected an absolute path without '..', as in file:///var/backups/chat")]
    Folder,
    #[error("expected an endpoint such as https://s3.example.org, without credentials, query or fragment")]
    Endpoint,
    #[error("a region has 1 to 63 letters, digits, '_' and '-'")]
    Region,
    #[error("only an s3:// store has an endpoint or a region")]
    NotS3,
    #[error("the store `{0}` has no folder or bucket to open")]
    NotExternal(&'static str),
    #[error(
        "no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use workload identity \
         (AWS_WEB_IDENTITY_TOKEN_FILE or EKS Pod Identity)"
    )]
    NoCredentials,
    #[error("incomplete S3 credentials: {missing} is not set")]
    IncompleteCredentials { missing: &'static str },
    #[error("{variable} contains a control character")]
    ControlCharacter { variable: &'static str },
    #[error("failed to create the S3 client: {0}")]
    Client(String),
}

impl Location {
    /// Selects an S3-compatible server. An `http://` endpoint is allowed.
    pub fn with_endpoint(self, endpoint: Option<&str>) -> Result<Self, Error> {
        let Some(endpoint) = endpoint else { return Ok(self) };
        let Self::S3(bucket) = self else { return Err(Error::NotS3) };
        let uri: http::Uri = endpoint.parse().map_err(|_| Error::Endpoint)?;
        let host = uri.host().unwrap_or_default();
        let has_valid_port = uri.port().is_some() || uri.authority().is_some_and(|authority| authority == host);
        let is_valid = matches!(uri.scheme_str(), Some("http" | "https")) && !host.is_empty() && has_valid_port;
        if !is_valid || endpoint.contains(['@', '?', '#']) || endpoint.len() > URL_LEN_MAX {
            return Err(Error::Endpoint);
        }
        Ok(Self::S3(Bucket { endpoint: Some(endpoint.trim_end_matches('/').to_owned()), ..bucket }))
    }

    /// Without a region, `AWS_REGION`, `AWS_DEFAULT_REGION` or `us-east-1` applies.
    pub fn with_region(self, region: Option<&str>) -> Result<Self, Error> {
        let Some(region) = region else { return Ok(self) };
        let Self::S3(bucket) = self else { return Err(Error::NotS3) };
        Ok(Self::S3(Bucket { region: Some(check_region(region)?.to_owned()), ..bucket }))
    }

    /// Parses a store with its endpoint and region.
    pub fn new(store: &str, endpoint: Option<&str>, region: Option<&str>) -> Result<Self, Error> {
        store.parse::<Self>()?.with_endpoint(endpoint)?.with_region(region)
    }

    /// Whether both name the same objects. A bucket's name is unique in all regions.
    pub fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::S3(one), Self::S3(other)) => one.has_same_name(other) && one.endpoint == other.endpoint,
            _ => self == other,
        }
    }

    /// Opens a folder or a bucket, without accessing it yet. For `cells`, use [`crate::CellsStore::new`].
    pub fn open(&self, credentials: &Credentials) -> Result<Arc<dyn Store>, Error> {
        match self {
            Self::None => Err(Error::NotExternal("none")),
            Self::Cells => Err(Error::NotExternal("cells")),
            Self::Folder(path) => Ok(Arc::new(FolderStore::new(path))),
            Self::S3(bucket) => Ok(Arc::new(S3Store::new(bucket, credentials)?)),
        }
    }
}

impl Bucket {
    pub fn new(name: &str, prefix: &str, endpoint: Option<&str>, region: Option<&str>) -> Result<Self, Error> {
        if name.contains('/') {
            return Err(Error::Bucket);
        }
        match Location::S3(parse_bucket(&format!("{name}/{prefix}"))?).with_endpoint(endpoint)?.with_region(region)? {
            Location::S3(bucket) => Ok(bucket),
            _ => Err(Error::NotS3),
        }
    }

    /// Whether the bucket and the prefix are equal. Two endpoints can be names of one server.
    pub fn has_same_name(&self, other: &Self) -> bool {
        (&self.name, &self.prefix) == (&other.name, &other.prefix)
    }

    pub(crate) fn region_or<'a>(&'a self, default: Option<&'a str>) -> &'a str {
        self.region.as_deref().or(default).unwrap_or("us-east-1")
    }
}

impl FromStr for Location {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        match text.split_once("://") {
            _ if text.len() > URL_LEN_MAX => Err(Error::Scheme),
            None if text == "none" => Ok(Self::None),
            None if text == "cells" => Ok(Self::Cells),
            Some(("file", path)) => parse_folder(path).map(Self::Folder),
            Some(("s3", rest)) => parse_bucket(rest).map(Self::S3),
            _ => Err(Error::Scheme),
        }
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => f.write_str("none"),
            Self::Cells => f.write_str("cells"),
            Self::Folder(path) => write!(f, "file://{}", path.display()),
            Self::S3(bucket) if bucket.prefix.is_empty() => write!(f, "s3://{}", bucket.name),
            Self::S3(bucket) => write!(f, "s3://{}/{}", bucket.name, bucket.prefix),
        }
    }
}

/// The path is taken literally, without percent-decoding.
fn parse_folder(text: &str) -> Result<PathBuf, Error> {
    let path = Path::new(text);
    if !path.is_absolute()
        || path.components().any(|part| part == Component::ParentDir)
        || text.contains(char::is_control)
    {
        return Err(Error::Folder);
    }
    Ok(path.components().collect())
}

fn parse_bucket(text: &str) -> Result<Bucket, Error> {
    let (name, prefix) = text.split_once('/').unwrap_or((text, ""));
    let prefix = prefix.trim_end_matches('/');
    if !(3..=63).contains(&name.len()) || !is_valid_name(name) {
        return Err(Error::Bucket);
    }
    if !prefix.is_empty() && !is_valid_name(prefix) {
        return Err(Error::Prefix);
    }
    Ok(Bucket { name: name.to_owned(), prefix: prefix.to_owned(), endpoint: None, region: None })
}

/// The region becomes part of a host name.
pub(crate) fn check_region(region: &str) -> Result<&str, Error> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-".contains(&byte);
    if (1..=63).contains(&region.len()) && region.bytes().all(is_allowed) { Ok(region) } else { Err(Error::Region) }
}
