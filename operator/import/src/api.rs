//! A client for the server API that retries temporary failures.

use std::cell::Cell;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use cell_outbound::{Client, Limits};
use cell_types::Backoff;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode, Uri};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::Error;

/// The server answers within 15 s, with at most a page of long messages.
const LIMITS: Limits = Limits { timeout: Duration::from_secs(20), response_len_max: 16 << 20 };

/// In bytes per second. An upload's timeout is extended by the time that it needs at this rate.
const UPLOAD_RATE_MIN: u64 = 100_000;

/// Long enough for a failover or a rolling update.
const RETRY_FOR: Duration = Duration::from_secs(120);

/// An address that has never answered is probably wrong.
const FIRST_CONTACT_WITHIN: Duration = Duration::from_secs(3);

const RETRY: Backoff = Backoff { first: Duration::from_millis(100), max: Duration::from_secs(5) };

/// A key has 68 bytes.
const KEY_FILE_LEN_MAX: u64 = 4_096;

/// A connection to one cluster's server API.
pub struct Api {
    client: Client,
    /// Base URLs without a trailing slash.
    urls: Vec<String>,
    current: Cell<usize>,
    has_answered: Cell<bool>,
    authorization: HeaderValue,
}

/// Why a request failed permanently.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The server has refused this request. Others may succeed.
    Refused {
        status: StatusCode,
        detail: String,
    },
    /// The cluster's state does not allow the import of this conversation.
    Conflict(String),
    Fatal(Error),
}

#[derive(Deserialize)]
struct Problem {
    name: String,
    detail: String,
}

/// Reads an API key from a file.
///
/// # Errors
/// If the file cannot be read.
pub fn read_key(path: &Path) -> Result<String, Error> {
    let mut key = String::new();
    let read = File::open(path).and_then(|file| file.take(KEY_FILE_LEN_MAX).read_to_string(&mut key));
    read.map_err(|error| Error::Read(path.to_owned(), error))?;
    Ok(key.trim_start_matches('\u{feff}').to_owned())
}

/// One segment of a request's path.
pub(crate) fn segment(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

impl Api {
    /// `urls` are addresses of the same cluster. After a failure, the next one is used.
    ///
    /// # Errors
    /// If an address or the key is malformed.
    pub fn new(urls: &[String], key: &str) -> Result<Self, Error> {
        let is_valid = |url: &String| {
            url.parse::<Uri>()
                .is_ok_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.query().is_none())
        };
        if urls.is_empty() || !urls.iter().all(is_valid) {
            return Err(Error::Usage("--url must be an address such as http://127.0.0.1:8090".to_owned()));
        }
        let key = Some(key.trim()).filter(|key| !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_graphic()));
        let mut authorization = key
            .and_then(|key| HeaderValue::try_from(format!("Bearer {key}")).ok())
            .ok_or_else(|| Error::Usage("the API key must be one line, as `keys create` prints it".to_owned()))?;
        authorization.set_sensitive(true);
        let urls = urls.iter().map(|url| url.trim_end_matches('/').trim_end_matches("/v1").to_owned()).collect();
        let client = Client::new("the server API");
        Ok(Self { client, urls, current: Cell::new(0), has_answered: Cell::new(false), authorization })
    }

    /// Returns `None` if the resource does not exist.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, Failure> {
        match self.call(Method::GET, path, Bytes::new()).await {
            Err(Failure::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Retries keep the idempotency key.
    pub(crate) async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: impl Into<Bytes>,
    ) -> Result<T, Failure> {
        self.call_as(Uuid::new_v4(), method, path, body).await
    }

    /// Like [`Self::call`], with an idempotency key that a later run can use again.
    pub(crate) async fn call_as<T: DeserializeOwned>(
        &self,
        idempotency_key: Uuid,
        method: Method,
        path: &str,
        body: impl Into<Bytes>,
    ) -> Result<T, Failure> {
        let body: Bytes = body.into();
        let request = |uri: String| {
            Request::builder()
                .method(&method)
                .uri(uri)
                .header(AUTHORIZATION, &self.authorization)
                .header(CONTENT_TYPE, "application/json")
                .header("idempotency-key", idempotency_key.to_string())
                .body(body.clone())
        };
        self.retry(path, LIMITS, request).await
    }

    /// Sends a file's bytes to the signed path of its reservation.
    pub(crate) async fn put_file<T: DeserializeOwned>(&self, path: &str, bytes: Bytes) -> Result<T, Failure> {
        if !path.starts_with('/') {
            return Err(Failure::Conflict("the server's upload URL is not a path".to_owned()));
        }
        let timeout = LIMITS.timeout + Duration::from_secs(bytes.len() as u64 / UPLOAD_RATE_MIN);
        self.retry(path, Limits { timeout, ..LIMITS }, |uri| Request::put(uri).body(bytes.clone())).await
    }

    async fn retry<T: DeserializeOwned>(
        &self,
        path: &str,
        limits: Limits,
        request: impl Fn(String) -> http::Result<Request<Bytes>>,
    ) -> Result<T, Failure> {
        let (started, mut pause) = (Instant::now(), RETRY.first);
        loop {
            let current = self.current.get();
            let url = &self.urls[current];
            let request = request(format!("{url}{path}"))
                .map_err(|error| Failure::Conflict(format!("failed to build a request: {error}")))?;
            let answer = self.client.send(request, limits).await;
            self.has_answered.set(self.has_answered.get() || answer.is_ok());
            let (why, requested_pause) = match answer {
                Ok(response) if !is_temporary(response.status()) => return parse(url, &response),
                Ok(response) => {
                    (problem(&response).map_or(response.status().to_string(), |it| it.detail), retry_after(&response))
                }
                Err(error) => (error.to_string(), None),
            };
            if started.elapsed() > if self.has_answered.get() { RETRY_FOR } else { FIRST_CONTACT_WITHIN } {
                return Err(Failure::Fatal(Error::Unavailable(format!("{url}: {why}"))));
            }
            self.current.set((current + 1) % self.urls.len());
            sleep(requested_pause.unwrap_or(pause).clamp(pause, RETRY.max)).await;
            pause = RETRY.after(pause);
        }
    }
}

fn is_temporary(status: StatusCode) -> bool {
    status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error()
}

fn retry_after(response: &Response<Bytes>) -> Option<Duration> {
    cell_outbound::retry_after(response.headers(), std::time::UNIX_EPOCH.elapsed().unwrap_or_default())
}

fn problem(response: &Response<Bytes>) -> Option<Problem> {
    serde_json::from_slice(response.body()).ok()
}

fn parse<T: DeserializeOwned>(url: &str, response: &Response<Bytes>) -> Result<T, Failure> {
    let status = response.status();
    let foreign =
        || Failure::Fatal(Error::Usage(format!("{url} is not the server API: unexpected response ({status})")));
    if status.is_success() {
        return serde_json::from_slice(response.body()).map_err(|_| foreign());
    }
    let Problem { name, detail } = problem(response).ok_or_else(foreign)?;
    Err(match name.as_str() {
        "token" | "scope" => Failure::Fatal(Error::Key(detail)),
        _ => Failure::Refused { status, detail },
    })
}
