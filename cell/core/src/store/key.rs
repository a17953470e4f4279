//! Keys of rows as bytes: fixed width per kind, big-endian, so that they sort by value.
//!
//! placement key (8) | entity kind (1) | entity tag (16) | row kind (1) | numbers

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use cell_types::{ConversationId, KeyRange, PlacementKey, UserKey};

/// Placement key, entity kind and tag.
const ENTITY_LEN: usize = 25;

/// The longest key is that of a member row: an entity, the row kind, and a conversation.
const KEY_LEN_MAX: usize = ENTITY_LEN + 1 + 25;

const ENTITY_KIND_AT: usize = 8;
const ENTITY_CLUSTER: u8 = 0;
const ENTITY_USER: u8 = 1;
/// Added to the kind that a conversation's own bytes have (1 direct, 2 group).
const ENTITY_CONVERSATION: u8 = 1;

/// The user or conversation that rows belong to. The rows of one entity are adjacent, and so are the entities of one
/// placement key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Entity([u8; ENTITY_LEN]);

impl Entity {
    /// Owner of the cluster-wide rows.
    pub(crate) const CLUSTER: Self = Self([0; ENTITY_LEN]);

    pub(crate) fn user(user: UserKey) -> Self {
        let mut bytes = [0; ENTITY_LEN];
        bytes[..8].copy_from_slice(&user.placement.get().to_be_bytes());
        bytes[ENTITY_KIND_AT] = ENTITY_USER;
        bytes[9..].copy_from_slice(&user.tag.to_be_bytes());
        Self(bytes)
    }

    pub(crate) fn conversation(conversation: ConversationId) -> Self {
        let mut bytes = conversation.to_bytes();
        bytes[ENTITY_KIND_AT] += ENTITY_CONVERSATION;
        Self(bytes)
    }

    pub(crate) fn placement(self) -> PlacementKey {
        PlacementKey::new(u64::from_be_bytes(take(&self.0[..8])))
    }

    pub(crate) fn as_user(self) -> Option<UserKey> {
        let tag = u128::from_be_bytes(take(&self.0[9..]));
        (self.0[ENTITY_KIND_AT] == ENTITY_USER).then(|| UserKey { placement: self.placement(), tag })
    }

    pub(crate) fn as_conversation(self) -> Option<ConversationId> {
        let mut bytes = self.0;
        bytes[ENTITY_KIND_AT] = bytes[ENTITY_KIND_AT].checked_sub(ENTITY_CONVERSATION)?;
        ConversationId::from_bytes(&bytes).ok()
    }

    pub(crate) fn is_cluster(self) -> bool {
        self.0[ENTITY_KIND_AT] == ENTITY_CLUSTER
    }

    pub(crate) fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// Sorts before every entity whose placement key is this one or a later one.
    pub(crate) fn before(placement: PlacementKey) -> Self {
        let mut bytes = [0; ENTITY_LEN];
        bytes[..8].copy_from_slice(&placement.get().to_be_bytes());
        Self(bytes)
    }

    /// The entity that a row's key begins with.
    pub(crate) fn of_key(key: &[u8]) -> Option<Self> {
        Some(Self(key.get(..ENTITY_LEN)?.try_into().ok()?))
    }

    /// Sorts after every row of this entity and before every row of the next.
    pub(crate) fn end(self) -> KeyBytes {
        KeyBytes::new(self, u8::MAX)
    }

    /// A lower bound for the users after this entity. Conversations sort after all users of their placement key.
    pub(crate) fn user_at_most(self) -> UserKey {
        let tag = if self.is_cluster() { 0 } else { u128::MAX };
        self.as_user().unwrap_or(UserKey { placement: self.placement(), tag })
    }

    /// A lower bound for the conversations after this entity.
    pub(crate) fn conversation_at_most(self) -> ConversationId {
        let mut first = Self::before(self.placement()).0;
        first[ENTITY_KIND_AT] = 1;
        self.as_conversation().unwrap_or(ConversationId::from_bytes(&first).expect("kind 1 is known"))
    }
}

/// An encoded key, without an allocation.
#[derive(Clone, Copy, Eq)]
pub(crate) struct KeyBytes {
    bytes: [u8; KEY_LEN_MAX],
    len: u8,
}

impl KeyBytes {
    pub(crate) fn new(entity: Entity, row_kind: u8) -> Self {
        let mut bytes = [0; KEY_LEN_MAX];
        bytes[..ENTITY_LEN].copy_from_slice(&entity.0);
        bytes[ENTITY_LEN] = row_kind;
        Self { bytes, len: ENTITY_LEN as u8 + 1 }
    }

    #[must_use]
    pub(crate) fn with(mut self, number: &[u8]) -> Self {
        self.bytes[self.len.into()..][..number.len()].copy_from_slice(number);
        self.len += number.len() as u8;
        self
    }

    /// Keeps the first `shared` bytes and appends `rest`. `None` if there are fewer, or the key would be too long.
    pub(crate) fn replace_from(&mut self, shared: usize, rest: &[u8]) -> Option<()> {
        let len = shared + rest.len();
        self.bytes.get_mut(shared..len).filter(|_| shared <= self.len.into())?.copy_from_slice(rest);
        // Equality relies on zeros after the key.
        self.bytes[len..len.max(self.len.into())].fill(0);
        self.len = len as u8;
        Some(())
    }

    pub(crate) fn as_slice(&self) -> &[u8] {
        &self.bytes[..self.len.into()]
    }

    pub(crate) fn entity(&self) -> Entity {
        Entity(take(&self.bytes[..ENTITY_LEN]))
    }

    /// The whole key as numbers, which are compared and hashed without a call.
    fn words(&self) -> (u128, u128, u128, u32) {
        let (word, [.., a, b, c]) = (|at: usize| u128::from_ne_bytes(take(&self.bytes[at..at + 16])), self.bytes);
        const { assert!(KEY_LEN_MAX == 3 * 16 + 3) };
        (word(0), word(16), word(32), u32::from_ne_bytes([a, b, c, self.len]))
    }
}

impl PartialEq for KeyBytes {
    fn eq(&self, other: &Self) -> bool {
        self.words() == other.words()
    }
}

impl Ord for KeyBytes {
    /// The placement key usually decides, and comparing it as a number saves a call.
    fn cmp(&self, other: &Self) -> Ordering {
        let placement = |key: &Self| key.entity().placement();
        placement(self).cmp(&placement(other)).then_with(|| self.as_slice().cmp(other.as_slice()))
    }
}

impl PartialOrd for KeyBytes {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for KeyBytes {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.words().hash(state);
    }
}

impl Default for KeyBytes {
    fn default() -> Self {
        Self { bytes: [0; _], len: 0 }
    }
}

impl fmt::Debug for KeyBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex(self.as_slice()))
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
        impl $crate::store::RowKey for $key {
            const KIND: u8 = $kind;
            const IS_DUE: bool = $is_due;

            fn entity(&self) -> $crate::store::Entity {
                $crate::store::Entity::conversation(self.0)
            }

            fn to_bytes(&self) -> $crate::store::KeyBytes {
                self.head()
            }

            fn from_parts(entity: $crate::store::Entity, numbers: &[u8]) -> Option<Self> {
                entity.as_conversation().filter(|_| numbers.is_empty()).map(Self)
            }

            fn bounds(entity: $crate::store::Entity) -> Option<(Self, Self)> {
                entity.as_conversation().map(|conversation| (Self(conversation), Self(conversation)))
            }
        }
    };
}
pub(crate) use conversation_key;

/// The same for a key that is a user and a conversation: the user's home has one such row at most for each conversation.
macro_rules! member_key {
    ($key:ident, kind: $kind:literal, is_due: $is_due:literal) => {
        impl $crate::store::RowKey for $key {
            const KIND: u8 = $kind;
            const IS_DUE: bool = $is_due;

            fn entity(&self) -> $crate::store::Entity {
                $crate::store::Entity::user(self.user)
            }

            fn to_bytes(&self) -> $crate::store::KeyBytes {
                self.head().with(&self.conversation.to_bytes())
            }

            fn from_parts(entity: $crate::store::Entity, numbers: &[u8]) -> Option<Self> {
                let conversation = cell_types::ConversationId::from_bytes(numbers).ok()?;
                Some(Self { user: entity.as_user()?, conversation })
            }

            fn bounds(entity: $crate::store::Entity) -> Option<(Self, Self)> {
                let key = |user, conversation| Self { user, conversation };
                let (first, last) = (cell_types::ConversationId::FIRST, cell_types::ConversationId::LAST);
                entity.as_user().map(|user| (key(user, first), key(user, last)))
            }
        }
    };
}
pub(crate) use member_key;

/// The same for a key that is a conversation and a member: the conversation's home has one such row at most for each member.
macro_rules! per_member_key {
    ($key:ident, kind: $kind:literal, is_due: $is_due:literal $(, is_indexed: $is_indexed:literal)?) => {
        impl $crate::store::RowKey for $key {
            const KIND: u8 = $kind;
            const IS_DUE: bool = $is_due;
            $(const IS_INDEXED: bool = $is_indexed;)?

            fn entity(&self) -> $crate::store::Entity {
                $crate::store::Entity::conversation(self.conversation)
            }

            fn to_bytes(&self) -> $crate::store::KeyBytes {
                self.head().with(&self.member.placement.get().to_be_bytes()).with(&self.member.tag.to_be_bytes())
            }

            fn from_parts(entity: $crate::store::Entity, numbers: &[u8]) -> Option<Self> {
                let (placement, tag) = numbers.split_first_chunk()?;
                let placement = cell_types::PlacementKey::new(u64::from_be_bytes(*placement));
                let member = cell_types::UserKey { placement, tag: u128::from_be_bytes(tag.try_into().ok()?) };
                Some(Self { conversation: entity.as_conversation()?, member })
            }

            fn bounds(entity: $crate::store::Entity) -> Option<(Self, Self)> {
                let key = |conversation, member| Self { conversation, member };
                let (first, last) = (cell_types::UserKey::FIRST, cell_types::UserKey::LAST);
                entity.as_conversation().map(|id| (key(id, first), key(id, last)))
            }
        }
    };
}
pub(crate) use per_member_key;

/// The [`RowKey::KIND`] of a key.
pub(super) fn kind_of(key: &[u8]) -> Option<u8> {
    key.get(ENTITY_LEN).copied()
}

/// The entity and the row kind with which a key begins.
pub(super) fn head_of(key: &[u8]) -> &[u8] {
    &key[..key.len().min(ENTITY_LEN + 1)]
}

/// Whether the row moves with this range. The cell's own rows never do.
pub(crate) fn moves_with(range: KeyRange, key: &[u8]) -> bool {
    Entity::of_key(key).is_some_and(|entity| !entity.is_cluster() && range.contains(entity.placement()))
}

/// Exactly as many bytes as the array has.
pub(crate) fn take<const N: usize>(bytes: &[u8]) -> [u8; N] {
    bytes.try_into().expect("the caller sliced that many")
}

/// For messages about rows.
pub(crate) fn hex(bytes: &[u8]) -> String {
    data_encoding::HEXLOWER.encode(bytes)
}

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
