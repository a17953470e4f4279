//! A copy of the pending rows in the cell's own table, ordered by subscription.
//!
//! A backlog can have millions of conversations. Unlike the other indexes, this one keeps only its recent changes in memory.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use cell_store::disk::Part;
use cell_store::key::hex;
use cell_store::{Disk, Error, codec};
use cell_types::ConversationId;

use crate::subscriptions::actions::SubscriptionKey;
use crate::subscriptions::row::{Pending, PendingKey};

const PREFIX: &[u8] = b"pending/";

/// Prefix, subscription and conversation.
const KEY_LEN: usize = PREFIX.len() + 8 + 25;

/// Three layers: the changes since the last checkpoint began, those that it froze, and the disk.
#[derive(Default)]
pub(crate) struct PendingIndex {
    active: BTreeMap<IndexKey, Change>,
    frozen: Arc<BTreeMap<IndexKey, Change>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct IndexKey {
    pub(crate) subscription: SubscriptionKey,
    pub(crate) conversation: ConversationId,
}

#[derive(Clone, Copy)]
struct Change {
    row: Option<Pending>,
    /// No lower layer has the row, so removing it leaves nothing to write.
    is_new: bool,
}

/// A part of the index. Where it ends differs between replicas, so `apply` must not use it.
pub(crate) struct IndexPage {
    pub(crate) rows: Vec<(IndexKey, Pending)>,
    /// Where the next page begins, if this one stops early.
    pub(crate) next: Option<IndexKey>,
}

impl PendingIndex {
    pub(crate) fn get(&self, disk: &Disk, key: IndexKey) -> Result<Option<Pending>, Error> {
        match self.active.get(&key).or_else(|| self.frozen.get(&key)) {
            Some(change) => Ok(change.row),
            None => disk.find_cell(&key.to_bytes()),
        }
    }

    /// `before` is what [`Self::get`] returns.
    pub(crate) fn replace(&mut self, key: IndexKey, before: Option<Pending>, row: Option<Pending>) {
        match self.active.entry(key) {
            Entry::Occupied(change) if row.is_none() && change.get().is_new => drop(change.remove()),
            Entry::Occupied(mut change) => change.get_mut().row = row,
            Entry::Vacant(_) if row == before => {}
            Entry::Vacant(index) => drop(index.insert(Change { row, is_new: before.is_none() })),
        }
    }

    /// The rows after one key and up to another. It reads at most `steps_max` entries of each layer, including removed ones.
    pub(crate) fn page(
        &self,
        disk: &Disk,
        after: IndexKey,
        last: IndexKey,
        steps_max: usize,
    ) -> Result<IndexPage, Error> {
        let in_memory = |changes: &BTreeMap<IndexKey, Change>| -> Vec<_> {
            let changes = changes.range((Excluded(after), Included(last))).take(steps_max);
            changes.map(|(key, change)| (*key, change.row)).collect()
        };
        let layers = [in_memory(&self.active), in_memory(&self.frozen), on_disk(disk, after, last, steps_max)?];
        let next = layers.iter().filter_map(|layer| Some(layer.get(steps_max - 1)?.0)).min();
        let mut merged = layers.concat();
        // The sort is stable, so the uppermost layer's entry is the one that stays.
        merged.sort_by_key(|(key, _)| *key);
        merged.dedup_by_key(|(key, _)| *key);
        let complete = merged.into_iter().take_while(|(key, _)| next.is_none_or(|next| *key <= next));
        Ok(IndexPage { rows: complete.filter_map(|(key, row)| Some((key, row?))).collect(), next })
    }

    /// What a checkpoint has to write to the cell's own table. The bytes are made as it reads them.
    pub(crate) fn freeze(&mut self) -> impl Iterator<Item = (Vec<u8>, Option<Vec<u8>>)> + use<> {
        self.frozen = Arc::new(std::mem::take(&mut self.active));
        let (frozen, mut after) = (Arc::clone(&self.frozen), Unbounded);
        std::iter::from_fn(move || {
            let (key, change) = frozen.range((after, Unbounded)).next()?;
            after = Excluded(*key);
            let key = key.to_bytes().to_vec();
            let value = change.row.map(|row| {
                let mut value = Vec::new();
                codec::encode(&key, &row, &mut value);
                value
            });
            Some((key, value))
        })
    }

    /// The disk has what was frozen, so scans need not pass its removed entries again.
    pub(crate) fn drop_frozen(&mut self) {
        self.frozen = Arc::default();
    }
}

fn on_disk(
    disk: &Disk,
    after: IndexKey,
    last: IndexKey,
    count_max: usize,
) -> Result<Vec<(IndexKey, Option<Pending>)>, Error> {
    let (mut rows, last) = (Vec::new(), last.to_bytes());
    disk.scan(Part::Cell, &after.to_bytes(), |key, value| {
        let is_wanted = key <= &last[..] && rows.len() < count_max;
        if is_wanted {
            rows.push(codec::decode(key, value).and_then(|row| Ok((IndexKey::from_bytes(key)?, Some(row)))));
        }
        is_wanted
    })?;
    rows.into_iter().collect()
}

impl IndexKey {
    fn to_bytes(self) -> [u8; KEY_LEN] {
        let mut bytes = [0; KEY_LEN];
        let (prefix, numbers) = bytes.split_at_mut(PREFIX.len());
        prefix.copy_from_slice(PREFIX);
        numbers[..8].copy_from_slice(&self.subscription.0.to_be_bytes());
        numbers[8..].copy_from_slice(&self.conversation.to_bytes());
        bytes
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let read = || {
            let (subscription, conversation) = bytes.strip_prefix(PREFIX)?.split_first_chunk()?;
            let conversation = ConversationId::from_bytes(conversation).ok()?;
            Some(Self { subscription: SubscriptionKey(u64::from_be_bytes(*subscription)), conversation })
        };
        read().ok_or_else(|| Error::Corrupt(format!("the index of pending events has a malformed key: {}", hex(bytes))))
    }
}

impl From<PendingKey> for IndexKey {
    fn from(PendingKey { conversation, subscription }: PendingKey) -> Self {
        Self { subscription, conversation }
    }
}
