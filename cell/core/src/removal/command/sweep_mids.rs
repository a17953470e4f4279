//! Removes the `mid` and the body hash of messages that have left the deduplication window. Those 32 random bytes do not compress, and
//! would be a third of what an old message takes.

use std::time::Duration;

use cell_store::{Error, Row};
use cell_types::{ConversationId, Level};

use super::sweep_conversation::block_with;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::message::MessageBlockKey;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// Works in whole blocks, so that each is rewritten once. False if the budget did not suffice.
///
/// It has its own position, apart from what deduplication has forgotten: that may be years ahead when the cell reaches level 6.
pub(crate) fn sweep_mids(
    tables: &mut Tables,
    id: ConversationId,
    conversation: &mut Conversation,
    budget: &mut Budget,
) -> Result<bool, Error> {
    if tables.level() < Level::ATTACHMENTS {
        return Ok(true);
    }
    let time = tables.position.log_time.minus(Duration::from_millis(tables.cell.settings.dedupe_keep_millis));
    let forgotten = conversation.participants.iter().map(|participant| participant.forgotten).min();
    let forgotten = forgotten.unwrap_or(conversation.head);
    loop {
        let first = conversation.mids_removed.max(conversation.floor.cseq).max(conversation.imported).next();
        let last = MessageBlockKey::end_of(first).min(conversation.head);
        if first > last || last > forgotten {
            return Ok(true);
        }
        if !budget.spend() {
            return Ok(false);
        }
        let Some(block) = block_with(tables, id, conversation, last)? else { return Ok(true) };
        budget.charge(block.content_len());
        // Deduplication forgets a busy sender's messages sooner, but clients still recognize their own by `mid`.
        if expect_row(block.get(last), "message")?.ts >= time {
            return Ok(true);
        }
        budget.charge_rows((last.get() - first.get()) as u32);
        drop(block);
        expect_row(tables.messages.get_mut(&MessageBlockKey::of(id, last))?, "message")?.remove_mids();
        conversation.mids_removed = last;
    }
}

#[cfg(test)]
mod tests {
    use cell_store::codec;
    use cell_types::{Cseq, MessageId};

    use super::*;
    use crate::cell::stored::Setting;
    use crate::mailboxes::stored::Lineage;
    use crate::messages::view::HistoryPage;
    use crate::record::*;
    use crate::state::key::RowKey;
    use crate::tests::import::batch;
    use crate::tests::test_cell::*;
    use crate::{Command, Reply};

    /// The first message that has a `mid`. Asserts that all later ones have one too.
    fn first_with_mid(cell: &TestCell) -> Option<u64> {
        let messages = cell.page("alice", "bob", HistoryPage::After(Cseq::ZERO), 200).messages;
        let rest: Vec<_> = messages.iter().skip_while(|message| message.mid.is_none()).collect();
        assert!(rest.iter().all(|message| message.mid.is_some()));
        rest.first().map(|message| message.cseq.get())
    }

    fn sweep_after(cell: &mut TestCell, days: u32) {
        cell.wait(DAY * days);
        cell.sweep();
    }

    #[test]
    fn a_block_loses_its_mids_and_hashes_when_its_newest_message_leaves_the_window() {
        let mut cell = TestCell::at_newest_level();
        cell.send_many("alice", "bob", 20);
        sweep_after(&mut cell, 34);
        assert_eq!(first_with_mid(&cell), Some(1));
        let young = Command::from(cell.message("bob", "alice", "young"));
        cell.apply(young.clone());
        let texts = cell.messages("alice", "bob");

        sweep_after(&mut cell, 2);
        assert_eq!(first_with_mid(&cell), Some(17));
        let block = cell.state.tables.messages.get(&MessageBlockKey::of(direct("alice", "bob"), Cseq::new(1)));
        assert!(block.unwrap().unwrap().is_hash_erased(Cseq::new(16)));
        assert_eq!(sent_again(21), cell.apply(young));

        sweep_after(&mut cell, 34);
        assert_eq!((first_with_mid(&cell), cell.messages("alice", "bob")), (None, texts));
    }

    #[test]
    fn a_block_without_mids_takes_new_messages_and_deduplicates_them() {
        let mut cell = TestCell::at_newest_level();
        cell.send_many("alice", "bob", 5);
        sweep_after(&mut cell, 36);
        let new = Command::from(cell.message("alice", "bob", "new"));
        assert_eq!(sent(6), cell.apply(new.clone()));
        sweep_after(&mut cell, 1);
        assert_eq!(sent_again(6), cell.apply(new));
        assert_eq!(first_with_mid(&cell), Some(6));
        sweep_after(&mut cell, 35);
        assert_eq!(first_with_mid(&cell), None);
    }

    #[test]
    fn messages_that_were_swept_below_level_6_lose_them_after_the_upgrade_in_bounded_steps() {
        let mut cell = TestCell::new();
        cell.apply(Activate { level: Level::SERVER_API });
        cell.send_many("alice", "bob", 3_000);
        sweep_after(&mut cell, 36);
        assert_eq!(first_with_mid(&cell), Some(1));
        let removed = |cell: &TestCell| {
            cell.state.tables.conversations.get(&direct("alice", "bob")).unwrap().unwrap().mids_removed.get()
        };
        cell.apply(Activate { level: Level::ATTACHMENTS });
        cell.apply(Sweep { from: Vec::new(), entities_max: 100 });
        // The budget is 1,000 rows, and the last block may exceed it.
        assert!((1..1_016).contains(&removed(&cell)), "{}", removed(&cell));
        cell.sweep();
        assert_eq!((removed(&cell), first_with_mid(&cell)), (3_000, None));
    }

    #[test]
    fn young_messages_beyond_the_remembered_number_keep_their_mids() {
        let mut cell = TestCell::at_newest_level();
        cell.set(Setting::DedupeKeepEntries(100));
        cell.send_many("alice", "bob", 190);
        sweep_after(&mut cell, 1);
        assert_eq!(first_with_mid(&cell), Some(1));
    }

    #[test]
    fn repeated_imports_and_edits_are_still_recognized() {
        let mut cell = TestCell::at_newest_level();
        cell.apply(batch("alice", "bob", 0..20));
        cell.send("alice", "bob", "live, in a block with imported messages");
        let edit = |mid, text| {
            let change = AmendKind::Edit { mid: MessageId::from_u128(mid), body: body(text) };
            client(user("alice"), Amend::new(direct("alice", "bob"), Cseq::new(21), change))
        };
        cell.apply(edit(1 << 100, "first"));
        cell.apply(edit(2 << 100, "second"));
        sweep_after(&mut cell, 36);
        assert_eq!(first_with_mid(&cell), None);
        let repeated = ImportOutcome::Repeated { head: Cseq::new(21) };
        assert_eq!(cell.apply(batch("alice", "bob", 0..20)), Reply::Import(repeated));
        assert_eq!(cell.apply(edit(1 << 100, "first")), Reply::Amended { revision: 1 });
    }

    #[test]
    fn the_position_is_the_last_field_of_row_format_5() {
        let row = Conversation { mids_removed: Cseq::new(300), ..Conversation::of_group(Lineage::FIRST) };
        let (key, mut bytes) = (RowKey::to_bytes(&direct("alice", "bob")), Vec::new());
        codec::encode(key.as_slice(), &row, &mut bytes);
        assert_eq!(cell_store::key::hex(&bytes[..bytes.len() - 4]), "0500000000000100000000000000000000000000ac02");
        assert_eq!(codec::decode::<Conversation>(key.as_slice(), &bytes).unwrap(), row);
    }
}
