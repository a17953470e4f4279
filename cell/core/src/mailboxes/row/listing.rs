//! A user's list of conversations, partitioned so that every filter reads only its matches.

use cell_store::key::take;
use cell_store::{Entity, KeyBytes};
use cell_types::{ConversationId, ConversationKind, ListFilter, Useq, UserKey};
use serde::{Deserialize, Serialize};

use crate::state::key::{ChatEntity, RowKey};

/// The partition that has a conversation: one bit for each condition that a filter can name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Partition(u8);

impl Partition {
    const GROUP: u8 = 1;
    const ARCHIVED: u8 = 2;
    const UNREAD: u8 = 4;

    pub(crate) fn of(id: ConversationId, own: &crate::mailboxes::summary::OwnSettings, is_behind: bool) -> Self {
        let bit = |is_set: bool, bit: u8| if is_set { bit } else { 0 };
        Self(
            bit(id.kind() == ConversationKind::Group, Self::GROUP)
                | bit(own.archived, Self::ARCHIVED)
                | bit(is_behind || own.marked, Self::UNREAD),
        )
    }

    /// A conversation whose unread messages are all gone stays in an unread partition until it is read.
    pub(crate) fn is_selected_by(self, filter: &ListFilter) -> bool {
        let has = |bit: u8| self.0 & bit != 0;
        filter.kind.is_none_or(|kind| has(Self::GROUP) == (kind == ConversationKind::Group))
            && filter.archived.is_none_or(|archived| has(Self::ARCHIVED) == archived)
            && (!filter.unread || has(Self::UNREAD))
    }

    pub(crate) fn all() -> impl Iterator<Item = Self> {
        (0..2 * Self::UNREAD).map(Self)
    }
}

/// The part of a member's row that names its [`ListedKey`]s.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Listing {
    /// `None` if the conversation is not listed, or still has its [`super::member::ActivityKey`].
    pub(crate) place: Option<(Partition, Useq)>,
    /// The keys of the conversation's tags.
    pub(crate) tags: Vec<u64>,
}

impl Listing {
    pub(crate) fn keys(&self, user: UserKey) -> impl Iterator<Item = ListedKey> {
        let tags = || std::iter::once(ListedKey::ANY_TAG).chain(self.tags.iter().copied());
        self.place
            .into_iter()
            .flat_map(move |(partition, newest)| tags().map(move |tag| ListedKey::new(user, tag, partition, newest)))
    }
}

/// Sorts the conversations of one tag and partition by their newest message, newest first. The row holds the conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct ListedKey {
    user: UserKey,
    tag: u64,
    partition: Partition,
    /// `u64::MAX` less the entry's number.
    inverted: u64,
}

impl ListedKey {
    /// Every listed conversation has a row under this tag.
    pub(crate) const ANY_TAG: u64 = 0;

    pub(crate) fn new(user: UserKey, tag: u64, partition: Partition, newest: Useq) -> Self {
        Self { user, tag, partition, inverted: u64::MAX - newest.get() }
    }

    pub(crate) fn newest(self) -> Useq {
        Useq::new(u64::MAX - self.inverted)
    }
}

impl RowKey for ListedKey {
    const KIND: u8 = 15;

    fn entity(&self) -> Entity {
        Entity::user(self.user)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.tag.to_be_bytes()).with(&[self.partition.0]).with(&self.inverted.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let numbers: &[u8; 17] = numbers.try_into().ok()?;
        let (tag, inverted) = (u64::from_be_bytes(take(&numbers[..8])), u64::from_be_bytes(take(&numbers[9..])));
        Some(Self { user: entity.as_user()?, tag, partition: Partition(numbers[8]), inverted })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |user, byte, number| Self { user, tag: number, partition: Partition(byte), inverted: number };
        entity.as_user().map(|user| (key(user, 0, 0), key(user, u8::MAX, u64::MAX)))
    }
}
