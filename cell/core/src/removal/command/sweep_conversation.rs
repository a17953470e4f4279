//! Sweeps a conversation: removes the message IDs that are past the deduplication window, and then the messages that
//! are past retention.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cell_store::{Error, Row};
use cell_types::{ConversationId, Cseq, UserId};

use super::sweep_mids::sweep_mids;
use super::sweep_retention::sweep_retention;
use crate::mailboxes::stored::Message;
use crate::messages::dedupe;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// False if the budget did not suffice.
pub(crate) fn sweep_conversation(tables: &mut Tables, id: ConversationId, budget: &mut Budget) -> Result<bool, Error> {
    let before = expect_row(tables.conversations.get(&id)?, "conversation")?;
    let mut conversation = Conversation::clone(&before);
    let is_done = forget_old(tables, id, &mut conversation, budget)?
        && forget_surplus(tables, id, &mut conversation, budget)?
        && sweep_retention(tables, id, &mut conversation, budget)?
        && sweep_mids(tables, id, &mut conversation, budget)?;
    if conversation != *before {
        tables.decisions.push(conversation.entries);
        *expect_row(tables.conversations.get_mut(&id)?, "conversation")? = conversation;
    }
    Ok(is_done)
}

/// Walks the messages from where the last sweep stopped, up to the first one within the window. One walk covers all
/// senders, because a group can have more senders than the budget has rows.
fn forget_old(
    tables: &mut Tables,
    id: ConversationId,
    conversation: &mut Conversation,
    budget: &mut Budget,
) -> Result<bool, Error> {
    let time = tables.position.log_time.minus(Duration::from_millis(tables.cell.settings.dedupe_keep_millis));
    let remembered = conversation.participants.iter().filter(|sender| sender.entries > 0);
    let mut reached = remembered.map(|sender| sender.forgotten).min().unwrap_or(conversation.head);
    let mut indexes = None;
    let is_done = 'walk: loop {
        if reached == conversation.head {
            break true;
        }
        if !budget.spend() {
            break false;
        }
        let Some(block) = block_with(tables, id, conversation, reached.next())? else { break true };
        for message in block.from(reached.next()) {
            if message.ts >= time {
                budget.charge(block.content_len());
                break 'walk true;
            }
            if !budget.spend() {
                break 'walk false;
            }
            let indexes = indexes.get_or_insert_with(|| indexes_by_user(conversation));
            let outsider = message.flags.system.then_some(Conversation::OUTSIDER_INDEX);
            let index = expect_row(indexes.get(&message.sender).copied().or(outsider), "sender")?;
            forget(tables, id, conversation, index, message)?;
            reached = message.cseq;
        }
        budget.charge(block.content_len());
    };
    let head = conversation.head;
    for sender in &mut conversation.participants {
        // A sender without entries can skip to the head.
        sender.forgotten = if sender.entries == 0 { head } else { sender.forgotten.max(reached) };
    }
    Ok(is_done)
}

fn indexes_by_user(conversation: &Conversation) -> BTreeMap<UserId, usize> {
    conversation.participants.iter().enumerate().map(|(index, sender)| (sender.user.clone(), index)).collect()
}

/// Removes the oldest entries of senders who exceed the per-sender limit.
fn forget_surplus(
    tables: &mut Tables,
    id: ConversationId,
    conversation: &mut Conversation,
    budget: &mut Budget,
) -> Result<bool, Error> {
    let keep = tables.cell.settings.dedupe_keep_entries;
    for index in 0..conversation.participants.len() {
        while conversation.participants[index].entries > keep {
            let forgotten = conversation.participants[index].forgotten;
            if forgotten >= conversation.head {
                let what = format!("conversation {id} has more deduplication entries for a member than messages");
                return Err(Error::Corrupt(what));
            }
            if !budget.spend() {
                return Ok(false);
            }
            let Some(block) = block_with(tables, id, conversation, forgotten.next())? else { break };
            budget.charge(block.content_len());
            for message in block.from(forgotten.next()) {
                let sender = &conversation.participants[index];
                if sender.entries <= keep {
                    break;
                }
                let is_outsider = message.flags.system && conversation.index_of(&message.sender).is_none();
                if message.sender == sender.user || (is_outsider && index == Conversation::OUTSIDER_INDEX) {
                    budget.spend();
                    forget(tables, id, conversation, index, message)?;
                }
                conversation.participants[index].forgotten = message.cseq;
            }
        }
    }
    Ok(true)
}

/// The block that holds a message. Fails if the message is missing, because the walk would otherwise never end.
///
/// `None` if it is sealed. The leader thaws it when its messages have left the deduplication window.
pub(crate) fn block_with(
    tables: &Tables,
    id: ConversationId,
    conversation: &Conversation,
    cseq: Cseq,
) -> Result<Option<Arc<MessageBlock>>, Error> {
    let key = MessageBlockKey::of(id, cseq);
    match tables.messages.get(&key)? {
        None if conversation.is_sealed(key.block) => Ok(None),
        block => expect_row(block.filter(|block| block.get(cseq).is_some()), "message").map(Some),
    }
}

/// Removes a message's deduplication entry, unless it is already removed.
fn forget(
    tables: &mut Tables,
    id: ConversationId,
    conversation: &mut Conversation,
    index: usize,
    message: &Message,
) -> Result<(), Error> {
    let Some(mid) = message.mid.filter(|_| message.cseq > conversation.participants[index].forgotten) else {
        return Ok(());
    };
    dedupe::forget(&mut tables.dedupe, id, conversation, index, (mid, message.cseq))
}

#[cfg(test)]
mod tests {
    use cell_types::Cseq;

    use crate::cell::stored::Setting;
    use crate::tests::test_cell::*;
    use crate::{Command, Reply};

    fn remembered(cell: &TestCell) -> u64 {
        cell.state.tables.conversations.get(&direct("alice", "bob")).unwrap().unwrap().entries
    }

    #[test]
    fn a_message_id_is_remembered_for_thirty_five_days() {
        let mut cell = TestCell::new();
        let send = cell.message("alice", "bob", "hello");
        cell.apply(Command::from(send.clone()));
        cell.wait(DAY * 34);
        cell.sweep();
        assert_eq!(sent_again(1), cell.apply(Command::from(send.clone())));
        cell.wait(DAY * 2);
        assert_eq!(sent_again(1), cell.apply(Command::from(send.clone())), "only a sweep forgets");
        cell.sweep();
        assert_eq!(remembered(&cell), 0);
        assert_eq!(sent(2), cell.apply(Command::from(send)));
    }

    #[test]
    fn the_deduplication_limit_applies_to_each_sender_separately() {
        let mut cell = TestCell::new();
        assert_eq!(cell.set(Setting::DedupeKeepEntries(100)), Reply::Done);
        let old = cell.message("bob", "alice", "I say little");
        cell.apply(Command::from(old.clone()));
        let (first, last): (Sending, Sending) = (cell.message("alice", "bob", "a"), cell.message("alice", "bob", "z"));
        cell.apply(Command::from(first.clone()));
        cell.send_many("alice", "bob", 250);
        cell.apply(Command::from(last.clone()));
        cell.sweep();
        assert_eq!(remembered(&cell), 101);
        assert_eq!(sent_again(1), cell.apply(Command::from(old)));
        assert_eq!(sent_again(253), cell.apply(Command::from(last)));
        assert_eq!(sent(254), cell.apply(Command::from(first)));
    }

    #[test]
    fn a_group_with_more_senders_than_a_sweep_reads_rows_is_swept() {
        let mut cell = TestCell::new();
        let id = cell.group_of(1_200);
        let remembered = |cell: &TestCell| cell.state.tables.conversations.get(&id).unwrap().unwrap().entries;
        for _ in 0..2 {
            for n in 1..1_200 {
                cell.send_to_group(id, &format!("u{n}"), "here");
            }
            cell.wait(DAY * 20);
            cell.sweep();
            assert_eq!(remembered(&cell), 1_199);
        }
        cell.wait(DAY * 20);
        cell.sweep();
        assert_eq!(remembered(&cell), 0);
    }

    #[test]
    fn a_large_removal_takes_several_sweeps() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3_000);
        cell.wait(DAY * 36);
        let sweep = crate::record::Sweep { from: Vec::new(), entities_max: 100 };
        assert!(matches!(cell.apply(sweep), Reply::Swept { next } if !next.is_empty()));
        assert!((1..3_000).contains(&remembered(&cell)));
        cell.sweep();
        assert_eq!(remembered(&cell), 0);
        assert_eq!(
            cell.page("alice", "bob", crate::messages::view::HistoryPage::Newest, 1).messages[0].cseq,
            Cseq::new(3_000)
        );
    }
}
