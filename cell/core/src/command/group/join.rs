//! A user joins an open group, or leaves a group, as far as its rules allow.

use cell_types::rules::Joining;
use cell_types::{ConversationKind, MemberChange};

use super::change_members::{apply, change_members, check_room};
use crate::Error;
use crate::command::conversation::announce::full_backlog;
use crate::command::conversation::backend::Actor;
use crate::effect::Effect;
use crate::record::{ChangeMembers, Join};
use crate::reply::{Rejection, Reply};
use crate::tables::{Tables, expect_row};

/// Why the user cannot join, apart from the group's size. `None` for a member too.
pub(crate) fn refusal(tables: &Tables, Join { user, conversation: id }: &Join) -> Result<Option<Rejection>, Error> {
    let decide = |_| {
        let Some(group) = tables.group(*id)? else { return Ok(Err(Rejection::NoSuchConversation)) };
        Ok(if group.member(user.key()).is_some() {
            Ok(())
        } else if tables.rules(*id)?.join == Joining::Invited {
            Err(Rejection::NoSuchConversation)
        } else if tables.departure(*id, &group, user.key())? == Some(MemberChange::Remove) {
            Err(Rejection::Denied("you were removed from this group"))
        } else {
            Ok(())
        })
    };
    Ok(tables.with_existing(*id, decide)?.err())
}

pub(in crate::command) fn join(tables: &mut Tables, effects: &mut Vec<Effect>, join: &Join) -> Result<Reply, Error> {
    if let Some(rejection) = refusal(tables, join)? {
        return Ok(Reply::Rejected(rejection));
    }
    let (id, user) = (join.conversation, &join.user);
    let group = expect_row(tables.group(id)?, "group")?;
    if group.member(user.key()).is_some() {
        return Ok(Reply::Done);
    }
    let (by, users) = (user.clone(), vec![user.clone()]);
    let add = ChangeMembers { by, conversation: id, mid: None, change: MemberChange::Add, users, part: 0, role: None };
    if let Some(rejection) = check_room(tables, &group, &add)?.err().or(full_backlog(tables, id)?) {
        return Ok(Reply::Rejected(rejection));
    }
    drop(group);
    apply(tables, effects, &add, user, Actor::Client).map(|()| Reply::Done)
}

/// A client's change of members. The rule `leave` binds neither the backend nor an erasure, which call [`change_members`].
pub(in crate::command) fn change_as_client(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    change: &ChangeMembers,
) -> Result<Reply, Error> {
    let id = change.conversation;
    let is_leaving =
        change.change == MemberChange::Leave && id.kind() == ConversationKind::Group && tables.owns(id.home());
    if is_leaving && tables.visible(&change.by, id)?.is_some() && !tables.rules(id)?.leave {
        return Ok(Reply::Rejected(Rejection::Denied("members may not leave this group")));
    }
    change_members(tables, effects, change, &[])
}
