//! A user joins an open group.

use cell_store::Error;
use cell_types::rules::Joining;
use cell_types::{ConversationId, MemberChange, UserId};

use super::change_members::{Requester, apply, check_room};
use crate::groups::actions::ChangeMembers;
use crate::messages::command::announce::full_backlog;
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::state::tables::{Tables, expect_row};

/// Why the user cannot join, apart from the group's size. `None` for a member too.
pub(crate) fn refusal(tables: &Tables, user: &UserId, id: ConversationId) -> Result<Option<Rejection>, Error> {
    let decide = |_| {
        let Some(group) = tables.group(id)? else { return Ok(Err(Rejection::NoSuchConversation)) };
        Ok(if group.member(user.key()).is_some() {
            Ok(())
        } else if tables.rules(id)?.join == Joining::Invited {
            Err(Rejection::NoSuchConversation)
        } else if tables.is_barred(id, &group, user)? {
            Err(Rejection::Denied("you were removed from this group"))
        } else {
            Ok(())
        })
    };
    Ok(tables.with_existing(id, decide)?.err())
}

pub(crate) fn join(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    user: &UserId,
    id: ConversationId,
) -> Result<Reply, Error> {
    if let Some(rejection) = refusal(tables, user, id)? {
        return Ok(Reply::Rejected(rejection));
    }
    let group = expect_row(tables.group(id)?, "group")?;
    if group.member(user.key()).is_some() {
        return Ok(Reply::Done);
    }
    let add = ChangeMembers::new(id, None, MemberChange::Add, vec![user.clone()]);
    if let Some(rejection) = check_room(tables, &group, &add)?.err().or(full_backlog(tables, id)?) {
        return Ok(Reply::Rejected(rejection));
    }
    drop(group);
    apply(tables, effects, Requester { by: user, is_member: true }, &add, user).map(|()| Reply::Done)
}
