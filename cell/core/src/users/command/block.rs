//! Blocks a user from writing in a direct conversation. The block is stored with the conversation, and the blocked user
//! learns of it only by trying to write.

use cell_store::Error;
use cell_types::{ConversationId, UserId};

use super::member_settings::{change, has_room, sync};
use crate::messages::row::conversation::Conversation;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::Tables;
use crate::users::actions::settings::{Block, FindBlockers};
use crate::users::row::member_settings::MemberSettingsKey;

/// Creates the conversation's row if there is none. The conversation stays invisible until its first message.
pub(crate) fn block(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    by: &UserId,
    block: &Block,
) -> Result<Reply, Error> {
    let Block { user, on, .. } = block;
    if by == user {
        return Ok(Reply::Rejected(Rejection::Oneself));
    }
    let id = ConversationId::direct(by, user);
    let key = MemberSettingsKey { conversation: id, member: by.key() };
    if !has_room(tables, key)? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let known = tables.conversations.get(&id)?;
    let blocks = known.and_then(|known| known.index_of(by).map(|index| known.participants[index].blocks));
    // The first request is always recorded, because a recovery may have lost an earlier one that the member's home
    // still has.
    if blocks.unwrap_or(false) != *on || tables.member_settings.get(&key)?.is_none() {
        let conversation =
            tables.conversations.get_mut_or(&id, || Conversation::direct(by, user, tables.cell.first_lineage(id)))?;
        let index = conversation.index_or_insert(by);
        conversation.participants[index].blocks = *on;
        change(tables, key, by)?;
    }
    // Syncs even if nothing changed, because the member's home may have lost the setting in a recovery.
    sync(tables, effects, key)?;
    Ok(Reply::Done)
}

/// Refused unless this cell owns all of the conversations.
pub(crate) fn find_blockers(tables: &Tables, find: &FindBlockers) -> Result<Reply, Error> {
    let mut blockers = Vec::new();
    for other in &find.among {
        let id = ConversationId::direct(&find.user, other);
        if let Err(rejection) = tables.check_owner(id.home()) {
            return Ok(Reply::Rejected(rejection));
        }
        if tables.conversations.get(&id)?.is_some_and(|conversation| conversation.is_user_blocked(&find.user)) {
            blockers.push(other.clone());
        }
    }
    Ok(Reply::Blockers(blockers))
}

#[cfg(test)]
mod tests {
    use cell_types::{ConversationId, Cseq, MessageId};

    use super::*;
    use crate::Command;
    use crate::messages::view::HistoryPage;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn set(cell: &mut TestCell, by: &str, other: &str, on: bool) -> Reply {
        cell.apply(client(user(by), Block::new(user(other), on)))
    }

    #[test]
    fn a_blocked_user_cannot_write_and_only_the_blocker_is_notified() {
        let mut cell = TestCell::new();
        cell.send("bob", "alice", "hello");
        cell.take_effects();
        assert_eq!(set(&mut cell, "alice", "bob", true), Reply::Done);
        assert_eq!(cell.take_effects(), ["alice 3: bob is blocked", "others see alice anew"]);
        assert_eq!(cell.send("bob", "alice", "why?"), rejected(Rejection::Blocked));
        assert_eq!(sent(2), cell.send("alice", "bob", "because"));
        cell.take_effects();
        set(&mut cell, "alice", "bob", true);
        assert!(cell.take_effects().is_empty(), "it is so already");
        set(&mut cell, "alice", "bob", false);
        assert_eq!(cell.take_effects(), ["alice 5: bob may write", "others see alice anew"]);
        assert_eq!(sent(3), cell.send("bob", "alice", "thanks"));
    }

    #[test]
    fn a_retry_of_a_send_from_before_the_block_is_deduplicated() {
        let mut cell = TestCell::new();
        let send = cell.message("bob", "alice", "hello");
        cell.apply(Command::from(send.clone()));
        set(&mut cell, "alice", "bob", true);
        assert_eq!(sent_again(1), cell.apply(Command::from(send)));
    }

    #[test]
    fn a_blocked_user_cannot_edit_or_react_but_can_delete() {
        let mut cell = TestCell::new();
        cell.send("bob", "alice", "hello");
        set(&mut cell, "alice", "bob", true);
        let (mid, body) = (MessageId::from_u128(9), body("you will regret it"));
        let mut amend = |change| {
            let (by, conversation) = (user("bob"), direct("alice", "bob"));
            cell.apply(client(by, Amend::new(conversation, Cseq::new(1), change)))
        };
        assert_eq!(amend(AmendKind::Edit { mid, body }), rejected(Rejection::Blocked));
        let reaction = "👎".parse().unwrap();
        assert_eq!(amend(AmendKind::React { reaction, on: true }), rejected(Rejection::Blocked));
        assert_eq!(amend(AmendKind::Delete), Reply::Amended { revision: 1 });
    }

    #[test]
    fn a_conversation_with_only_a_block_is_invisible() {
        let mut cell = TestCell::new();
        assert_eq!(set(&mut cell, "alice", "bob", true), Reply::Done);
        assert_eq!(cell.take_effects(), ["alice 1: bob is blocked", "others see alice anew"]);
        assert_eq!(cell.send("bob", "alice", "hello"), rejected(Rejection::Blocked));
        let id = direct("alice", "bob");
        let page = cell.state.history(&user("bob"), id, HistoryPage::Newest, 9, 9).unwrap();
        assert_eq!(page, Err(Rejection::NoSuchConversation));
        let mark = client(user("bob"), MarkRead::new(id, Cseq::new(1)));
        assert_eq!(cell.apply(mark), rejected(Rejection::NoSuchConversation));
        cell.send("alice", "bob", "first");
        let effects = cell.take_effects();
        let to_alice = ["alice 2: conversation with bob", "alice 3: bob is blocked", "alice 4: message 1 first"];
        let to_bob = ["bob 1: conversation with alice", "bob 2: message 1 first"];
        assert!(
            to_alice.iter().chain(&to_bob).all(|expected| effects.contains(&(*expected).to_owned())),
            "{effects:?}"
        );
        assert_eq!(effects.len(), 5);
        let shown = |id| cell.state.conversations(&user(id), None, 1, 9).unwrap().unwrap().conversations[0].own.blocked;
        assert!(shown("alice") && !shown("bob"));
    }

    #[test]
    fn users_cannot_block_themselves_and_a_block_stops_typing_indicators() {
        let mut cell = TestCell::new();
        assert_eq!(set(&mut cell, "alice", "alice", true), rejected(Rejection::Oneself));
        cell.send("alice", "bob", "hello");
        let recipients = |cell: &TestCell, id| cell.state.signal_recipients(&user(id), direct("alice", "bob")).unwrap();
        assert_eq!(recipients(&cell, "alice"), [user("bob")]);
        set(&mut cell, "alice", "bob", true);
        assert!(recipients(&cell, "alice").is_empty() && recipients(&cell, "bob").is_empty());
    }

    #[test]
    fn groups_are_not_affected() {
        let mut cell = TestCell::new();
        set(&mut cell, "alice", "bob", true);
        let (maker, mid, users) = (user("alice"), MessageId::from_u128(1), vec![user("bob")]);
        let history = cell_types::GroupHistory::Join;
        cell.apply(client(maker, MakeGroup::new(mid, "trip".to_owned(), history, users)));
        let message = cell.message("bob", "alice", "hello");
        let to = crate::record::Recipient::Conversation(ConversationId::group(&user("alice"), mid));
        assert_eq!(sent(1), cell.apply(Command::from(Sending { to, ..message })));
    }
}
