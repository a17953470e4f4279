//! Read watermarks: one monotonic maximum per member, with receipts to the members' mailboxes.

use cell_store::Error;
use cell_types::planted::{Planted, is_planted};
use cell_types::{ConversationId, ConversationKind, Cseq, Level, Timestamp, UserId};

use crate::cell::command::fork::fork;
use crate::groups::row::group::GroupKey;
use crate::mailboxes::command::watermark::{Watermark, deliver_watermark};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::receipt::{PendingReceipt, ReadReceiptKey};
use crate::mailboxes::stored::Lineage;
use crate::messages::actions::MarkRead;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};
use crate::users::command::arrange::unmark;

/// Read implies delivered. A position at or below the current watermark only clears the reader's mark.
pub(crate) fn mark_read(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    reader: &UserId,
    mark: &MarkRead,
) -> Result<Reply, Error> {
    let MarkRead { conversation: id, upto, .. } = mark;
    let Some(index) = reader_index(tables, *id, reader)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    let Advanced { lineage, upto, members } = advance(tables, *id, index, *upto)?;
    for to in &members {
        send_read_receipt(tables, effects, (*id, lineage), (reader, upto), to)?;
    }
    if tables.level() >= Level::VIEWS {
        request_unmark(tables, effects, *id, reader)?;
    }
    Ok(Reply::Done)
}

/// Adopts a watermark that the reader's home has advanced in this incarnation of the conversation.
pub(crate) fn adopt_read(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (id, incarnation): (ConversationId, u32),
    (reader, upto): (&UserId, Cseq),
) -> Result<(), Error> {
    fork(tables, id)?;
    let Some(index) = reader_index(tables, id, reader)? else { return Ok(()) };
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let is_older = incarnation < conversation.lineage.incarnation;
    let upto =
        if is_older { upto.min(conversation.lineage.shared_with(incarnation, &conversation.forks).cseq) } else { upto };
    drop(conversation);
    let Advanced { lineage, upto, members } = advance(tables, id, index, upto)?;
    let mut others = members.iter().filter(|to| *to != reader);
    others.try_for_each(|to| send_read_receipt(tables, effects, (id, lineage), (reader, upto), to))
}

struct Advanced {
    lineage: Lineage,
    upto: Cseq,
    /// Those who get a receipt. Empty if the watermark has not moved.
    members: Vec<UserId>,
}

fn advance(tables: &mut Tables, id: ConversationId, index: usize, upto: Cseq) -> Result<Advanced, Error> {
    let conversation = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let (upto, read, lineage) =
        (upto.min(conversation.head), conversation.participants[index].read, conversation.lineage);
    drop(conversation);
    if upto == read || (upto < read && !is_planted(Planted::WatermarkOverwritten)) {
        return Ok(Advanced { lineage, upto, members: Vec::new() });
    }
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    conversation.participants[index].read = upto;
    // In a group, only the reader's own devices get a receipt. The other members query it.
    let members = conversation.direct_users(id).unwrap_or_else(|| vec![conversation.participants[index].user.clone()]);
    Ok(Advanced { lineage, upto, members })
}

/// Only the reader's home knows whether the conversation is marked. In another cell, it learns of the `read` by a receipt.
fn request_unmark(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    reader: &UserId,
) -> Result<(), Error> {
    let (key, now) = (reader.key(), tables.position.log_time);
    if tables.owns(key.placement) {
        return unmark(tables, effects, reader, MemberKey { user: key, conversation: id }, Timestamp::MAX);
    }
    if expect_row(tables.conversations.get(&id)?, "conversation")?.has_begun() {
        let key = ReadReceiptKey { conversation: id, to: key, own: true };
        let receipt = tables.read_receipts.get_mut_or(&key, || PendingReceipt::new(reader, reader, Cseq::ZERO))?;
        (receipt.at, receipt.unmarks) = (Some(now), true);
    }
    Ok(())
}

/// Sends a read receipt to a user.
pub(crate) fn send_read_receipt(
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
        let at = (key.own && tables.level() >= Level::VIEWS).then_some(tables.position.log_time);
        let receipt = tables.read_receipts.get_mut_or(&key, || PendingReceipt::new(reader, to, upto))?;
        (receipt.upto, receipt.at) = (upto, at);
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
        let mark = |conversation| client(user("carol"), MarkRead::new(conversation, cell_types::Cseq::new(1)));
        let (theirs, missing) = (mark(direct("alice", "bob")), mark(direct("carol", "dave")));
        assert_eq!(cell.apply(theirs), rejected(Rejection::NoSuchConversation));
        assert_eq!(cell.apply(missing), rejected(Rejection::NoSuchConversation));
    }
}
