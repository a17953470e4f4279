//! Commands that change a cell's subscriptions and their positions in conversations.

use cell_types::backend::{EventType, SubscriptionName};
use cell_types::{ConversationId, Eseq, Timestamp};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Proposed by the leader. Variants are only appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SubscriptionCommand {
    /// Replaces the subscriptions for which this cell records events.
    Set(Vec<Subscribed>),
    /// The reply [`crate::Reply::Acknowledged`] lists the positions whose conversations this cell does not serve.
    Acknowledge(SubscriptionKey, Vec<EventPosition>),
    /// Drops the backlog of these conversations, unless the subscription is in the cell's list.
    Discard(SubscriptionKey, Vec<ConversationId>),
}

/// An entry of a cell's list of subscriptions. Part of the storage format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscribed {
    pub name: SubscriptionName,
    pub types: EventTypes,
}

/// Stands for a subscription in keys, which have a fixed width: the `xxh3_64` of its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SubscriptionKey(pub(crate) u64);

/// A set of event types, with one bit for each in the order of their declaration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventTypes(u32);

/// Covers all events of a conversation up to `eseq`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventPosition {
    pub conversation: ConversationId,
    pub eseq: Eseq,
    /// The incarnation of the event at `eseq`. If a restore has given that number to another event, the position covers
    /// nothing.
    pub incarnation: u32,
    /// No later event is older than this.
    pub at: Timestamp,
}

impl SubscriptionCommand {
    /// How many subscriptions or conversations it lists.
    pub(crate) fn items(&self) -> usize {
        match self {
            Self::Set(subscriptions) => subscriptions.len(),
            Self::Acknowledge(_, positions) => positions.len(),
            Self::Discard(_, conversations) => conversations.len(),
        }
    }
}

impl SubscriptionKey {
    pub fn of(name: &SubscriptionName) -> Self {
        Self(xxh3_64(name.as_str().as_bytes()))
    }
}

impl EventTypes {
    /// Includes the types of later releases.
    pub const ALL: Self = Self(u32::MAX);

    pub fn of(types: &[EventType]) -> Self {
        Self(types.iter().fold(0, |bits, of| bits | 1 << *of as u32))
    }

    pub const fn contains(self, of: EventType) -> bool {
        self.0 & 1 << of as u32 != 0
    }

    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}
