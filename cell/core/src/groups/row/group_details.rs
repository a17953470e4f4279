//! The parts of a conversation that most messages do not rewrite: its labels, a large group's counts, and a group's deletion.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{Body, ConversationId, Cseq, Eseq, MessageId, Tag};
use serde::{Deserialize, Serialize};

use crate::mailboxes::row::uncounted::Uncounted;
use crate::state::key::{ChatEntity, RowKey, conversation_key};

/// A conversation has this row only if one of the fields is set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupDetails {
    /// The application's own name for the group.
    pub(crate) key: Option<String>,
    pub(crate) data: Option<Body>,
    /// Below level 7: the group is large, and no round of heads has reached all members since the data changed.
    pub(crate) is_data_pending: bool,
    /// The name that it was created with, once it was renamed.
    pub(crate) first_name: Option<String>,
    pub(crate) deletion: Option<Deletion>,
    #[serde(skip)]
    pub(crate) tags: Vec<Tag>,
    /// The head when the group became large. Zero if that was below level 7.
    #[serde(skip)]
    pub(crate) large_after: Cseq,
    /// The newest messages of a large group that are deleted or expire.
    #[serde(skip)]
    pub(crate) uncounted: Uncounted,
    /// Except for `history`, which is in the group's row.
    #[serde(skip)]
    pub(crate) rules: cell_types::Rules,
    /// A large group's last stream that has ended, and the event that ended it.
    #[serde(skip)]
    pub(crate) streamed: Option<(Cseq, Eseq)>,
}
postcard_row!(GroupDetails, "group details", added: [tags in 2, large_after in 2, uncounted in 2, rules in 3, streamed in 3]);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Deletion {
    /// The ID of the request, so that its retries succeed.
    pub(crate) mid: MessageId,
    pub(crate) eseq: Eseq,
    /// Messages up to this one have lost their bodies.
    pub(crate) purged: Cseq,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupDetailsKey(pub(crate) ConversationId);
conversation_key!(GroupDetailsKey, kind: 29, is_due: false);

/// A group's name and data after one event, for subscriptions. A rename of a group without data needs no such row.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupUpdate {
    pub(crate) name: String,
    pub(crate) data: Option<Body>,
}
postcard_row!(GroupUpdate, "group update");

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupUpdateKey {
    pub(crate) conversation: ConversationId,
    pub(crate) eseq: Eseq,
}

impl RowKey for GroupUpdateKey {
    const KIND: u8 = 30;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.eseq.get().to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let eseq = Eseq::new(u64::from_be_bytes(numbers.try_into().ok()?));
        Some(Self { conversation: entity.as_conversation()?, eseq })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, eseq| Self { conversation, eseq };
        entity.as_conversation().map(|id| (key(id, Eseq::ZERO), key(id, Eseq::new(u64::MAX))))
    }
}
