//! What a user's devices are to be told by push.

use std::collections::BTreeMap;

use cell_types::{ConversationId, Useq, UserId, UserKey};

use crate::row::{ActivityKey, GroupViewKey, MailboxBlockKey, MemberKey, PushKey};
use crate::tables::expect_row;
use crate::view::{DeadPush, MailboxKind, MailboxPage, PushNews, PushesDue, With};
use crate::{Error, Rejection, State};

/// Older entries than these are no news any more to a device that has been told of none of them.
const ENTRIES_MAX: u64 = 256;

/// Conversations whose unread messages are counted: the number on an icon is no exact science.
const COUNTED_MAX: usize = 50;

impl State {
    /// Users with a device that is told by push, in the order of their keys, after one of them.
    pub fn push_users(&self, after: Option<UserKey>, count_max: usize) -> Vec<UserKey> {
        let users = self.tables.push_users.after(after.map(PushKey).as_ref(), count_max);
        users.into_iter().map(|PushKey(user)| user).collect()
    }

    /// What some device of the user is to be told; `None` if there is nothing.
    pub fn pushes_due(&self, user: UserKey) -> Result<Option<PushesDue>, Error> {
        // Most users who are asked for have none, and the index knows without the disk.
        if !self.tables.owns(user.placement) || !self.tables.push_users.has(&PushKey(user)) {
            return Ok(None);
        }
        let Some(row) = self.tables.pushes.get(&PushKey(user))? else { return Ok(None) };
        let known = expect_row(self.tables.users.get(&user)?, "user")?;
        let told = row.devices.iter().map(|device| device.told).min();
        let Some(told) = told.map(|told| told.max(known.acked)).filter(|told| *told < known.head) else {
            return Ok(None);
        };
        let oldest = Useq::new(known.head.get().saturating_sub(ENTRIES_MAX)).max(known.floor);
        let news = self.news(user, told.max(oldest))?;
        if news.is_empty() {
            return Ok(None);
        }
        // Not that of the oldest news: a big group's head takes the place of those before it.
        let block =
            if told < oldest { None } else { self.tables.mailboxes.get(&MailboxBlockKey::of(user, told.next()))? };
        let since = block.and_then(|block| Some(block.get(told.next())?.at));
        let (id, unread) = (known.id.clone(), self.unread(user)?);
        Ok(Some(PushesDue { user: id, devices: row.devices.clone(), head: known.head, since, unread, news }))
    }

    /// Pushes to this user that were given up, oldest first.
    pub fn dead_pushes(&self, user: &UserId) -> Result<Result<Vec<DeadPush>, Rejection>, Error> {
        let row = self.tables.pushes.get(&PushKey(user.key()))?;
        Ok(self.tables.check_owner(user.placement()).map(|()| row.map_or_else(Vec::new, |row| row.dead.clone())))
    }

    /// The newest message of each conversation that has one after this entry, oldest first.
    fn news(&self, user: UserKey, after: Useq) -> Result<Vec<PushNews>, Error> {
        let mut news: BTreeMap<ConversationId, PushNews> = BTreeMap::new();
        let MailboxPage::Entries(entries) = self.mailbox_of(user, after, ENTRIES_MAX as usize, usize::MAX)? else {
            return Ok(Vec::new());
        };
        for (useq, entry) in entries {
            let (conversation, cseq, message) = match &entry.kind {
                MailboxKind::Message { conversation, message } if message.sender.key() != user => {
                    (*conversation, message.cseq, Some(message.clone()))
                }
                MailboxKind::Head { conversation, cseq, .. } => (*conversation, *cseq, None),
                _ => continue,
            };
            let member = self.tables.members.get(&MemberKey { user, conversation })?;
            let is_read = member.is_none_or(|member| member.read >= cseq);
            let is_muted = self.is_muted(user, conversation, self.tables.position.log_time)?;
            if is_read || is_muted || message.as_ref().is_some_and(|message| message.body.is_none()) {
                continue;
            }
            let with = self.with(user, conversation)?;
            news.insert(conversation, PushNews { conversation, with, useq, cseq, at: entry.at, message });
        }
        let mut news: Vec<PushNews> = news.into_values().collect();
        news.sort_by_key(|news| news.useq);
        Ok(news)
    }

    fn with(&self, user: UserKey, conversation: ConversationId) -> Result<With, Error> {
        if let Some(group) = self.tables.group_views.get(&GroupViewKey { user, conversation })? {
            return Ok(With::Group { name: group.name.clone(), members: group.members });
        }
        let member = expect_row(self.tables.members.get(&MemberKey { user, conversation })?, "member")?;
        Ok(With::User(member.with.clone()))
    }

    fn unread(&self, user: UserKey) -> Result<u64, Error> {
        let (first, last) = (ActivityKey::new(user, Useq::new(u64::MAX)), ActivityKey::new(user, Useq::ZERO));
        let mut unread = 0;
        for row in self.tables.activity.range(first, last)?.take(COUNTED_MAX) {
            let conversation = *row?.1;
            let member = expect_row(self.tables.members.get(&MemberKey { user, conversation })?, "member")?;
            unread += member.head.get().saturating_sub(member.read.get());
        }
        Ok(unread)
    }
}
