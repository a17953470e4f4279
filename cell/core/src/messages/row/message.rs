//! A block of sixteen consecutive messages of a conversation.

use std::sync::Arc;

use cell_store::codec::{Row, read_postcard, write_postcard};
use cell_store::{Entity, Item, KeyBytes, Peek};
use cell_types::{ConversationId, Cseq, MessageId, Timestamp};

use super::conversation::Erasing;
use super::message_ref::MessageRef;
use crate::mailboxes::stored::{Amendment, Message};
use crate::removal::row::expiry::Expiring;
use crate::state::key::{ChatEntity, RowKey};

/// Messages per row: a page of 50 is then read with four or five lookups.
const MESSAGES: u64 = 16;

/// The number of edits per block that are kept for deduplication.
const EDITS_MAX: usize = 32;

/// The first 16 bytes of SHA-256 of the body that was sent.
pub(crate) type BodyHash = [u8; 16];

/// Replaces a hash that was erased. It matches any body.
pub(crate) const ERASED: BodyHash = [0; 16];

/// Consecutive messages, starting with the block's first number.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct MessageBlock {
    messages: Vec<Arc<Message>>,
    /// One per message. An edit or deletion does not change it, because a retried send is compared with it.
    hashes: Vec<BodyHash>,
    /// The newest edits, and the revisions that they made.
    edits: Vec<(MessageId, u32)>,
}

/// The messages of a block, each of which can be taken once. Those that were decoded only for this reader are not copied again.
pub(crate) struct Messages(Vec<Option<Arc<Message>>>);

impl Messages {
    pub(crate) fn take(&mut self, cseq: Cseq) -> Option<Message> {
        self.0.get_mut(index(cseq))?.take().map(Arc::unwrap_or_clone)
    }
}

/// What the start and the end of a block's payload reveal.
pub(crate) struct Outline {
    /// It takes no more messages.
    pub(crate) is_full: bool,
    /// Its first message has a `mid`.
    pub(crate) has_mids: bool,
    /// Bytes of the hashes at the payload's end; zero if the last one is erased.
    pub(crate) hashes_len: usize,
}

impl MessageBlock {
    /// The messages of a full block.
    pub(crate) const LEN: u64 = MESSAGES;

    pub(crate) fn with_edits(edits: Vec<(MessageId, u32)>) -> Self {
        Self { messages: Vec::with_capacity(MESSAGES as usize), hashes: Vec::with_capacity(MESSAGES as usize), edits }
    }

    pub(crate) fn edits(&self) -> &[(MessageId, u32)] {
        &self.edits
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (&Arc<Message>, &BodyHash)> {
        self.messages.iter().zip(&self.hashes)
    }

    pub(crate) fn last(&self) -> Option<&Arc<Message>> {
        self.messages.last()
    }

    /// Whether the user's erasure may change it.
    pub(crate) fn has_data_of(&self, user: &cell_types::UserId) -> bool {
        self.entries().any(|(message, hash)| {
            let is_own = message.sender == *user && (message.body.is_some() || *hash != ERASED);
            is_own || message.reactions.iter().any(|(by, _)| by == user) || !message.flags.extras().unlisted.is_empty()
        })
    }

    /// Inspects a payload without decoding its messages. `None` if it is not a message block.
    pub(crate) fn outline(payload: &[u8]) -> Option<Outline> {
        // The number of messages, and the fields of the first one up to the tag of its `mid`.
        let ((len, _cseq, _eseq, _sender, has_mids), rest) =
            postcard::take_from_bytes::<(u8, u64, u64, &str, bool)>(payload).ok()?;
        let hashes_len = if rest.ends_with(&ERASED) { 0 } else { usize::from(len) * size_of::<BodyHash>() };
        (hashes_len <= rest.len()).then_some(Outline { is_full: u64::from(len) == MESSAGES, has_mids, hashes_len })
    }

    pub(crate) fn get(&self, cseq: Cseq) -> Option<&Arc<Message>> {
        self.messages.get(index(cseq))
    }

    pub(crate) fn get_mut(&mut self, cseq: Cseq) -> Option<&mut Message> {
        self.messages.get_mut(index(cseq)).map(Arc::make_mut)
    }

    /// The revision that an edit of this message made, if it is known.
    pub(crate) fn edit(&self, cseq: Cseq, mid: MessageId) -> Option<u32> {
        self.edits.iter().find(|(known, _)| *known == edit_id(cseq, mid)).map(|(_, revision)| *revision)
    }

    pub(crate) fn remember_edit(&mut self, cseq: Cseq, mid: MessageId, revision: u32) {
        if self.edits.len() == EDITS_MAX {
            self.edits.remove(0);
        }
        self.edits.push((edit_id(cseq, mid), revision));
    }

    pub(crate) fn hash(&self, cseq: Cseq) -> Option<&BodyHash> {
        self.hashes.get(index(cseq))
    }

    /// Erases the hash, so that no guess of the body can be confirmed.
    pub(crate) fn erase_hash(&mut self, cseq: Cseq) {
        if let Some(hash) = self.hashes.get_mut(index(cseq)) {
            *hash = ERASED;
        }
    }

    pub(crate) fn is_hash_erased(&self, cseq: Cseq) -> bool {
        self.hash(cseq) == Some(&ERASED)
    }

    /// Removes what only deduplication needs. Imported messages have no `mid`, and keep the hash by which an import is
    /// recognized.
    pub(crate) fn remove_mids(&mut self) {
        for (message, hash) in self.messages.iter_mut().zip(&mut self.hashes).filter(|(one, _)| one.mid.is_some()) {
            (Arc::make_mut(message).mid, *hash) = (None, ERASED);
        }
    }

    /// For a reader that keeps the messages.
    pub(crate) fn into_messages(self: Arc<Self>) -> Messages {
        let messages = Arc::try_unwrap(self).map_or_else(|shared| shared.messages.clone(), |block| block.messages);
        Messages(messages.into_iter().map(Some).collect())
    }

    /// Messages from `cseq` on.
    pub(crate) fn from(&self, cseq: Cseq) -> &[Arc<Message>] {
        self.messages.get(index(cseq)..).unwrap_or_default()
    }

    pub(crate) fn push(&mut self, message: Arc<Message>, hash: BodyHash) {
        self.messages.push(message);
        self.hashes.push(hash);
    }

    /// Removes the bodies that have expired.
    pub(crate) fn remove_expired(&mut self, now: Timestamp) {
        self.remove_where(|message| message.has_expired(now));
    }

    /// Removes every body and its hash. No retry is compared with them any more.
    pub(crate) fn remove_bodies(&mut self) {
        self.hashes.fill(ERASED);
        self.remove_where(|message| message.body.is_some());
    }

    /// Shows the block as the user's erasure will leave it.
    pub(crate) fn hide_data_of(&mut self, Erasing { user, upto }: &Erasing) {
        for message in self.messages.iter_mut().filter(|message| message.cseq <= *upto).map(Arc::make_mut) {
            message.reactions.retain(|(by, _)| by != user);
            if message.sender == *user && message.body.is_some() {
                message.amend(message.revision.saturating_add(1), &Amendment::Deleted);
            }
        }
    }

    /// Whether it differs from an earlier version only by added reactions, so that the earlier one reveals nothing more.
    pub(crate) fn only_adds_to(&self, earlier: &Self) -> bool {
        let only_adds = |(now, was): (&Arc<Message>, &Arc<Message>)| {
            was.reactions.iter().all(|reaction| now.reactions.contains(reaction))
                && (&now.body, now.mid, &now.flags.extras().meta) == (&was.body, was.mid, &was.flags.extras().meta)
        };
        self.hashes == earlier.hashes && self.messages.iter().zip(&earlier.messages).all(only_adds)
    }

    fn remove_where(&mut self, should_remove: impl Fn(&Message) -> bool) {
        for message in self.messages.iter_mut().filter(|message| should_remove(message)) {
            let message = Arc::make_mut(message);
            message.amend(message.revision, &Amendment::Deleted);
        }
    }
}

impl Expiring for MessageBlock {
    fn next_expiry(&self) -> Option<Timestamp> {
        self.messages.iter().filter_map(|message| message.expiry()).min()
    }
}

impl Row for MessageBlock {
    const NAME: &'static str = "message";
    const IS_BLOCK: bool = true;

    /// The messages, the edits, then the messages' hashes.
    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(&self.messages, out);
        write_postcard(&self.edits, out);
        out.extend_from_slice(self.hashes.as_flattened());
    }

    fn read(_: u8, payload: &[u8]) -> Option<Self> {
        let (messages, rest) = postcard::take_from_bytes::<Vec<Arc<Message>>>(payload).ok()?;
        let (edits, rest) = postcard::take_from_bytes(rest).ok()?;
        let (hashes, rest) = rest.as_chunks();
        (rest.is_empty() && hashes.len() == messages.len()).then(|| Self { messages, hashes: hashes.to_vec(), edits })
    }

    /// Bytes of its bodies.
    fn content_len(&self) -> usize {
        self.messages.iter().filter_map(|message| message.body.as_ref()).map(|body| body.as_bytes().len()).sum()
    }

    fn reactions(&self) -> usize {
        self.messages.iter().map(|message| message.reactions.len()).sum()
    }
}

/// A message to be appended to its block, with the hash of its body.
pub(crate) struct NewMessage<'a>(pub(crate) &'a Message, pub(crate) BodyHash);

impl Item<MessageBlock> for NewMessage<'_> {
    /// An empty list of edits.
    const TRAILER: &'static [u8] = &[0];

    fn write(&self, out: &mut Vec<u8>) {
        write_postcard(self.0, out);
    }

    fn trailer(&self) -> &[u8] {
        &self.1
    }

    fn content_len(&self) -> usize {
        MessageRef::from(self.0).body_len()
    }

    fn push_to(self, block: &mut MessageBlock) {
        block.push(Arc::new(self.0.clone()), self.1);
    }
}

impl MessageBlock {
    pub(crate) fn peek<'a>(block: &'a Peek<'_, Self>, cseq: Cseq) -> Option<MessageRef<'a>> {
        match block {
            Peek::Decoded(block) => block.get(cseq).map(|message| MessageRef::from(&**message)),
            Peek::Growing(block) => {
                block.item(index(cseq)).map(|bytes| read_postcard(bytes).expect("this process has encoded it"))
            }
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MessageBlockKey {
    pub(crate) conversation: ConversationId,
    pub(crate) block: u64,
}

impl MessageBlockKey {
    /// The block of a message; numbers begin with 1.
    pub(crate) fn of(conversation: ConversationId, cseq: Cseq) -> Self {
        Self { conversation, block: cseq.get().saturating_sub(1) / MESSAGES }
    }

    /// The last number that the block of a message has room for.
    pub(crate) fn end_of(cseq: Cseq) -> Cseq {
        Cseq::new(cseq.get().div_ceil(MESSAGES) * MESSAGES)
    }

    /// Whether this message is the first of its block.
    pub(crate) fn begins_with(cseq: Cseq) -> bool {
        index(cseq) == 0
    }
}

impl RowKey for MessageBlockKey {
    const KIND: u8 = 17;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.block.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { conversation: entity.as_conversation()?, block: u64::from_be_bytes(numbers.try_into().ok()?) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, block| Self { conversation, block };
        entity.as_conversation().map(|conversation| (key(conversation, 0), key(conversation, u64::MAX)))
    }
}

/// Derives an edit's ID, so that one `mid` is a different edit for each message. The factor is odd and irregular, so
/// that sequential IDs do not collide.
fn edit_id(cseq: Cseq, mid: MessageId) -> MessageId {
    const FACTOR: u128 = 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835;
    MessageId::from_u128(mid.as_u128() ^ FACTOR.wrapping_mul(index(cseq) as u128))
}

fn index(cseq: Cseq) -> usize {
    // Below MESSAGES, so that it fits any usize.
    (cseq.get().saturating_sub(1) % MESSAGES) as usize
}
