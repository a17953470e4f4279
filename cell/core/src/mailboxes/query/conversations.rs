//! Lists a user's conversations by activity. It reads only the user's own rows, and involves no other cell.

use std::ops::RangeInclusive;
use std::sync::Arc;

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, ListFilter, Notify, Timestamp, Useq, UserId, UserKey};

use crate::mailboxes::command::withdrawn::withhold;
use crate::mailboxes::row::mailbox::{MailboxBlock, MailboxBlockKey};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::stored::{MailboxKind, Message};
use crate::mailboxes::view::ConversationPage;
use crate::messages::query::frame_size::frame_bytes;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::blocks::Blocks;
use crate::state::tables::expect_row;
use crate::users::row::member_settings::SettingsViewKey;
use crate::users::row::user::User;

impl State {
    /// At most `limit` conversations whose newest message is before `after`, newest first. Their `last` messages take
    /// about `bytes_max` bytes at most.
    pub fn conversations(
        &self,
        user: &UserId,
        after: Option<Useq>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Result<ConversationPage, Rejection>, Error> {
        self.matching_conversations(user, &ListFilter::default(), after, limit, bytes_max)
    }

    /// The same for those that match a filter.
    pub fn matching_conversations(
        &self,
        user: &UserId,
        filter: &ListFilter,
        after: Option<Useq>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<Result<ConversationPage, Rejection>, Error> {
        let key = user.key();
        match self.tables.check_owner(key.placement) {
            Ok(()) => self.conversation_page(key, filter, after, limit, bytes_max).map(Ok),
            Err(rejection) => Ok(Err(rejection)),
        }
    }

    /// The same list without contents. Each conversation comes with its position, which is the `after` for the rest of
    /// the list.
    pub fn conversation_ids(
        &self,
        user: &UserId,
        after: Option<Useq>,
        limit: usize,
    ) -> Result<Result<Vec<(Useq, ConversationId)>, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(user.placement()) {
            return Ok(Err(rejection));
        }
        self.tables
            .candidates(user.key(), &ListFilter::default(), listed_after(after))?
            .take(limit)
            .collect::<Result<_, _>>()
            .map(Ok)
    }

    /// Whether the user wants no push notifications for a conversation, except for mentions. Runs at the user's home.
    pub fn is_muted(&self, user: UserKey, conversation: ConversationId, at: Timestamp) -> Result<bool, Error> {
        let view = self.tables.settings_views.get(&SettingsViewKey { user, conversation })?;
        Ok(view.is_some_and(|view| view.mute_until > at || view.notify != Notify::All))
    }

    pub(crate) fn conversation_page(
        &self,
        user: UserKey,
        filter: &ListFilter,
        after: Option<Useq>,
        limit: usize,
        bytes_max: usize,
    ) -> Result<ConversationPage, Error> {
        let mut listed = self.tables.list(user, filter, listed_after(after))?.peekable();
        let (mut conversations, mut last, mut bytes_left) = (Vec::new(), None, bytes_max);
        // Labels are always shown, so messages get what is left.
        while conversations.len() < limit
            && (bytes_left > 0 || conversations.is_empty())
            && let Some(row) = listed.next()
        {
            let (newest, conversation) = row?;
            let summary = self.tables.summary(MemberKey { user, conversation })?;
            (last, bytes_left) = (Some(newest), bytes_left.saturating_sub(summary.labels.frame_len()));
            conversations.push(summary);
        }
        let (row, blocks, len) =
            (self.tables.users.get(&user)?, Blocks::of(&self.tables.mailboxes), conversations.len());
        let mut reader = Recents { state: self, user, row, bytes_left, blocks };
        for (index, summary) in conversations.iter_mut().enumerate() {
            summary.last = reader.last(summary.id, reader.bytes_left / (len - index))?;
        }
        let next = last.filter(|_| listed.peek().is_some());
        let unread =
            if after.is_some() { self.unread_while_paging(user, filter) } else { self.unread_matching(user, filter) };
        Ok(ConversationPage { conversations, next, unread: unread? })
    }
}

/// The positions in a user's list after one.
fn listed_after(after: Option<Useq>) -> RangeInclusive<Useq> {
    Useq::ZERO..=Useq::new(after.map_or(u64::MAX, |useq| useq.get().saturating_sub(1)))
}

/// Reads the newest messages out of the user's mailbox.
struct Recents<'a> {
    state: &'a State,
    user: UserKey,
    row: Option<Arc<User>>,
    bytes_left: usize,
    blocks: Blocks<'a, MailboxBlockKey, MailboxBlock>,
}

impl Recents<'_> {
    /// The newest retained messages that fit, oldest first. A single message may exceed its conversation's share.
    fn last(&mut self, conversation: ConversationId, share: usize) -> Result<Vec<Message>, Error> {
        let at = MemberKey { user: self.user, conversation };
        if self.state.tables.group_view(at)?.is_some_and(|group| group.first_head.is_some()) {
            // The mailbox receives no changes to the messages that it still holds.
            return Ok(Vec::new());
        }
        let member = expect_row(self.state.tables.members.get(&at)?, "member")?;
        let mut messages = Vec::new();
        let mut used = 0;
        let floor = self.row.as_ref().map_or(Useq::ZERO, |row| row.floor);
        for useq in member.recents.iter().rev().take_while(|useq| **useq > floor) {
            // The mailbox has missed events before a head or a rejoin, so its older messages may have been deleted.
            let Some(message) = self.message(*useq)? else { break };
            used += frame_bytes(&message);
            if used > if messages.is_empty() { self.bytes_left } else { share } {
                used -= frame_bytes(&message);
                break;
            }
            messages.push(message);
        }
        self.bytes_left = self.bytes_left.saturating_sub(used);
        messages.reverse();
        Ok(messages)
    }

    /// `None` if the entry is not a message.
    fn message(&mut self, useq: Useq) -> Result<Option<Message>, Error> {
        let block = expect_row(self.blocks.get(MailboxBlockKey::of(self.user, useq))?, "mailbox")?;
        let mut entry = self.state.tables.with_long_body(self.user, useq, expect_row(block.get(useq), "mailbox")?)?;
        // A group that has just become large withdraws a body before its first head arrives.
        if let Some(withdrawn) = self.row.as_ref().and_then(|row| row.withdrawn(&entry.kind))
            && !is_planted(Planted::SnapshotShowsHidden)
        {
            withhold(&mut Arc::make_mut(&mut entry).kind, withdrawn);
        }
        Ok(match &entry.kind {
            MailboxKind::Message { message, .. } => Some(message.clone().shown(self.state.tables.position.log_time)),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests {
    use cell_types::Cseq;

    use super::*;
    use crate::mailboxes::summary::Counterpart;
    use crate::tests::test_cell::*;

    fn describe(with: &Counterpart) -> String {
        match with {
            Counterpart::User(user) => user.to_string(),
            Counterpart::Group { name, members } => format!("{name} of {members}"),
        }
    }

    fn list(cell: &TestCell, after: Option<Useq>, limit: usize) -> (Vec<String>, Option<Useq>) {
        let page = cell.state.conversations(&user("bob"), after, limit, usize::MAX).unwrap().unwrap();
        (page.conversations.iter().map(|summary| describe(&summary.with)).collect(), page.next)
    }

    #[test]
    fn conversations_are_listed_by_their_newest_message_and_page_by_page() {
        let mut cell = TestCell::new();
        for peer in ["alice", "carol", "dave"] {
            cell.send(peer, "bob", "hello");
        }
        cell.checkpoint();
        cell.send("bob", "alice", "an answer counts too");
        assert_eq!(list(&cell, None, 9), (vec!["alice".into(), "dave".into(), "carol".into()], None));
        let (first, next) = list(&cell, None, 2);
        assert_eq!(first, ["alice", "dave"]);
        assert_eq!(list(&cell, next, 2), (vec!["carol".into()], None));
    }

    #[test]
    fn receipts_do_not_move_a_conversation() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        cell.send("carol", "bob", "hello");
        cell.read("bob", "alice", 1);
        assert_eq!(list(&cell, None, 1).0, ["carol"]);
    }

    #[test]
    fn a_summary_shows_head_read_and_the_last_fifteen_messages() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 20);
        cell.send("bob", "alice", "the last");
        cell.send("alice", "bob", "unread");
        let page = cell.state.conversations(&user("bob"), None, 1, usize::MAX).unwrap().unwrap();
        let summary = &page.conversations[0];
        assert_eq!((summary.head, summary.read), (Cseq::new(22), Cseq::new(21)));
        let shown: Vec<u64> = summary.last.iter().map(|message| message.cseq.get()).collect();
        assert_eq!(shown, (8..=22).collect::<Vec<_>>());
    }

    #[test]
    fn the_oldest_messages_are_left_out_first_where_bytes_are_short() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 10);
        cell.send_many("carol", "bob", 10);
        let page = cell.state.conversations(&user("bob"), None, 2, 10 * 300).unwrap().unwrap();
        for summary in &page.conversations {
            assert!((3..=6).contains(&summary.last.len()), "{}", summary.last.len());
            assert_eq!(summary.last.last().unwrap().cseq, Cseq::new(10));
        }
    }

    #[test]
    fn a_trimmed_mailbox_keeps_its_list_without_messages() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "old");
        cell.wait(DAY * 31);
        cell.sweep();
        let page = cell.state.conversations(&user("bob"), None, 2, usize::MAX).unwrap().unwrap();
        assert_eq!(page.conversations[0].head, Cseq::new(1));
        assert!(page.conversations[0].last.is_empty());
    }
}
