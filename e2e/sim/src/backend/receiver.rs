//! How the backend receives events and answers the hook. Each of its endpoints is slow or fails at times.

use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use cell_api::model;
use cell_api::op::{EventsOp, Request};
use cell_server::common::application::{Endpoint, PostRequest, PostResponse};
use cell_types::{ConversationId, Eseq, MessageId};
use futures_util::future::BoxFuture;
use rand::RngExt;
use serde::Deserialize;
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_64;

use super::{Backend, POSTED, PULLED, RETRY_PAUSE, guarantees, name};
use crate::trace;

/// The webhook's receiver is down in every third period of this length.
const OUTAGE: Duration = Duration::from_secs(4);

/// The parts of a CloudEvent that stay the same in every delivery.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Accepted {
    pub(super) id: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) data: Data,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Data {
    pub(super) conv: ConversationId,
    pub(super) eseq: Eseq,
    pub(super) msg: Option<Message>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Message {
    pub(super) mid: Option<MessageId>,
}

pub(super) struct Webhook(pub(super) Weak<Backend>);

impl Endpoint for Webhook {
    fn post(&self, post: PostRequest) -> BoxFuture<'_, Result<PostResponse, String>> {
        Box::pin(async move {
            let backend = self.0.upgrade().ok_or("the run has ended")?;
            backend.network_delay().await;
            let is_down = (trace::now().as_secs() / OUTAGE.as_secs()) % 3 == 1;
            if (is_down && !backend.lock().is_healthy) || backend.fails(0.1) {
                return Ok(posted(500, ""));
            }
            backend.accept(POSTED, &post.body);
            backend.network_delay().await;
            if backend.fails(0.1) { Err("the response was lost".into()) } else { Ok(posted(204, "")) }
        })
    }
}

pub(super) struct HookEndpoint(pub(super) Weak<Backend>);

#[derive(Deserialize)]
struct HookCall {
    #[serde(rename = "type")]
    kind: String,
    mid: MessageId,
}

impl Endpoint for HookEndpoint {
    fn post(&self, post: PostRequest) -> BoxFuture<'_, Result<PostResponse, String>> {
        Box::pin(async move {
            let backend = self.0.upgrade().ok_or("the run has ended")?;
            let call: HookCall = serde_json::from_slice(&post.body).expect("a call of the hook has a type and a mid");
            backend.network_delay().await;
            if backend.fails(0.01) {
                sleep(post.timeout).await;
                return Err("no response in time".into());
            }
            let rejects = call.kind == "send" && is_rejected(call.mid);
            Ok(posted(200, if rejects { r#"{"action":"reject","reason":"no"}"# } else { r#"{"action":"allow"}"# }))
        })
    }
}

/// The hook's verdict on a client's message, which is the same for every repeat.
pub(crate) fn is_rejected(mid: MessageId) -> bool {
    xxh3_64(&mid.as_u128().to_be_bytes()).is_multiple_of(16)
}

impl Backend {
    /// Pulls until the run ends. Some pulls are dropped, as by a consumer that crashes.
    pub(super) async fn pull(self: Arc<Self>) {
        loop {
            let limit = self.lock().random.random_range(1..=100);
            let pull = EventsOp::Pull { name: name(PULLED), limit, wait_ms: 2_000, lease_ms: 1_000 };
            let pulled = match self.call(Request::Events(pull)).await.and_then(|json| json.parse::<model::Pulled>()) {
                Ok(pulled) => pulled,
                Err(failure) => return self.checks.report(guarantees::EVENTS, format!("a pull failed: {failure:?}")),
            };
            let Some(ack) = pulled.ack.filter(|_| !self.fails(0.1)) else {
                sleep(RETRY_PAUSE).await;
                continue;
            };
            self.accept(PULLED, &serde_json::to_vec(&pulled.events).expect("events are JSON"));
            if let Err(failure) = self.call(Request::Events(EventsOp::Ack { name: name(PULLED), ack })).await {
                return self.checks.report(guarantees::EVENTS, format!("an ack failed: {failure:?}"));
            }
        }
    }

    fn accept(&self, subscription: &'static str, batch: &[u8]) {
        match serde_json::from_slice::<Vec<Accepted>>(batch) {
            Ok(events) => self.lock().accepted.entry(subscription).or_default().extend(events),
            Err(error) => self.checks.report(guarantees::EVENTS, format!("{subscription} got a bad batch: {error}")),
        }
    }

    async fn network_delay(&self) {
        let delay_ms = self.lock().random.random_range(0..20);
        sleep(Duration::from_millis(delay_ms)).await;
    }

    fn fails(&self, chance: f64) -> bool {
        let mut inner = self.lock();
        !inner.is_healthy && inner.random.random_bool(chance)
    }
}

fn posted(status: u16, body: &'static str) -> PostResponse {
    PostResponse { status, retry_after: None, body: Bytes::from_static(body.as_bytes()) }
}
