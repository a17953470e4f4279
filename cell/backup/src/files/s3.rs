//! Attachments in an S3 bucket.
//!
//! `object_store` holds a whole object or part in memory, and a part has at least 5 MiB. Here it only signs the URL, and the
//! bytes stream through one request. A file has at most 1 GiB and a known length, so one `PutObject` is enough, and a broken
//! upload leaves no parts in the bucket. Only a bucket that requires checksums gets parts, because a checksum precedes its bytes.

use std::ops::Range;

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use cell_outbound::ResponseChunks;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt, TryStreamExt};
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, RANGE};
use http::request::Builder;
use http::{Method, Request, Response, StatusCode};
use object_store::signer::{SignedUrlOptions, Signer};
use object_store::{ObjectStoreExt, WriteMultipart};

use super::{Chunks, FileKey, FileStore, ListedFile, Object, Presigned, delete_folder};
use crate::location::Bucket;
use crate::store::{Call, Cause, Credentials, Error, S3Store, Store};

/// S3 checks the time when a request begins. This allows for clocks that differ.
const OWN_URL_LIFETIME: Duration = Duration::from_secs(15 * 60);

/// An error response is a short XML document.
const REFUSAL_LEN_MAX: usize = 16 << 10;

/// The pauses between attempts to begin a download. An upload cannot be repeated here, because its bytes are not kept.
const GET_PAUSES: [Duration; 2] = [Duration::from_millis(100), Duration::from_millis(500)];

/// The smallest part that S3 accepts.
const PART_LEN: usize = 5 << 20;

/// An empty object, whose upload shows whether the bucket requires checksums.
const PROBE: &str = "checksum-probe";

impl Bucket {
    /// The scheme, host and port of the bucket's presigned URLs.
    pub fn origin(&self) -> String {
        match &self.endpoint {
            Some(endpoint) => endpoint.split('/').take(3).collect::<Vec<_>>().join("/"),
            None => format!("https://s3.{}.amazonaws.com", self.region_or(Credentials::from_env().region())),
        }
    }
}

impl S3Store {
    async fn put_streaming(&self, name: &str, len: u64, chunks: BoxStream<'static, Bytes>) -> Result<(), Error> {
        let request = self.request(Call::Put, Method::PUT, name).await?;
        let request = request.header(CONTENT_LENGTH, len).header(CONTENT_TYPE, "application/octet-stream");
        let request = request.body(Some(chunks));
        let request = request.map_err(|error| Call::Put.failed(name, Cause::Invalid(error.to_string())))?;
        self.check_response(Call::Put, name, self.http.stream(request).await).await.map(drop)
    }

    async fn put_in_parts(&self, name: &str, len: u64, mut chunks: BoxStream<'static, Bytes>) -> Result<(), Error> {
        let failed = |error: object_store::Error| self.error(Call::Put, name, &error);
        let upload = self.checksummed.put_multipart(&self.path(name)).await.map_err(failed)?;
        let (mut parts, mut received) = (WriteMultipart::new_with_chunk_size(upload, PART_LEN), 0);
        let sent = async {
            while let Some(chunk) = chunks.next().await {
                parts.wait_for_capacity(1).await.map_err(failed)?;
                received += chunk.len() as u64;
                parts.put(chunk);
            }
            let short = || Call::Put.failed(name, Cause::Unreachable(format!("received {received} of {len} bytes")));
            if received == len { Ok(()) } else { Err(short()) }
        };
        match sent.await {
            Ok(()) => parts.finish().await.map(drop).map_err(failed),
            Err(error) => parts.abort().await.map_err(failed).and(Err(error)),
        }
    }

    /// Reading the bucket's configuration would need another permission.
    async fn probe_checksums(&self) -> Result<bool, Error> {
        match self.put_streaming(PROBE, 0, futures_util::stream::empty().boxed()).await {
            Err(Error { cause: Cause::Invalid(why), .. })
                if why.starts_with("the server refused") && !why.contains("region") =>
            {
                Ok(true)
            }
            Err(error) => Err(error),
            Ok(()) => {
                if let Err(error) = Store::delete(self, PROBE).await {
                    tracing::debug!(%error, "an empty object stays in the bucket");
                }
                Ok(false)
            }
        }
    }

    async fn request(&self, call: Call, method: Method, name: &str) -> Result<Builder, Error> {
        let url = self.client.signed_url(method.clone(), &self.path(name), OWN_URL_LIFETIME).await;
        let url = url.map_err(|error| self.error(call, name, &error))?;
        Ok(Request::builder().method(method).uri(url.as_str()))
    }

    /// Turns every response but a success into an error.
    async fn check_response(
        &self,
        call: Call,
        name: &str,
        response: Result<Response<ResponseChunks>, cell_outbound::Error>,
    ) -> Result<Response<ResponseChunks>, Error> {
        let response = response.map_err(|error| unreachable_store(call, name, &error))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let (status, mut chunks, mut body) = (response.status(), response.into_body(), Vec::new());
        // If the error body is truncated, the status is enough.
        while body.len() < REFUSAL_LEN_MAX
            && let Some(Ok(chunk)) = chunks.next().await
        {
            body.extend_from_slice(&chunk);
        }
        let body = String::from_utf8_lossy(&body);
        Err(call.failed(name, self.refusal(status, Some(&body), call == Call::Get)))
    }

    async fn get_once(&self, name: &str, range: &Range<u64>) -> Result<ResponseChunks, Error> {
        let request = self.request(Call::Get, Method::GET, name).await?;
        let request = request.header(RANGE, format!("bytes={}-{}", range.start, range.end - 1)).body(None);
        let request = request.map_err(|error| Call::Get.failed(name, Cause::Invalid(error.to_string())))?;
        let response = self.check_response(Call::Get, name, self.http.stream(request).await).await?;
        let len = response.headers().get(CONTENT_LENGTH).and_then(|len| len.to_str().ok()?.parse::<u64>().ok());
        let is_range = response.status() == StatusCode::PARTIAL_CONTENT || range.start == 0;
        if !is_range || len.is_some_and(|len| len != range.end - range.start) {
            return Err(Call::Get.failed(name, Cause::Damaged("the server sent another range".to_owned())));
        }
        Ok(response.into_body())
    }
}

#[async_trait]
impl FileStore for S3Store {
    fn records(&self) -> &dyn Store {
        self
    }

    async fn put(&self, object: Object, len: u64, chunks: BoxStream<'static, Bytes>) -> Result<(), Error> {
        if len > 0 && *self.needs_checksums.get_or_try_init(|| self.probe_checksums()).await? {
            self.put_in_parts(&object.to_string(), len, chunks).await
        } else {
            self.put_streaming(&object.to_string(), len, chunks).await
        }
    }

    async fn get(&self, object: Object, range: Range<u64>) -> Result<Chunks, Error> {
        let (name, mut pauses) = (object.to_string(), GET_PAUSES.into_iter());
        loop {
            match (self.get_once(&name, &range).await, pauses.next()) {
                (Err(error), Some(pause)) if error.is_retryable() => tokio::time::sleep(pause).await,
                (chunks, _) => {
                    return Ok(chunks?.map_err(move |error| unreachable_store(Call::Get, &name, &error)).boxed());
                }
            }
        }
    }

    async fn presign(&self, object: Object, presigned: Presigned<'_>) -> Result<Option<String>, Error> {
        let options = SignedUrlOptions::new().with_query([
            ("response-cache-control", presigned.cache_control),
            ("response-content-disposition", presigned.content_disposition),
            ("response-content-type", presigned.content_type),
        ]);
        let name = object.to_string();
        let path = self.path(&name);
        let url = self.client.signed_url_opts(Method::GET, &path, presigned.lifetime, &options).await;
        url.map(|url| Some(url.into())).map_err(|error| self.error(Call::Get, &name, &error))
    }

    async fn exists(&self, object: Object) -> Result<bool, Error> {
        let name = object.to_string();
        let head = self.client.head(&self.path(&name)).await;
        match head.map_err(|error| self.error(Call::Get, &name, &error)) {
            Err(error) if error.is_not_found() => Ok(false),
            head => head.map(|_| true),
        }
    }

    async fn list(&self, after: Option<Object>, limit: usize) -> Result<Vec<ListedFile>, Error> {
        let mut objects = self.stream_after("", after.map(|object| object.to_string()).as_deref());
        let mut page = Vec::new();
        while page.len() < limit
            && let Some(metadata) = objects.try_next().await.map_err(|error| self.error(Call::List, "", &error))?
        {
            let Some(Ok(object)) = self.name_of(&metadata.location).map(str::parse) else { continue };
            let modified = u64::try_from(metadata.last_modified.timestamp_millis()).unwrap_or_default();
            page.push(ListedFile {
                object,
                len: metadata.size,
                modified: cell_types::Timestamp::from_millis(modified),
            });
        }
        Ok(page)
    }

    async fn delete(&self, key: FileKey) -> Result<(), Error> {
        delete_folder(self, &format!("{key}/")).await
    }

    async fn delete_upload(&self, object: Object) -> Result<(), Error> {
        Store::delete(self, &object.to_string()).await
    }
}

fn unreachable_store(call: Call, name: &str, error: &cell_outbound::Error) -> Error {
    call.failed(name, Cause::Unreachable(error.to_string()))
}
