//! Frozen conversations and silenced users. A restriction creates no event.

use cell_types::{ConversationId, UserId};

use crate::row::{Conversation, Restrictions, RestrictionsKey};
use crate::tables::{Tables, expect_row};
use crate::{Error, Rejection, Reply};

/// Every message of a restricted conversation is checked against all of them.
const SILENCED_MAX: usize = 256;

pub(super) fn restrict(
    tables: &mut Tables,
    id: ConversationId,
    frozen: bool,
    users: &[UserId],
) -> Result<Reply, Error> {
    if users.len() > SILENCED_MAX {
        return Ok(Reply::Rejected(Rejection::LimitReached("silenced users per conversation")));
    }
    let first_mentions = users.iter().enumerate().filter(|(index, user)| !users[..*index].contains(user));
    let restrictions = Restrictions { frozen, silenced: first_mentions.map(|(_, user)| user.clone()).collect() };
    let is_restricted = restrictions != Restrictions::default();
    expect_row(tables.conversations.get_mut(&id)?, "conversation")?.is_restricted = is_restricted;
    if is_restricted {
        *tables.restrictions.get_mut_or(&RestrictionsKey(id), Restrictions::default)? = restrictions;
    } else {
        tables.restrictions.remove(&RestrictionsKey(id));
    }
    Ok(Reply::Done)
}

/// Why this user's clients may not send, edit or react, if so.
pub(super) fn restriction(
    tables: &Tables,
    id: ConversationId,
    conversation: &Conversation,
    user: &UserId,
) -> Result<Option<Rejection>, Error> {
    if !conversation.is_restricted {
        return Ok(None);
    }
    let restrictions = expect_row(tables.restrictions.get(&RestrictionsKey(id))?, "restrictions")?;
    Ok(if restrictions.frozen {
        Some(Rejection::Denied("the conversation is frozen"))
    } else {
        restrictions.silenced.contains(user).then_some(Rejection::Denied("you are silenced in this conversation"))
    })
}
