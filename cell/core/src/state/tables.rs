//! Everything that commands read and write, and nothing else.

mod lookups;
mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cell_store::{Checkpoint, Disk, Entity, Error, Layers};
use cell_types::{ConversationId, Level, PlacementKey, Timestamp, UserKey};

use crate::cell::row::cell::Cell;
use crate::cell::row::signing_key::SigningKeyId;
use crate::cell::stored::SigningKey;
use crate::cold::row::extent::{Extent, ExtentKey};
use crate::cold::row::segment::{Segment, SegmentId};
use crate::files::row::{Discarded, DiscardedKey, File, FileKey, Held, Holder, HolderKey, Uploading};
use crate::groups::row::group::{
    ChangeKey, FormerKey, Group, GroupKey, GroupMember, GroupView, GroupViewKey, MemberEvent,
};
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey, GroupUpdate, GroupUpdateKey};
use crate::groups::row::head_broadcast::{HeadBroadcast, HeadBroadcastKey};
use crate::mailboxes::backlog::{BacklogIndex, BacklogKey};
use crate::mailboxes::row::listing::ListedKey;
use crate::mailboxes::row::long_body::{LongBody, LongBodyKey};
use crate::mailboxes::row::mailbox::{MailboxBlock, MailboxBlockKey};
use crate::mailboxes::row::member::{ActivityKey, Listed, Member, MemberKey};
use crate::mailboxes::row::outbox::{Outbox, OutboxKey};
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, OwnReadKey, PendingReceipt, ReadReceiptKey};
use crate::mailboxes::row::withdrawal::{Withdrawal, WithdrawalKey};
use crate::mailboxes::summary::Labels;
use crate::messages::row::bucket::{Bucket, BucketKey};
use crate::messages::row::catalog::{ByCatalog, CatalogKey, Cataloged};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::details::{LabelsKey, Mentioned, MentionedKey};
use crate::messages::row::event::{EventBlock, EventBlockKey};
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::messages::row::outsider::{Outsider, OutsiderIn, OutsiderKey};
use crate::messages::row::replies::{Replies, RepliesKey};
use crate::messages::row::report::{ReportKey, StoredReport};
use crate::messages::row::requests::{OwnRequestsKey, Requests, RequestsKey};
use crate::messages::row::restrictions::{Conduct, ConductKey, Restrictions, RestrictionsKey};
use crate::messages::row::tagged::{ByTag, Tagged, TaggedKey};
use crate::messages::row::unlisted::{Unlisted, UnlistedKey};
use crate::ranges::changes::Changes;
use crate::ranges::transfer::Transfers;
use crate::record::effect::Effect;
use crate::record::reply::Rejection;
use crate::removal::expiry_index::ExpiryIndex;
use crate::removal::row::expiry::{Expiry, ExpiryKey};
use crate::removal::row::sweep_mark::{SweepMark, SweepMarkKey};
use crate::state::index::{Index, LargeIndex};
use crate::state::key::RowKey;
use crate::state::position::Position;
use crate::state::table::Table;
use crate::subscriptions::index::PendingIndex;
use crate::subscriptions::row::{Pending, PendingKey};
use crate::users::fences::Fence;
use crate::users::profile::Profile;
use crate::users::row::account::{Ban, BanKey, Erasure, ErasureKey, ProfileKey, PushOwner, PushOwnerKey};
use crate::users::row::member_settings::{
    MemberSettings, MemberSettingsKey, PendingSettings, PendingSettingsKey, SettingsView, SettingsViewKey,
};
use crate::users::row::push::{PushKey, Pushes};
use crate::users::row::user::User;

/// Declares [`Tables`] and the lists of all tables together, so that no table is forgotten.
macro_rules! tables {
    ($($name:ident: $key:ty, $row:ty;)+) => {
        /// The rows of a cell, by kind.
        pub(crate) struct Tables {
            pub(crate) cell: Cell,
            pub(crate) position: Position,
            pub(crate) transfers: Transfers,
            /// The entry that is being applied.
            pub(crate) index: u64,
            pub(crate) backlog: BacklogIndex,
            /// Users with a push registration.
            pub(crate) push_users: Index<PushKey>,
            /// Users whose erasure job is running.
            pub(crate) running_erasures: Index<ErasureKey>,
            /// Which users have unattached files in which conversations.
            pub(crate) uploading: Index<Uploading>,
            /// Files whose bytes wait for their deletion.
            pub(crate) discarded_index: Index<DiscardedKey>,
            pub(crate) sweep_index: Index<SweepMarkKey>,
            pub(crate) fences: Index<Fence>,
            pub(crate) segment_index: Index<SegmentId>,
            /// Absent during `apply`.
            pub(crate) cache: Option<Arc<crate::cold::cache::Cache>>,
            pub(crate) outsider_index: LargeIndex<OutsiderIn>,
            pub(crate) tag_index: LargeIndex<ByTag>,
            pub(crate) catalog_index: LargeIndex<ByCatalog>,
            pub(crate) expiry_index: ExpiryIndex,
            pub(crate) pending_index: PendingIndex,
            /// One for each move out of this cell.
            pub(crate) changes: Vec<Changes>,
            /// The number of leftover rows that were removed since the state was opened.
            pub(crate) rows_forgotten: u64,
            /// Outcomes that no reply or effect shows. They enter the digest with each log entry.
            pub(crate) decisions: Vec<u64>,

            $(pub(crate) $name: Table<$key, $row>,)+
            disk: Arc<Disk>,
        }

        impl Tables {
            fn open_with(disk: Arc<Disk>, indexes: Option<&Disk>) -> Result<Self, Error> {
                let position: Position = disk.get_cell(Position::KEY)?.unwrap_or_default();
                let transfers: Transfers = disk.get_cell(Transfers::KEY)?.unwrap_or_default();
                let index = position.applied.map_or(0, |at| at.index);
                let changes = transfers.outgoing.iter().map(|move_| Changes::new(move_.attempt, move_.range, index)).collect();
                let mut tables = Self {
                    cell: disk.get_cell(Cell::KEY)?.unwrap_or_default(),
                    position,
                    transfers,
                    index,
                    backlog: BacklogIndex::open(indexes)?,
                    push_users: Index::open(indexes)?,
                    running_erasures: Index::open(indexes)?,
                    uploading: Index::open(indexes)?,
                    discarded_index: Index::open(indexes)?,
                    fences: Index::open(indexes)?,
                    sweep_index: Index::open(indexes)?,
                    segment_index: Index::open(indexes)?,
                    cache: indexes.map(|_| Arc::default()),
                    outsider_index: LargeIndex::new(),
                    tag_index: LargeIndex::new(),
                    catalog_index: LargeIndex::new(),
                    expiry_index: ExpiryIndex::open(indexes)?,
                    pending_index: PendingIndex::default(),
                    changes,
                    rows_forgotten: 0,
                    decisions: Vec::new(),

                    $($name: Table::new(Arc::clone(&disk)),)+
                    disk,
                };
                tables.backlog.set_limit(tables.cell.backlog_max);
                tables.track_changes();
                Ok(tables)
            }

            fn all(&self) -> impl Iterator<Item = &Layers> {
                [$(&self.$name.layers),+].into_iter()
            }

            fn all_mut(&mut self) -> impl Iterator<Item = &mut Layers> {
                [$(&mut self.$name.layers),+].into_iter()
            }
        }
    };
}

// Users and conversations come last, so that an entity's own row is removed after all its other rows.
tables! {
    mailboxes: MailboxBlockKey, MailboxBlock;
    members: MemberKey, Member;
    activity: ActivityKey, Listed;
    messages: MessageBlockKey, MessageBlock;
    events: EventBlockKey, EventBlock;
    dedupe: BucketKey, Bucket;
    outboxes: OutboxKey, Outbox;
    read_receipts: ReadReceiptKey, PendingReceipt;
    delivered_receipts: DeliveredReceiptKey, PendingReceipt;
    groups: GroupKey, Group;
    member_changes: ChangeKey, MemberEvent;
    group_views: GroupViewKey, GroupView;
    head_broadcasts: HeadBroadcastKey, HeadBroadcast;
    signing_keys: SigningKeyId, SigningKey;
    pushes: PushKey, Pushes;
    member_settings: MemberSettingsKey, MemberSettings;
    pending_settings: PendingSettingsKey, PendingSettings;
    settings_views: SettingsViewKey, SettingsView;
    withdrawals: WithdrawalKey, Withdrawal;
    expiries: ExpiryKey, Expiry;
    pending: PendingKey, Pending;
    profiles: ProfileKey, Profile;
    bans: BanKey, Ban;
    erasures: ErasureKey, Erasure;
    group_details: GroupDetailsKey, GroupDetails;
    group_updates: GroupUpdateKey, GroupUpdate;
    restrictions: RestrictionsKey, Restrictions;
    files: FileKey, File;
    held_files: HolderKey, Held;
    discarded_files: DiscardedKey, Discarded;
    outsiders: OutsiderKey, Outsider;
    push_owners: PushOwnerKey, PushOwner;
    listed: ListedKey, Listed;
    labels: LabelsKey, Labels;
    mentioned: MentionedKey, Mentioned;
    replies: RepliesKey, Replies;
    requests: RequestsKey, Requests;
    own_requests: OwnRequestsKey, Requests;
    own_reads: OwnReadKey, PendingReceipt;
    tagged: TaggedKey, Tagged;
    sweep_marks: SweepMarkKey, SweepMark;
    extents: ExtentKey, Extent;
    segments: SegmentId, Segment;
    catalog: CatalogKey, Cataloged;
    reports: ReportKey, StoredReport;
    unlisted: UnlistedKey, Unlisted;
    conduct: ConductKey, Conduct;
    formers: FormerKey, GroupMember;
    long_bodies: LongBodyKey, LongBody;
    users: UserKey, User;
    conversations: ConversationId, Conversation;
}

impl Tables {
    pub(crate) fn open(disk: Arc<Disk>) -> Result<Self, Error> {
        Self::open_with(Arc::clone(&disk), Some(&disk))
    }

    /// Opens in constant time, for a trial whose changes are discarded.
    pub(crate) fn without_indexes(disk: Arc<Disk>) -> Result<Self, Error> {
        Self::open_with(disk, None)
    }

    /// Every change to what `apply` does with an existing command must depend on this.
    pub(crate) fn level(&self) -> Level {
        self.cell.settings.level
    }

    /// Whether this cell serves a key: it owns the key, and the range is neither frozen nor closed by a restore.
    pub(crate) fn owns(&self, key: PlacementKey) -> bool {
        self.cell.owns(key) && !self.transfers.is_frozen(key) && !self.cell.is_closed(key)
    }

    /// The same for the row with this backlog key.
    pub(crate) fn owns_backlog_row(&self, name: &BacklogKey) -> bool {
        name.placement().is_some_and(|key| self.owns(key))
    }

    /// False if this member certainly has no outbox row, which spares a lookup on disk.
    pub(crate) fn may_have_outbox(&self, member: UserKey) -> bool {
        // The index learns of an entry's changes only at its end.
        self.backlog.has_rows_near(member.placement) || self.outboxes.touched().next().is_some()
    }

    /// Makes every table track its changes while a range is moving out. Indexed tables always do.
    pub(crate) fn track_changes(&mut self) {
        let is_moving = !self.changes.is_empty();
        self.all_mut().for_each(|table| table.track(is_moving));
    }

    /// Runs after each log entry. Updates the indexes, and records the changes in outgoing ranges.
    pub(crate) fn finish_entry(&mut self, effects: &mut Vec<Effect>) -> Result<(), Error> {
        let (mut changes, index, mut indexed) = (std::mem::take(&mut self.changes), self.index, Vec::new());
        for table in self.all_mut() {
            for (key, touch) in table.take_touched() {
                changes.iter_mut().for_each(|changes| changes.note(key, touch, index));
                indexed.extend(table.is_indexed().then_some(key));
            }
            table.drop_fetched();
        }
        self.changes = changes;
        let (mut pending, mut expiring) = (BTreeSet::new(), BTreeMap::new());
        for key in indexed {
            if let Some(user) = PushKey::from_bytes(key.as_slice()) {
                self.push_users.set(&user, self.pushes.get(&user)?.is_some());
                continue;
            }
            if let Some(user) = ErasureKey::from_bytes(key.as_slice()) {
                let is_running = self.erasures.get(&user)?.is_some_and(|erasure| erasure.running_since.is_some());
                self.running_erasures.set(&user, is_running);
                continue;
            }
            if let Some(expiry) = ExpiryKey::from_bytes(key.as_slice()) {
                expiring.entry(expiry.entity).and_modify(|at| *at = expiry.at.min(*at)).or_insert(expiry.at);
                continue;
            }
            let is_pending = [
                self.outboxes.layers.has(key.as_slice())?,
                self.read_receipts.layers.has(key.as_slice())?,
                self.delivered_receipts.layers.has(key.as_slice())?,
                self.head_broadcasts.layers.has(key.as_slice())?,
                self.pending_settings.layers.has(key.as_slice())?,
                self.withdrawals.layers.has(key.as_slice())?,
                self.own_reads.layers.has(key.as_slice())?,
            ];
            let Some(is_pending) = is_pending.into_iter().flatten().next() else {
                self.index_other_row(key.as_slice())?;
                continue;
            };
            let key = BacklogKey(key.as_slice().into());
            self.backlog.set(&key, is_pending);
            if is_pending {
                pending.insert(key);
            }
        }
        for (entity, touched) in expiring {
            let from = self.expiry_index.get(entity).map_or(touched, |known| known.min(touched));
            let (first, last) = ExpiryKey::between(entity, from, Timestamp::MAX);
            let next = self.expiries.range(first, last)?.next().transpose()?;
            self.expiry_index.set(entity, next.map(|(key, _)| key.at));
        }
        effects.extend(pending.into_iter().map(Effect::DeliveryPending));
        Ok(())
    }

    fn index_other_row(&mut self, key: &[u8]) -> Result<(), Error> {
        if let Some(key) = OutsiderKey::from_bytes(key) {
            self.outsider_index.set(OutsiderIn(key.member, key.conversation), self.outsiders.get(&key)?.is_some());
        } else if let Some(key) = TaggedKey::from_bytes(key) {
            self.tag_index.set(ByTag(key.1, key.0), self.tagged.get(&key)?.is_some());
        } else if let Some(key) = CatalogKey::from_bytes(key) {
            self.catalog_index.set(ByCatalog(key.1, key.0, key.2), self.catalog.get(&key)?.is_some());
        } else if let Some(key) = SweepMarkKey::from_bytes(key) {
            self.sweep_index.set(&key, self.sweep_marks.get(&key)?.is_some());
        } else if let Some(key) = SegmentId::from_bytes(key) {
            self.segment_index.set(&key, self.segments.get(&key)?.is_some());
        } else if let Some(key) = DiscardedKey::from_bytes(key) {
            self.discarded_index.set(&key, self.discarded_files.get(&key)?.is_some());
        } else if let Some(key @ HolderKey(id, Holder::Uploader(user))) = HolderKey::from_bytes(key) {
            self.uploading.set(&Uploading(user, id), self.held_files.get(&key)?.is_some());
        }
        Ok(())
    }

    /// See [`Layers::take_carried`]. It covers blocks and groups, but not conversations, which grow only with their
    /// participants. Every message changes one, so a few hundred busy large groups would cause back-to-back
    /// checkpoints.
    pub(crate) fn take_carried(&mut self) -> u64 {
        self.messages.layers.take_carried() + self.mailboxes.layers.take_carried() + self.groups.layers.take_carried()
    }

    /// See [`Layers::loaded_bytes`]. It covers the same tables.
    pub(crate) fn loaded_bytes(&self) -> u64 {
        self.messages.layers.loaded_bytes() + self.mailboxes.layers.loaded_bytes() + self.groups.layers.loaded_bytes()
    }

    /// A row's stored bytes. `None` if there is no such row, or if only a newer program knows its kind.
    pub(crate) fn row_bytes(&self, key: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.all().find_map(|table| table.bytes(key).transpose()).transpose()?.flatten())
    }

    /// Stores or deletes a row from another cell. Returns false if this program cannot read the row.
    pub(crate) fn put_bytes(&mut self, key: &[u8], value: Option<&[u8]>) -> bool {
        self.all_mut().find_map(|table| table.put_bytes(key, value)).is_some_and(|put| put.is_ok())
    }

    /// The next entity that has, or recently had, a row of any kind. A removed row stays in memory or on disk until
    /// each replica's own next checkpoint.
    pub(crate) fn next_candidate(&self, last: Entity) -> Result<Option<Entity>, Error> {
        let on_disk = self.disk.seek(last.end().as_slice())?.and_then(|key| Entity::of_key(&key));
        Ok(self.all().filter_map(|table| table.next_in_memory(last)).chain(on_disk).min())
    }

    /// Removes rows of an entity, as many as `rows_left` allows. False if some are left.
    pub(crate) fn remove_all(&mut self, entity: Entity, rows_left: &mut u32) -> Result<bool, Error> {
        self.all_mut().try_fold(true, |is_done, table| Ok(is_done & table.remove_all(entity, rows_left)?))
    }

    /// Rejects the request if the cell is not bootstrapped, or does not serve the key.
    pub(crate) fn check_owner(&self, key: PlacementKey) -> Result<(), Rejection> {
        if self.cell.identity.is_none() {
            Err(Rejection::NotBootstrapped)
        } else if self.owns(key) {
            Ok(())
        } else {
            Err(Rejection::NotOwner)
        }
    }

    /// The keyring, by id.
    pub(crate) fn signing_keys(&self) -> Result<Vec<SigningKey>, Error> {
        let keys = self.signing_keys.range(SigningKeyId(0), SigningKeyId(u32::MAX))?;
        keys.map(|row| row.map(|(_, key)| SigningKey::clone(&key))).collect()
    }

    /// Freezes every table.
    pub(crate) fn freeze(&mut self) -> Checkpoint {
        let own = [
            own_row(Cell::KEY, &self.cell),
            own_row(Transfers::KEY, &self.transfers),
            own_row(Position::KEY, &self.position),
        ];
        let keys = self.backlog.freeze().chain(self.push_users.freeze()).chain(self.expiry_index.freeze());
        let keys =
            keys.chain(self.uploading.freeze()).chain(self.discarded_index.freeze()).chain(self.sweep_index.freeze());
        let keys = keys
            .chain(self.segment_index.freeze())
            .chain(self.fences.freeze())
            .chain(self.outsider_index.freeze())
            .chain(self.tag_index.freeze())
            .chain(self.catalog_index.freeze());
        let empty_rows =
            keys.chain(self.running_erasures.freeze()).map(|(key, is_present)| (key, is_present.then(Vec::new)));
        let rows = Box::new(own.into_iter().chain(empty_rows).chain(self.pending_index.freeze()));
        let mut checkpoint = Checkpoint::new(Arc::clone(&self.disk), self.level(), rows);
        self.all_mut().for_each(|table| checkpoint.add(table.freeze()));
        checkpoint
    }

    /// Lets every table read from the checkpoint that was written.
    pub(crate) fn set_disk(&mut self, disk: Arc<Disk>) {
        self.all_mut().for_each(|table| table.set_disk(Arc::clone(&disk)));
        self.pending_index.drop_frozen();
        self.outsider_index.drop_frozen();
        self.tag_index.drop_frozen();
        self.catalog_index.drop_frozen();
        self.disk = disk;
    }

    pub(crate) fn disk(&self) -> &Arc<Disk> {
        &self.disk
    }

    /// Rows in memory: (changed, clean).
    pub(crate) fn rows_in_memory(&self) -> (usize, usize) {
        self.all().map(Layers::rows_in_memory).fold((0, 0), |sum, rows| (sum.0 + rows.0, sum.1 + rows.1))
    }
}

fn own_row(key: &[u8], row: &impl cell_store::Row) -> (Vec<u8>, Option<Vec<u8>>) {
    let mut value = Vec::new();
    cell_store::codec::encode(key, row, &mut value);
    (key.to_vec(), Some(value))
}

/// Unwraps a row whose existence another row implies.
pub(crate) fn expect_row<T>(row: Option<T>, what: &'static str) -> Result<T, Error> {
    row.ok_or_else(|| Error::Corrupt(format!("a {what} row is missing")))
}
