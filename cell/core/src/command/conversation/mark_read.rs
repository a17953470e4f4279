//! Read watermarks: one monotonic maximum per member, with receipts to the members' mailboxes.

use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, ConversationKind, Cseq, UserId};

use crate::command::mailbox::watermark::{Watermark, deliver_watermark};
use crate::record::MarkRead;
use crate::row::{GroupKey, PendingReceipt, ReadReceiptKey};
use crate::stored::Lineage;
use crate::tables::{Tables, expect_row};
use crate::{Effect, Error, Rejection, Reply};

/// Read implies delivered. A position at or below the current watermark changes nothing.
pub(in crate::command) fn mark_read(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    mark: &MarkRead,
) -> Result<Reply, Error> {
    let MarkRead { reader, conversation: id, upto } = mark;
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    let Some(index) = reader_index(tables, *id, reader)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    let conversation = expect_row(tables.conversations.get(id)?, "conversation")?;
    let (upto, read) = ((*upto).min(conversation.head), conversation.participants[index].read);
    drop(conversation);
    if upto == read || (upto < read && !is_planted(Planted::WatermarkOverwritten)) {
        return Ok(Reply::Done);
    }
    let conversation = expect_row(tables.conversations.get_mut(id)?, "conversation")?;
    conversation.participants[index].read = upto;
    // In a group, only the reader's own devices get a receipt. The other members query it.
    let recipients: Vec<UserId> = match id.kind() {
        ConversationKind::Direct => conversation.participants.iter().map(|one| one.user.clone()).collect(),
        ConversationKind::Group => vec![reader.clone()],
    };
    let lineage = conversation.lineage;
    for to in &recipients {
        send_read_receipt(tables, effects, (*id, lineage), (reader, upto), to)?;
    }
    Ok(Reply::Done)
}

/// Sends a read receipt to a user.
pub(in crate::command) fn send_read_receipt(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (id, lineage): (ConversationId, Lineage),
    (reader, upto): (&UserId, Cseq),
    to: &UserId,
) -> Result<(), Error> {
    let key = to.key();
    let is_notified = tables.owns(key.placement)
        && deliver_watermark(tables, effects, (to, key), (id, lineage), (reader, Watermark::Read(upto)))?;
    if !is_notified {
        let key = ReadReceiptKey { conversation: id, to: key, own: reader == to };
        let receipt = || PendingReceipt { of: reader.clone(), to: to.clone(), upto };
        tables.read_receipts.get_mut_or(&key, receipt)?.upto = upto;
    }
    Ok(())
}

/// Returns the reader's participant index. A group member gets a participant entry on first use.
fn reader_index(tables: &mut Tables, id: ConversationId, reader: &UserId) -> Result<Option<usize>, Error> {
    let is_in = match id.kind() {
        ConversationKind::Direct => true,
        ConversationKind::Group => {
            tables.groups.get(&GroupKey(id))?.is_some_and(|group| group.member(reader.key()).is_some())
        }
    };
    let known = tables.conversations.get(&id)?;
    let Some(conversation) = known.filter(|known| is_in && known.exists()) else { return Ok(None) };
    let index = conversation.index_of(reader);
    // A row that is still referenced is copied when it changes, and this one may be large.
    drop(conversation);
    if index.is_some() || id.kind() == ConversationKind::Direct {
        return Ok(index);
    }
    Ok(Some(expect_row(tables.conversations.get_mut(&id)?, "conversation")?.index_or_insert(reader)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::test_cell::*;

    fn with_messages() -> TestCell {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3);
        cell.take_effects();
        cell
    }

    #[test]
    fn reading_notifies_the_peer_and_the_readers_devices_once() {
        let mut cell = with_messages();
        assert_eq!(cell.read("bob", "alice", 2), Reply::Done);
        assert_eq!(cell.take_effects(), ["alice 5: bob read 2", "bob 5: bob read 2"]);
        cell.read("bob", "alice", 2);
        cell.read("bob", "alice", 1);
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_read_position_is_clamped_to_the_head() {
        let mut cell = with_messages();
        cell.read("bob", "alice", u64::MAX);
        assert_eq!(cell.take_effects(), ["alice 5: bob read 3", "bob 5: bob read 3"]);
    }

    #[test]
    fn in_a_chat_with_oneself_there_is_nothing_left_to_read() {
        let mut cell = TestCell::new();
        cell.send("alice", "alice", "note");
        cell.take_effects();
        assert_eq!(cell.read("alice", "alice", 1), Reply::Done);
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_non_member_cannot_mark_as_read() {
        let mut cell = with_messages();
        let mark = |conversation| MarkRead { reader: user("carol"), conversation, upto: cell_types::Cseq::new(1) };
        let (theirs, missing) = (mark(direct("alice", "bob")), mark(direct("carol", "dave")));
        assert_eq!(cell.apply(theirs), rejected(Rejection::NoSuchConversation));
        assert_eq!(cell.apply(missing), rejected(Rejection::NoSuchConversation));
    }
}
