//! A client after `welcome`: matches responses to commands, and buffers the events that arrive meanwhile.

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use anyhow::Context;
use serde_json::{Value, json};
use tokio::time::sleep;
use uuid::Uuid;

use crate::Client;

/// The number of commands in flight during a bulk send.
const BATCH: usize = 50;

/// A connection that has received `welcome`.
#[derive(Debug)]
pub struct Session {
    client: Client,
    pub welcome: Value,
    /// The frames between `welcome` and `live`.
    pub initial_frames: Vec<Value>,
    /// The `useq` in the `live` frame.
    pub live: u64,
    /// Events that arrived while the session waited for a response.
    pub buffered: Vec<Value>,
    /// The delay before each command of [`Self::request`].
    pub(crate) pause: Duration,
    commands: u32,
}

impl Deref for Session {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl DerefMut for Session {
    fn deref_mut(&mut self) -> &mut Client {
        &mut self.client
    }
}

/// A fresh message id.
pub fn mid() -> String {
    Uuid::new_v4().to_string()
}

/// A message to a user, without the command's id.
pub fn to_user(user: &str, mid: &str, body: impl Into<Value>) -> Value {
    json!({"t": "send", "to": {"user": user}, "mid": mid, "body": body.into()})
}

/// A message to a conversation, without the command's id.
pub fn to_conversation(conversation: &str, mid: &str, body: impl Into<Value>) -> Value {
    json!({"t": "send", "to": {"conv": conversation}, "mid": mid, "body": body.into()})
}

/// Whether this is an event.
pub fn is_event(frame: &Value) -> bool {
    frame["t"] == "ev"
}

/// The `useq` of each event.
pub fn useqs(events: &[Value]) -> Vec<u64> {
    events.iter().filter_map(|event| event["u"].as_u64()).collect()
}

impl Session {
    /// Sends `hello` and waits for `live`.
    pub async fn open(client: Client, token: &str, device: &str, cursor: Option<Value>) -> anyhow::Result<Self> {
        let mut session = Self::handshake(client, token, device, cursor).await?;
        loop {
            let frame = session.client.expect().await?;
            if frame["t"] == "live" {
                session.live = frame["u"].as_u64().context("`live` has a number")?;
                return Ok(session);
            }
            session.initial_frames.push(frame);
        }
    }

    /// Sends `hello` and waits only for `welcome`.
    pub async fn handshake(
        mut client: Client,
        token: &str,
        device: &str,
        cursor: Option<Value>,
    ) -> anyhow::Result<Self> {
        let mut hello = json!({"t": "hello", "v": 1, "dev": device, "tok": token});
        if let Some(cursor) = cursor {
            hello["resume"] = cursor;
        }
        client.send(&hello).await?;
        let welcome = client.expect().await?;
        anyhow::ensure!(welcome["t"] == "welcome", "instead of a welcome: {welcome}");
        Ok(Self {
            client,
            welcome,
            initial_frames: Vec::new(),
            live: 0,
            buffered: Vec::new(),
            pause: Duration::ZERO,
            commands: 0,
        })
    }

    pub fn ep(&self) -> String {
        self.welcome["ep"].as_str().unwrap_or_default().to_owned()
    }

    /// The snapshot that the session began with; `null` if it was resumed.
    pub fn snapshot(&self) -> Value {
        self.initial_frames.iter().find(|frame| frame["t"] == "snap").cloned().unwrap_or_default()
    }

    /// Sends a command with a new ID and waits for its response.
    pub async fn request(&mut self, mut command: Value) -> anyhow::Result<Value> {
        sleep(self.pause).await;
        self.commands += 1;
        let id = self.commands;
        command["id"] = id.into();
        self.client.send(&command).await?;
        self.wait_response(id).await
    }

    /// Waits for the response to the command with this ID.
    pub async fn wait_response(&mut self, id: u32) -> anyhow::Result<Value> {
        loop {
            let frame = self.client.expect().await?;
            if frame["id"] == id {
                return Ok(frame);
            }
            if is_event(&frame) {
                self.buffered.push(frame);
            }
        }
    }

    /// Sends one message, which must be accepted.
    pub async fn send_to(&mut self, user: &str, body: impl Into<Value>) -> anyhow::Result<Value> {
        let response = self.request(to_user(user, &mid(), body)).await?;
        anyhow::ensure!(response["t"] == "ok", "a send was answered {response}");
        Ok(response)
    }

    /// Sends `count` messages in batches and acks the resulting events. Returns the conversation's ID.
    pub async fn send_many(&mut self, user: &str, count: usize, body: &Value) -> anyhow::Result<String> {
        let batch = if body.to_string().len() > 1_000 { 1 } else { BATCH };
        let mut conversation = String::new();
        for from in (0..count).step_by(batch) {
            let first = self.commands + 1;
            let batch_len = batch.min(count - from);
            let commands: Vec<Value> = (first..).take(batch_len).map(|id| self.numbered(id, user, body)).collect();
            self.commands += u32::try_from(batch_len)?;
            self.client.send_all(&commands).await?;
            let mut unanswered = batch_len;
            while unanswered > 0 {
                let frame = self.client.expect().await?;
                if is_event(&frame) {
                    self.client.send(&json!({"t": "ack", "u": frame["u"]})).await?;
                } else {
                    anyhow::ensure!(frame["t"] == "ok", "a send was answered {frame}");
                    conversation = frame["conv"].as_str().unwrap_or_default().to_owned();
                    unanswered -= 1;
                }
            }
        }
        Ok(conversation)
    }

    fn numbered(&self, id: u32, user: &str, body: &Value) -> Value {
        let mut command = to_user(user, &mid(), body.clone());
        command["id"] = id.into();
        command
    }

    pub async fn ack(&mut self, upto: u64) -> anyhow::Result<()> {
        self.client.send(&json!({"t": "ack", "u": upto})).await
    }

    /// The next event. Other frames are dropped.
    pub async fn event(&mut self) -> anyhow::Result<Value> {
        if !self.buffered.is_empty() {
            return Ok(self.buffered.remove(0));
        }
        self.client.expect_that(is_event).await
    }

    /// The next event of this kind; events before it are dropped.
    pub async fn event_of(&mut self, kind: &str) -> anyhow::Result<Value> {
        loop {
            let event = self.event().await?;
            if event["k"] == kind {
                return Ok(event);
            }
        }
    }

    /// Waits until a matching event is in [`Self::buffered`]. Silence does not prove that no event is in transit from
    /// another cell.
    pub async fn wait_event(&mut self, wanted: impl Fn(&Value) -> bool) -> anyhow::Result<()> {
        while !self.buffered.iter().any(&wanted) {
            let event = self.client.expect_that(is_event).await?;
            self.buffered.push(event);
        }
        Ok(())
    }

    /// All events up to the next silence.
    pub async fn events(&mut self) -> anyhow::Result<Vec<Value>> {
        let mut events = std::mem::take(&mut self.buffered);
        events.extend(self.client.drain().await?.into_iter().filter(is_event));
        Ok(events)
    }
}
