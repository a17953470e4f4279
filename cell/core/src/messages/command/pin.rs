//! Pinning and unpinning a message.

use cell_store::Error;
use cell_types::policy::Deed;
use cell_types::{Notice, UserId};

use super::announce::{announce, full_backlog, permitted, write_rejection};
use crate::messages::actions::Pin;
use crate::messages::row::conversation::Pinned;
use crate::messages::row::message::MessageBlockKey;
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};

/// Per conversation. They are stored in its row, which every message rewrites.
const PINS_MAX: usize = 50;

/// The backend pins in the owner's name.
pub(crate) fn pin(tables: &mut Tables, effects: &mut Vec<Effect>, actor: &Actor, pin: &Pin) -> Result<Reply, Error> {
    let Pin { conversation: id, cseq, on, .. } = *pin;
    let (conversation, floor) = match permitted(tables, actor, id, Deed::Pin)? {
        Ok(visible) => visible,
        Err(rejection) => return Ok(Reply::Rejected(rejection)),
    };
    if cseq <= floor || cseq > conversation.head {
        return Ok(Reply::Rejected(Rejection::NoSuchMessage));
    }
    // Delivering the event reads the message too.
    tables.require_hot(id, cseq, cseq)?;
    drop(conversation);
    let by = tables.named(actor, id)?;
    let pins = match decide(tables, pin, by.as_ref())? {
        Ok(pins) => pins,
        Err(reply) => return Ok(reply),
    };
    expect_row(tables.conversations.get_mut(&id)?, "conversation")?.pins = pins;
    announce(tables, effects, Notice::Pin { conv: id, cseq, on, by })?;
    Ok(Reply::Done)
}

/// Returns the new pins, or the reply if nothing changes. The message exists.
pub(crate) fn decide(
    tables: &Tables,
    &Pin { conversation: id, cseq, on, .. }: &Pin,
    by: Option<&UserId>,
) -> Result<Result<Vec<Pinned>, Reply>, Error> {
    let (now, refuse) = (tables.position.log_time, |rejection| Ok(Err(Reply::Rejected(rejection))));
    let mut pins: Vec<Pinned> = expect_row(tables.conversations.get(&id)?, "conversation")?.current_pins(now).collect();
    match (pins.binary_search_by_key(&cseq, |pinned| pinned.cseq), on) {
        (Ok(_), true) | (Err(_), false) => return Ok(Err(Reply::Done)),
        (Ok(index), false) => drop(pins.remove(index)),
        (Err(index), true) => {
            let block = expect_row(tables.block(MessageBlockKey::of(id, cseq))?, "message")?;
            let message = expect_row(block.get(cseq), "message")?;
            if message.body.is_none() || message.has_expired(now) {
                return refuse(Rejection::NoSuchMessage);
            }
            if pins.len() >= PINS_MAX {
                return refuse(Rejection::LimitReached("pinned messages per conversation"));
            }
            pins.insert(index, Pinned { cseq, exp: message.exp });
        }
    }
    by.map_or_else(|| full_backlog(tables, id), |by| write_rejection(tables, by, id))?.map_or(Ok(Ok(pins)), refuse)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use cell_types::{ConversationId, Cseq, GroupHistory, MemberChange, MessageId, Ttl};

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::*;

    fn set(by: &str, conversation: ConversationId, cseq: u64, on: bool) -> Change {
        client(user(by), Pin::new(conversation, Cseq::new(cseq), on))
    }

    fn pins(cell: &TestCell, of: &str, id: ConversationId) -> Vec<u64> {
        cell.state.pins(&user(of), id).unwrap().unwrap().into_iter().map(Cseq::get).collect()
    }

    fn with_messages(count: u64) -> (TestCell, ConversationId) {
        let mut cell = TestCell::at_newest_level();
        cell.send_many("alice", "bob", count);
        cell.take_effects();
        (cell, direct("alice", "bob"))
    }

    #[test]
    fn either_member_pins_and_a_repeat_changes_nothing() {
        let (mut cell, id) = with_messages(3);
        for pin in [set("bob", id, 3, true), set("alice", id, 1, true), set("alice", id, 3, true)] {
            assert_eq!(cell.apply(pin), Reply::Done);
        }
        let effects =
            ["alice 5: bob pinned 3", "bob 5: bob pinned 3", "alice 6: alice pinned 1", "bob 6: alice pinned 1"];
        assert_eq!(cell.take_effects(), effects);
        cell.checkpoint();
        cell.crash_and_replay();
        assert_eq!(pins(&cell, "bob", id), [1, 3]);
        cell.apply(set("alice", id, 3, false));
        assert_eq!(pins(&cell, "bob", id), [1]);
    }

    #[test]
    fn non_members_blocked_users_and_missing_messages_are_refused() {
        let (mut cell, id) = with_messages(1);
        assert_eq!(cell.apply(set("carol", id, 1, true)), rejected(Rejection::NoSuchConversation));
        assert_eq!(cell.state.pins(&user("carol"), id).unwrap(), Err(Rejection::NoSuchConversation));
        assert_eq!(cell.apply(set("bob", id, 2, true)), rejected(Rejection::NoSuchMessage));
        cell.apply(client(user("alice"), Block::new(user("bob"), true)));
        assert_eq!(cell.apply(set("bob", id, 1, true)), rejected(Rejection::Blocked));
    }

    #[test]
    fn deleting_a_message_unpins_it_and_makes_room() {
        let (mut cell, id) = with_messages(51);
        (1..=50).for_each(|cseq| assert_eq!(cell.apply(set("bob", id, cseq, true)), Reply::Done));
        let full = rejected(Rejection::LimitReached("pinned messages per conversation"));
        assert_eq!(cell.apply(set("bob", id, 51, true)), full);
        cell.apply(client(user("alice"), Amend::new(id, Cseq::new(1), AmendKind::Delete)));
        assert_eq!(cell.apply(set("bob", id, 1, true)), rejected(Rejection::NoSuchMessage));
        assert_eq!(cell.apply(set("bob", id, 51, true)), Reply::Done);
        assert_eq!(pins(&cell, "alice", id), (2..=51).collect::<Vec<_>>());
    }

    #[test]
    fn expired_and_hidden_messages_are_left_out() {
        let (mut cell, id) = with_messages(1);
        cell.apply(client(user("alice"), SetTimer::new(id, Ttl::try_from(5_000).ok())));
        cell.send("alice", "bob", "expires");
        (1..=2).for_each(|cseq| assert_eq!(cell.apply(set("bob", id, cseq, true)), Reply::Done));
        cell.wait(Duration::from_secs(5));
        cell.apply(client(user("bob"), Hide::new(id, Cseq::new(1))));
        assert_eq!((pins(&cell, "alice", id), pins(&cell, "bob", id)), (vec![1], vec![]));
    }

    #[test]
    fn in_a_group_admins_pin_and_only_members_who_see_the_message_are_notified() {
        let mut cell = TestCell::at_newest_level();
        let (maker, mid, history) = (user("alice"), MessageId::from_u128(1), GroupHistory::Join);
        let make = client(maker, MakeGroup::new(mid, "trip".to_owned(), history, vec![user("bob")]));
        let Reply::Created { conversation: id } = cell.apply(make) else { panic!() };
        cell.send_to_group(id, "bob", "before carol");
        cell.apply(members("alice", id, MemberChange::Add, &["carol"]));
        cell.take_effects();
        assert_eq!(cell.apply(set("bob", id, 1, true)), rejected(Rejection::RoleForbids));
        assert_eq!(cell.apply(set("alice", id, 1, true)), Reply::Done);
        let mut effects = cell.take_effects();
        effects.sort();
        assert_eq!(effects, ["alice 4: alice pinned 1", "bob 4: alice pinned 1"]);
        assert_eq!((pins(&cell, "bob", id), pins(&cell, "carol", id)), (vec![1], vec![]));
    }
}
