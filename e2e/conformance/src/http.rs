//! The protocol without a WebSocket: polls, or a stream of events, and commands by POST.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, bail};
use http_body_util::{BodyExt, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use serde_json::{Value, json};
use tokio::time::timeout;

type Body = Full<bytes::Bytes>;
type Response = http::Response<hyper::body::Incoming>;

/// An HTTP client without a connection of its own. Each request identifies it to the gateway.
#[derive(Debug)]
pub(crate) struct Http {
    client: Client<HttpConnector, Body>,
    address: SocketAddr,
    /// The device, token and cursor from `hello`.
    hello: Value,
    events: EventSource,
}

/// How the client receives events.
#[derive(Debug)]
enum EventSource {
    /// Poll responses. Each poll continues from the cursor of the previous one.
    Polls,
    Stream(Option<Stream>),
}

#[derive(Debug)]
struct Stream {
    response: Response,
    received: Vec<u8>,
}

/// The outcome of waiting for frames.
pub(crate) enum ReadOutcome {
    Lines(Vec<String>),
    TimedOut,
    /// The server closed the stream with this code.
    Closed(u16),
}

impl Http {
    pub(crate) fn new(address: SocketAddr, is_stream: bool) -> Self {
        let events = if is_stream { EventSource::Stream(None) } else { EventSource::Polls };
        Self { client: Client::builder(TokioExecutor::new()).build_http(), address, hello: Value::Null, events }
    }

    /// Sends these frames, one per line, and returns the immediate responses.
    pub(crate) async fn send(&mut self, text: &str) -> anyhow::Result<Vec<String>> {
        let frame: Value = serde_json::from_str(text).unwrap_or_default();
        if frame["t"] == "hello" {
            self.hello = json!({"dev": frame["dev"], "tok": frame["tok"], "resume": frame["resume"]});
            if let EventSource::Stream(stream) = &mut self.events {
                let response = Self::listen(&self.client, self.address, &self.hello).await?;
                *stream = Some(Stream { response, received: Vec::new() });
            }
            return Ok(Vec::new());
        }
        // Commands are sent verbatim, because tests compare bodies byte for byte.
        let commands = text.lines().collect::<Vec<_>>().join(",");
        match self.events {
            EventSource::Polls => self.poll(&commands, Duration::ZERO).await,
            EventSource::Stream(_) => {
                let path = format!("/v1/cmd?dev={}", text_of(&self.hello["dev"]));
                self.post(&path, format!("{{\"cmds\":[{commands}]}}")).await
            }
        }
    }

    /// Waits up to `limit` for new frames.
    pub(crate) async fn next(&mut self, limit: Duration) -> anyhow::Result<ReadOutcome> {
        let EventSource::Stream(stream) = &mut self.events else {
            let lines = self.poll("", limit).await?;
            return Ok(if lines.is_empty() { ReadOutcome::TimedOut } else { ReadOutcome::Lines(lines) });
        };
        let Stream { response, received } = stream.as_mut().context("nothing was said yet")?;
        loop {
            if let Some(end) = received.windows(2).position(|bytes| bytes == b"\n\n") {
                let event: Vec<u8> = received.drain(..end + 2).collect();
                return read_event(&String::from_utf8(event)?);
            }
            let Ok(part) = timeout(limit, response.frame()).await else { return Ok(ReadOutcome::TimedOut) };
            let part = part.context("the stream has ended")??;
            received.extend_from_slice(part.data_ref().context("events come as data")?);
        }
    }

    async fn listen(client: &Client<HttpConnector, Body>, to: SocketAddr, hello: &Value) -> anyhow::Result<Response> {
        let mut request = http::Request::get(format!("http://{to}/v1/sse?dev={}", text_of(&hello["dev"])))
            .header("Authorization", format!("Bearer {}", text_of(&hello["tok"])));
        if hello["resume"].is_object() {
            let cursor = format!("{}:{}", text_of(&hello["resume"]["ep"]), hello["resume"]["useq"]);
            request = request.header("Last-Event-ID", cursor);
        }
        let response = client.request(request.body(Body::default())?).await?;
        let kind = response.headers().get("Content-Type").context("a stream says what it is")?;
        anyhow::ensure!(response.status() == 200 && kind == "text/event-stream", "no stream: {response:?}");
        Ok(response)
    }

    /// Polls from the cursor at which the last response ended.
    async fn poll(&mut self, commands: &str, wait: Duration) -> anyhow::Result<Vec<String>> {
        let Value::Object(mut poll) = self.hello.clone() else { bail!("nothing was said yet") };
        poll.retain(|_, value| !value.is_null());
        poll.insert("wait_ms".to_owned(), u64::try_from(wait.as_millis())?.into());
        let poll = Value::Object(poll).to_string();
        let frames = self.post("/v1/poll", format!("{},\"cmds\":[{commands}]}}", &poll[..poll.len() - 1])).await?;
        let is_first = frames.iter().any(|frame| frame.contains("\"t\":\"welcome\""));
        for frame in &frames {
            let frame: Value = serde_json::from_str(frame)?;
            match text_of(&frame["t"]) {
                "welcome" => self.hello["resume"] = json!({"ep": frame["ep"], "useq": 0}),
                "snap" => self.hello["resume"]["useq"] = frame["at"].clone(),
                "ev" | "live" => self.hello["resume"]["useq"] = frame["u"].clone(),
                _ => {}
            }
        }
        // After the first response, `live` only means that there are no more events.
        Ok(frames.into_iter().filter(|frame| is_first || !frame.contains("\"t\":\"live\"")).collect())
    }

    async fn post(&self, path: &str, body: String) -> anyhow::Result<Vec<String>> {
        let request = http::Request::post(format!("http://{}{path}", self.address))
            .header("Authorization", format!("Bearer {}", text_of(&self.hello["tok"])))
            .body(Body::from(body))?;
        let response = self.client.request(request).await?;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        anyhow::ensure!(status == 200, "{status}: {}", String::from_utf8_lossy(&body));
        let decoded: Frames = serde_json::from_slice(&body)?;
        Ok(decoded.frames.iter().map(|frame| frame.get().to_owned()).collect())
    }
}

/// Keeps frames as raw JSON, so that bodies are unchanged.
#[derive(serde::Deserialize)]
struct Frames {
    frames: Vec<Box<serde_json::value::RawValue>>,
}

fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn read_event(event: &str) -> anyhow::Result<ReadOutcome> {
    let data = event.lines().find_map(|line| line.strip_prefix("data: ")).context("an event has data")?;
    if event.lines().any(|line| line == "event: close") {
        let close: Value = serde_json::from_str(data)?;
        return Ok(ReadOutcome::Closed(u16::try_from(close["code"].as_u64().context("a code")?)?));
    }
    Ok(ReadOutcome::Lines(vec![data.to_owned()]))
}
