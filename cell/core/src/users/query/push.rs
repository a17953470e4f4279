//! Reads the pending push notifications of a user's devices.

mod mentions;

use cell_store::Error;
use cell_types::Cseq;
use cell_types::{ConversationId, ListFilter, Timestamp, Useq, UserId, UserKey};
use cell_types::{ConversationKind, Notify};

use crate::groups::row::group::GroupViewKey;
use crate::mailboxes::row::mailbox::MailboxBlockKey;
use crate::mailboxes::row::member::{Member, MemberKey, RECENTS_MAX};
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::Counterpart;
use crate::mailboxes::view::MailboxPage;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::blocks::Blocks;
use crate::state::tables::expect_row;
use crate::users::row::member_settings::SettingsViewKey;
use crate::users::row::push::PushKey;
use crate::users::stored::{DeadPush, PushDevice};
use crate::users::view::{Badges, MutedGroup, PendingPushes, PushItem};

/// The number of conversations that a device is notified of at once. The newest are chosen.
const ITEMS_MAX: usize = 5;

/// Muted groups that are checked for mentions at one time; the newest count.
const MUTED_MAX: usize = 32;

/// The number of conversations that are scanned for those, including muted ones.
const SCANNED_MAX: usize = 256;

impl State {
    /// The users with a push registration, in key order, after `after`.
    pub fn push_users(&self, after: Option<UserKey>, count_max: usize) -> Vec<UserKey> {
        let users = self.tables.push_users.after(after.map(PushKey).as_ref(), count_max);
        users.into_iter().map(|PushKey(user)| user).collect()
    }

    /// Whether the user has such a device. Needs no disk.
    pub fn is_push_user(&self, user: UserKey) -> bool {
        self.tables.push_users.has(&PushKey(user))
    }

    /// Whether this device's address is known to have no other owner. Below feature level 7, addresses have no owners.
    pub fn is_push_confirmed(&self, user: UserKey, device: &cell_types::DeviceId) -> Result<bool, Error> {
        let row = self.tables.pushes.get(&PushKey(user))?;
        Ok(self.level() < cell_types::Level::ACCOUNT_RECORDS || row.is_some_and(|row| row.confirmed.contains(device)))
    }

    /// `address` is a [`cell_types::PushRegistration::account`].
    pub fn push_owner(&self, address: &UserId) -> Result<Result<Option<UserId>, Rejection>, Error> {
        self.at_home(address, |key| {
            Ok(self
                .tables
                .push_owners
                .get(&crate::users::row::account::PushOwnerKey(key))?
                .map(|owner| owner.0.clone()))
        })
    }

    /// The pending notifications of the user's devices. `None` if there are none, and during a ban.
    pub fn pending_pushes(&self, user: UserKey) -> Result<Option<PendingPushes>, Error> {
        // Most users have no registration, which the index shows without reading the disk.
        if !self.tables.owns(user.placement) || !self.is_push_user(user) {
            return Ok(None);
        }
        if self.banned_until(user, self.log_time())?.is_some() {
            return Ok(None);
        }
        let Some(row) = self.tables.pushes.get(&PushKey(user))? else { return Ok(None) };
        let known = expect_row(self.tables.users.get(&user)?, "user")?;
        let informed = |device: &PushDevice| PushDevice {
            notified: device.notified.max(known.acked_by(&device.device)),
            ..device.clone()
        };
        let devices: Vec<_> = row.devices.iter().map(informed).collect();
        let Some(notified) =
            devices.iter().map(|device| device.notified).min().filter(|notified| *notified < known.head)
        else {
            return Ok(None);
        };
        let (mut items, muted) = self.push_items(user, notified.max(known.floor))?;
        for &(conversation, cseq, useq) in
            row.streamed.iter().filter(|(.., useq)| (notified.max(known.floor).next()..=known.head).contains(useq))
        {
            if let Some(item) = self.streamed_item(MemberKey { user, conversation }, (cseq, useq), known.acked)?
                && items.iter().all(|other| other.conversation != conversation || other.cseq <= cseq)
            {
                items.retain(|other| other.conversation != conversation);
                items.insert(items.partition_point(|other| other.useq < useq), item);
            }
        }
        if items.is_empty() && muted.is_empty() {
            return Ok(None);
        }
        let first = notified.max(known.acked).next();
        let block =
            if first <= known.floor { None } else { self.tables.mailboxes.get(&MailboxBlockKey::of(user, first))? };
        let since = block.and_then(|block| Some(block.get(first)?.at));
        let (id, unread) = (known.id.clone(), self.unread_total(user)?);
        Ok(Some(PendingPushes { user: id, devices, head: known.head, acked: known.acked, since, unread, items, muted }))
    }

    /// The devices of a user that may show a count from an earlier push; `None` if there are none.
    pub fn badges(&self, user: UserKey) -> Result<Option<Badges>, Error> {
        if !self.tables.owns(user.placement) {
            return Ok(None);
        }
        let Some(row) = self.tables.pushes.get(&PushKey(user))? else { return Ok(None) };
        let known = expect_row(self.tables.users.get(&user)?, "user")?;
        // A device that has connected since its last push keeps its own count.
        let is_away = |device: &&PushDevice| known.acked_by(&device.device) < device.notified;
        let devices: Vec<_> = row.devices.iter().filter(is_away).cloned().collect();
        if devices.is_empty() {
            return Ok(None);
        }
        Ok(Some(Badges { user: known.id.clone(), devices, unread: self.unread_total(user)? }))
    }

    /// The user's abandoned notifications, oldest first.
    pub fn dead_pushes(&self, user: &UserId) -> Result<Result<Vec<DeadPush>, Rejection>, Error> {
        let row = self.tables.pushes.get(&PushKey(user.key()))?;
        Ok(self.tables.check_owner(user.placement()).map(|()| row.map_or_else(Vec::new, |row| row.dead.clone())))
    }

    /// The newest message of each conversation with activity after this entry, oldest first. It reads the conversation
    /// list, because the mailbox also has receipts, all messages of muted groups, and a large group's head for every
    /// reaction.
    fn push_items(&self, user: UserKey, after: Useq) -> Result<(Vec<PushItem>, Vec<MutedGroup>), Error> {
        let unread = ListFilter { unread: true, ..ListFilter::default() };
        let (mut items, mut muted) = (Vec::new(), Vec::new());
        for row in self.tables.candidates(user, &unread, after.next()..=Useq::new(u64::MAX))?.take(SCANNED_MAX) {
            let at = MemberKey { user, conversation: row?.1 };
            match self.push_item(at, after)? {
                Some(item) => items.push(item),
                None if muted.len() < MUTED_MAX => muted.extend(self.muted_group(at, after)?),
                None => {}
            }
            if items.len() == ITEMS_MAX {
                break;
            }
        }
        items.sort_by_key(|items| items.useq);
        Ok((items, muted))
    }

    /// The newest message after this entry that is unread and has its body.
    fn push_item(&self, at: MemberKey, after: Useq) -> Result<Option<PushItem>, Error> {
        let MemberKey { user, conversation } = at;
        let member = expect_row(self.tables.members.get(&at)?, "member")?;
        if member.read >= member.head || self.is_muted(user, conversation, self.tables.position.log_time)? {
            return Ok(None);
        }
        for &useq in member.recents.iter().rev().take_while(|useq| **useq > after) {
            let page = self.mailbox_of(user, Useq::new(useq.get() - 1), 1, usize::MAX)?;
            let MailboxPage::Entries(entries) = page else { break };
            let Some((_, entry)) = entries.first() else { break };
            let (cseq, message) = match &entry.kind {
                MailboxKind::Message { message, .. }
                    if message.body.is_some() && message.flags.extras().is_pushed() =>
                {
                    (message.cseq, Some(message.clone()))
                }
                MailboxKind::Head { cseq, .. } => (*cseq, None),
                _ => continue,
            };
            // The user's own messages count as read. A message that arrived during a mute is skipped, because it would
            // be pushed at the next check, perhaps at night.
            if cseq <= member.read || self.is_muted(user, conversation, entry.at)? {
                break;
            }

            let unread_since = self.unread_since(user, &member, after)?.unwrap_or(entry.at);
            return Ok(Some(PushItem {
                conversation,
                with: self.counterpart(user, conversation)?,
                key: self.tables.labels_of(at)?.key,
                useq,
                cseq,
                at: entry.at,
                unread_since,
                heads: if message.is_none() { self.heads(user, &member)? } else { Vec::new() },
                needs_mention: false,
                message,
            }));
        }
        Ok(None)
    }

    /// The item of a stream that the entry `useq` ended. The user may have read its placeholder. Its message is left to the
    /// conversation's home.
    fn streamed_item(&self, at: MemberKey, (cseq, useq): (Cseq, Useq), acked: Useq) -> Result<Option<PushItem>, Error> {
        let MemberKey { user, conversation } = at;
        let block = expect_row(self.tables.mailboxes.get(&MailboxBlockKey::of(user, useq))?, "mailbox")?;
        let ended_at = expect_row(block.get(useq), "mailbox")?.at;
        let is_seen = self.tables.members.get(&at)?.is_none_or(|member| member.read >= cseq && acked >= useq);
        let needs_mention = self.is_muted(user, conversation, ended_at)?;
        let is_silent = self
            .tables
            .settings_views
            .get(&SettingsViewKey { user, conversation })?
            .is_some_and(|it| it.notify == Notify::None);
        if is_seen || is_silent || (needs_mention && conversation.kind() == ConversationKind::Direct) {
            return Ok(None);
        }
        let (with, key, at, heads) =
            (self.counterpart(user, conversation)?, self.tables.labels_of(at)?.key, ended_at, Vec::new());
        Ok(Some(PushItem {
            conversation,
            with,
            key,
            useq,
            cseq,
            at,
            unread_since: at,
            message: None,
            heads,
            needs_mention,
        }))
    }

    /// See [`PushItem::heads`].
    fn heads(&self, user: UserKey, member: &Member) -> Result<Vec<(Useq, Cseq)>, Error> {
        let (mut heads, mut blocks) = (vec![(Useq::ZERO, member.read)], Blocks::of(&self.tables.mailboxes));
        for &useq in &member.recents {
            match blocks
                .get(MailboxBlockKey::of(user, useq))?
                .and_then(|block| block.get(useq))
                .map(|entry| &entry.kind)
            {
                Some(MailboxKind::Head { cseq, .. }) => heads.push((useq, *cseq)),
                Some(MailboxKind::Message { message, .. }) => heads.push((useq, message.cseq)),
                _ => {}
            }
        }
        Ok(heads)
    }

    /// When the oldest of the recent entries after `after` arrived that is unread. If all recent entries are, more may have come
    /// before them, at any time.
    fn unread_since(&self, user: UserKey, member: &Member, after: Useq) -> Result<Option<Timestamp>, Error> {
        let mut blocks = Blocks::of(&self.tables.mailboxes);
        for (index, &useq) in member.recents.iter().enumerate().filter(|(_, useq)| **useq > after) {
            let Some(entry) = blocks.get(MailboxBlockKey::of(user, useq))?.and_then(|block| block.get(useq)) else {
                continue;
            };
            let cseq = match &entry.kind {
                MailboxKind::Message { message, .. } => message.cseq,
                MailboxKind::Head { cseq, .. } => *cseq,
                _ => continue,
            };
            if cseq > member.read {
                let may_have_older = index == 0 && member.recents.len() == RECENTS_MAX;
                return Ok(Some(if may_have_older { Timestamp::default() } else { entry.at }));
            }
        }
        Ok(None)
    }

    fn counterpart(&self, user: UserKey, conversation: ConversationId) -> Result<Counterpart, Error> {
        if let Some(group) = self.tables.group_views.get(&GroupViewKey { user, conversation })? {
            return Ok(Counterpart::Group { name: group.name.clone(), members: group.members });
        }
        let member = expect_row(self.tables.members.get(&MemberKey { user, conversation })?, "member")?;
        Ok(Counterpart::User(member.with.clone()))
    }
}
