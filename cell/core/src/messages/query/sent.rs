//! Administrative reads of the messages that one user sent in a conversation, whether or not the user is still a
//! member.

use cell_store::Error;
use cell_types::{ConversationId, Cseq, UserId};

use super::frame_size::frame_bytes;
use crate::cold::read::MessageBlocks;
use crate::mailboxes::stored::Message;
use crate::messages::row::message::MessageBlockKey;
use crate::record::reply::Rejection;
use crate::state::State;
use crate::state::tables::expect_row;

/// Messages that one page scans: a few hundred rows.
const SCANNED_MAX: u64 = 4_096;

/// A page of a user's messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SentMessages {
    /// Ascending; without those that were deleted.
    pub messages: Vec<Message>,
    /// The next page starts after this message.
    pub next: Option<Cseq>,
}

impl State {
    /// The user's messages after `after`, limited to about `bytes_max`.
    pub fn sent_messages(
        &self,
        user: &UserId,
        id: ConversationId,
        after: Cseq,
        bytes_max: usize,
    ) -> Result<Result<SentMessages, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let Some(conversation) = self.tables.conversations.get(&id)? else {
            return Ok(Err(Rejection::NoSuchConversation));
        };
        // Retention has removed the messages up to the floor.
        let (after, now) = (after.max(conversation.floor.cseq), self.tables.position.log_time);
        let last = Cseq::new(after.get().saturating_add(SCANNED_MAX)).min(conversation.head);
        let (mut messages, mut bytes, mut upto) = (Vec::new(), 0, after);
        let (mut blocks, end) = (MessageBlocks::of(&self.tables, id), MessageBlockKey::of(id, last).block + 1);
        while upto < last {
            let number = MessageBlockKey::of(id, upto.next()).block;
            let block = expect_row(blocks.get(number, number..end)?, "message")?;
            expect_row(block.get(upto.next()), "message")?;
            for message in block.from(upto.next()) {
                if message.sender == *user && message.body.is_some() && !message.has_expired(now) {
                    bytes += frame_bytes(message);
                    if bytes > bytes_max && !messages.is_empty() {
                        return Ok(Ok(SentMessages { messages, next: Some(upto) }));
                    }
                    messages.push(Message::clone(message));
                }
                upto = message.cseq;
            }
        }
        Ok(Ok(SentMessages { messages, next: (upto < conversation.head).then_some(upto) }))
    }

    /// The same for a member's earlier membership periods, up to the start of their currently visible history. `None`
    /// from there on.
    pub fn sent_before_joining(
        &self,
        user: &UserId,
        id: ConversationId,
        after: Cseq,
        bytes_max: usize,
    ) -> Result<Result<Option<SentMessages>, Rejection>, Error> {
        if let Err(rejection) = self.tables.check_owner(id.home()) {
            return Ok(Err(rejection));
        }
        let Some((_, floor)) = self.tables.visible(user, id)?.filter(|(_, floor)| after < *floor) else {
            return Ok(Ok(None));
        };
        Ok(self.sent_messages(user, id, after, bytes_max)?.map(|SentMessages { mut messages, next }| {
            messages.retain(|message| message.cseq <= floor);
            Some(SentMessages { messages, next: Some(next.map_or(floor, |next| next.min(floor))) })
        }))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{GroupHistory, MemberChange, MessageId};

    use super::*;
    use crate::Reply;
    use crate::record::*;
    use crate::tests::test_cell::*;

    #[test]
    fn messages_of_an_earlier_membership_end_where_the_visible_history_begins() {
        let mut cell = TestCell::new();
        let (maker, mid, users) = (user("alice"), MessageId::from_u128(1), vec![user("bob")]);
        let made = cell.apply(client(maker, MakeGroup::new(mid, "team".into(), GroupHistory::Join, users)));
        let Reply::Created { conversation: id } = made else { panic!("{made:?}") };
        cell.send_to_group(id, "bob", "before");
        cell.apply(members("alice", id, MemberChange::Remove, &["bob"]));
        cell.send_to_group(id, "alice", "meanwhile");
        cell.apply(members("alice", id, MemberChange::Add, &["bob"]));
        cell.send_to_group(id, "bob", "since");
        let sent_messages =
            |after| cell.state.sent_before_joining(&user("bob"), id, Cseq::new(after), 1_000).unwrap().unwrap();
        let SentMessages { messages, next } = sent_messages(0).unwrap();
        assert_eq!((messages.len(), messages[0].cseq.get(), next), (1, 1, Some(Cseq::new(2))));
        assert_eq!(sent_messages(2), None);
    }

    #[test]
    fn one_users_direct_messages_are_paged() {
        let mut cell = TestCell::new();
        for n in 0..40 {
            cell.send(if n % 2 == 0 { "alice" } else { "bob" }, if n % 2 == 0 { "bob" } else { "alice" }, "hello");
        }
        let (mut seen, mut next) = (Vec::new(), Some(Cseq::ZERO));
        while let Some(after) = next {
            let page = cell.state.sent_messages(&user("bob"), direct("alice", "bob"), after, 1_000).unwrap().unwrap();
            assert!(page.messages.len() < 5);
            seen.extend(page.messages.iter().map(|message| message.cseq.get()));
            next = page.next;
        }
        assert_eq!(seen, (1..=20).map(|n| 2 * n).collect::<Vec<_>>());
        let missing = cell.state.sent_messages(&user("bob"), direct("carol", "bob"), Cseq::ZERO, 9).unwrap();
        assert_eq!(missing, Err(Rejection::NoSuchConversation));
    }
}
