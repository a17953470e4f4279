//! Creates a group. A client owns the group that it creates, and the creation is the first event that each member
//! receives.

use cell_types::Attributes;
use std::sync::Arc;

use cell_types::{ConversationId, Eseq, MemberRole, UserId};
use serde::Serialize;
use xxhash_rust::xxh3::xxh3_64;

use crate::command::conversation::labels::{changed, store_attributes};
use crate::command::conversation::log::push_event;
use crate::command::conversation::publish::note_change;
use crate::command::mailbox::fan_out::{NewEvent, deliver_to_group, introduction, is_large, lacks_room};
use crate::record::{CreateGroup, MakeGroup};
use crate::row::{Changed, Conversation, Event, Group, GroupDetails, GroupDetailsKey, GroupKey};
use crate::stored::MailboxEntry;
use crate::tables::{Tables, expect_row};
use crate::{Effect, Error, Rejection, Reply};

/// The same creator and `mid` identify the same group. Reusing them with other arguments is a client error.
pub(in crate::command) fn make_group(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    make: &MakeGroup,
    left_out: &[UserId],
) -> Result<Reply, Error> {
    let id = ConversationId::group(&make.creator, make.mid);
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Reply::Rejected(rejection));
    }
    if let Some(reply) = earlier_answer(tables, id, make)? {
        return Ok(reply);
    }
    let MakeGroup { creator: maker, mid, name, history, users } = make.clone();
    let (owner, left_out) = (Some(maker), left_out.to_vec());
    create(
        tables,
        effects,
        id,
        &CreateGroup { mid, name, history, users, owner, key: None, data: None, left_out },
        &Attributes::default(),
    )
}

/// The answer to a client's command if the group exists.
pub(in crate::command) fn earlier_answer(
    tables: &Tables,
    id: ConversationId,
    make: &MakeGroup,
) -> Result<Option<Reply>, Error> {
    let known = tables.groups.get(&GroupKey(id))?;
    Ok(known.map(|known| {
        if known.creation_hash == hash(&(&make.name, make.history, &make.users)) {
            Reply::Created { conversation: id }
        } else {
            Reply::Rejected(Rejection::MidReuse)
        }
    }))
}

/// The backend's command. A key permanently identifies the group, whatever the `mid` is.
pub(in crate::command) fn create_group(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    new: &CreateGroup,
    attributes: &Attributes,
) -> Result<Reply, Error> {
    let id = new.conversation();
    let Some(known) = tables.groups.get(&GroupKey(id))? else { return create(tables, effects, id, new, attributes) };
    let is_deleted = expect_row(tables.conversations.get(&id)?, "conversation")?.is_deleted;
    Ok(match (&new.key, known.creation_hash == creation_hash(new, attributes)) {
        (Some(_), _) if is_deleted => Reply::Rejected(Rejection::Conflict("the group with this key was deleted")),
        (_, true) => Reply::Created { conversation: id },
        (Some(_), false) => {
            Reply::Rejected(Rejection::Conflict("a group with this key was created with other arguments"))
        }
        (None, false) => Reply::Rejected(Rejection::MidReuse),
    })
}

fn create(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    new: &CreateGroup,
    attributes: &Attributes,
) -> Result<Reply, Error> {
    if tables.backlog.is_full() && lacks_room(tables, id, new.users.iter().chain(&new.owner).map(UserId::key))? {
        return Ok(Reply::Rejected(Rejection::Backlog));
    }
    let eseq = Eseq::new(1);
    let mut conversation = Conversation::of_group(tables.cell.first_lineage(id));
    conversation.eseq = eseq;
    let mut group = Group::new(new.name.clone(), new.history, creation_hash(new, attributes));
    if let Some(owner) = &new.owner {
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

/// Without a key, data and attributes, the result equals the hash of a client's command, which has the same scope.
fn creation_hash(new: &CreateGroup, attributes: &Attributes) -> u64 {
    let common = (&new.name, new.history, &new.users);
    if *attributes != Attributes::default() {
        hash(&(common, &new.owner, &new.data, attributes))
    } else if new.key.is_none() && new.data.is_none() {
        hash(&common)
    } else {
        hash(&(common, &new.owner, &new.data))
    }
}

fn hash(arguments: &impl Serialize) -> u64 {
    xxh3_64(&postcard::to_vec(arguments).expect("writing to memory cannot fail"))
}

#[cfg(test)]
mod tests {
    use cell_types::{GroupHistory, MessageId};

    use super::*;
    use crate::Command;
    use crate::tests::test_cell::*;

    pub(crate) fn make(name: &str, users: &[&str]) -> Command {
        Command::MakeGroup(MakeGroup {
            creator: user("alice"),
            mid: MessageId::from_u128(1),
            name: name.to_owned(),
            history: GroupHistory::Join,
            users: users.iter().map(|id| user(id)).collect(),
        })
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
