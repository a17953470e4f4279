//! Changes what the backend attaches to a conversation: its data, tags and rules.

use cell_store::Error;
use cell_types::GroupHistory;
use cell_types::{Attributes, ConversationId, ConversationKind, Level, Tag, UserKey};

use super::announce::full_backlog;
use super::log::{append_event, deliver_newest};
use super::publish::note_change;
use crate::groups::row::group::GroupKey;
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey};
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::Labels;
use crate::messages::actions::{OpenDirect, Update};
use crate::messages::row::conversation::Conversation;
use crate::messages::row::details::Changed;
use crate::messages::row::event::Event;
use crate::messages::row::requests::RequestsKey;
use crate::messages::row::tagged::{Tagged, TaggedKey};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::once::{hash, once};
use crate::state::tables::{Tables, expect_row};

/// No mailbox learns of the conversation before its first event.
pub(crate) fn open_direct(tables: &mut Tables, open: &OpenDirect) -> Result<Reply, Error> {
    let (id, (one, other)) = (open.conversation(), &open.users);
    if let Some(known) = tables.conversations.get(&id)?.filter(|known| known.exists()) {
        let is_same = !id.is_keyed_direct()
            || (known.index_of(one).and(known.index_of(other)).is_some() && tables.home_labels(id)?.key == open.key);
        let collision = Rejection::Conflict("another conversation has the ID of this key; choose another key");
        return Ok(if is_same { Reply::Created { conversation: id } } else { Reply::Rejected(collision) });
    }
    let new = || Conversation::direct(one, other, tables.cell.first_lineage(id));
    tables.conversations.get_mut_or(&id, new)?.is_opened = true;
    let labels = Labels { key: open.key.clone(), data: open.data.clone(), ..Labels::default() };
    let labels = changed(id, labels, &open.attributes);
    if labels != Labels::default() {
        store_direct(tables, id, labels)?;
    }
    Ok(Reply::Created { conversation: id })
}

/// A group's labels change together with its name.
pub(crate) fn update_direct(tables: &mut Tables, effects: &mut Vec<Effect>, update: &Update) -> Result<Reply, Error> {
    let (id, attributes) = (update.conversation, &update.attributes);
    let key = RequestsKey { conversation: id, member: UserKey::FIRST };
    once(
        tables,
        |tables| &mut tables.requests,
        key,
        (update.mid, hash(&(&update.data, attributes))),
        |tables| {
            let old = tables.home_labels(id)?;
            let new = changed(id, Labels { data: update.data.apply(old.data.as_ref()), ..old.clone() }, attributes);
            if new != old {
                if let Some(rejection) = full_backlog(tables, id)? {
                    return Ok(Reply::Rejected(rejection));
                }
                store_direct(tables, id, new)?;
                announce_labels(tables, effects, id)?;
            }
            Ok(Reply::Done)
        },
    )
}

fn store_direct(tables: &mut Tables, id: ConversationId, labels: Labels) -> Result<(), Error> {
    store_attributes(tables, id, &labels)?;
    let details = tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?;
    (details.key, details.data) = (labels.key, labels.data);
    note_change(tables, id, Changed::Labels)
}

pub(crate) fn changed(id: ConversationId, labels: Labels, Attributes { tags, rules }: &Attributes) -> Labels {
    let rules = match id.kind() {
        ConversationKind::Direct => rules.for_direct(),
        ConversationKind::Group => *rules,
    };
    Labels { tags: tags.clone().unwrap_or(labels.tags), rules: labels.rules.changed(rules), ..labels }
}

/// Stores the tags and the rules.
pub(crate) fn store_attributes(tables: &mut Tables, id: ConversationId, labels: &Labels) -> Result<(), Error> {
    let mut rules = labels.rules;
    let history = std::mem::take(&mut rules.history);
    if id.kind() == ConversationKind::Group {
        let (level, eseq) = (tables.level(), expect_row(tables.conversations.get(&id)?, "conversation")?.eseq);
        let group = expect_row(tables.groups.get_mut(&GroupKey(id))?, "group")?;
        if std::mem::replace(&mut group.history, history) != history
            && history == GroupHistory::Join
            && level >= Level::POLICY
        {
            group.closed_at = eseq;
        }
    }
    expect_row(tables.conversations.get_mut(&id)?, "conversation")?.uses.rules = rules.shown().is_some();
    tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?.rules = rules;
    store_tags(tables, id, &labels.tags)
}

/// Creates the event of a change. A direct conversation that has not begun has no events, and waits for its first message.
pub(crate) fn announce_labels(tables: &mut Tables, effects: &mut Vec<Effect>, id: ConversationId) -> Result<(), Error> {
    if tables.level() >= Level::APPS && expect_row(tables.conversations.get(&id)?, "conversation")?.has_begun() {
        append_event(tables, id, Event::Relabelled)?;
        deliver_newest(tables, effects, id, MailboxKind::blank(id))?;
    }
    Ok(())
}

/// Replaces the tags, and the rows by which the backend finds the conversation.
pub(crate) fn store_tags(tables: &mut Tables, id: ConversationId, tags: &[Tag]) -> Result<(), Error> {
    let details = tables.group_details.get_mut_or(&GroupDetailsKey(id), GroupDetails::default)?;
    for old in std::mem::replace(&mut details.tags, tags.to_vec()) {
        tables.tagged.remove(&TaggedKey(id, old.key()));
    }
    tags.iter().try_for_each(|tag| tables.tagged.get_mut_or(&TaggedKey(id, tag.key()), || Tagged).map(drop))
}
