//! A block of sixteen consecutive entries of a user's mailbox.

use std::sync::Arc;

use cell_store::codec::{Row, read_postcard, write_postcard};
use cell_store::{Entity, Item, KeyBytes, Peek};
use cell_types::{ConversationId, Timestamp, Useq, UserKey};

use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::messages::row::message_ref::MessageRef;
use crate::record::content_len;
use crate::removal::row::expiry::Expiring;
use crate::state::key::{ChatEntity, RowKey};

/// Entries per row: a B-tree row per entry costs ten times as much to write, and a larger block is written again
/// and again while it fills up.
const ENTRIES: u64 = 16;

/// Consecutive entries, starting with the block's first number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MailboxBlock {
    pub(crate) entries: Vec<Arc<MailboxEntry>>,
}

impl MailboxBlock {
    /// Whether the block with this payload takes no more entries. Decodes only their number.
    pub(crate) fn is_full(payload: &[u8]) -> bool {
        payload.first().is_some_and(|len| u64::from(*len) == ENTRIES)
    }

    pub(crate) fn get(&self, useq: Useq) -> Option<&Arc<MailboxEntry>> {
        self.entries.get(index(useq))
    }

    pub(crate) fn get_mut(&mut self, useq: Useq) -> Option<&mut Arc<MailboxEntry>> {
        self.entries.get_mut(index(useq))
    }

    /// Entries from `useq` on, with their numbers.
    pub(crate) fn from(&self, useq: Useq) -> impl Iterator<Item = (Useq, &Arc<MailboxEntry>)> {
        let entries = self.entries.iter().skip(index(useq));
        entries.enumerate().map(move |(n, entry)| (Useq::new(useq.get() + n as u64), entry))
    }
}

impl Expiring for MailboxBlock {
    fn next_expiry(&self) -> Option<Timestamp> {
        self.entries.iter().filter_map(|entry| entry.kind.expiry()).min()
    }
}

impl Row for MailboxBlock {
    const NAME: &'static str = "mailbox";
    const IS_BLOCK: bool = true;

    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(&self.entries, out);
    }

    fn read(_: u8, payload: &[u8]) -> Option<Self> {
        Some(Self { entries: read_postcard(payload)? })
    }

    /// The approximate size of its entries, without the long bodies.
    fn content_len(&self) -> usize {
        self.entries.iter().map(|entry| content_len(&entry.kind)).sum()
    }

    fn reactions(&self) -> usize {
        self.entries.iter().map(|entry| entry.kind.reactions().len()).sum()
    }
}

impl Item<MailboxBlock> for Arc<MailboxEntry> {
    const TRAILER: &'static [u8] = &[];

    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(self, out);
    }

    fn trailer(&self) -> &[u8] {
        &[]
    }

    fn content_len(&self) -> usize {
        content_len(&self.kind)
    }

    fn push_to(self, block: &mut MailboxBlock) {
        block.entries.push(self);
    }
}

impl MailboxBlock {
    /// The message of an entry. The outer `None` means that the block lacks the entry, and the inner one that it is not
    /// a message.
    pub(crate) fn peek<'a>(block: &'a Peek<'_, Self>, useq: Useq) -> Option<Option<(ConversationId, MessageRef<'a>)>> {
        const OWN: &str = "this process has encoded the entry";
        Some(match block {
            Peek::Decoded(block) => match &block.get(useq)?.kind {
                MailboxKind::Message { conversation, message } => Some((*conversation, message.into())),
                _ => None,
            },
            Peek::Growing(block) => {
                let ((_, tag), rest): ((Timestamp, u8), _) =
                    postcard::take_from_bytes(block.item(index(useq))?).expect(OWN);
                (tag == MailboxKind::MESSAGE_TAG).then(|| read_postcard(rest).expect(OWN))
            }
        })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MailboxBlockKey {
    pub(crate) user: UserKey,
    pub(crate) block: u64,
}

impl MailboxBlockKey {
    /// The block of an entry; numbers begin with 1.
    pub(crate) fn of(user: UserKey, useq: Useq) -> Self {
        Self { user, block: useq.get().saturating_sub(1) / ENTRIES }
    }

    /// The number of its first entry.
    pub(crate) fn first(self) -> Useq {
        Useq::new(self.block * ENTRIES + 1)
    }

    /// The last number that the block of an entry has room for.
    pub(crate) fn end_of(useq: Useq) -> Useq {
        Useq::new(useq.get().div_ceil(ENTRIES) * ENTRIES)
    }

    /// Whether this entry is the first of its block.
    pub(crate) fn begins_with(useq: Useq) -> bool {
        index(useq) == 0
    }
}

impl RowKey for MailboxBlockKey {
    const KIND: u8 = 2;

    fn entity(&self) -> Entity {
        Entity::user(self.user)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.block.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { user: entity.as_user()?, block: u64::from_be_bytes(numbers.try_into().ok()?) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        entity.as_user().map(|user| (Self { user, block: 0 }, Self { user, block: u64::MAX }))
    }
}

fn index(useq: Useq) -> usize {
    // Below ENTRIES, so that it fits any usize.
    (useq.get().saturating_sub(1) % ENTRIES) as usize
}
