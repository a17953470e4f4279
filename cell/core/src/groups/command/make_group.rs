//! Creates a group. A client owns the group that it creates, and the creation is the first event that each member
//! receives.

use std::sync::Arc;

use cell_store::Error;
use cell_types::Attributes;
use cell_types::{Eseq, MemberRole, UserId};

use crate::groups::actions::MakeGroup;
use crate::groups::row::group::{Group, GroupKey};
use crate::groups::row::group_details::{GroupDetails, GroupDetailsKey};
use crate::mailboxes::command::fan_out::{NewEvent, deliver_to_group, introduction, is_large, lacks_room};
use crate::mailboxes::stored::MailboxEntry;
use crate::messages::command::labels::{changed, store_attributes};
use crate::messages::command::log::push_event;
use crate::messages::command::publish::note_change;
use crate::messages::row::conversation::Conversation;
use crate::messages::row::details::Changed;
use crate::messages::row::event::Event;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::once::hash;
use crate::state::tables::{Tables, expect_row};

pub(crate) fn make_group(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    owner: Option<&UserId>,
    new: &MakeGroup,
) -> Result<Reply, Error> {
    earlier_answer(tables, owner, new)?.map_or_else(|| create(tables, effects, owner, new), Ok)
}

/// The answer if the group exists. Its key, or else its owner and `mid`, identify it, and other arguments are the caller's error.
pub(crate) fn earlier_answer(tables: &Tables, owner: Option<&UserId>, new: &MakeGroup) -> Result<Option<Reply>, Error> {
    let id = new.conversation(owner);
    let Some(known) = tables.groups.get(&GroupKey(id))? else { return Ok(None) };
    let is_deleted = expect_row(tables.conversations.get(&id)?, "conversation")?.is_deleted;
    Ok(Some(match (&new.key, known.creation_hash == creation_hash(owner, new)) {
        (Some(_), _) if is_deleted => Reply::Rejected(Rejection::Conflict("the group with this key was deleted")),
        (_, true) => Reply::Created { conversation: id },
        (Some(_), false) => {
            Reply::Rejected(Rejection::Conflict("a group with this key was created with other arguments"))
        }
        (None, false) => Reply::Rejected(Rejection::MidReuse),
    }))
}

fn create(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    owner: Option<&UserId>,
    new: &MakeGroup,
) -> Result<Reply, Error> {
    let (id, attributes) = (new.conversation(owner), &new.attributes);
    if tables.backlog.is_full() && lacks_room(tables, id, new.users.iter().chain(owner).map(UserId::key))? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let eseq = Eseq::new(1);
    let mut conversation = Conversation::of_group(tables.cell.first_lineage(id));
    conversation.eseq = eseq;
    let mut group = Group::new(new.name.clone(), new.history, creation_hash(owner, new));
    if let Some(owner) = owner {
        group.add(owner, MemberRole::Owner, (eseq, conversation.head));
    }
    for user in new.users.iter().filter(|user| !new.left_out.contains(user)) {
        group.add(user, MemberRole::Member, (eseq, conversation.head));
    }
    group.is_large = is_large(group.members.len());
    if new.data.is_some() {
        conversation.data_changed = eseq;
    }
    if new.key.is_some() || new.data.is_some() {
        let (key, data, is_data_pending) = (new.key.clone(), new.data.clone(), group.is_large && new.data.is_some());
        let details = GroupDetails { key, data, is_data_pending, ..GroupDetails::default() };
        tables.group_details.insert_new(GroupDetailsKey(id), details);
    }

    let lineage = conversation.lineage;
    tables.conversations.insert_new(id, conversation);
    note_change(tables, id, Changed::Labels)?;
    push_event(tables, id, eseq, Event::Created)?;
    let entry = &Arc::new(MailboxEntry { at: tables.position.log_time, kind: introduction(id, &group, eseq, None) });
    let event = NewEvent { conversation: id, lineage, eseq, entry };
    tables.groups.insert_new(GroupKey(id), group);
    if *attributes != Attributes::default() {
        store_attributes(tables, id, &changed(id, tables.home_labels(id)?, attributes))?;
    }
    deliver_to_group(tables, effects, &event, &*expect_row(tables.group(id)?, "group")?, None)?;
    Ok(Reply::Created { conversation: id })
}

/// Groups store it, so the input of an existing arm never changes.
fn creation_hash(owner: Option<&UserId>, new: &MakeGroup) -> u64 {
    let (common, attributes) = ((&new.name, new.history, &new.users), &new.attributes);
    if *attributes != Attributes::default() {
        hash(&(common, owner, &new.data, attributes))
    } else if new.key.is_none() && new.data.is_none() {
        hash(&common)
    } else {
        hash(&(common, owner, &new.data))
    }
}

#[cfg(test)]
mod tests {
    use cell_types::{GroupHistory, MessageId};

    use super::*;
    use crate::Command;
    use crate::tests::test_cell::*;

    pub(crate) fn make(name: &str, users: &[&str]) -> Command {
        Command::from(client(
            user("alice"),
            MakeGroup::new(
                MessageId::from_u128(1),
                name.to_owned(),
                GroupHistory::Join,
                users.iter().map(|id| user(id)).collect(),
            ),
        ))
    }

    #[test]
    fn all_members_are_notified_and_a_retry_creates_no_second_group() {
        let mut cell = TestCell::new();
        let made = cell.apply(make("trip", &["bob", "carol"]));
        assert!(matches!(made, Reply::Created { .. }));
        let mut effects = cell.take_effects();
        effects.sort();
        assert_eq!(effects, ["alice 1: group trip of 3", "bob 1: group trip of 3", "carol 1: group trip of 3"]);
        assert_eq!(cell.apply(make("trip", &["bob", "carol"])), made);
        assert!(cell.take_effects().is_empty());
        assert_eq!(cell.apply(make("another name", &["bob", "carol"])), rejected(Rejection::MidReuse));
    }
}
