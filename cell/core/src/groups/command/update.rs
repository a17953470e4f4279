//! Changes a group's name and labels.
//!
//! Below level 7, the data travels with the group's introduction, to mailboxes that may lack it. Then it is one of the details.

use cell_store::Error;
use cell_types::Attributes;
use cell_types::policy::Deed;
use cell_types::{ConversationId, ConversationKind, Eseq, Level, Notice};

use crate::groups::row::group::{GroupKey, GroupMember, RequestRecord};
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey, GroupUpdate, GroupUpdateKey};
use crate::mailboxes::stored::MailboxKind;
use crate::messages::actions::Update;
use crate::messages::command::announce::{full_backlog, permitted};
use crate::messages::command::labels::{announce_labels, changed, store_attributes, update_direct};
use crate::messages::command::log::{append_event, deliver_newest};
use crate::messages::command::publish::note_change;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::details::Changed;
use crate::messages::row::event::Event;
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::once::hash;
use crate::state::tables::{Tables, expect_row};

pub(crate) fn update(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    actor: &Actor,
    update: &Update,
) -> Result<Reply, Error> {
    if update.conversation.kind() == ConversationKind::Direct && !actor.is_client() {
        return update_direct(tables, effects, update);
    }
    if let Some(reply) = earlier_answer_or_refusal(tables, actor, update)? {
        return Ok(reply);
    }
    record(tables, effects, actor, update)
}

/// `None` if the group would be updated.
pub(crate) fn earlier_answer_or_refusal(
    tables: &Tables,
    actor: &Actor,
    update: &Update,
) -> Result<Option<Reply>, Error> {
    let Some(group) = tables.groups.get(&GroupKey(update.conversation))? else {
        return Ok(Some(Reply::Rejected(Rejection::NoSuchConversation)));
    };
    // Before the other checks: a retry gets the first answer, even if its sender has lost the role since.
    if let Some(earlier) = group.change(update.mid) {
        return Ok(Some(if earlier == request(actor, update) {
            Reply::Done
        } else {
            Reply::Rejected(Rejection::MidReuse)
        }));
    }
    Ok(permitted(tables, actor, update.conversation, Deed::Rename)?.err().map(Reply::Rejected))
}

/// What a group remembers of an update with its `mid`. The input of an existing arm never changes.
fn request(actor: &Actor, Update { conversation, mid, name, data, attributes, .. }: &Update) -> RequestRecord {
    RequestRecord::done(match (actor.client(), name) {
        (Some(user), Some(name)) => hash(&(user, conversation, mid, name)),
        _ if *attributes == Attributes::default() => hash(&(conversation, mid, name, data)),
        _ => hash(&(conversation, mid, name, data, attributes)),
    })
}

/// Creates one event for the name and the data, and one for the labels, as far as they change. Clients receive only a new name.
fn record(tables: &mut Tables, effects: &mut Vec<Effect>, actor: &Actor, update: &Update) -> Result<Reply, Error> {
    let Update { conversation: id, mid, ref name, ref data, ref attributes, .. } = *update;
    let by = tables.named(actor, id)?;
    let old_name = expect_row(tables.group(id)?, "group")?.name.clone();
    let old = tables.home_labels(id)?;
    let (labels, data) = (changed(id, old.clone(), attributes), data.apply(old.data.as_ref()));
    let (has_new_attributes, old_data) = (labels != old, old.data);
    let name = name.as_ref().unwrap_or(&old_name).clone();
    let (is_renamed, has_new_data) = (name != old_name, data != old_data);
    if (is_renamed || has_new_data || has_new_attributes)
        && let Some(rejection) = full_backlog(tables, id)?
    {
        return Ok(Reply::Rejected(rejection));
    }
    let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
    group.remember(mid, request(actor, update));
    group.name.clone_from(&name);
    let is_large = group.is_large;
    if has_new_attributes {
        store_attributes(tables, id, &labels)?;
    }
    if has_new_data || has_new_attributes {
        note_change(tables, id, Changed::Labels)?;
    }
    if !is_renamed && !has_new_data {
        return if has_new_attributes { announce_labels(tables, effects, id) } else { Ok(()) }.map(|()| Reply::Done);
    }
    let (event, shown) = if is_renamed {
        let notice = Notice::Rename { conv: id, name: name.clone(), by, ts: tables.position.log_time };
        (Event::Notice(Box::new(notice.clone())), MailboxKind::Notice(notice))
    } else {
        (Event::Updated, MailboxKind::blank(id))
    };
    let eseq = append_event(tables, id, event)?;
    if tables.level() >= Level::SERVER_API {
        let details = tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?;
        details.first_name.get_or_insert(old_name);
        if has_new_data {
            (details.data, details.is_data_pending) = (data.clone(), is_large);
            expect_row(tables.conversations.get_mut(&id)?, "conversation")?.data_changed = eseq;
        }
    }
    if data.is_some() || !is_renamed {
        tables.group_updates.insert_new(GroupUpdateKey { conversation: id, eseq }, GroupUpdate { name, data });
    }
    deliver_newest(tables, effects, id, shown)?;
    if has_new_data || has_new_attributes {
        announce_labels(tables, effects, id)?;
    }
    Ok(Reply::Done)
}

impl Tables {
    /// Below level 7, a group's introduction with its data, if it ever had any.
    pub(crate) fn with_data(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        introduction: MailboxKind,
    ) -> Result<MailboxKind, Error> {
        if conversation.data_changed == Eseq::ZERO || self.level() >= Level::VIEWS {
            return Ok(introduction);
        }
        let data = expect_row(self.group_details.get(&GroupDetailsKey(id))?, "group details")?.data.clone();
        Ok(MailboxKind::WithData { group: Box::new(introduction), data })
    }

    /// The same for a mailbox in another cell that has acknowledged the events up to `acked`, but only if it lacks the
    /// data. Otherwise every delivery to every member would carry up to 4 KB. During a restore, any mailbox may have
    /// lost the data.
    pub(crate) fn with_data_if_lacking(
        &self,
        id: ConversationId,
        conversation: &Conversation,
        (member, acked): (Option<&GroupMember>, Eseq),
        introduction: MailboxKind,
    ) -> Result<MailboxKind, Error> {
        let lacks = |joined: Eseq| acked < joined.max(conversation.data_changed) || self.cell.open_restore().is_some();
        if member.and_then(GroupMember::joined_at).is_some_and(lacks) {
            self.with_data(id, conversation, introduction)
        } else {
            Ok(introduction)
        }
    }

    /// Removes the update rows of the events that retention is removing, from the conversation's floor up to `upto`.
    pub(crate) fn remove_group_updates(
        &mut self,
        id: ConversationId,
        conversation: &Conversation,
        upto: Eseq,
    ) -> Result<(), Error> {
        if conversation.data_changed == Eseq::ZERO {
            return Ok(());
        }
        let key = |eseq| GroupUpdateKey { conversation: id, eseq };
        let rows = self.group_updates.range(key(conversation.floor.eseq), key(upto))?;
        for key in rows.map(|row| row.map(|(key, _)| key)).collect::<Result<Vec<_>, _>>()? {
            self.group_updates.remove(&key);
        }
        Ok(())
    }
}
