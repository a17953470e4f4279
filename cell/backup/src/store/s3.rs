//! The S3 client for backups and attachments, through `object_store`.

mod changes;

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cell_outbound::Client;
use futures_util::future::ready;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use http::StatusCode;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::path::Path;
use object_store::{BackoffConfig, ObjectMeta, ObjectStore, ObjectStoreExt, RetryConfig, RetryError};
use tokio::sync::OnceCell;

use super::transport::Transport;
use super::{Call, Cause, Credentials, Error, Listed, Store, check_put, folder_of, is_valid_name};
use crate::location::{self, Bucket};

/// Absorbs a short burst of 503s. The caller reports and retries a longer outage.
const RETRY: RetryConfig = RetryConfig {
    backoff: BackoffConfig { init_backoff: Duration::from_millis(100), max_backoff: Duration::from_secs(1), base: 2.0 },
    max_retries: 5,
    retry_timeout: Duration::from_secs(8),
};

/// Twenty cells that each write one object per second for 28 days.
const LISTING_LEN_MAX: usize = 50_000_000;

/// How many characters of a server's error text are reported.
const DETAIL_LEN_MAX: usize = 300;

const NOT_IMPLEMENTED: &str = "the server does not implement the request";

pub struct S3Store {
    pub(crate) client: AmazonS3,
    /// A client that adds checksums to the parts of an upload, which not every server accepts.
    pub(crate) checksummed: AmazonS3,
    pub(crate) http: Client,
    /// Whether the bucket refuses an upload without a checksum, as one with Object Lock does.
    pub(crate) needs_checksums: OnceCell<bool>,
    /// Set by the first response that shows that the bucket is versioned.
    is_versioned: AtomicBool,
    /// Set if the server cannot delete a version. Some report version IDs although they keep only one.
    lacks_versions: AtomicBool,
    region: String,
    bucket: String,
    /// Empty, or ends with a slash.
    prefix: String,
}

impl S3Store {
    /// Checks that there are credentials, but sends no request yet.
    pub fn new(bucket: &Bucket, credentials: &Credentials) -> Result<Self, location::Error> {
        let (region, http) = (bucket.region_or(credentials.region()), Client::new("the S3 server"));
        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(&bucket.name)
            .with_region(location::check_region(region)?)
            .with_retry(RETRY)
            .with_http_connector(Transport(http.clone()));
        if let Some(endpoint) = &bucket.endpoint {
            builder = builder.with_endpoint(endpoint).with_allow_http(true);
        }
        let build =
            |builder: AmazonS3Builder| builder.build().map_err(|error| location::Error::Client(error.to_string()));
        let client = build(credentials.configure(builder.clone())?)?;
        let checksummed =
            build(builder.with_credentials(client.credentials().clone()).with_checksum_algorithm(Checksum::SHA256))?;
        let prefix = if bucket.prefix.is_empty() { String::new() } else { format!("{}/", bucket.prefix) };
        Ok(Self {
            client,
            checksummed,
            http,
            needs_checksums: OnceCell::new(),
            is_versioned: AtomicBool::new(false),
            lacks_versions: AtomicBool::new(false),
            region: region.to_owned(),
            bucket: bucket.name.clone(),
            prefix,
        })
    }

    pub(crate) fn path(&self, name: &str) -> Path {
        Path::from(format!("{}{name}", self.prefix))
    }

    /// The inverse of [`Self::path`].
    pub(crate) fn name_of<'a>(&self, path: &'a Path) -> Option<&'a str> {
        path.as_ref().strip_prefix(&self.prefix)
    }

    /// The objects below `folder` whose names sort after `name`. It requests pages as they are read.
    pub(crate) fn stream_after(
        &self,
        folder: &str,
        name: Option<&str>,
    ) -> BoxStream<'static, object_store::Result<ObjectMeta>> {
        let folder = self.path(folder);
        let Some(offset) = name.map(|name| self.path(name)) else { return self.client.list(Some(&folder)) };
        // SeaweedFS repeats the offset itself in a versioned bucket.
        self.client
            .list_with_offset(Some(&folder), &offset)
            .try_filter(move |object| ready(object.location != offset))
            .boxed()
    }

    async fn collect(&self, prefix: &str, after: Option<&str>, limit: usize) -> Result<Vec<Listed>, Error> {
        Call::List.check(prefix)?;
        let (mut objects, mut listed) = (self.stream_after(folder_of(prefix), after).enumerate(), Vec::new());
        while listed.len() < limit
            && let Some((position, object)) = objects.next().await
        {
            if position >= LISTING_LEN_MAX {
                let detail = format!("there are more than {LISTING_LEN_MAX} objects");
                return Err(Call::List.failed(prefix, Cause::Invalid(detail)));
            }
            let object = object.map_err(|error| self.error(Call::List, prefix, &error))?;
            let name = self.name_of(&object.location);
            let name = name.filter(|name| name.starts_with(prefix) && is_valid_name(name));
            listed.extend(name.map(|name| Listed { name: name.to_owned(), len: object.size }));
        }
        listed.sort();
        Ok(listed)
    }

    pub(crate) fn error(&self, call: Call, name: &str, error: &object_store::Error) -> Error {
        let chain = || std::iter::successors(Some(error as &dyn std::error::Error), |error| error.source());
        let response = chain().find_map(|error| error.downcast_ref::<RetryError>());
        let Some((status, body)) = response.and_then(|response| Some((response.status()?, response.body()))) else {
            let innermost = chain().last().map(ToString::to_string).unwrap_or_default();
            return call.failed(name, Cause::Unreachable(printable(&innermost)));
        };
        let is_about_object = matches!(error, object_store::Error::NotFound { .. }) && call != Call::Put;
        call.failed(name, self.refusal(status, body, is_about_object))
    }

    /// `is_about_object`: whether a 404 can mean that the object does not exist.
    pub(crate) fn refusal(&self, status: StatusCode, body: Option<&str>, is_about_object: bool) -> Cause {
        let (code, message) = (element(body, "Code"), element(body, "Message"));
        let detail = printable(format!("HTTP {} {code} {message}", status.as_u16()).trim_end());
        match status {
            _ if code == "NoSuchBucket" => Cause::Invalid(format!("the bucket {} does not exist", self.bucket)),
            _ if status.is_redirection() || code == "AuthorizationHeaderMalformed" => Cause::Invalid(format!(
                "the server refused the request: {detail}; set the region of the bucket {}, which is now {}",
                self.bucket, self.region
            )),
            // Amazon S3 and MinIO have no error code of their own for it.
            _ if ["object lock", "worm protected"].iter().any(|words| message.to_lowercase().contains(words))
                && !message.contains("MD5") =>
            {
                Cause::Locked(detail)
            }
            _ if code == "InvalidObjectState" => Cause::Invalid(format!(
                "the object is in an archive storage class: {detail}; restore it, and remove the lifecycle rule that archives it"
            )),
            StatusCode::NOT_IMPLEMENTED => Cause::Invalid(format!("{NOT_IMPLEMENTED}: {detail}")),
            // S3 itself has no quotas. Compatible servers report theirs with status 400, 403 or 507.
            _ if code.ends_with("QuotaExceeded") => Cause::Full(detail),
            StatusCode::RANGE_NOT_SATISFIABLE => Cause::Damaged(detail),
            StatusCode::INSUFFICIENT_STORAGE => Cause::Full(detail),
            StatusCode::NOT_FOUND if is_about_object => Cause::NotFound,
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Cause::Denied(detail),
            StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => Cause::Unreachable(detail),
            _ if status.is_server_error() || code == "RequestTimeout" => Cause::Unreachable(detail),
            _ => Cause::Invalid(format!("the server refused the request: {detail}")),
        }
    }
}

#[async_trait]
impl Store for S3Store {
    async fn put(&self, name: &str, bytes: Bytes) -> Result<(), Error> {
        check_put(name, &bytes)?;
        self.put_with_checksum(name, bytes).await
    }

    async fn get(&self, name: &str) -> Result<Bytes, Error> {
        Call::Get.check(name)?;
        let result = async { self.client.get(&self.path(name)).await?.bytes().await }.await;
        result.map_err(|error| self.error(Call::Get, name, &error))
    }

    async fn get_range(&self, name: &str, range: std::ops::Range<usize>) -> Result<Bytes, Error> {
        Call::Get.check(name)?;
        let result = self.client.get_range(&self.path(name), range.start as u64..range.end as u64).await;
        result.map_err(|error| self.error(Call::Get, name, &error))
    }

    async fn list(&self, prefix: &str) -> Result<Vec<Listed>, Error> {
        self.collect(prefix, None, usize::MAX).await
    }

    async fn list_after(&self, folder: &str, after: &str, limit: usize) -> Result<Vec<Listed>, Error> {
        self.collect(folder, Some(after).filter(|after| *after > folder), limit).await
    }

    async fn folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        Call::List.check(folder)?;
        let listed = self.client.list_with_delimiter(Some(&self.path(folder_of(folder)))).await;
        let paths = listed.map_err(|error| self.error(Call::List, folder, &error))?.common_prefixes;
        let names = paths.iter().filter_map(|path| self.name_of(path)).filter(|name| is_valid_name(name));
        let mut folders: Vec<_> = names.map(|name| format!("{name}/")).collect();
        folders.sort();
        Ok(folders)
    }

    async fn delete(&self, name: &str) -> Result<(), Error> {
        Call::Delete.check(name)?;
        self.delete_all_versions(name).await
    }
}

/// The text of an element of an XML error response, or nothing.
fn element<'a>(body: Option<&'a str>, tag: &str) -> &'a str {
    let rest = body.and_then(|body| body.split_once(&format!("<{tag}>")));
    rest.and_then(|(_, rest)| rest.split_once('<')).map_or("", |(text, _)| text)
}

fn printable(text: &str) -> String {
    text.chars().map(|character| if character.is_control() { ' ' } else { character }).take(DETAIL_LEN_MAX).collect()
}
