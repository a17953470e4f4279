//! The rows of attachments, all at the conversation's home. [`crate::files::lifecycle`] keeps them consistent.

use cell_store::{Entity, KeyBytes, postcard_row};
use cell_types::{ConversationId, Cseq, FileId, FileInfo, PlacementKey, UserId, UserKey};
use serde::{Deserialize, Serialize};

use crate::messages::row::message::MessageBlockKey;
use crate::state::index::{IndexKey, IndexedRow};
use crate::state::key::{ChatEntity, RowKey};

/// A file from its reservation until it is discarded. Exactly one [`Held`] row lists it, unless it is only evidence.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct File {
    pub(crate) uploader: UserId,
    pub(crate) info: FileInfo,
    /// `None` until it is attached.
    pub(crate) message: Option<Cseq>,
    #[serde(skip)]
    pub(crate) evidence: Evidence,
}

postcard_row!(File, "file", added: [evidence in 2]);

/// How reports keep a file's bytes beyond the end of its message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Evidence {
    pub(crate) reports: u32,
    /// The file no longer exists for anything else, and has no holder.
    pub(crate) is_only_use: bool,
}

/// The files of one holder, oldest first. A holder without files has no row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Held {
    pub(crate) files: Vec<FileId>,
}
postcard_row!(Held, "held files");

/// The store may still have bytes of this file, which no longer exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Discarded;
postcard_row!(Discarded, "discarded file");

/// Declares the key of a row that each file has at most once.
macro_rules! file_key {
    ($key:ident, kind: $kind:literal, is_indexed: $is_indexed:literal) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub(crate) struct $key(pub(crate) ConversationId, pub(crate) FileId);

        impl RowKey for $key {
            const KIND: u8 = $kind;
            const IS_INDEXED: bool = $is_indexed;

            fn entity(&self) -> Entity {
                Entity::conversation(self.0)
            }

            fn to_bytes(&self) -> KeyBytes {
                self.head().with(&self.1.to_bytes())
            }

            fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
                Some(Self(entity.as_conversation()?, FileId::from_bytes(numbers.try_into().ok()?)))
            }

            fn bounds(entity: Entity) -> Option<(Self, Self)> {
                entity.as_conversation().map(|id| (Self(id, FileId::FIRST), Self(id, FileId::LAST)))
            }
        }
    };
}

file_key!(FileKey, kind: 35, is_indexed: false);
file_key!(DiscardedKey, kind: 37, is_indexed: true);

impl IndexedRow for DiscardedKey {
    const PREFIX: &'static [u8] = b"discarded/";
}

/// What keeps a file in existence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Holder {
    /// The user who reserved it, until it is attached.
    Uploader(UserKey),
    /// The block of its message.
    Block(u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct HolderKey(pub(crate) ConversationId, pub(crate) Holder);

impl HolderKey {
    pub(crate) fn uploader(conversation: ConversationId, user: &UserId) -> Self {
        Self(conversation, Holder::Uploader(user.key()))
    }
}

impl From<MessageBlockKey> for HolderKey {
    fn from(key: MessageBlockKey) -> Self {
        Self(key.conversation, Holder::Block(key.block))
    }
}

impl RowKey for HolderKey {
    const KIND: u8 = 36;
    const IS_INDEXED: bool = true;

    fn entity(&self) -> Entity {
        Entity::conversation(self.0)
    }

    fn to_bytes(&self) -> KeyBytes {
        match self.1 {
            Holder::Uploader(user) => self.head().with(&[0]).with(&user_bytes(user)),
            Holder::Block(block) => self.head().with(&[1]).with(&block.to_be_bytes()),
        }
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        let holder = match numbers.split_first()? {
            (0, user) => Holder::Uploader(user_of(user)?),
            (1, block) => Holder::Block(u64::from_be_bytes(block.try_into().ok()?)),
            _ => return None,
        };
        Some(Self(entity.as_conversation()?, holder))
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity
            .as_conversation()
            .map(|id| (Self(id, Holder::Uploader(UserKey::FIRST)), Self(id, Holder::Block(u64::MAX))))
    }
}

/// This user has unattached files in this conversation, which the user's home may not know.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Uploading(pub(crate) UserKey, pub(crate) ConversationId);

impl IndexKey for Uploading {
    const PREFIX: &'static [u8] = b"uploading/";

    fn write(&self) -> Vec<u8> {
        [&user_bytes(self.0)[..], &self.1.to_bytes()].concat()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        let (user, conversation) = bytes.split_at_checked(USER_LEN)?;
        Some(Self(user_of(user)?, ConversationId::from_bytes(conversation).ok()?))
    }
}

/// Placement key (8) and tag (16).
const USER_LEN: usize = 24;

fn user_bytes(user: UserKey) -> [u8; USER_LEN] {
    let mut bytes = [0; USER_LEN];
    bytes[..8].copy_from_slice(&user.placement.get().to_be_bytes());
    bytes[8..].copy_from_slice(&user.tag.to_be_bytes());
    bytes
}

fn user_of(bytes: &[u8]) -> Option<UserKey> {
    let (placement, tag) = bytes.split_first_chunk()?;
    let placement = PlacementKey::new(u64::from_be_bytes(*placement));
    Some(UserKey { placement, tag: u128::from_be_bytes(tag.try_into().ok()?) })
}
