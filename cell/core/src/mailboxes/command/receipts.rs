//! Turns the acks of a user's devices into delivery receipts.

use std::collections::BTreeMap;

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, Cseq, Level, Useq, UserId, UserKey};

use super::watermark::{Watermark, deliver_watermark};
use crate::mailboxes::row::mailbox::{MailboxBlock, MailboxBlockKey};
use crate::mailboxes::row::member::MemberKey;
use crate::mailboxes::row::receipt::{DeliveredReceiptKey, PendingReceipt};
use crate::mailboxes::stored::Lineage;
use crate::record::effect::Effect;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// Two flow-control windows of a device. A longer span, such as the ack of a snapshot or a burst of acks, takes several
/// log entries.
const ENTRIES_MAX: u64 = 1_024;

/// Whether receipts were sent for all acked entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Progress {
    Complete,
    Partial,
}

/// Sends delivery receipts to the senders of the acked messages. Receipts and the user's own messages cause none.
pub(crate) fn send_receipts(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    key: UserKey,
    budget: &mut Budget,
) -> Result<Progress, Error> {
    let user = expect_row(tables.users.get(&key)?, "user")?;
    let from = user.receipted.max(user.floor);
    let upto = user.acked.min(Useq::new(from.get() + ENTRIES_MAX));
    if upto <= user.receipted {
        return Ok(Progress::Complete);
    }
    if budget.is_spent() {
        return Ok(Progress::Partial);
    }
    let (delivered, upto) = newest_from_others(tables, (key, &user.id), (from, upto), budget)?;
    expect_row(tables.users.get_mut(&key)?, "user")?.receipted = upto;
    for (conversation, (sender, mut upto)) in delivered {
        if tables.level() >= Level::ERAS {
            // The mailbox still has the entries of messages that a restore has lost.
            let Some(member) = tables.members.get(&MemberKey { user: key, conversation })? else { continue };
            upto = upto.min(member.head);
        }
        let sender_key = sender.key();
        let watermark = (&user.id, Watermark::Delivered(upto));
        let is_notified = tables.owns(sender_key.placement)
            && deliver_watermark(tables, effects, (&sender, sender_key), (conversation, Lineage::FIRST), watermark)?;
        if !is_notified {
            let receipt = || PendingReceipt::new(&user.id, &sender, upto);
            tables.delivered_receipts.get_mut_or(&DeliveredReceiptKey { user: key, conversation }, receipt)?.upto =
                upto;
        }
    }
    Ok(if upto < user.acked { Progress::Partial } else { Progress::Complete })
}

/// Per direct conversation: the other user, and their newest message.
type Newest = BTreeMap<ConversationId, (UserId, Cseq)>;

/// Scans the entries after `from`, up to `upto` or until the budget is spent. Also returns the last entry scanned.
fn newest_from_others(
    tables: &Tables,
    (key, id): (UserKey, &UserId),
    (from, upto): (Useq, Useq),
    budget: &mut Budget,
) -> Result<(Newest, Useq), Error> {
    let mut newest = Newest::new();
    let mut next = from.next();
    while next <= upto {
        // The first block is usually the newest one, which is in memory.
        if next > from.next() && !budget.spend() {
            return Ok((newest, Useq::new(next.get() - 1)));
        }
        let block = expect_row(tables.mailboxes.peek(&MailboxBlockKey::of(key, next))?, "mailbox")?;
        budget.charge(block.content_len());
        let last = MailboxBlockKey::end_of(next).min(upto);
        for useq in (next.get()..=last.get()).map(Useq::new) {
            if let Some((conversation, message)) = expect_row(MailboxBlock::peek(&block, useq), "mailbox")?
                && conversation.kind() == ConversationKind::Direct
                && message.sender != id.as_str()
                // The sender of a system message need not be a member, and would then never accept the receipt.
                && !message.is_system
            {
                match newest.get_mut(&conversation) {
                    Some((sender, cseq)) if sender.as_str() == message.sender => *cseq = message.cseq,
                    _ => {
                        let sender = message.sender.parse().expect("a stored sender is a user ID");
                        newest.insert(conversation, (sender, message.cseq));
                    }
                }
            }
        }
        next = last.next();
    }
    Ok((newest, upto))
}

#[cfg(test)]
mod tests {
    use crate::Reply;
    use crate::tests::test_cell::*;

    #[test]
    fn the_first_device_that_acks_makes_one_watermark_per_conversation() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3);
        cell.send("carol", "bob", "hi");
        cell.take_effects();
        cell.ack("bob", "phone", 6);
        let mut effects = cell.take_effects();
        effects.sort();
        assert_eq!(effects, ["alice 5: bob got 3", "carol 3: bob got 1"]);
        cell.ack("bob", "laptop", 6);
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_part_of_the_mailbox_delivers_a_part_of_the_messages() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3);
        cell.take_effects();
        cell.ack("bob", "phone", 1);
        assert!(cell.take_effects().is_empty());
        cell.ack("bob", "phone", 3);
        assert_eq!(cell.take_effects(), ["alice 5: bob got 2"]);
    }

    #[test]
    fn read_messages_get_no_delivery_receipt() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3);
        cell.read("bob", "alice", 3);
        cell.take_effects();
        cell.ack("bob", "phone", 5);
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn ones_own_messages_receipts_and_a_chat_with_oneself_deliver_nothing() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        cell.send("alice", "alice", "note");
        cell.take_effects();
        cell.ack("alice", "phone", 4);
        assert!(cell.take_effects().is_empty());
        cell.ack("bob", "phone", 2);
        assert_eq!(cell.take_effects(), ["alice 5: bob got 1"]);
        cell.ack("alice", "phone", 5);
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_long_span_takes_several_acks() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 1_500);
        cell.take_effects();
        assert_eq!(cell.ack("bob", "phone", 1_501), Reply::Acknowledged { again: vec![0] });
        assert_eq!(cell.take_effects(), ["alice 1502: bob got 1023"]);
        assert_eq!(cell.ack("bob", "phone", 1_501), Reply::Acknowledged { again: vec![] });
        assert_eq!(cell.take_effects(), ["alice 1503: bob got 1500"]);
    }
}
