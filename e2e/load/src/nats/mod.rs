//! The workloads of `load chat` and `load group` on NATS JetStream, over WebSocket, for comparison.
//!
//! A sender publishes to a subject of one replicated stream with a `Nats-Msg-Id`, and JetStream acknowledges the message once
//! it is stored. Recipients use plain subscriptions to that subject. That is the cheapest delivery that NATS has: it does not
//! wait for storage, and there are no consumers, cursors or receipts. In a durable chat, each recipient has a replicated consumer
//! instead, as it has a mailbox in Chatcells.

pub mod chat;
pub mod group;

mod client;
mod protocol;
mod stream;

use std::time::Duration;

/// The time limit for a connection, a response, and the last deliveries.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// The interval between two checks of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The most concurrent handshakes.
const HANDSHAKES_MAX: usize = 64;
