//! Sets the time to live of a conversation's messages. The change is an event in the log, so all members agree on which
//! messages it affects.

use std::sync::Arc;

use cell_store::Error;
use cell_types::UserId;
use cell_types::policy::Deed;

use super::announce::{permitted, write_rejection};
use super::log::push_event;
use crate::mailboxes::command::fan_out::{NewEvent, deliver_to_all};
use crate::mailboxes::stored::{MailboxEntry, MailboxKind};
use crate::messages::actions::SetTimer;
use crate::messages::row::event::Event;
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::Reply;
use crate::state::tables::{Tables, expect_row};

/// Setting the current value again succeeds and creates no event.
pub(crate) fn set_timer(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    by: &UserId,
    set: &SetTimer,
) -> Result<Reply, Error> {
    let id = set.conversation;
    let ttl = match permitted(tables, &Actor::User(by.clone()), id, Deed::Timer)? {
        Ok((conversation, _)) => conversation.ttl,
        Err(rejection) => return Ok(Reply::Rejected(rejection)),
    };
    if ttl == set.ttl {
        return Ok(Reply::Done);
    }
    if let Some(rejection) = write_rejection(tables, by, id)? {
        return Ok(Reply::Rejected(rejection));
    }
    record(tables, effects, by, set)?;
    Ok(Reply::Done)
}

fn record(tables: &mut Tables, effects: &mut Vec<Effect>, user: &UserId, set: &SetTimer) -> Result<(), Error> {
    let (id, ttl, ts) = (set.conversation, set.ttl, tables.position.log_time);
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let (prev, eseq, lineage) = (conversation.eseq, conversation.eseq.next(), conversation.lineage);
    (conversation.eseq, conversation.ttl) = (eseq, ttl);
    let by = u32::try_from(conversation.index_or_insert(user)).expect("a conversation has fewer members");
    push_event(tables, id, eseq, Event::Timer { ttl, by, ts })?;
    let kind = MailboxKind::Timer { conversation: id, ttl, by: user.clone(), ts };
    let entry = &Arc::new(MailboxEntry { at: ts, kind });
    deliver_to_all(tables, effects, &NewEvent { conversation: id, lineage, eseq, entry }, prev)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_types::{ConversationId, GroupHistory, MemberChange, MessageId, Ttl};

    use super::*;
    use crate::Rejection;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn set(by: &str, conversation: ConversationId, millis: u64) -> Change {
        client(user(by), SetTimer::new(conversation, Ttl::try_from(millis).ok()))
    }

    #[test]
    fn either_member_sets_the_timer_for_later_messages() {
        let mut cell = TestCell::new();
        let id = direct("alice", "bob");
        assert_eq!(cell.apply(set("alice", id, 5_000)), rejected(Rejection::NoSuchConversation));
        cell.send("alice", "bob", "stays");
        assert_eq!(cell.apply(set("carol", id, 5_000)), rejected(Rejection::NoSuchConversation));
        cell.take_effects();
        assert_eq!(cell.apply(set("bob", id, 5_000)), Reply::Done);
        assert_eq!(cell.apply(set("alice", id, 5_000)), Reply::Done, "it is so already");
        let effects = ["alice 3: messages stay for 5000 ms, by bob", "bob 3: messages stay for 5000 ms, by bob"];
        assert_eq!(cell.take_effects(), effects);
        cell.send("alice", "bob", "ends");
        cell.apply(set("alice", id, 0));
        cell.send("alice", "bob", "stays too");
        let page = cell.page("alice", "bob", crate::messages::view::HistoryPage::Newest, 9);
        let expiries: Vec<_> = page.messages.iter().map(|message| message.exp).collect();
        assert_eq!(expiries, [None, Some(START.plus(Duration::from_secs(5))), None]);
    }

    #[test]
    fn a_blocked_user_cannot_set_the_timer() {
        let mut cell = TestCell::new();
        cell.send("bob", "alice", "hello");
        cell.apply(client(user("alice"), Block::new(user("bob"), true)));
        assert_eq!(cell.apply(set("bob", direct("alice", "bob"), 5_000)), rejected(Rejection::Blocked));
    }

    #[test]
    fn the_conversation_list_shows_the_timer() {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "hello");
        cell.apply(set("bob", direct("alice", "bob"), 60_000));
        let shown = cell.state.conversations(&user("alice"), None, 1, 9_999).unwrap().unwrap().conversations;
        assert_eq!(shown[0].ttl, Ttl::try_from(60_000).ok());
    }

    #[test]
    fn a_user_who_returns_after_an_erasure_sees_the_current_timer() {
        let mut cell = TestCell::new();
        let conversation = direct("alice", "bob");
        cell.send("alice", "bob", "hello");
        cell.apply(set("alice", conversation, 60_000));
        let upto = crate::record::ErasedUpto::default();
        cell.apply(crate::record::ForgetConversation { user: user("bob"), conversation, upto });
        cell.send("alice", "bob", "ends");
        let shown = cell.state.conversations(&user("bob"), None, 1, 9_999).unwrap().unwrap().conversations;
        assert_eq!(shown[0].ttl, Ttl::try_from(60_000).ok());
    }

    #[test]
    fn in_a_group_admins_set_the_timer_and_later_members_see_it() {
        let mut cell = TestCell::new();
        let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::Join);
        let make = client(maker, MakeGroup::new(mid, "trip".to_owned(), history, vec![user("bob")]));
        let Reply::Created { conversation: id } = cell.apply(make) else { panic!() };
        assert_eq!(cell.apply(set("bob", id, 60_000)), rejected(Rejection::RoleForbids));
        assert_eq!(cell.apply(set("alice", id, 60_000)), Reply::Done);
        cell.apply(members("alice", id, MemberChange::Add, &["carol"]));
        for member in ["bob", "carol"] {
            let shown = cell.state.conversations(&user(member), None, 1, 9_999).unwrap().unwrap().conversations;
            assert_eq!(shown[0].ttl, Ttl::try_from(60_000).ok(), "{member}");
        }
    }
}
