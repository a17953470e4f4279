//! Changes an existing message: an edit by its sender, a deletion for all members, or a reaction. Each is an event in
//! the conversation's log.

use std::borrow::Cow;
use std::sync::Arc;

use cell_store::Error;
use cell_types::Body;
use cell_types::policy::Deed;
use cell_types::{ConversationId, Cseq, MemberRole, UserId};

use super::announce::full_backlog;
use super::log::push_event;
use super::{react, stream};
use crate::groups::command::recall::recall;
use crate::mailboxes::command::fan_out::{NewEvent, deliver_to_all};
use crate::mailboxes::stored::{Amendment, MailboxEntry, MailboxKind};
use crate::messages::actions::{Amend, AmendKind, Annotate};
use crate::messages::row::event::Event;
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};

/// A change that has no effect gets the same reply as one that is applied.
pub(crate) fn amend(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    actor: &Actor,
    amend: &Amend,
) -> Result<Reply, Error> {
    let id = amend.conversation;
    let amendment = match decide(tables, actor, amend)? {
        Ok(amendment) => amendment,
        Err(reply) => {
            // Records the no-op edit. Otherwise a retry after another edit would be applied as a new one.
            let key = MessageBlockKey::of(id, amend.cseq);
            if let (AmendKind::Edit { mid, .. }, Reply::Amended { revision }) = (&amend.change, &reply)
                && expect_row(tables.messages.get(&key)?, "message")?.edit(amend.cseq, *mid).is_none()
            {
                expect_row(tables.messages.get_mut(&key)?, "message")?.remember_edit(amend.cseq, *mid, *revision);
            }
            return Ok(reply);
        }
    };
    if let Some(rejection) = full_backlog(tables, id)? {
        return Ok(Reply::Rejected(rejection));
    }
    let revision = record(tables, effects, (id, amend.cseq), amendment)?;
    if let AmendKind::Edit { mid, .. } = amend.change {
        expect_row(tables.messages.get_mut(&MessageBlockKey::of(id, amend.cseq))?, "message")?
            .remember_edit(amend.cseq, mid, revision);
    }
    Ok(Reply::Amended { revision })
}

/// An edit with the body that the hook has put in place of its own.
pub(crate) fn replaced<'a>(amend: &'a Amend, replacement: Option<&Body>) -> Cow<'a, Amend> {
    match (&amend.change, replacement) {
        (AmendKind::Edit { mid, .. }, Some(body)) => {
            Cow::Owned(Amend { change: AmendKind::Edit { mid: *mid, body: body.clone() }, ..amend.clone() })
        }
        _ => Cow::Borrowed(amend),
    }
}

/// Returns the amendment to apply, or the reply if nothing changes.
pub(crate) fn decide(tables: &Tables, actor: &Actor, amend: &Amend) -> Result<Result<Amendment, Reply>, Error> {
    let (id, refuse) = (amend.conversation, |rejection| Ok(Err(Reply::Rejected(rejection))));
    let sender = |known: Arc<_>| {
        let message = tables.retained_message(id, &known, amend.cseq)?;
        Ok(message.map(|message| message.sender.clone()).ok_or(Rejection::NoSuchMessage))
    };
    let by = &match actor.user().map_or_else(|| tables.with_existing(id, sender), |user| Ok(Ok(user.clone())))? {
        Ok(by) => by,
        Err(rejection) => return refuse(rejection),
    };
    let visible = if !actor.is_client() && !matches!(amend.change, AmendKind::React { .. }) {
        // The sender may have left, or never have been a member.
        tables.conversations.get(&id)?.map(|conversation| (Arc::clone(&conversation), conversation.floor.cseq))
    } else {
        tables.visible(by, id)?
    };
    let Some((conversation, floor)) = visible else { return refuse(Rejection::NoSuchConversation) };
    if amend.cseq <= floor || amend.cseq > conversation.head {
        return refuse(Rejection::NoSuchMessage);
    }

    let block = expect_row(tables.block(MessageBlockKey::of(id, amend.cseq))?, "message")?;
    let is_system = expect_row(block.get(amend.cseq), "message")?.flags.system;
    if is_system && actor.is_client() && matches!(amend.change, AmendKind::Edit { .. }) {
        return refuse(Rejection::Denied("a system message cannot be edited"));
    }
    let amendment = match check_message(tables, &block, by, amend)? {
        Ok(amendment) => amendment,
        reply => return Ok(reply),
    };
    let deed = match amend.change {
        AmendKind::Edit { .. } => Deed::Edit,
        AmendKind::Delete => Deed::Delete,
        AmendKind::React { .. } => Deed::React,
    };
    // A blocked user may still delete their own message.
    if deed != Deed::Delete && tables.is_blocked(id, &conversation, by)? {
        return refuse(Rejection::Blocked);
    }
    if actor.is_client()
        && let Some(rejection) = tables.forbids(by, id, deed)?
    {
        return refuse(rejection);
    }
    Ok(Ok(amendment))
}

/// The part of [`decide`] that depends only on the message.
fn check_message(
    tables: &Tables,
    block: &MessageBlock,
    by: &UserId,
    amend: &Amend,
) -> Result<Result<Amendment, Reply>, Error> {
    let (role, now) = (tables.role_of(amend.conversation, by)?, tables.position.log_time);
    let message = expect_row(block.get(amend.cseq), "message")?;
    let (is_own, is_deleted) = (message.sender == *by, message.body.is_none() || message.has_expired(now));
    let unchanged = Reply::Amended { revision: message.revision };
    Ok(match &amend.change {
        AmendKind::Edit { .. } if !is_own => Err(Reply::Rejected(Rejection::NotTheSender)),
        AmendKind::Edit { mid, body } => match block.edit(amend.cseq, *mid) {
            Some(revision) => Err(Reply::Amended { revision }),
            None if is_deleted => Err(Reply::Rejected(Rejection::NoSuchMessage)),
            None if message.body.as_ref() == Some(body) && !message.flags.extras().is_streaming => Err(unchanged),
            None => Ok(Amendment::Edited(body.clone())),
        },
        AmendKind::Delete if !is_own && role < MemberRole::Admin => Err(Reply::Rejected(Rejection::NotTheSender)),
        AmendKind::Delete if is_deleted => Err(unchanged),
        AmendKind::Delete => Ok(Amendment::Deleted),
        AmendKind::React { .. } if is_deleted => Err(Reply::Rejected(Rejection::NoSuchMessage)),
        AmendKind::React { reaction, on } => react::decide(tables, (amend.conversation, message), by, reaction, *on)?
            .and_then(|change| change.ok_or(unchanged)),
    })
}

/// Sets or removes a message's annotation, which is no revision.
pub(crate) fn annotate(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    &Annotate { conversation: id, cseq, ref meta, revision, .. }: &Annotate,
) -> Result<Reply, Error> {
    let Some(message) = tables.message_with_body(id, cseq)? else {
        return Ok(Reply::Rejected(Rejection::NoSuchMessage));
    };
    if revision.is_some_and(|revision| revision != message.revision) {
        return Ok(Reply::Rejected(Rejection::Conflict("the message has another revision")));
    }
    if message.flags.extras().meta != *meta {
        if let Some(rejection) = full_backlog(tables, id)? {
            return Ok(Reply::Rejected(rejection));
        }
        record(tables, effects, (id, cseq), Amendment::Annotated(meta.clone()))?;
    }
    Ok(Reply::Amended { revision: message.revision })
}

/// Changes the message and delivers the event to all members. Returns the message's revision.
pub(crate) fn record(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    (id, cseq): (ConversationId, Cseq),
    amendment: Amendment,
) -> Result<u32, Error> {
    let ts = tables.position.log_time;
    let conversation = expect_row(tables.conversations.get_mut(&id)?, "conversation")?;
    let (prev, eseq) = (conversation.eseq, conversation.eseq.next());
    conversation.eseq = eseq;
    let (lineage, is_indexed) = (conversation.lineage, cseq <= conversation.indexed);
    let is_deleted = amendment == Amendment::Deleted;
    if is_deleted {
        conversation.pins.retain(|pinned| pinned.cseq != cseq);
    }
    let event = match &amendment {
        Amendment::Reacted { user, reaction, on } | Amendment::Counted { user, reaction, on, .. } => {
            let by = u32::try_from(conversation.index_or_insert(user)).expect("a conversation has fewer members");
            Event::Reacted { cseq, by, reaction: reaction.clone(), on: *on }
        }
        Amendment::Annotated(_) => Event::Annotated(cseq, ts),
        Amendment::Edited(_) | Amendment::Deleted => Event::Revised(cseq, ts),
    };
    let block = expect_row(tables.messages.get_mut(&MessageBlockKey::of(id, cseq))?, "message")?;
    let message = expect_row(block.get_mut(cseq), "message")?;
    let was_annotated = message.flags.extras().meta.is_some();
    let before = amendment.is_revision().then(|| message.clone());
    let (revision, exp) = (message.revision.saturating_add(amendment.is_revision().into()), message.exp);
    message.amend(revision, &amendment);
    match before {
        None => react::store_unlisted(tables, (id, cseq), &amendment)?,
        Some(before) => {
            if is_indexed {
                super::index::amend(tables, id, &before, &amendment)?;
            }
            if before.flags.extras().is_streaming {
                stream::close(tables, (id, cseq), (!is_deleted).then_some(eseq))?;
            }
        }
    }
    push_event(tables, id, eseq, event)?;
    let kind = MailboxKind::Amended { conversation: id, cseq, revision, ts, amendment, exp };
    let entry = &Arc::new(MailboxEntry { at: ts, kind });
    deliver_to_all(tables, effects, &NewEvent { conversation: id, lineage, eseq, entry }, prev)?;
    if is_deleted {
        recall(tables, (id, lineage), cseq, eseq, was_annotated)?;
        tables.review_files(MessageBlockKey::of(id, cseq))?;
    }
    Ok(revision)
}

#[cfg(test)]
mod tests {
    use crate::record::*;
    use cell_types::MessageId;

    use super::*;
    use crate::messages::view::HistoryPage;
    use crate::tests::test_cell::*;

    fn edit(mid: u128, text: &str) -> AmendKind {
        AmendKind::Edit { mid: MessageId::from_u128(mid), body: body(text) }
    }

    fn react(on: bool) -> AmendKind {
        AmendKind::React { reaction: "👍".parse().unwrap(), on }
    }

    fn amend(cell: &mut TestCell, by: &str, cseq: u64, change: AmendKind) -> Reply {
        let (by, conversation) = (user(by), direct("alice", "bob"));
        cell.apply(client(by, Amend::new(conversation, Cseq::new(cseq), change)))
    }

    /// A cell in which Alice has sent Bob one message.
    fn with_message() -> TestCell {
        let mut cell = TestCell::new();
        cell.send("alice", "bob", "helo");
        cell.take_effects();
        cell
    }

    const fn revised(revision: u32) -> Reply {
        Reply::Amended { revision }
    }

    #[test]
    fn an_edit_reaches_both_and_the_history_shows_it() {
        let mut cell = with_message();
        assert_eq!(amend(&mut cell, "alice", 1, edit(9, "hello")), revised(1));
        assert_eq!(cell.take_effects(), ["alice 3: 1 is hello now", "bob 3: 1 is hello now"]);
        assert_eq!(cell.messages("alice", "bob"), ["1 hello"]);
        assert_eq!(amend(&mut cell, "alice", 1, edit(10, "hello")), revised(1), "it says so already");
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_repeated_edit_does_not_undo_a_later_one() {
        let mut cell = with_message();
        amend(&mut cell, "alice", 1, edit(9, "hello"));
        assert_eq!(amend(&mut cell, "alice", 1, edit(10, "hullo")), revised(2));
        assert_eq!(amend(&mut cell, "alice", 1, edit(9, "hello")), revised(1));
        assert_eq!(cell.messages("alice", "bob"), ["1 hullo"]);

        assert_eq!(amend(&mut cell, "alice", 1, edit(11, "hullo")), revised(2), "it changes nothing");
        amend(&mut cell, "alice", 1, edit(12, "bye"));
        assert_eq!(amend(&mut cell, "alice", 1, edit(11, "hullo")), revised(2));
        assert_eq!(cell.messages("alice", "bob"), ["1 bye"]);
    }

    #[test]
    fn the_id_of_one_edit_does_not_swallow_that_of_another_message() {
        let mut cell = with_message();
        cell.send("alice", "bob", "wrld");
        assert_eq!(amend(&mut cell, "alice", 1, edit(9, "hello")), revised(1));
        assert_eq!(amend(&mut cell, "alice", 2, edit(9, "world")), revised(1));
        assert_eq!(cell.messages("alice", "bob"), ["1 hello", "2 world"]);
    }

    #[test]
    fn a_page_of_changes_ends_after_many_events_even_if_not_full() {
        let mut cell = with_message();
        (0..1_100).for_each(|n| drop(amend(&mut cell, "bob", 1, react(n % 2 == 0))));
        let page = cell.page("bob", "alice", HistoryPage::Since(cell_types::Eseq::ZERO), 9);
        assert_eq!((page.messages.len(), page.more_after, page.eseq.get()), (1, true, 1_024));
    }

    #[test]
    fn only_the_sender_edits_and_deletes_and_only_existing_messages() {
        let mut cell = with_message();
        assert_eq!(amend(&mut cell, "bob", 1, edit(9, "ha")), rejected(Rejection::NotTheSender));
        assert_eq!(amend(&mut cell, "bob", 1, AmendKind::Delete), rejected(Rejection::NotTheSender));
        assert_eq!(amend(&mut cell, "alice", 2, edit(9, "ha")), rejected(Rejection::NoSuchMessage));
        assert_eq!(amend(&mut cell, "alice", 0, AmendKind::Delete), rejected(Rejection::NoSuchMessage));
        assert_eq!(amend(&mut cell, "carol", 1, react(true)), rejected(Rejection::NoSuchConversation));
        assert!(cell.take_effects().is_empty());
    }

    #[test]
    fn a_deleted_message_keeps_its_number_and_is_never_shown_again() {
        let mut cell = with_message();
        amend(&mut cell, "alice", 1, edit(9, "hello"));
        amend(&mut cell, "bob", 1, react(true));
        cell.take_effects();
        assert_eq!(amend(&mut cell, "alice", 1, AmendKind::Delete), revised(2));
        assert_eq!(cell.take_effects(), ["alice 5: 1 is gone", "bob 5: 1 is gone"]);
        assert_eq!(amend(&mut cell, "alice", 1, AmendKind::Delete), revised(2));
        assert_eq!(amend(&mut cell, "alice", 1, edit(10, "back")), rejected(Rejection::NoSuchMessage));
        assert_eq!(amend(&mut cell, "bob", 1, react(false)), rejected(Rejection::NoSuchMessage));
        assert!(cell.take_effects().is_empty());
        assert_eq!(cell.messages("alice", "bob"), ["1 (deleted)"]);
        let mailbox = ["1: conversation with alice", "2: message 1 (deleted)", "3: 1 is gone", "4: bob put 👍 on 1"];
        assert_eq!(cell.mailbox("bob")[..4], mailbox);
    }

    #[test]
    fn a_retried_send_is_deduplicated_after_an_edit_or_deletion() {
        let mut cell = TestCell::new();
        let send = cell.message("alice", "bob", "helo");
        cell.apply(Command::from(send.clone()));
        amend(&mut cell, "alice", 1, edit(9, "hello"));
        assert_eq!(sent_again(1), cell.apply(Command::from(send.clone())));
        amend(&mut cell, "alice", 1, AmendKind::Delete);
        assert_eq!(sent_again(1), cell.apply(Command::from(send)));
    }

    #[test]
    fn a_reaction_is_stored_once_until_it_is_removed() {
        let mut cell = with_message();
        assert_eq!(amend(&mut cell, "bob", 1, react(true)), revised(0));
        assert_eq!(cell.take_effects(), ["alice 3: bob put 👍 on 1", "bob 3: bob put 👍 on 1"]);
        assert_eq!(amend(&mut cell, "bob", 1, react(true)), revised(0));
        assert!(cell.take_effects().is_empty());
        let reactions = |cell: &TestCell| cell.page("alice", "bob", HistoryPage::Newest, 1).messages[0].reactions.len();
        assert_eq!(reactions(&cell), 1);
        assert_eq!(amend(&mut cell, "bob", 1, react(false)), revised(0));
        assert_eq!((reactions(&cell), cell.take_effects().len()), (0, 2));
    }

    #[test]
    fn reactions_are_limited_per_message_and_per_user() {
        let mut cell = TestCell::new();
        let conversation = cell.group_of(10);
        cell.send_to_group(conversation, "alice", "hello");
        let mut react = |by: u32, key: u32, on| {
            let change = AmendKind::React { reaction: key.to_string().parse().unwrap(), on };
            cell.apply(client(user(&format!("u{by}")), Amend::new(conversation, Cseq::new(1), change))) == revised(0)
        };
        let accepted = (1..10).map(|by| (0..40).filter(|key| react(by, *key, true)).count());
        assert_eq!(accepted.collect::<Vec<_>>(), [32, 32, 32, 32, 32, 32, 32, 32, 0]);
        assert!(react(1, 0, true) && react(1, 0, false) && react(9, 0, true));
    }

    #[test]
    fn a_snapshot_shows_messages_as_they_are_now() {
        let mut cell = with_message();
        cell.send("alice", "bob", "two");
        amend(&mut cell, "alice", 1, edit(9, "hello"));
        amend(&mut cell, "bob", 2, react(true));
        let page = cell.state.conversations(&user("bob"), None, 1, usize::MAX).unwrap().unwrap();
        let last = &page.conversations[0].last;
        assert_eq!((last[0].revision, last[0].body.clone()), (1, Some(body("hello"))));
        assert_eq!(last[1].reactions.len(), 1);
    }

    #[test]
    fn changes_since_an_event_show_a_message_once_and_as_it_is_now() {
        let mut cell = with_message();
        cell.send("alice", "bob", "two");
        amend(&mut cell, "alice", 1, edit(9, "hullo"));
        amend(&mut cell, "alice", 1, edit(10, "hello"));
        let page = cell.page("bob", "alice", HistoryPage::Since(cell_types::Eseq::new(2)), 9);
        assert_eq!(page.messages.iter().map(|message| message.revision).collect::<Vec<_>>(), [2]);
        assert_eq!(page.eseq.get(), 4);
    }

    #[test]
    fn a_sweep_removes_deleted_bodies_from_mailboxes() {
        let mut cell = with_message();
        cell.send_many("alice", "bob", 40);
        amend(&mut cell, "alice", 1, AmendKind::Delete);
        let has_body = |cell: &mut TestCell| cell.dump().iter().any(|(_, row)| row.windows(4).any(|w| w == b"helo"));
        assert!(has_body(&mut cell), "beyond what a snapshot shows it is hidden, not gone");
        assert_eq!(cell.mailbox("bob")[1], "2: message 1 (deleted)");
        cell.sweep();
        assert!(!has_body(&mut cell));
        assert_eq!(cell.mailbox("bob")[1], "2: message 1 (deleted)");
    }
}
