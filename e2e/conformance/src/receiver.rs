//! A scriptable HTTP server on loopback that receives webhooks and calls of the before-send hook.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use e2e_kit::await_condition;
use http::{HeaderMap, StatusCode, Uri};
use jsonwebtoken::{Algorithm, EncodingKey};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

/// The signing secret of test clusters.
pub const SECRET: &str = "whsec_Y2hhdGNlbGxzLXRlc3Qtc2lnbmluZy1rZXk=";

/// A failover and a few retries.
const RECEIVED_WITHIN: Duration = Duration::from_secs(30);

type Script = Arc<dyn Fn(&ReceivedRequest) -> Reply + Send + Sync>;

/// Records every request. It answers 200 with `{"action":"allow"}` until it gets a script, and serves until the test ends.
#[derive(Clone)]
pub struct Receiver {
    /// Without a path. Every path is served.
    pub url: String,
    log: Arc<Mutex<Log>>,
}

struct Log {
    script: Script,
    received: Vec<ReceivedRequest>,
}

#[derive(Debug, Clone)]
pub struct ReceivedRequest {
    pub path: String,
    pub headers: HeaderMap,
    pub text: String,
    /// `null` if the text is not JSON.
    pub json: Value,
    pub at: Instant,
    /// The status that the script chose. It is 0 while the script runs.
    pub status: u16,
}

#[derive(Debug, Clone)]
pub struct Reply {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: String,
    pub delay: Duration,
}

impl Receiver {
    pub async fn start() -> anyhow::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let script = Arc::new(|_: &ReceivedRequest| Reply::json(&serde_json::json!({"action": "allow"})));
        let log = Arc::new(Mutex::new(Log { script, received: Vec::new() }));
        let receiver = Self { url: format!("http://{}", listener.local_addr()?), log };
        let router = Router::new().fallback(receive).with_state(receiver.clone());
        tokio::spawn(async move {
            if let Err(error) = axum::serve(listener, router).await {
                eprintln!("the receiver failed: {error}");
            }
        });
        Ok(receiver)
    }

    /// Decides the response to all later requests.
    pub fn script(&self, script: impl Fn(&ReceivedRequest) -> Reply + Send + Sync + 'static) {
        self.log().script = Arc::new(script);
    }

    /// All requests so far, in order of arrival.
    pub fn received(&self) -> Vec<ReceivedRequest> {
        self.log().received.clone()
    }

    /// The events of all webhook requests that got a 2xx, in order of arrival and with repeats.
    pub fn events(&self) -> Vec<Value> {
        let accepted = self.received().into_iter().filter(|request| (200..300).contains(&request.status));
        accepted.filter_map(|request| request.json.as_array().cloned()).flatten().collect()
    }

    /// Waits until `find` returns something.
    pub async fn wait<T>(&self, what: &str, mut find: impl FnMut(&Self) -> Option<T>) -> anyhow::Result<T> {
        let bodies = || self.received().into_iter().map(|request| request.text).collect::<Vec<_>>().join("\n");
        await_condition(what, RECEIVED_WITHIN, async || find(self).ok_or_else(bodies)).await
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().expect("no panic happens under this lock")
    }
}

async fn receive(State(receiver): State<Receiver>, uri: Uri, headers: HeaderMap, text: String) -> Response {
    let json = serde_json::from_str(&text).unwrap_or_default();
    let request = ReceivedRequest { path: uri.path().to_owned(), headers, text, json, at: Instant::now(), status: 0 };
    let script = receiver.log().script.clone();
    let Reply { status, headers, body, delay } = script(&request);
    receiver.log().received.push(ReceivedRequest { status, ..request });
    if !delay.is_zero() {
        sleep(delay).await;
    }
    let status = StatusCode::from_u16(status).expect("scripts use valid statuses");
    (status, axum::response::AppendHeaders(headers), body).into_response()
}

impl ReceivedRequest {
    /// Empty if the header is missing.
    pub fn header(&self, name: &str) -> &str {
        self.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }

    /// Checks the Standard Webhooks signature against a `whsec_` secret.
    pub fn verify(&self, secret: &str) -> anyhow::Result<()> {
        let key = STANDARD.decode(secret.strip_prefix("whsec_").context("a secret begins with whsec_")?)?;
        let signed = format!("{}.{}.{}", self.header("webhook-id"), self.header("webhook-timestamp"), self.text);
        let mac = jsonwebtoken::crypto::sign(signed.as_bytes(), &EncodingKey::from_secret(&key)?, Algorithm::HS256)?;
        let expected = format!("v1,{}", STANDARD.encode(URL_SAFE_NO_PAD.decode(mac)?));
        let signatures = self.header("webhook-signature");
        anyhow::ensure!(
            signatures.split(' ').any(|signature| signature == expected),
            "{expected} is not in {signatures:?}"
        );
        Ok(())
    }
}

impl Reply {
    pub fn status(status: u16) -> Self {
        Self { status, headers: Vec::new(), body: String::new(), delay: Duration::ZERO }
    }

    /// 200 with this body.
    pub fn json(body: &Value) -> Self {
        Self { body: body.to_string(), ..Self::status(200) }
    }

    pub fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }

    pub fn after(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }
}
