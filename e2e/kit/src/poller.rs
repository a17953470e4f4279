//! A client that uses long polling and plain JSON, so that a test can compare the frames of different releases.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, ensure};
use e2e_load::net::Target;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// A poll does not wait for events, but a command may wait for an election.
const RESPONSE_LIMIT: Duration = Duration::from_secs(20);

/// One device of a user. It keeps no connection between requests.
#[derive(Debug)]
pub struct Poller {
    gateway: SocketAddr,
    token: String,
}

#[derive(Deserialize)]
struct Response {
    frames: Vec<Value>,
}

impl Poller {
    /// Uses the target's first gateway.
    pub fn new(target: &Target, user: &str) -> anyhow::Result<Self> {
        let gateway = target.urls.first().context("the target has no gateway")?.address;
        Ok(Self { gateway, token: target.token(user) })
    }

    /// With a token that was signed elsewhere.
    pub fn with_token(self, token: String) -> Self {
        Self { token, ..self }
    }

    /// The same device and token at another target's first gateway.
    pub fn through(self, target: &Target) -> anyhow::Result<Self> {
        Ok(Self { gateway: target.urls.first().context("the target has no gateway")?.address, ..self })
    }

    /// Returns the `welcome` of a new session.
    pub async fn welcome(&self) -> anyhow::Result<Value> {
        let frames = self.poll(json!({})).await?;
        let welcome = frames.iter().find(|frame| frame["t"] == "welcome");
        welcome.cloned().with_context(|| format!("the response has no welcome: {frames:?}"))
    }

    /// Sends a command and returns its response, which may be an `err`.
    pub async fn request(&self, mut command: Value) -> anyhow::Result<Value> {
        command["id"] = 1.into();
        let frames = self.poll(json!({"cmds": [command]})).await?;
        frames.into_iter().find(|frame| frame["id"] == 1).with_context(|| format!("no response to {command}"))
    }

    /// Sends a command that must be answered with `ok`.
    pub async fn execute(&self, command: Value) -> anyhow::Result<Value> {
        let response = self.request(command.clone()).await?;
        ensure!(response["t"] == "ok", "{command} was answered with {response}");
        Ok(response)
    }

    /// Sends one poll with these additional fields, and returns its frames.
    pub async fn poll(&self, mut fields: Value) -> anyhow::Result<Vec<Value>> {
        fields["tok"] = self.token.as_str().into();
        fields["dev"] = "phone".into();
        fields["wait_ms"] = 0.into();
        let response =
            timeout(RESPONSE_LIMIT, self.post(&fields.to_string())).await.context("the poll timed out")??;
        let (head, body) = response.split_once("\r\n\r\n").context("the response is not HTTP")?;
        ensure!(head.starts_with("HTTP/1.1 200 "), "the poll failed: {response}");
        Ok(serde_json::from_str::<Response>(body).with_context(|| format!("failed to parse {body}"))?.frames)
    }

    async fn post(&self, body: &str) -> anyhow::Result<String> {
        let gateway = self.gateway;
        let mut stream =
            TcpStream::connect(gateway).await.with_context(|| format!("failed to connect to {gateway}"))?;
        let headers = format!("Host: {gateway}\r\nConnection: close\r\nContent-Length: {}", body.len());
        stream.write_all(format!("POST /v1/poll HTTP/1.1\r\n{headers}\r\n\r\n{body}").as_bytes()).await?;
        let mut response = String::new();
        stream.read_to_string(&mut response).await?;
        Ok(response)
    }
}
