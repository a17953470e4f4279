//! Retention: removes a conversation's oldest messages, in whole blocks, together with their events.

use cell_store::{Error, Row};
use cell_types::{ConversationId, Eseq};

use crate::messages::command::index::remove_replies;
use crate::messages::row::conversation::{Conversation, Floor};
use crate::messages::row::event::EventBlockKey;
use crate::messages::row::message::MessageBlockKey;
use crate::removal::budget::Budget;
use crate::state::tables::{Tables, expect_row};

/// False if the budget did not suffice.
pub(crate) fn sweep_retention(
    tables: &mut Tables,
    id: ConversationId,
    conversation: &mut Conversation,
    budget: &mut Budget,
) -> Result<bool, Error> {
    let time = tables.position.log_time.minus(tables.retention(id)?);
    // Messages that deduplication still refers to must stay, whatever the settings are.
    let forgotten = conversation.participants.iter().map(|participant| participant.forgotten).min();
    let forgotten = forgotten.unwrap_or(conversation.head);
    while conversation.floor.oldest < time && conversation.floor.cseq < conversation.head {
        if !budget.spend() {
            return Ok(false);
        }
        let first = conversation.floor.cseq.next();
        let key = MessageBlockKey::of(id, first);
        let extent = conversation.is_sealed(key.block).then(|| tables.extent_of(id, key.block)).transpose()?;
        let newest = if let Some(extent) = &extent {
            let mark = expect_row(extent.mark(key.block), "extent")?;
            Floor { cseq: MessageBlockKey::end_of(first), eseq: mark.eseq, oldest: mark.ts }
        } else {
            let block = expect_row(tables.messages.get(&key)?, "message")?;
            budget.charge(block.content_len());
            let newest = expect_row(block.from(first).last(), "message")?;
            Floor { cseq: newest.cseq, eseq: newest.eseq, oldest: newest.ts }
        };
        if newest.oldest >= time {
            conversation.floor.oldest = newest.oldest;
        } else if newest.cseq > forgotten {
            break;
        } else {
            if MessageBlockKey::of(id, conversation.head.next()) == key {
                // The next message will be appended to this block.
                expect_row(tables.messages.get_mut(&key)?, "message")?.remove_bodies();
            } else {
                tables.messages.remove(&key);
            }
            if let Some(extent) = extent.filter(|extent| extent.end() == key.block + 1) {
                tables.extents.remove(&extent.key(id));
            }
            budget.charge_rows(tables.discard_held(key)?);
            if conversation.has_replies {
                budget.charge_rows(remove_replies(tables, id, first, newest.cseq)?);
            }
            remove_events(tables, id, conversation.floor.eseq, newest.eseq);
            tables.remove_group_updates(id, conversation, newest.eseq)?;
            conversation.floor = newest;
        }
    }
    Ok(true)
}

/// Removes the event blocks that end after `from` and have no event after `upto`.
fn remove_events(tables: &mut Tables, id: ConversationId, from: Eseq, upto: Eseq) {
    let (first, end) = (EventBlockKey::of(id, from.next()), EventBlockKey::of(id, upto.next()));
    for block in first.block..end.block {
        tables.events.remove(&EventBlockKey { conversation: id, block });
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{Cseq, GroupHistory, MessageId};

    use super::*;
    use crate::cell::stored::Setting;
    use crate::messages::view::HistoryPage;
    use crate::record::*;
    use crate::tests::test_cell::*;
    use crate::{Command, Rejection, Reply};

    /// A cell with 100 messages from 50 days ago and 10 from today, and a retention of 40 days.
    fn aged() -> TestCell {
        let mut cell = TestCell::new();
        let keep = u64::try_from((DAY * 40).as_millis()).unwrap();
        assert_eq!(cell.set(Setting::DirectKeepMillis(keep - 1)), rejected(Rejection::BadSetting));
        assert_eq!(cell.set(Setting::DirectKeepMillis(keep)), Reply::Done);
        cell.send_many("alice", "bob", 100);
        cell.wait(DAY * 50);
        cell.send_many("bob", "alice", 10);
        cell.sweep();
        cell
    }

    /// Returns the page's first and last `cseq`, `more_before` and `more_after`.
    fn page(cell: &TestCell, page: HistoryPage) -> (u64, u64, bool, bool) {
        let history = cell.page("alice", "bob", page, 200);
        let end = |message: Option<&crate::mailboxes::stored::Message>| message.map_or(0, |message| message.cseq.get());
        (end(history.messages.first()), end(history.messages.last()), history.more_before, history.more_after)
    }

    #[test]
    fn pages_begin_with_the_oldest_block_that_is_left() {
        let mut cell = aged();
        cell.crash_and_replay();
        assert_eq!(page(&cell, HistoryPage::Newest), (97, 110, false, false));
        assert_eq!(page(&cell, HistoryPage::Before(Cseq::new(50))), (0, 0, false, false));
        assert_eq!(page(&cell, HistoryPage::Before(Cseq::new(100))), (97, 99, false, true));
        for around in [HistoryPage::Around(Cseq::new(5)), HistoryPage::After(Cseq::new(5))] {
            assert_eq!(page(&cell, around), (97, 110, false, false));
        }
        for since in [0, 50, 96] {
            assert_eq!(page(&cell, HistoryPage::Since(Eseq::new(since))), (97, 110, false, false));
        }
    }

    #[test]
    fn a_removed_message_cannot_be_deleted_but_can_be_replied_to() {
        let mut cell = aged();
        let (by, conversation) = (user("alice"), direct("alice", "bob"));
        let delete = client(by, Amend::new(conversation, Cseq::new(5), AmendKind::Delete));
        assert_eq!(cell.apply(delete), rejected(Rejection::NoSuchMessage));
        let answer = Sending { re: Some(Cseq::new(5)), ..cell.message("alice", "bob", "about that") };
        assert_eq!(sent(111), cell.apply(Command::from(answer)));
    }

    #[test]
    fn an_idle_conversation_is_emptied_and_its_numbering_continues() {
        for count in [5, 16, 64, 70] {
            let mut cell = TestCell::new();
            for _ in 0..count {
                cell.send("alice", "bob", "secret");
            }
            cell.wait(DAY * 1_900);
            cell.sweep();
            cell.sweep();
            assert_eq!(page(&cell, HistoryPage::Newest), (0, 0, false, false));
            assert!(!cell.dump().iter().any(|(_, row)| row.windows(6).any(|part| part == b"secret")));
            let last = MessageBlockKey::of(direct("alice", "bob"), Cseq::new(count));
            let block = cell.state.tables.messages.get(&last).unwrap();
            assert!(block.is_none_or(|block| block.is_hash_erased(Cseq::new(count))), "it would tell what was said");
            assert_eq!(sent(count + 1), cell.send("bob", "alice", "anybody there?"));
            assert_eq!(cell.messages("alice", "bob"), [format!("{} anybody there?", count + 1)]);
            cell.wait(DAY * 1_900);
            cell.sweep();
            assert_eq!(sent(count + 2), cell.send("bob", "alice", "hello?"));
        }
    }

    #[test]
    fn groups_have_their_own_retention() {
        let mut cell = TestCell::new();
        let (maker, mid, history) = (user("alice"), MessageId::from_u128(1 << 100), GroupHistory::All);
        let make = client(maker, MakeGroup::new(mid, "trip".to_owned(), history, vec![user("bob")]));
        let Reply::Created { conversation: id } = cell.apply(make) else { panic!() };
        cell.send("alice", "bob", "to you");
        cell.send_to_group(id, "alice", "to all");
        assert_eq!(cell.set(Setting::GroupKeepMillis(u64::try_from((DAY * 40).as_millis()).unwrap())), Reply::Done);
        cell.wait(DAY * 50);
        cell.sweep();
        let left = cell.state.history(&user("bob"), id, HistoryPage::Newest, 9, 9_999).unwrap().unwrap();
        assert!(left.messages.is_empty());
        assert_eq!(cell.messages("alice", "bob"), ["1 to you"]);
    }

    #[test]
    fn a_large_removal_takes_several_sweeps_and_further_ones_change_nothing() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 10_000);
        cell.send_many("alice", "bob", 10_000);
        cell.wait(DAY * 1_900);
        cell.send("alice", "bob", "new");
        let sweep = |from| Sweep { from, entities_max: 100 };
        assert!(matches!(cell.apply(sweep(Vec::new())), Reply::Swept { next } if !next.is_empty()));
        cell.sweep();
        assert_eq!(page(&cell, HistoryPage::Newest), (20_001, 20_001, false, false));
        let rows = cell.dump().len();
        cell.sweep();
        assert_eq!(cell.dump().len(), rows);
    }
}
