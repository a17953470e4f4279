//! Operations on subscriptions and events.

use cell_types::backend::SubscriptionName;
use cell_types::{ConversationId, Eseq};
use serde::{Deserialize, Serialize};

/// The comment on each variant names its response type in [`crate::model`], unless the response is `{}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventsOp {
    /// `Subscriptions`.
    List,
    /// `Pulled`.
    Pull { name: SubscriptionName, limit: u32, wait_ms: u32, lease_ms: u32 },
    /// The token is the caller's text, not yet checked.
    Ack { name: SubscriptionName, ack: String },
    /// `EventPage`.
    Replay { conversation: ConversationId, since: Eseq, limit: u32 },
    /// Between replicas only.
    Cell(CellEventsOp),
}

/// One cell's part of an [`EventsOp`]. The cell's leader executes it, unless stated otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CellEventsOp {
    /// Any replica answers with the subscriptions that it is configured with.
    Configuration,
    /// `Subscriptions`, with those that the cell records.
    Status,
    /// Whether a `Lease` may find events.
    Peek { name: SubscriptionName },
    /// `Pulled`.
    Lease { name: SubscriptionName, limit: u32, lease_ms: u32 },
    /// Routed by the token's first conversation. Answers with a token for those that the cell does not serve.
    Acknowledge { name: SubscriptionName, ack: String },
}
