//! The JetStream stream of a run: creating it, publishing to it, and checking what it acknowledges and stores.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::client::Client;
use super::protocol::{self, Message};
use super::{POLL_INTERVAL, WAIT_MAX};
use crate::check::{Kind, Violations};
use crate::dataset::{Dataset, Side};

/// JetStream drops requests while it has no leader.
const REQUEST_WAIT_MAX: Duration = Duration::from_secs(1);

/// A stream in files, with a replica on every server.
#[derive(Debug)]
pub(super) struct Stream {
    pub(super) name: String,
    server: SocketAddr,
}

impl Stream {
    /// Retries while the servers start and elect their leaders.
    pub(super) async fn create(servers: &[SocketAddr], run: &str) -> anyhow::Result<Self> {
        let server = *servers.first().context("no NATS server is given")?;
        let stream = Self { name: run.replace('.', "_"), server };
        let subjects = [format!("{}.*", stream.name)];
        let config = json!({
            "name": stream.name,
            "subjects": subjects,
            "storage": "file",
            "num_replicas": servers.len(),
            // The default is 1,000.
            "max_consumers": 100_000,
        });
        stream.request("STREAM.CREATE", &stream.name, &config.to_string()).await?;
        Ok(stream)
    }

    pub(super) fn subject(&self, conversation: u32) -> String {
        format!("{}.{conversation}", self.name)
    }

    /// Where the conversation's durable consumer delivers.
    pub(super) fn delivery_subject(&self, conversation: u32) -> String {
        format!("deliver.{}", self.subject(conversation))
    }

    /// Creates a consumer with as many replicas as the stream, which stores each acknowledgement.
    pub(super) async fn create_consumer(&self, conversation: u32) -> anyhow::Result<()> {
        let name = format!("c{conversation}");
        let config = json!({
            "durable_name": name,
            "filter_subject": self.subject(conversation),
            "deliver_subject": self.delivery_subject(conversation),
            "ack_policy": "explicit",
            // A redelivery would count as a duplicate.
            "ack_wait": Duration::from_secs(600).as_nanos(),
        });
        let request = json!({"stream_name": self.name, "config": config}).to_string();
        self.request("CONSUMER.CREATE", &format!("{}.{name}", self.name), &request).await.map(drop)
    }

    /// The stream must hold exactly the acknowledged messages.
    pub(super) async fn check_count(&self, acked: u64, violations: &mut Violations) -> anyhow::Result<()> {
        let info = self.request("STREAM.INFO", &self.name, "").await?;
        let stored = info["state"]["messages"].as_u64().with_context(|| format!("no message count in {info}"))?;
        if stored != acked {
            let kind = if stored < acked { Kind::Lost } else { Kind::Duplicated };
            violations.push(kind, &self.name, format_args!("{stored} messages are stored, and {acked} were acked"));
        }
        Ok(())
    }

    async fn request(&self, verb: &str, object: &str, payload: &str) -> anyhow::Result<Value> {
        let (subject, deadline) = (format!("$JS.API.{verb}.{object}"), Instant::now() + WAIT_MAX);
        loop {
            match self.request_once(&subject, payload).await {
                Ok(answer) => return Ok(answer),
                Err(error) if Instant::now() > deadline => return Err(error.context(format!("{subject} failed"))),
                Err(_) => sleep(POLL_INTERVAL * 5).await,
            }
        }
    }

    async fn request_once(&self, subject: &str, payload: &str) -> anyhow::Result<Value> {
        let inbox = format!("answer.{subject}");
        let mut client = Client::subscribe(self.server, &inbox).await?;
        protocol::publish(subject, &inbox, payload, &mut client.out);
        let answer = timeout(REQUEST_WAIT_MAX, client.next_payload()).await.context("JetStream did not answer")??;
        ensure!(!answer.is_empty(), "JetStream is not running");
        let answer: Value = serde_json::from_slice(&answer).context("JetStream's answer is not JSON")?;
        if let Some(error) = answer.get("error") {
            bail!("JetStream answered {error}");
        }
        Ok(answer)
    }
}

/// The sender of one conversation.
#[derive(Debug)]
pub(super) struct Publisher {
    pub(super) client: Client,
    pub(super) sent: u32,
    pub(super) acked: u32,
    conversation: u32,
    subject: String,
    inbox: String,
    last_sequence: u64,
    scratch: Vec<u8>,
}

/// JetStream's acknowledgement. A refusal has no sequence number.
#[derive(Deserialize)]
struct Ack {
    seq: u64,
    #[serde(default)]
    duplicate: bool,
}

impl Publisher {
    pub(super) async fn connect(server: SocketAddr, stream: &Stream, conversation: u32) -> anyhow::Result<Self> {
        let subject = stream.subject(conversation);
        let inbox = format!("ack.{subject}.");
        let client = Client::subscribe(server, &format!("{inbox}*")).await?;
        Ok(Self { client, sent: 0, acked: 0, conversation, subject, inbox, last_sequence: 0, scratch: Vec::new() })
    }

    /// Queues the next message, with the id and the body that a chat run would send.
    pub(super) fn publish(&mut self, dataset: &Dataset, body_len: usize) {
        self.scratch.clear();
        dataset.write_mid(self.conversation, Side::A, self.sent, &mut self.scratch);
        let id_len = self.scratch.len();
        dataset.write_body(self.conversation, Side::A, self.sent, body_len, &mut self.scratch);
        let (id, body) = self.scratch.split_at(id_len);
        let reply_to = format_args!("{}{}", self.inbox, self.sent);
        protocol::publish_once(&self.subject, reply_to, id, body, &mut self.client.out);
        self.sent += 1;
    }

    /// Sends what is queued and reads one frame. Acks must come in the order of the messages, with rising sequence numbers.
    pub(super) async fn exchange(&mut self) -> anyhow::Result<()> {
        let Self { client, acked, inbox, last_sequence, .. } = self;
        let mut unexpected = None;
        let on_ack = |Message { subject, payload, .. }: Message<'_>| {
            let number = subject.strip_prefix(inbox.as_str()).and_then(|number| number.parse().ok());
            match serde_json::from_slice(payload) {
                Ok(Ack { seq, duplicate: false }) if seq > *last_sequence && number == Some(*acked) => {
                    *last_sequence = seq;
                    *acked += 1;
                }
                _ => drop(unexpected.get_or_insert(format!("{subject}: {}", String::from_utf8_lossy(payload)))),
            }
        };
        client.exchange(on_ack).await?;
        unexpected.map_or(Ok(()), |answer| bail!("JetStream did not acknowledge message {acked}, but sent {answer}"))
    }
}

/// What a recipient has received of one conversation.
#[derive(Debug)]
pub(super) struct Received {
    pub(super) count: u32,
    conversation: u32,
    body_len: usize,
    scratch: Vec<u8>,
}

impl Received {
    pub(super) fn new(conversation: u32, body_len: usize) -> Self {
        Self { count: 0, conversation, body_len, scratch: Vec::new() }
    }

    /// The body must be the next one of the conversation, byte for byte.
    pub(super) fn check(&mut self, dataset: &Dataset, body: &[u8], violations: &mut Violations) {
        self.scratch.clear();
        dataset.write_body(self.conversation, Side::A, self.count, self.body_len, &mut self.scratch);
        if body != self.scratch {
            let number = Dataset::number(body);
            let kind =
                if number.is_some_and(|number| number != self.count) { Kind::Reordered } else { Kind::WrongContent };
            let place = format_args!("conversation {}", self.conversation);
            violations.push(kind, &place, format_args!("message {number:?} where {} was due", self.count));
        }
        self.count += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skipped_message_and_a_changed_byte_are_violations() {
        let dataset = Dataset::new("r");
        let body = |number| {
            let mut body = Vec::new();
            dataset.write_body(3, Side::A, number, 150, &mut body);
            body
        };
        let (mut received, mut violations) = (Received::new(3, 150), Violations::default());
        received.check(&dataset, &body(0), &mut violations);
        assert!(violations.is_empty());

        let mut changed = body(1);
        changed[100] ^= 1;
        received.check(&dataset, &changed, &mut violations);
        received.check(&dataset, &body(3), &mut violations);
        assert_eq!((violations.count(Kind::WrongContent), violations.count(Kind::Reordered)), (1, 1));
    }
}
