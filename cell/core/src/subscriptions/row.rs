//! A subscription's position in a conversation. The row exists only while the subscription is behind.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Eseq, Timestamp};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};
use crate::subscriptions::actions::SubscriptionKey;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pending {
    /// The subscription needs the events after this one.
    pub(crate) acknowledged: Eseq,
    /// None of those events is older than this.
    pub(crate) since: Timestamp,
}
postcard_row!(Pending, "pending");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct PendingKey {
    pub(crate) conversation: ConversationId,
    pub(crate) subscription: SubscriptionKey,
}

impl RowKey for PendingKey {
    const KIND: u8 = 34;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.subscription.0.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let subscription = SubscriptionKey(u64::from_be_bytes(numbers.try_into().ok()?));
        Some(Self { conversation: entity.as_conversation()?, subscription })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, number| Self { conversation, subscription: SubscriptionKey(number) };
        entity.as_conversation().map(|conversation| (key(conversation, 0), key(conversation, u64::MAX)))
    }
}
