//! Typed keys of rows, and the users and conversations that own them.

use cell_store::key::{ENTITY_KIND_AT, ENTITY_LEN, take};
use cell_store::{Entity, KeyBytes};
use cell_types::{ConversationId, UserKey};

const ENTITY_USER: u8 = 1;
/// Added to the kind that a conversation's own bytes have (1 direct, 2 group).
const ENTITY_CONVERSATION: u8 = 1;

/// An [`Entity`] as a user or a conversation.
pub(crate) trait ChatEntity: Copy {
    fn user(user: UserKey) -> Self;
    fn conversation(conversation: ConversationId) -> Self;
    fn as_user(self) -> Option<UserKey>;
    fn as_conversation(self) -> Option<ConversationId>;
    /// A lower bound for the users after this entity. Conversations sort after all users of their placement key.
    fn user_at_most(self) -> UserKey;
    /// A lower bound for the conversations after this entity.
    fn conversation_at_most(self) -> ConversationId;
}

impl ChatEntity for Entity {
    fn user(user: UserKey) -> Self {
        let mut bytes = [0; ENTITY_LEN];
        bytes[..8].copy_from_slice(&user.placement.get().to_be_bytes());
        bytes[ENTITY_KIND_AT] = ENTITY_USER;
        bytes[9..].copy_from_slice(&user.tag.to_be_bytes());
        Self(bytes)
    }

    fn conversation(conversation: ConversationId) -> Self {
        let mut bytes = conversation.to_bytes();
        bytes[ENTITY_KIND_AT] += ENTITY_CONVERSATION;
        Self(bytes)
    }

    fn as_user(self) -> Option<UserKey> {
        let tag = u128::from_be_bytes(take(&self.0[9..]));
        (self.0[ENTITY_KIND_AT] == ENTITY_USER).then(|| UserKey { placement: self.placement(), tag })
    }

    fn as_conversation(self) -> Option<ConversationId> {
        let mut bytes = self.0;
        bytes[ENTITY_KIND_AT] = bytes[ENTITY_KIND_AT].checked_sub(ENTITY_CONVERSATION)?;
        ConversationId::from_bytes(&bytes).ok()
    }

    fn user_at_most(self) -> UserKey {
        let tag = if self.is_cluster() { 0 } else { u128::MAX };
        self.as_user().unwrap_or(UserKey { placement: self.placement(), tag })
    }

    fn conversation_at_most(self) -> ConversationId {
        let mut first = Self::before(self.placement()).0;
        first[ENTITY_KIND_AT] = 1;
        self.as_conversation().unwrap_or(ConversationId::from_bytes(&first).expect("kind 1 is known"))
    }
}

/// A typed key. Its order is that of its bytes.
pub(crate) trait RowKey: Copy + Ord {
    /// Distinguishes the rows of one entity. It is unique across all kinds of entities.
    const KIND: u8;

    /// Whether the row is part of the backlog.
    const IS_DUE: bool = false;

    /// Whether an index tracks which of these rows exist.
    const IS_INDEXED: bool = Self::IS_DUE;

    fn entity(&self) -> Entity;

    /// Entity, row kind, and the numbers of this kind.
    fn to_bytes(&self) -> KeyBytes;

    /// Reads the numbers back.
    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self>;

    /// The first and the last key of this kind that an entity can have; `None` if it has none, or if its rows never leave
    /// their cell.
    fn bounds(entity: Entity) -> Option<(Self, Self)>;

    fn head(&self) -> KeyBytes {
        KeyBytes::new(self.entity(), Self::KIND)
    }

    /// Reads what [`Self::to_bytes`] wrote; `None` if these bytes are no key of this kind.
    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let entity = Entity::of_key(bytes)?;
        (*bytes.get(ENTITY_LEN)? == Self::KIND).then(|| Self::from_parts(entity, &bytes[ENTITY_LEN + 1..]))?
    }
}

/// Implements [`RowKey`] for a key that is nothing but the conversation in it: each conversation has one such row at most.
macro_rules! conversation_key {
    ($key:ident, kind: $kind:literal, is_due: $is_due:literal) => {
        impl $crate::state::key::RowKey for $key {
            const KIND: u8 = $kind;
            const IS_DUE: bool = $is_due;

            fn entity(&self) -> cell_store::Entity {
                $crate::state::key::ChatEntity::conversation(self.0)
            }

            fn to_bytes(&self) -> cell_store::KeyBytes {
                self.head()
            }

            fn from_parts(entity: cell_store::Entity, numbers: &[u8]) -> Option<Self> {
                $crate::state::key::ChatEntity::as_conversation(entity).filter(|_| numbers.is_empty()).map(Self)
            }

            fn bounds(entity: cell_store::Entity) -> Option<(Self, Self)> {
                $crate::state::key::ChatEntity::as_conversation(entity)
                    .map(|conversation| (Self(conversation), Self(conversation)))
            }
        }
    };
}
pub(crate) use conversation_key;

/// The same for a key that is a user and a conversation: the user's home has one such row at most for each conversation.
macro_rules! member_key {
    ($key:ident, kind: $kind:literal, is_due: $is_due:literal) => {
        impl $crate::state::key::RowKey for $key {
            const KIND: u8 = $kind;
            const IS_DUE: bool = $is_due;

            fn entity(&self) -> cell_store::Entity {
                $crate::state::key::ChatEntity::user(self.user)
            }

            fn to_bytes(&self) -> cell_store::KeyBytes {
                self.head().with(&self.conversation.to_bytes())
            }

            fn from_parts(entity: cell_store::Entity, numbers: &[u8]) -> Option<Self> {
                let conversation = cell_types::ConversationId::from_bytes(numbers).ok()?;
                Some(Self { user: $crate::state::key::ChatEntity::as_user(entity)?, conversation })
            }

            fn bounds(entity: cell_store::Entity) -> Option<(Self, Self)> {
                let key = |user, conversation| Self { user, conversation };
                let (first, last) = (cell_types::ConversationId::FIRST, cell_types::ConversationId::LAST);
                $crate::state::key::ChatEntity::as_user(entity).map(|user| (key(user, first), key(user, last)))
            }
        }
    };
}
pub(crate) use member_key;

/// The same for a key that is a conversation and a member: the conversation's home has one such row at most for each member.
macro_rules! per_member_key {
    ($key:ident, kind: $kind:literal, is_due: $is_due:literal $(, is_indexed: $is_indexed:literal)?) => {
        impl $crate::state::key::RowKey for $key {
            const KIND: u8 = $kind;
            const IS_DUE: bool = $is_due;
            $(const IS_INDEXED: bool = $is_indexed;)?

            fn entity(&self) -> cell_store::Entity {
                $crate::state::key::ChatEntity::conversation(self.conversation)
            }

            fn to_bytes(&self) -> cell_store::KeyBytes {
                self.head().with(&self.member.placement.get().to_be_bytes()).with(&self.member.tag.to_be_bytes())
            }

            fn from_parts(entity: cell_store::Entity, numbers: &[u8]) -> Option<Self> {
                let (placement, tag) = numbers.split_first_chunk()?;
                let placement = cell_types::PlacementKey::new(u64::from_be_bytes(*placement));
                let member = cell_types::UserKey { placement, tag: u128::from_be_bytes(tag.try_into().ok()?) };
                Some(Self { conversation: $crate::state::key::ChatEntity::as_conversation(entity)?, member })
            }

            fn bounds(entity: cell_store::Entity) -> Option<(Self, Self)> {
                let key = |conversation, member| Self { conversation, member };
                let (first, last) = (cell_types::UserKey::FIRST, cell_types::UserKey::LAST);
                $crate::state::key::ChatEntity::as_conversation(entity).map(|id| (key(id, first), key(id, last)))
            }
        }
    };
}
pub(crate) use per_member_key;

#[cfg(test)]
mod tests {
    use cell_types::UserId;

    use super::*;

    #[test]
    fn everything_of_one_placement_key_is_one_contiguous_piece_of_the_key_space() {
        let alice: UserId = "alice".parse().unwrap();
        let conversation = ConversationId::direct(&alice, &"bob".parse().unwrap());
        let entities = [Entity::user(alice.key()), Entity::conversation(conversation)];
        assert_eq!(conversation.home(), alice.placement());
        for entity in entities {
            assert_eq!(entity.placement(), alice.placement());
            assert!(entity.as_bytes() > &alice.placement().get().to_be_bytes()[..]);
            assert!(entity.as_bytes() < &(alice.placement().get() + 1).to_be_bytes()[..]);
        }
        assert!(entities[0] < entities[1]);
    }

    #[test]
    fn an_entity_names_the_user_or_the_conversation_it_was_made_of() {
        let alice: UserId = "alice".parse().unwrap();
        let conversation = ConversationId::direct(&alice, &"bob".parse().unwrap());
        let (user, conversation_entity) = (Entity::user(alice.key()), Entity::conversation(conversation));
        assert_eq!((user.as_user(), user.as_conversation()), (Some(alice.key()), None));
        assert_eq!((conversation_entity.as_user(), conversation_entity.as_conversation()), (None, Some(conversation)));
        assert!(Entity::CLUSTER.is_cluster() && Entity::CLUSTER.as_conversation().is_none());
    }
}
