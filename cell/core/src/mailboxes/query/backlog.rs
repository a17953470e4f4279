//! Reads the backlog: the deliveries that other cells have not acknowledged yet.

mod addressing;
mod receipts;

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Eseq, KeyRange, Level, PlacementKey, Timestamp, UserId};

use self::addressing::{blank_for_erased, concerns, direct_addressee, event_for, last_head, since};
use crate::groups::command::broadcast_head::{commands_per_turn, round_begins_with};
use crate::groups::command::recall::last_in_full;
use crate::groups::row::group::{ChangeKey, Group, GroupMember, MemberEvent};
use crate::mailboxes::actions::{DeliveryKind, ForkInfo, ImportedPrefix};
use crate::mailboxes::backlog::BacklogKey;
use crate::mailboxes::command::delivery::introduced_after;
use crate::mailboxes::command::fan_out::{blank_for, introduction, introduction_now};
use crate::mailboxes::command::withdrawn::WITHDRAWN_MAX;
use crate::mailboxes::row::outbox::OutboxKey;
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, OwnReadKey, ReadReceiptKey};
use crate::mailboxes::row::withdrawal::WithdrawalKey;
use crate::mailboxes::stored::{Lineage, MailboxKind};
use crate::messages::query::events::Events;
use crate::messages::query::frame_size::{DECODED_BYTES_MAX, MESSAGE_OVERHEAD, entry_bytes};
use crate::messages::row::conversation::Conversation;
use crate::state::State;
use crate::state::key::RowKey;
use crate::state::tables::expect_row;
use crate::users::actions::settings::SettingsUpdate;
use crate::users::row::member_settings::PendingSettingsKey;

/// The scan limit when searching for the deletions of one delivery, a later edit, or the last message of a membership
/// period: 16 rows.
const EVENTS_SCANNED_MAX: u64 = 1_024;

/// The most events that a resync sends to a restored mailbox that has nothing of a conversation. Beyond that it sends a
/// head.
const REFILLED_MAX: u64 = 1_000;

/// A pending delivery for one user, whose home may be another cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingDelivery {
    pub conversation: ConversationId,
    pub lineage: Lineage,
    pub to: UserId,
    pub kind: PendingKind,
}

/// A cache for reading the pending deliveries of several users. No log entry may be applied between two uses.
#[derive(Debug, Default)]
pub struct BacklogReader {
    /// The group that was read last, so that its many rows are read once for many members.
    group: Option<GroupCache>,
    decoded_bytes: usize,
}

impl BacklogReader {
    /// Whether so much was read from disk that the caller should let log entries be applied.
    pub fn has_read_enough(&self) -> bool {
        self.decoded_bytes > DECODED_BYTES_MAX
    }
}

#[derive(Debug)]
struct GroupCache {
    id: ConversationId,
    /// The current introduction of a large group.
    introduction: Option<MailboxKind>,
    /// The last introduction of a small group, and its event. Counting the members scans all past and present ones.
    introduced_at: Option<(Eseq, MailboxKind)>,
    /// The membership changes of a large group after an event.
    changes: Option<(Eseq, Vec<NumberedChange>)>,
    /// The group is known to be small for events up to `small_upto`, and large for events from `large_from` on.
    small_upto: Eseq,
    large_from: Eseq,
}

impl GroupCache {
    fn new(id: ConversationId) -> Self {
        let (small_upto, large_from) = (Eseq::ZERO, Eseq::new(u64::MAX));
        Self { id, introduction: None, introduced_at: None, changes: None, small_upto, large_from }
    }

    /// The recipient of the events from `first` on, and the group's introduction for them.
    fn addressee(
        &mut self,
        key: OutboxKey,
        conversation: &Conversation,
        group: &Group,
        first: Eseq,
    ) -> Result<(UserId, MailboxKind), Error> {
        let member = expect_row(group.known(key.member), "member")?;
        let introduction = if !self.was_small(group, first) {
            self.introduction.get_or_insert_with(|| introduction_now(self.id, group, conversation.ttl)).clone()
        } else {
            self.introduced_at.take_if(|(at, _)| *at != first);
            let make = || (first, introduction(self.id, group, first, conversation.ttl));
            self.introduced_at.get_or_insert_with(make).1.clone()
        };
        Ok((member.user.clone(), introduction))
    }

    fn was_small(&mut self, group: &Group, at: Eseq) -> bool {
        if self.small_upto < at && at < self.large_from {
            match last_in_full(group, at, Eseq::new(u64::MAX)) {
                Some(last) => self.small_upto = last,
                None => self.large_from = at,
            }
        }
        at <= self.small_upto
    }
}

type NumberedChange = (Eseq, Arc<MemberEvent>);

/// The content of a pending delivery: events, or an update outside the event order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PendingKind {
    /// In order, without gaps, after `prev`.
    Events {
        introduction: MailboxKind,
        prev: Eseq,
        events: Vec<(Eseq, MailboxKind)>,
        restored: Option<Box<ForkInfo>>,
        imported: Option<ImportedPrefix>,
    },
    Read {
        of: UserId,
        upto: Cseq,
    },
    Delivered {
        of: UserId,
        upto: Cseq,
    },
    /// The user's own settings in this conversation.
    Settings(SettingsUpdate),
    /// Messages that were deleted by events up to `upto`, which the user does not receive.
    Withdrawn {
        messages: Vec<Cseq>,
        upto: Eseq,
    },
    /// A watermark of the user, as the record that carries it.
    Own(DeliveryKind),
}

impl PendingDelivery {
    /// The key whose owner applies it.
    pub fn destination(&self) -> PlacementKey {
        match &self.kind {
            PendingKind::Own(kind) => kind.destination(self.conversation, self.to.placement()),
            _ => self.to.placement(),
        }
    }

    /// Its approximate size in bytes.
    pub fn weight(&self) -> usize {
        match &self.kind {
            PendingKind::Events { introduction, events, .. } => {
                introduction.data_len() + events.iter().map(|(_, kind)| entry_bytes(kind)).sum::<usize>()
            }
            PendingKind::Read { .. } | PendingKind::Delivered { .. } | PendingKind::Own(_) => MESSAGE_OVERHEAD,
            PendingKind::Settings(update) => MESSAGE_OVERHEAD + update.hidden.weight(),
            // Withdrawing a message is as much work as delivering one.
            PendingKind::Withdrawn { messages, .. } => MESSAGE_OVERHEAD * messages.len().max(1),
        }
    }
}

impl State {
    /// The backlog's keys after `after`, in order.
    pub fn backlog_keys(&self, after: Option<&BacklogKey>, count_max: usize) -> Vec<BacklogKey> {
        self.tables.backlog.rows().after(after, count_max)
    }

    /// Like [`Self::backlog_keys`], for the rows in a range.
    pub fn backlog_keys_in(&self, range: KeyRange, after: Option<&BacklogKey>, count_max: usize) -> Vec<BacklogKey> {
        let first = after.cloned().unwrap_or_else(|| BacklogKey::before(range.start()));
        let later = self.tables.backlog.rows().iter_from(first).skip_while(|name| Some(*name) == after);
        let inside = later.take_while(|name| name.placement().is_none_or(|key| range.contains(key)));
        inside.take(count_max).cloned().collect()
    }

    /// The number of backlog rows. Each is for one user and conversation.
    pub fn backlog_len(&self) -> usize {
        self.tables.backlog.rows().len()
    }

    /// The number of rows at which the backlog is full.
    pub fn backlog_limit(&self) -> usize {
        self.tables.backlog.limit()
    }

    /// Whether the backlog is at its limit. Cells with a large share then get no new rows, but existing rows are still
    /// delivered.
    pub fn is_backlog_full(&self) -> bool {
        self.tables.backlog.is_full()
    }

    /// The number of head broadcast commands to propose together for a large group: one or two. `None` while it has to wait.
    pub fn heads_per_turn(&self, group: ConversationId, now: Timestamp) -> Result<Option<usize>, Error> {
        commands_per_turn(&self.tables, group, now)
    }

    /// The newest event of a large group, if its next head broadcast command starts a round through all members.
    pub fn heads_begin_with(&self, group: ConversationId) -> Result<Option<Eseq>, Error> {
        round_begins_with(&self.tables, group)
    }

    /// The recipient's placement key, usually without reading a row. `None` as for [`Self::pending_delivery`].
    pub fn backlog_recipient(&self, key: &BacklogKey) -> Result<Option<PlacementKey>, Error> {
        let bytes = &*key.0;
        if !self.tables.owns_backlog_row(key) || !self.tables.backlog.rows().has(key) {
            return Ok(None);
        }
        if let Some(key) = OutboxKey::from_bytes(bytes) {
            return Ok(Some(key.member.placement));
        }
        if let Some(key) = ReadReceiptKey::from_bytes(bytes) {
            return Ok(Some(key.to.placement));
        }
        if let Some(key) = OwnReadKey::from_bytes(bytes) {
            return Ok(Some(key.conversation.home()));
        }
        if let Some(key) = PendingSettingsKey::from_bytes(bytes) {
            return Ok(Some(key.member.placement));
        }
        if let Some(key) = WithdrawalKey::from_bytes(bytes) {
            return Ok(Some(key.member.placement));
        }
        let Some(key) = DeliveredReceiptKey::from_bytes(bytes) else { return Ok(None) };
        Ok(self.tables.delivered_receipts.get(&key)?.map(|receipt| receipt.to.placement()))
    }

    /// The delivery for a backlog key, limited to about `bytes_max`. `None` if nothing is pending, or if another cell
    /// is responsible for it.
    pub fn pending_delivery(
        &self,
        key: &BacklogKey,
        bytes_max: usize,
        reader: &mut BacklogReader,
    ) -> Result<Option<PendingDelivery>, Error> {
        let bytes = &*key.0;
        if !self.tables.owns_backlog_row(key) {
            return Ok(None);
        }
        if let Some(key) = OutboxKey::from_bytes(bytes) {
            return self.pending_delivery_of_events(key, bytes_max, reader);
        }
        if let Some(key) = WithdrawalKey::from_bytes(bytes) {
            return self.pending_withdrawal(key, reader);
        }
        if let Some(key) = ReadReceiptKey::from_bytes(bytes) {
            return self.pending_read(key);
        }
        if let Some(key) = OwnReadKey::from_bytes(bytes) {
            return self.pending_own_read(key);
        }
        if let Some(key) = PendingSettingsKey::from_bytes(bytes) {
            let update = if self.tables.pending_settings.get(&key)?.is_some() {
                self.tables.settings_update(key.settings_key())?
            } else {
                None
            };
            return Ok(update.map(|(to, lineage, update)| PendingDelivery {
                conversation: key.conversation,
                lineage,
                to,
                kind: PendingKind::Settings(update),
            }));
        }
        let Some(key) = DeliveredReceiptKey::from_bytes(bytes) else { return Ok(None) };
        Ok(self.tables.delivered_receipts.get(&key)?.map(|receipt| PendingDelivery {
            conversation: key.conversation,
            lineage: Lineage::FIRST,
            to: receipt.to.clone(),
            kind: PendingKind::Delivered { of: receipt.of.clone(), upto: receipt.upto },
        }))
    }

    fn pending_delivery_of_events(
        &self,
        key: OutboxKey,
        bytes_max: usize,
        reader: &mut BacklogReader,
    ) -> Result<Option<PendingDelivery>, Error> {
        let Some(row) = self.tables.outboxes.get(&key)? else { return Ok(None) };
        let id = key.conversation;
        let conversation = self.tables.conversation_in_era(id)?;
        if reader.group.as_ref().is_none_or(|cache| cache.id != id) {
            reader.group = Some(GroupCache::new(id));
        }
        let cache = reader.group.as_mut().expect("it was just set");
        let group = self.tables.group(id)?;
        let member = group.as_deref().and_then(|group| group.known(key.member));
        let is_skipped = self.resync_skips(key, row.acked, &conversation) && member.is_none_or(GroupMember::is_present);
        let mut last = if is_skipped { conversation.eseq } else { row.acked };
        let (to, introduction) = match &group {
            None => direct_addressee(key, &conversation)?,
            Some(group) => {
                let first = self.next_event(id, &conversation, member, last)?;
                cache.addressee(key, &conversation, group, first.unwrap_or(conversation.eseq))?
            }
        };
        let mut stored = Events::of(&self.tables, id, &conversation, group.as_deref());
        let skip = || (last, MailboxKind::Head { conversation: id, cseq: conversation.head, eseq: last });
        let (mut events, mut bytes) = (Vec::from_iter(is_skipped.then(skip)), 0);
        let mut left_out = None;
        while let Some(eseq) = self.next_event(id, &conversation, member, last)? {
            let mut was_small = |at| group.as_deref().is_some_and(|group| cache.was_small(group, at));
            let is_in_full = was_small(eseq);
            // A head takes its member count from the introduction, which must then be the current one.
            if !is_in_full && events.first().is_some_and(|(first, _)| was_small(*first)) {
                break;
            }
            let shown = event_for(&mut stored, member, (eseq, conversation.eseq), was_small)?;
            bytes += entry_bytes(&shown);
            if (bytes > bytes_max || stored.decoded_bytes > DECODED_BYTES_MAX) && !events.is_empty() {
                left_out = Some(shown);
                break;
            }
            // For a large group, only the head and the events about the member are delivered.
            if let Some(member) = member.filter(|_| !is_in_full && !concerns(&shown, &to)) {
                let (newest, cseq) = (conversation.eseq, conversation.head);
                let change = self.next_change_of(cache, &to, eseq, newest)?;
                if !member.is_present() {
                    last = change.unwrap_or_else(|| member.previous_event(Eseq::new(u64::MAX)));
                    let head = last_head(&mut stored, (id, &conversation), member, eseq)?;
                    events.extend(head.map(|head| (Eseq::new(last.get() - 1), head)));
                    events.push((last, stored.get(last)?));
                    continue;
                }
                let upto = change.map_or(newest, |at| Eseq::new(at.get() - 1));
                events.push((upto, MailboxKind::Head { conversation: id, cseq, eseq: newest }));
                if upto == newest {
                    break;
                }
                last = upto;
                continue;
            }
            if let Some((cseq, end)) = self.tables.imported_run(id, &conversation, eseq)? {
                let blank = blank_for_erased(&conversation, &to, &stored.get(end)?);
                events.push((end, blank.unwrap_or(MailboxKind::Head { conversation: id, cseq, eseq: end })));
                last = end;
                continue;
            }
            let blank = group.as_deref().zip(member).map(|of| blank_for(&self.tables, of, eseq, &shown));
            let blank = blank.transpose()?.flatten().or_else(|| blank_for_erased(&conversation, &to, &shown));
            events.push((eseq, blank.unwrap_or(shown)));
            // A member who rejoins needs a new introduction, with the group's state at that time.
            if member.is_some_and(|member| member.periods.iter().any(|(_, period_end)| *period_end == Some(eseq))) {
                break;
            }
            last = eseq;
        }
        reader.decoded_bytes += stored.decoded_bytes;
        let since = member.map(|member| since(&mut stored, member, &events, left_out.as_ref())).transpose()?;
        let with_data = |plain| {
            if self.level() < Level::VIEWS {
                return self.tables.with_data_if_lacking(id, &conversation, (member, row.acked), plain);
            }
            let joined = member.and_then(GroupMember::joined_at).unwrap_or_default();
            self.tables.with_details_if_lacking((id, &conversation), (&to, joined), row.acked, plain)
        };
        let introduction = with_data(introduced_after(introduction, since.unwrap_or(Cseq::ZERO)))?;
        let listed = group.as_deref().filter(|_| member.is_some_and(GroupMember::is_present));
        let restored = || {
            let group = listed.map(|group| with_data(introduction_now(id, group, conversation.ttl))).transpose()?;
            let (forks, newest, ttl) = (conversation.forks.clone(), conversation.eseq, conversation.ttl);
            Ok::<_, Error>(ForkInfo { forks, newest, ttl, group: group.map(Box::new) })
        };
        let restored = (is_skipped || !conversation.forks.is_empty()).then(restored).transpose()?.map(Box::new);
        let head = events.iter().find(|(_, event)| matches!(event, MailboxKind::Head { .. }));
        let imported = head.filter(|_| conversation.imported > Cseq::ZERO).map(|(at, _)| ImportedPrefix {
            upto: conversation.imported,
            is_ordered: !is_skipped && group.as_deref().is_none_or(|group| cache.was_small(group, *at)),
        });
        let kind = PendingKind::Events { introduction, prev: row.acked, events, restored, imported };
        Ok(Some(PendingDelivery { conversation: id, lineage: conversation.lineage, to, kind }))
    }

    /// Whether a head replaces all events. It never does after an erasure, or for a mailbox that holds messages and
    /// would miss their deletions.
    fn resync_skips(&self, key: OutboxKey, acked: Eseq, conversation: &Conversation) -> bool {
        acked == Eseq::ZERO
            && conversation.eseq.get() > REFILLED_MAX
            && self.tables.cell.open_restore().is_some_and(|it| it.era_of(key.member.placement) >= it.since)
            && conversation.participants.iter().all(|one| one.since == Cseq::ZERO || one.key() != key.member)
    }

    /// Stops at the member's first unacknowledged event. Otherwise a body in flight would arrive after its withdrawal.
    fn pending_withdrawal(
        &self,
        key: WithdrawalKey,
        reader: &mut BacklogReader,
    ) -> Result<Option<PendingDelivery>, Error> {
        let Some(row) = self.tables.withdrawals.get(&key)? else { return Ok(None) };
        let id = key.conversation;
        let conversation = self.tables.conversation_in_era(id)?;
        let group = expect_row(self.tables.group(id)?, "group")?;
        let member = expect_row(group.known(key.member), "member")?;
        let outbox = self.tables.outboxes.get(&OutboxKey { conversation: id, member: key.member })?;
        let unacked = outbox.and_then(|outbox| member.next_event(outbox.acked, conversation.eseq));
        let last = unacked.map_or(row.upto, |next| row.upto.min(Eseq::new(next.get() - 1)));
        let mut upto = row.after.max(conversation.floor.eseq).min(last);
        let last = last.min(Eseq::new(upto.get() + EVENTS_SCANNED_MAX));
        let mut stored = Events::of(&self.tables, id, &conversation, Some(&group));
        let mut messages = Vec::new();
        while upto < last && messages.len() < WITHDRAWN_MAX && stored.decoded_bytes <= DECODED_BYTES_MAX {
            upto = upto.next();
            messages.extend(stored.deleted_by(upto)?);
        }
        reader.decoded_bytes += stored.decoded_bytes;
        let kind = PendingKind::Withdrawn { messages, upto };
        Ok(Some(PendingDelivery { conversation: id, lineage: conversation.lineage, to: member.user.clone(), kind }))
    }

    /// The next retained event for a member. Below the floor, only membership changes are retained. If nothing else
    /// remains, the last removed event stands for all, so that the member learns the conversation's head.
    fn next_event(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        member: Option<&GroupMember>,
        after: Eseq,
    ) -> Result<Option<Eseq>, Error> {
        let next = |after: Eseq| match member {
            None => Some(after.next()).filter(|next| *next <= conversation.eseq),
            Some(member) => member.next_event(after, conversation.eseq),
        };
        let floor = conversation.floor.eseq;
        let Some(eseq) = next(after).filter(|next| *next <= floor) else { return Ok(next(after)) };
        let key = |eseq| ChangeKey { conversation: id, eseq };
        for change in self.tables.member_changes.range(key(eseq), key(floor))? {
            let at = change?.0.eseq;
            if next(Eseq::new(at.get() - 1)) == Some(at) {
                return Ok(Some(at));
            }
        }
        Ok(next(floor).or(Some(floor)))
    }

    /// The next membership change of a large group after `after` that is about this member.
    fn next_change_of(
        &self,
        cache: &mut GroupCache,
        member: &UserId,
        after: Eseq,
        newest: Eseq,
    ) -> Result<Option<Eseq>, Error> {
        if after >= newest {
            return Ok(None);
        }
        if cache.changes.as_ref().is_none_or(|(from, _)| *from > after) {
            let key = |eseq| ChangeKey { conversation: cache.id, eseq };
            let changes = self.tables.member_changes.range(key(after.next()), key(newest))?;
            let changes = changes.map(|row| row.map(|(key, change)| (key.eseq, change))).collect::<Result<_, _>>()?;
            cache.changes = Some((after, changes));
        }
        let changes = cache.changes.iter().flat_map(|(_, changes)| changes);
        Ok(changes.filter(|(at, _)| *at > after).find(|(_, change)| change.user == *member).map(|(at, _)| *at))
    }
}
