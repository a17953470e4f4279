//! The backlog: an index of the rows that hold deliveries for other cells, and of pending head broadcasts of large
//! groups.

use std::num::NonZeroU32;
use std::sync::Arc;

use cell_store::{Disk, Entity, Error};
use cell_types::{ConversationId, ConversationKind, PlacementKey};

use crate::groups::row::head_broadcast::HeadBroadcastKey;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::state::index::{Index, IndexKey};
use crate::state::key::RowKey;
use crate::users::row::member_settings::PendingSettingsKey;

/// The default row limit. A row takes a few hundred bytes, in memory and on disk. At the limit, sends that need another
/// row are refused.
const DEFAULT_LIMIT: usize = if cfg!(test) { 20_000 } else { 1_000_000 };

/// The key space is divided into this many parts, four for each of a thousand cells. `apply` has no directory, so it
/// recognizes an unavailable cell by its parts.
const PARTS: usize = 4_096;

/// The key of a backlog row, opaque outside this crate. Clones share their bytes, because a leader holds each key three
/// times.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
pub struct BacklogKey(pub(crate) Arc<[u8]>);

impl BacklogKey {
    /// The large group whose head is to be broadcast, if this is the key of a broadcast.
    pub fn group(&self) -> Option<ConversationId> {
        HeadBroadcastKey::from_bytes(&self.0).map(|HeadBroadcastKey(conversation)| conversation)
    }

    /// Whether this is the outbox of a direct conversation, whose events no other key shares.
    pub fn is_direct_outbox(&self) -> bool {
        OutboxKey::from_bytes(&self.0).is_some_and(|key| key.conversation.kind() != ConversationKind::Group)
    }

    /// A key that sorts before all rows with this placement key or a later one.
    pub(crate) fn before(home: PlacementKey) -> Self {
        Self(Entity::before(home).as_bytes().into())
    }

    /// The placement key of the row itself, not of its recipient.
    pub(crate) fn placement(&self) -> Option<PlacementKey> {
        Entity::of_key(&self.0).map(Entity::placement)
    }

    /// The part of the key space that has the recipient. Receipts, heads and withdrawals are never refused, and have no
    /// part.
    fn part(&self) -> Option<usize> {
        let outbox = OutboxKey::from_bytes(&self.0).map(|key| key.member);
        let member = outbox.or_else(|| PendingSettingsKey::from_bytes(&self.0).map(|key| key.member))?;
        Some(part_of(member.placement))
    }
}

fn part_of(key: PlacementKey) -> usize {
    (key.get() >> (u64::BITS - PARTS.ilog2())) as usize
}

impl IndexKey for BacklogKey {
    const PREFIX: &'static [u8] = cell_store::disk::DUE_PREFIX;

    fn write(&self) -> Vec<u8> {
        self.0.to_vec()
    }

    fn read(bytes: &[u8]) -> Option<Self> {
        Some(Self(bytes.into()))
    }
}

/// All backlog rows, and their number for each part of the key space.
#[derive(Debug)]
pub(crate) struct BacklogIndex {
    index: Index<BacklogKey>,
    rows_by_part: Vec<usize>,
    limit: usize,
}

impl BacklogIndex {
    pub(crate) fn open(disk: Option<&Disk>) -> Result<Self, Error> {
        let (index, mut rows_by_part) = (Index::open(disk)?, vec![0; PARTS]);
        index.iter().filter_map(BacklogKey::part).for_each(|part| rows_by_part[part] += 1);
        Ok(Self { index, rows_by_part, limit: DEFAULT_LIMIT })
    }

    pub(crate) fn limit(&self) -> usize {
        self.limit
    }

    /// `None`: the default.
    pub(crate) fn set_limit(&mut self, rows: Option<NonZeroU32>) {
        self.limit = rows.map_or(DEFAULT_LIMIT, |rows| rows.get() as usize);
    }

    pub(crate) fn rows(&self) -> &Index<BacklogKey> {
        &self.index
    }

    pub(crate) fn set(&mut self, key: &BacklogKey, is_pending: bool) {
        let before = self.index.len();
        self.index.set(key, is_pending);
        if self.index.len() != before
            && let Some(part) = key.part()
        {
            let rows = &mut self.rows_by_part[part];
            *rows = if is_pending { *rows + 1 } else { *rows - 1 };
        }
    }

    /// See [`Index::freeze`].
    pub(crate) fn freeze(&mut self) -> impl Iterator<Item = (Vec<u8>, bool)> + use<> {
        self.index.freeze()
    }

    /// Whether the limit is reached, so that rows for some users may be refused.
    pub(crate) fn is_full(&self) -> bool {
        self.index.len() >= self.limit
    }

    /// False if no outbox row is for a user with this key.
    pub(crate) fn has_rows_near(&self, key: PlacementKey) -> bool {
        self.rows_by_part[part_of(key)] > 0
    }

    /// Whether another row may be added for a user with this key. Each part may always use its share of the limit, so
    /// an unavailable cell cannot starve the others.
    pub(crate) fn has_room_for(&self, key: PlacementKey) -> bool {
        !self.is_full() || self.rows_by_part[part_of(key)] < self.limit / PARTS
    }
}
