//! A conversation's events as its members' mailboxes and subscriptions get them, read back from its rows.

use std::sync::Arc;

use cell_store::Error;
use cell_types::{ConversationId, Cseq, Eseq, Notice, UserId};

use crate::cold::read::MessageBlocks;
use crate::groups::command::change_members::mailbox_kind as shown_change;
use crate::groups::row::group::{ChangeKey, Group, MemberEvent};
use crate::groups::row::group_details::{GroupDetailsKey, GroupUpdate, GroupUpdateKey};
use crate::mailboxes::command::fan_out::introduction;
use crate::mailboxes::stored::{Amendment, MailboxKind, Message};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::event::{Event, EventBlock, EventBlockKey};
use crate::messages::row::message::{MessageBlock, MessageBlockKey};
use crate::messages::view::LoggedEvent;
use crate::state::blocks::Blocks;
use crate::state::tables::{Tables, expect_row};

/// A reader of one conversation's events. It is fastest for consecutive events.
pub(crate) struct Events<'a> {
    tables: &'a Tables,
    id: ConversationId,
    conversation: &'a Conversation,
    group: Option<&'a Group>,
    events: Blocks<'a, EventBlockKey, EventBlock>,
    messages: MessageBlocks<'a>,
    /// The block that was read last.
    block: Option<(u64, Arc<MessageBlock>)>,
    /// The bytes of the messages read from disk so far. One short event can load a block of a mebibyte.
    pub(crate) decoded_bytes: usize,
}

/// What an event is to a page of history.
pub(crate) enum Outline {
    Message(Cseq),
    /// A change of members, name or timer.
    Notice,
    Other,
}

impl<'a> Events<'a> {
    pub(crate) fn of(
        tables: &'a Tables,
        id: ConversationId,
        conversation: &'a Conversation,
        group: Option<&'a Group>,
    ) -> Self {
        let (events, messages) = (Blocks::of(&tables.events), MessageBlocks::of(tables, id));
        Self { tables, id, conversation, group, events, messages, block: None, decoded_bytes: 0 }
    }

    pub(crate) fn get(&mut self, eseq: Eseq) -> Result<MailboxKind, Error> {
        let Self { tables, id, conversation, group, .. } = *self;
        let Some(block) = self.events.get(EventBlockKey::of(id, eseq))? else { return self.remnant(eseq) };
        // A change to a message that retention has removed is shown as a deletion.
        let deletion = |cseq| {
            let (ts, amendment) = (tables.position.log_time, Amendment::Deleted);
            MailboxKind::Amended { conversation: id, cseq, revision: 0, ts, amendment, exp: None }
        };
        Ok(match expect_row(block.get(eseq), "event")?.clone() {
            Event::Message(cseq) => match self.message(cseq)? {
                Some(message) => MailboxKind::Message { conversation: id, message },
                None => self.remnant(eseq)?,
            },
            Event::Revised(cseq, ts) => {
                // Uses the current state, because an edited message may have been deleted since.
                let Some(Message { revision, body, exp, .. }) = self.message(cseq)? else { return Ok(deletion(cseq)) };
                let amendment = body.map_or(Amendment::Deleted, Amendment::Edited);
                MailboxKind::Amended { conversation: id, cseq, revision, ts, amendment, exp }
            }
            Event::Reacted { cseq, by, reaction, on } => {
                let user = self.participant(by)?;
                let Some(Message { revision, ts, exp, flags, reactions, .. }) = self.message(cseq)? else {
                    return Ok(deletion(cseq));
                };
                let amendment = if flags.extras().unlisted.is_empty() {
                    Amendment::Reacted { user, reaction, on }
                } else {
                    let is_listed = reactions.iter().any(|(by, known)| (by, known) == (&user, &reaction));
                    Amendment::Counted {
                        unlisted: flags.extras().unlisted_count(&reaction),
                        user,
                        reaction,
                        on,
                        is_listed,
                    }
                };
                MailboxKind::Amended { conversation: id, cseq, revision, ts, amendment, exp }
            }
            Event::Annotated(cseq, ts) => {
                let Some(Message { revision, flags, exp, .. }) = self.message(cseq)? else { return Ok(deletion(cseq)) };
                let amendment = Amendment::Annotated(flags.extras().meta.clone());
                MailboxKind::Amended { conversation: id, cseq, revision, ts, amendment, exp }
            }
            Event::Created => introduction(id, expect_row(group, "group")?, eseq, conversation.ttl),
            Event::Change => {
                let change = tables.member_changes.get(&ChangeKey { conversation: id, eseq })?;
                shown_change(id, &*expect_row(change, "change")?)
            }
            Event::Timer { ttl, by, ts } => MailboxKind::Timer { conversation: id, ttl, by: self.participant(by)?, ts },
            Event::Notice(notice) => MailboxKind::Notice(*notice),
            Event::Reported { .. } | Event::Updated | Event::Refreshed | Event::Relabelled | Event::Barred(_) => {
                MailboxKind::blank(id)
            }
            Event::Deleted { by, ts } => MailboxKind::GroupDeleted { conversation: id, by, ts },
        })
    }

    /// Retention must not have removed the event.
    pub(crate) fn outline(&mut self, eseq: Eseq) -> Result<Outline, Error> {
        let block = expect_row(self.events.get(EventBlockKey::of(self.id, eseq))?, "event")?;
        Ok(match expect_row(block.get(eseq), "event")? {
            Event::Message(cseq) => Outline::Message(*cseq),
            Event::Change | Event::Timer { .. } => Outline::Notice,
            Event::Notice(notice) if matches!(**notice, Notice::Rename { .. }) => Outline::Notice,
            _ => Outline::Other,
        })
    }

    /// The event as subscriptions get it. `None` if retention has removed it, or the message that it shows.
    pub(crate) fn logged(&mut self, eseq: Eseq) -> Result<Option<LoggedEvent>, Error> {
        let Self { tables, id, conversation, .. } = *self;
        if eseq <= conversation.floor.eseq {
            return Ok(None);
        }
        let block = expect_row(self.events.get(EventBlockKey::of(id, eseq))?, "event")?;
        let update = || tables.group_updates.get(&GroupUpdateKey { conversation: id, eseq });
        Ok(Some(match expect_row(block.get(eseq), "event")?.clone() {
            Event::Message(cseq) if cseq <= conversation.imported => LoggedEvent::Imported,
            Event::Message(cseq) => return Ok(self.message(cseq)?.map(LoggedEvent::MessageCreated)),
            Event::Revised(cseq, _) | Event::Annotated(cseq, _) => {
                return Ok(self.message(cseq)?.map(LoggedEvent::MessageUpdated));
            }
            Event::Reacted { cseq, by, reaction, on } => {
                LoggedEvent::Reacted { cseq, user: self.participant(by)?, reaction, on }
            }
            Event::Reported { cseq, by, reason } => LoggedEvent::Reported { cseq, by: self.participant(by)?, reason },
            Event::Timer { ttl, by, ts } => LoggedEvent::TimerChanged { ttl, by: self.participant(by)?, ts },
            Event::Created => self.creation(eseq)?,
            Event::Change => {
                let change = tables.member_changes.get(&ChangeKey { conversation: id, eseq })?;
                let MemberEvent { user, change, role, by, ts } = MemberEvent::clone(&*expect_row(change, "change")?);
                LoggedEvent::MemberChanged { user, change, role, by, ts }
            }
            Event::Notice(notice) => match *notice {
                Notice::Pin { cseq, on, by, .. } => LoggedEvent::Pinned { cseq, on, by },
                Notice::Rename { name, .. } => {
                    LoggedEvent::GroupUpdated { name, data: update()?.and_then(|update| update.data.clone()) }
                }
                _ => return Err(Error::Unknown(format!("event {eseq} of conversation {id}"))),
            },
            Event::Updated => {
                let GroupUpdate { name, data } = GroupUpdate::clone(&*expect_row(update()?, "group update")?);
                LoggedEvent::GroupUpdated { name, data }
            }
            Event::Deleted { .. } => LoggedEvent::GroupDeleted,
            Event::Refreshed | Event::Barred(_) => LoggedEvent::Refreshed,
            Event::Relabelled => {
                LoggedEvent::Relabelled(tables.group(id)?.map(|group| group.name.clone()), tables.home_labels(id)?)
            }
        }))
    }

    fn creation(&self, eseq: Eseq) -> Result<LoggedEvent, Error> {
        let group = expect_row(self.group, "group")?;
        let details = self.tables.group_details.get(&GroupDetailsKey(self.id))?.unwrap_or_default();
        let first = group.members.iter().filter(|member| member.period_at(eseq).is_some());
        let mut users: Vec<UserId> = first.map(|member| member.user.clone()).collect();
        users.sort_unstable();
        let name = details.first_name.as_ref().unwrap_or(&group.name).clone();
        Ok(LoggedEvent::GroupCreated { name, users, key: details.key.clone() })
    }

    /// The first event after `after` and up to `upto` that edits or deletes the message.
    pub(crate) fn next_revision(&mut self, cseq: Cseq, after: Eseq, upto: Eseq) -> Result<Option<Eseq>, Error> {
        for eseq in (after.get() + 1..=upto.get()).map(Eseq::new) {
            let event = self.events.get(EventBlockKey::of(self.id, eseq))?.and_then(|block| block.get(eseq));
            if matches!(event, Some(Event::Revised(of, _)) if *of == cseq) {
                return Ok(Some(eseq));
            }
        }
        Ok(None)
    }

    /// The newest message before an event, searching at most `events_max` events.
    pub(crate) fn message_before(&mut self, event: Eseq, events_max: u64) -> Result<Option<Cseq>, Error> {
        for eseq in (event.get().saturating_sub(events_max).max(1)..event.get()).rev().map(Eseq::new) {
            let event = self.events.get(EventBlockKey::of(self.id, eseq))?.and_then(|block| block.get(eseq));
            if let Some(Event::Message(cseq)) = event {
                return Ok(Some(*cseq));
            }
        }
        Ok(None)
    }

    /// The message that an event deleted, or edited if it was deleted since. Retention must not have removed the event.
    pub(crate) fn deleted_by(&mut self, eseq: Eseq) -> Result<Option<Cseq>, Error> {
        let block = expect_row(self.events.get(EventBlockKey::of(self.id, eseq))?, "event")?;
        let Event::Revised(cseq, _) = *expect_row(block.get(eseq), "event")? else { return Ok(None) };
        Ok(self.message(cseq)?.is_none_or(|message| message.body.is_none()).then_some(cseq))
    }

    /// The substitute for an event that retention has removed.
    fn remnant(&self, eseq: Eseq) -> Result<MailboxKind, Error> {
        let Self { tables, id, conversation, .. } = *self;
        if let Some(change) = tables.member_changes.get(&ChangeKey { conversation: id, eseq })? {
            return Ok(shown_change(id, &change));
        }
        expect_row((eseq <= conversation.floor.eseq).then_some(()), "event")?;
        Ok(MailboxKind::Head { conversation: id, cseq: conversation.head, eseq })
    }

    /// `None` if retention has removed the message.
    fn message(&mut self, cseq: Cseq) -> Result<Option<Message>, Error> {
        let number = MessageBlockKey::of(self.id, cseq).block;
        if self.block.as_ref().is_none_or(|(last, _)| *last != number) {
            self.block = self.messages.get(number, 0..0)?.map(|block| (number, block));
            self.decoded_bytes += std::mem::take(&mut self.messages.decoded_bytes);
        }
        let Some((_, block)) = &self.block else {
            return expect_row((cseq <= self.conversation.floor.cseq).then_some(None), "message");
        };
        let mut message = Message::clone(expect_row(block.get(cseq), "message")?);
        if self.conversation.is_deleted {
            // The deletion may not have reached this block yet.
            message.amend(message.revision, &Amendment::Deleted);
        }
        Ok(Some(message.shown(self.tables.position.log_time)))
    }

    fn participant(&self, index: u32) -> Result<UserId, Error> {
        Ok(expect_row(self.conversation.participants.get(index as usize), "participant")?.user.clone())
    }
}

#[cfg(test)]
mod tests {
    use crate::tests::changes::*;
    use cell_types::{GroupHistory, MessageId, ReportReason};

    use super::*;
    use crate::record::*;
    use crate::tests::test_cell::{TestCell, body, user};

    #[test]
    fn a_deleted_group_keeps_its_events_as_they_happened_but_no_body() {
        let (mut cell, mid, cseq) = (TestCell::at_newest_level(), MessageId::from_u128, Cseq::new(1));
        let (key, users) = (Some("k".to_owned()), vec![user("alice"), user("bob")]);
        let create = Change::new(
            Actor::Backend(Some(user("alice"))),
            MakeGroup {
                key: key.clone(),
                ..MakeGroup::new(mid(1), "first".into(), GroupHistory::Join, vec![user("bob")])
            },
        );
        let conversation = create.conversation().unwrap();
        cell.apply(create);
        let update = |n, data| backend(Update { data, ..Update::new(conversation, mid(n)) });
        cell.apply(update(2, DataChange::Set(body("1"))));
        cell.apply(client(user("alice"), Update { name: Some("second".into()), ..Update::new(conversation, mid(3)) }));
        cell.apply(update(4, DataChange::Remove));
        cell.send_to_group(conversation, "alice", "secret");
        cell.apply(client(user("bob"), Report::new(conversation, cseq, ReportReason::Abuse)));
        let message = Message { body: None, ..cell.state.retained_message(conversation, cseq).unwrap().unwrap() };
        cell.apply(backend(DeleteGroup::new(conversation, mid(5))));

        let tables = &cell.state.tables;
        let (row, group) =
            (tables.conversations.get(&conversation).unwrap().unwrap(), tables.group(conversation).unwrap());
        let mut events = Events::of(tables, conversation, &row, group.as_deref());
        let logged: Vec<_> =
            (1..=row.eseq.get()).map(|eseq| events.logged(Eseq::new(eseq)).unwrap().unwrap()).collect();
        let updated =
            |name: &str, data: Option<&str>| LoggedEvent::GroupUpdated { name: name.into(), data: data.map(body) };
        let labels = crate::mailboxes::summary::Labels { key: key.clone(), ..Default::default() };
        let relabelled = || LoggedEvent::Relabelled(Some("second".into()), labels.clone());
        let expected = [
            LoggedEvent::GroupCreated { name: "first".into(), users, key },
            updated("first", Some("1")),
            relabelled(),
            updated("second", Some("1")),
            updated("second", None),
            relabelled(),
            LoggedEvent::MessageCreated(message),
            LoggedEvent::Reported { cseq, by: user("bob"), reason: ReportReason::Abuse },
            LoggedEvent::GroupDeleted,
        ];
        assert_eq!(logged, expected);
    }
}
