//! Hides a message for one user. The other members still see it.

use cell_store::Error;
use cell_types::UserId;

use super::member_settings::{change, has_room, sync};
use crate::messages::hidden::Full;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::users::actions::settings::Hide;
use crate::users::row::member_settings::MemberSettingsKey;

pub(crate) fn hide(tables: &mut Tables, effects: &mut Vec<Effect>, by: &UserId, hide: &Hide) -> Result<Reply, Error> {
    let Hide { conversation: id, cseq, .. } = hide;
    let Some((conversation, floor)) = tables.visible(by, *id)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchConversation));
    };
    if *cseq <= floor || *cseq > conversation.head {
        return Ok(Reply::Rejected(Rejection::NoSuchMessage));
    }
    let key = MemberSettingsKey { conversation: *id, member: by.key() };
    if !has_room(tables, key)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let mut hidden = tables.member_settings.get(&key)?.map(|settings| settings.hidden.clone()).unwrap_or_default();
    if !hidden.contains(*cseq) {
        // Drops entries past retention only if the set is full, because a mailbox may still hold messages that the
        // conversation has removed.
        let inserted = hidden.insert(*cseq).or_else(|Full| {
            hidden.forget_upto(conversation.floor.cseq);
            hidden.insert(*cseq)
        });
        if inserted.is_err() {
            return Ok(Reply::Rejected(Rejection::LimitReached("hidden messages per conversation")));
        }
        change(tables, key, by)?.hidden = hidden;
    }
    // Syncs even if nothing changed, because the member's home may have lost the setting in a recovery.
    sync(tables, effects, key)?;
    Ok(Reply::Done)
}

#[cfg(test)]
mod tests {
    use cell_types::{Cseq, Eseq, MessageId};

    use super::*;
    use crate::mailboxes::view::SessionStart;
    use crate::messages::view::HistoryPage;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn hide(cell: &mut TestCell, by: &str, cseq: u64) -> Reply {
        cell.apply(client(user(by), Hide::new(direct("alice", "bob"), Cseq::new(cseq))))
    }

    fn hidden_flags(history: crate::messages::view::History) -> Vec<(u64, bool)> {
        history
            .messages
            .iter()
            .map(|message| (message.cseq.get(), message.flags.hidden && message.body.is_none()))
            .collect()
    }

    #[test]
    fn a_message_is_hidden_only_for_the_user_who_hides_it() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 3);
        cell.take_effects();
        assert_eq!(hide(&mut cell, "bob", 2), Reply::Done);
        assert_eq!(cell.take_effects(), ["bob 5: 2 is hidden"]);
        hide(&mut cell, "bob", 2);
        assert!(cell.take_effects().is_empty(), "it is so already");
        for page in [HistoryPage::Newest, HistoryPage::Since(Eseq::ZERO)] {
            assert_eq!(hidden_flags(cell.page("bob", "alice", page, 9)), [(1, false), (2, true), (3, false)]);
            assert_eq!(hidden_flags(cell.page("alice", "bob", page, 9)), [(1, false), (2, false), (3, false)]);
        }
        assert_eq!(cell.mailbox("bob")[1..4], ["2: message 1 0", "3: message 2 (hidden)", "4: message 3 2"]);
        assert_eq!(cell.mailbox("alice")[2], "3: message 2 1");
        let SessionStart::Fresh { snapshot, .. } = cell.open("bob", None) else { panic!("resumed") };
        let last = &snapshot.conversations[0].last;
        assert_eq!(last.iter().map(|message| message.flags.hidden).collect::<Vec<_>>(), [false, true, false]);
    }

    #[test]
    fn hidden_messages_that_are_past_retention_make_room_for_others() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 4_016);
        (1..=2_000).for_each(|run| assert_eq!(hide(&mut cell, "bob", 2 * run), Reply::Done));
        assert!(matches!(hide(&mut cell, "bob", 4_016), Reply::Rejected(Rejection::LimitReached(_))));
        cell.wait(DAY * 2_000);
        cell.send_many("alice", "bob", 2);
        cell.sweep();
        assert_eq!(hide(&mut cell, "bob", 4_018), Reply::Done);
        assert_eq!(hidden_flags(cell.page("bob", "alice", HistoryPage::Newest, 2)), [(4_017, false), (4_018, true)]);
    }

    #[test]
    fn later_edits_of_a_hidden_message_reveal_nothing() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "one");
        let amend = |cell: &mut TestCell, change| {
            let (by, conversation) = (user("alice"), direct("alice", "bob"));
            cell.apply(client(by, Amend::new(conversation, Cseq::new(1), change)));
        };
        amend(&mut cell, AmendKind::Edit { mid: MessageId::from_u128(7), body: body("two") });
        hide(&mut cell, "bob", 1);
        cell.take_effects();
        amend(&mut cell, AmendKind::Edit { mid: MessageId::from_u128(8), body: body("three") });
        assert_eq!(cell.take_effects(), ["alice 4: 1 is three now", "bob 5: 1 is hidden"]);
        amend(&mut cell, AmendKind::Delete);
        let expected = ["message 1 (hidden)", "1 is hidden", "1 is hidden", "1 is hidden", "1 is gone"];
        let expected: Vec<_> = (2..).zip(expected).map(|(useq, expected)| format!("{useq}: {expected}")).collect();
        assert_eq!(cell.mailbox("bob")[1..], expected);
    }

    #[test]
    fn hidden_bodies_leave_the_mailbox_with_the_next_sweep() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "secret");
        cell.send_many("alice", "bob", 40);
        hide(&mut cell, "bob", 1);
        let before = cell.mailbox("bob");
        assert_eq!(before[1], "2: message 1 (hidden)");
        let count = |cell: &mut TestCell| {
            let has = |row: &[u8]| row.windows(6).any(|bytes| bytes == b"secret");
            cell.dump().iter().filter(|(_, row)| has(row)).count()
        };
        assert_eq!(count(&mut cell), 3, "the conversation and both mailboxes");
        cell.sweep();
        assert_eq!((count(&mut cell), cell.mailbox("bob")), (2, before));
    }

    #[test]
    fn only_members_hide_and_only_existing_messages() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        assert_eq!(hide(&mut cell, "carol", 1), rejected(Rejection::NoSuchConversation));
        assert_eq!(hide(&mut cell, "bob", 2), rejected(Rejection::NoSuchMessage));
        assert_eq!(hide(&mut cell, "bob", 0), rejected(Rejection::NoSuchMessage));
    }

    #[test]
    fn hiding_beyond_the_limit_is_rejected() {
        let mut cell = TestCell::new();
        cell.send_many("alice", "bob", 4_003);
        let hide = |n: u64| client(user("bob"), Hide::new(direct("alice", "bob"), Cseq::new(2 * n + 1)));
        let replies = cell.try_apply((0..=2_000).map(|n| hide(n).into()).collect()).unwrap();
        assert!(replies[..2_000].iter().all(|reply| *reply == Reply::Done));
        assert!(matches!(replies[2_000], Reply::Rejected(Rejection::LimitReached(_))));
    }
}
