//! A bucket of a conversation's dedupe table, kept in memory as it is stored: entries of a fixed width.

use cell_store::codec::Row;
use cell_store::key::take;
use cell_store::{Entity, KeyBytes};
use cell_types::{ConversationId, Cseq};

use crate::state::key::{ChatEntity, RowKey};

/// Fingerprint (4) and `cseq` (8).
const ENTRY_LEN: usize = 12;

/// Points to a message that may have a given ID. Only the message itself confirms the match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct BucketEntry {
    /// Hash of sender and message id, whose low bits also choose the bucket.
    pub(crate) fingerprint: u32,
    pub(crate) cseq: Cseq,
}

/// Entries in insertion order. They are kept as bytes, because they are mostly searched, copied and written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Bucket(Vec<u8>);

impl Bucket {
    pub(crate) const ENTRY_LEN: usize = ENTRY_LEN;
    pub(crate) const FINGERPRINT_LEN: usize = size_of::<u32>();

    /// The messages with this fingerprint, nearly always at most one. The newest come first, because a send usually
    /// names its predecessor.
    pub(crate) fn find(&self, fingerprint: u32) -> impl Iterator<Item = Cseq> {
        let fingerprint = fingerprint.to_be_bytes();
        let entries = self.0.as_chunks::<ENTRY_LEN>().0.iter().rev();
        entries.filter(move |entry| entry[..4] == fingerprint).map(|entry| BucketEntry::read(entry).cseq)
    }

    pub(crate) fn push(&mut self, item: BucketEntry) {
        // Doubling would waste memory: the first insertion after a checkpoint copies the bucket, and few more follow.
        if self.0.len() == self.0.capacity() {
            self.0.reserve_exact(self.0.len() / 4 + 2 * ENTRY_LEN);
        }
        self.0.extend_from_slice(&item.to_bytes());
    }

    /// Removes one entry. False if it was not there.
    pub(crate) fn remove(&mut self, item: BucketEntry) -> bool {
        let bytes = item.to_bytes();
        let Some(index) = self.0.as_chunks::<ENTRY_LEN>().0.iter().position(|entry| *entry == bytes) else {
            return false;
        };
        self.0.drain(index * ENTRY_LEN..(index + 1) * ENTRY_LEN);
        true
    }

    /// Removes and returns the entries that belong in another bucket.
    pub(crate) fn split_off(&mut self, belongs_elsewhere: impl Fn(u32) -> bool) -> Self {
        let (mut kept, mut moved) = (Vec::with_capacity(self.0.len()), Vec::new());
        for entry in self.0.as_chunks::<ENTRY_LEN>().0 {
            let to = if belongs_elsewhere(BucketEntry::read(entry).fingerprint) { &mut moved } else { &mut kept };
            to.extend_from_slice(entry);
        }
        self.0 = kept;
        Self(moved)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len() / ENTRY_LEN
    }
}

impl BucketEntry {
    fn read(entry: &[u8]) -> Self {
        let fingerprint = u32::from_be_bytes(take(&entry[..4]));
        Self { fingerprint, cseq: Cseq::new(u64::from_be_bytes(take(&entry[4..]))) }
    }

    fn to_bytes(self) -> [u8; ENTRY_LEN] {
        let mut bytes = [0; ENTRY_LEN];
        bytes[..4].copy_from_slice(&self.fingerprint.to_be_bytes());
        bytes[4..].copy_from_slice(&self.cseq.get().to_be_bytes());
        bytes
    }
}

impl Row for Bucket {
    const NAME: &'static str = "dedupe";

    fn write(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn read(_: u8, payload: &[u8]) -> Option<Self> {
        payload.len().is_multiple_of(ENTRY_LEN).then(|| Self(payload.to_vec()))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct BucketKey {
    pub(crate) conversation: ConversationId,
    pub(crate) bucket: u32,
}

impl RowKey for BucketKey {
    const KIND: u8 = 19;

    fn entity(&self) -> Entity {
        Entity::conversation(self.conversation)
    }

    fn to_bytes(&self) -> KeyBytes {
        self.head().with(&self.bucket.to_be_bytes())
    }

    fn from_parts(entity: Entity, numbers: &[u8]) -> Option<Self> {
        Some(Self { conversation: entity.as_conversation()?, bucket: u32::from_be_bytes(numbers.try_into().ok()?) })
    }

    fn bounds(entity: Entity) -> Option<(Self, Self)> {
        let key = |conversation, bucket| Self { conversation, bucket };
        entity.as_conversation().map(|conversation| (key(conversation, 0), key(conversation, u32::MAX)))
    }
}
