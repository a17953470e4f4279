//! Writes and deletions. `object_store` can neither send `Content-MD5` nor delete a version, so it only signs these requests.

use std::sync::atomic::Ordering;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::BodyExt;
use md5::{Digest, Md5};
use object_store::aws::AwsAuthorizer;
use object_store::client::HttpService;
use object_store::signer::Signer;
use tokio::time::{Instant, sleep};

use super::{NOT_IMPLEMENTED, RETRY, S3Store, printable};
use crate::store::transport::Transport;
use crate::store::{Call, Cause, Error};

const VERSION_ID: &str = "x-amz-version-id";
const DELETE_MARKER: &str = "x-amz-delete-marker";

/// The ID of what was written while the bucket was not versioned.
const UNVERSIONED: &str = "null";

/// An object has several versions only if its upload was repeated. The next deletion continues with the rest.
const VERSIONS_MAX: usize = 100;

/// One request about an object.
struct Change<'a> {
    call: Call,
    method: Method,
    name: &'a str,
    version: Option<&'a str>,
    body: Bytes,
}

impl S3Store {
    /// A bucket with Object Lock requires a checksum, and `Content-MD5` is the one that every server accepts.
    pub(super) async fn put_with_checksum(&self, name: &str, body: Bytes) -> Result<(), Error> {
        self.send(&Change { call: Call::Put, method: Method::PUT, name, version: None, body }).await.map(drop)
    }

    /// In a versioned bucket, a plain `DELETE` only hides the object behind a marker.
    pub(super) async fn delete_all_versions(&self, name: &str) -> Result<(), Error> {
        let change = |method| Change { call: Call::Delete, method, name, version: None, body: Bytes::new() };
        let has_versions = || self.is_versioned.load(Ordering::Relaxed) && !self.lacks_versions.load(Ordering::Relaxed);
        if !has_versions() {
            self.send(&change(Method::DELETE)).await?;
            if !has_versions() {
                return Ok(());
            }
        }
        for _ in 0..VERSIONS_MAX {
            let newest = self.send(&change(Method::HEAD)).await?;
            let header = |name| newest.headers().get(name).and_then(|value| value.to_str().ok());
            if newest.status() == StatusCode::NOT_FOUND && header(DELETE_MARKER) != Some("true") {
                return Ok(());
            }
            let version = Some(header(VERSION_ID).unwrap_or(UNVERSIONED));
            match self.send(&Change { version, ..change(Method::DELETE) }).await {
                Err(Error { cause: Cause::Invalid(why), .. }) if why.starts_with(NOT_IMPLEMENTED) => {
                    self.lacks_versions.store(true, Ordering::Relaxed);
                    return self.send(&change(Method::DELETE)).await.map(drop);
                }
                deleted => drop(deleted.map_err(with_permission_hint)?),
            }
        }
        Err(Call::Delete.failed(name, Cause::Unreachable(format!("it has more than {VERSIONS_MAX} versions"))))
    }

    /// Sends a request with retries. A 404 for the object counts as success, except for a write.
    async fn send(&self, change: &Change<'_>) -> Result<Response<Bytes>, Error> {
        let (deadline, mut pause) = (Instant::now() + RETRY.retry_timeout, RETRY.backoff.init_backoff);
        for _ in 0..RETRY.max_retries {
            match self.send_once(change).await {
                Err(error) if error.is_retryable() && Instant::now() < deadline => sleep(pause).await,
                outcome => return outcome,
            }
            pause =
                cell_types::Backoff { first: RETRY.backoff.init_backoff, max: RETRY.backoff.max_backoff }.after(pause);
        }
        self.send_once(change).await
    }

    async fn send_once(
        &self,
        Change { call, method, name, version, body }: &Change<'_>,
    ) -> Result<Response<Bytes>, Error> {
        let failed = |error: object_store::Error| self.error(*call, name, &error);
        // The only way to learn an object's URL.
        let mut url =
            self.client.signed_url(Method::GET, &self.path(name), Duration::from_secs(1)).await.map_err(failed)?;
        url.set_query(None);
        if let Some(version) = version {
            url.query_pairs_mut().append_pair("versionId", version);
        }
        let mut request = Request::builder().method(method).uri(url.as_str());
        if method == Method::PUT {
            request = request.header("content-md5", BASE64_STANDARD.encode(Md5::digest(body)));
            request = request.header(http::header::CONTENT_LENGTH, body.len());
        }
        let request = request.body(body.clone().into());
        let mut request = request.map_err(|error| call.failed(name, Cause::Invalid(error.to_string())))?;
        let credential = self.client.credentials().get_credential().await.map_err(failed)?;
        AwsAuthorizer::new(&credential, "s3", &self.region).try_authorize(&mut request, None).map_err(failed)?;

        let unreachable = |error: object_store::client::HttpError| {
            let cause = std::error::Error::source(&error).map_or_else(|| error.to_string(), ToString::to_string);
            call.failed(name, Cause::Unreachable(printable(&cause)))
        };
        let (head, body) = Transport(self.http.clone()).call(request).await.map_err(unreachable)?.into_parts();
        let body = body.collect().await.map_err(unreachable)?.to_bytes();
        if head.headers.get(VERSION_ID).is_some_and(|id| id != UNVERSIONED) || head.headers.contains_key(DELETE_MARKER)
        {
            self.is_versioned.store(true, Ordering::Relaxed);
        }
        if !head.status.is_success() {
            let cause = self.refusal(head.status, Some(&String::from_utf8_lossy(&body)), *call != Call::Put);
            if cause != Cause::NotFound {
                return Err(call.failed(name, cause));
            }
        }
        Ok(Response::from_parts(head, body))
    }
}

fn with_permission_hint(error: Error) -> Error {
    let Cause::Denied(detail) = &error.cause else { return error };
    let hint = "the bucket is versioned, so its policy must allow s3:DeleteObjectVersion";
    Error { cause: Cause::Denied(format!("{detail}; {hint}")), ..error }
}
