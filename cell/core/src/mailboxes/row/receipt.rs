//! A read or delivery receipt that waits for delivery to a user in another cell.

use cell_store::key::take;
use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Cseq, PlacementKey, Timestamp, UserId, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey, member_key};

/// The row is removed when the recipient's home acknowledges it. Until then its position only increases.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PendingReceipt {
    /// The user who has read or received the messages.
    pub(crate) of: UserId,
    /// The recipient of the receipt.
    pub(crate) to: UserId,
    pub(crate) upto: Cseq,
    /// From level 7 on, the time of the last change to a reader's own receipt.
    #[serde(skip)]
    pub(crate) at: Option<Timestamp>,
    /// The reader has sent `read`, which clears a mark from before that time.
    #[serde(skip)]
    pub(crate) unmarks: bool,
}
postcard_row!(PendingReceipt, "mark", added: [at in 2, unmarks in 2]);

impl PendingReceipt {
    pub(crate) fn new(of: &UserId, to: &UserId, upto: Cseq) -> Self {
        Self { of: of.clone(), to: to.clone(), upto, at: None, unmarks: false }
    }

    /// What its recipient acknowledges. It includes the time, because a `read` that does not advance still clears a mark.
    pub(crate) fn position(upto: Cseq, at: Option<Timestamp>) -> u64 {
        upto.get().saturating_add(at.unwrap_or_default().as_millis())
    }
}

/// The key of a read receipt, at the conversation's home.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ReadReceiptKey {
    pub(crate) conversation: ConversationId,
    /// The recipient of the receipt.
    pub(crate) to: UserKey,
    /// Whether the recipient is the reader, whose other devices are notified.
    pub(crate) own: bool,
}

impl RowKey for ReadReceiptKey {
    const KIND: u8 = 21;
    const IS_DUE: bool = true;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        let head = self.head().with(&self.to.placement.get().to_be_bytes()).with(&self.to.tag.to_be_bytes());
        head.with(&[self.own.into()])
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let numbers: &[u8; 25] = numbers.try_into().ok()?;
        let placement = PlacementKey::new(u64::from_be_bytes(take(&numbers[..8])));
        let to = UserKey { placement, tag: u128::from_be_bytes(take(&numbers[8..24])) };
        let own = match numbers[24] {
            0 => false,
            1 => true,
            _ => return None,
        };
        Some(Self { conversation: entity.as_conversation()?, to, own })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, to, own| Self { conversation, to, own };
        entity.as_conversation().map(|id| (key(id, UserKey::FIRST, false), key(id, UserKey::LAST, true)))
    }
}

/// The key of a delivery receipt, at the home of the user who received the messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct DeliveredReceiptKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}

member_key!(DeliveredReceiptKey, kind: 5, is_due: true);

/// The key of a watermark that the reader's home has advanced, and that the conversation's home does not know yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OwnReadKey {
    pub(crate) user: UserKey,
    pub(crate) conversation: ConversationId,
}
member_key!(OwnReadKey, kind: 39, is_due: true);
