//! Frozen conversations and silenced users. Members learn of them with the conversation's details.

use cell_types::{ConversationId, UserId};

use super::publish::announce_change;
use crate::effect::Effect;
use crate::row::{Changed, Conversation, Restrictions, RestrictionsKey};
use crate::tables::{Tables, expect_row};
use crate::{Error, Rejection, Reply};

/// Every message of a restricted conversation is checked against all of them.
const SILENCED_MAX: usize = 256;

pub(super) fn restrict(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    frozen: bool,
    users: &[UserId],
) -> Result<Reply, Error> {
    if users.len() > SILENCED_MAX {
        return Ok(Reply::Rejected(Rejection::LimitReached("silenced users per conversation")));
    }
    let first_mentions = users.iter().enumerate().filter(|(index, user)| !users[..*index].contains(user));
    let restrictions = Restrictions { frozen, silenced: first_mentions.map(|(_, user)| user.clone()).collect() };
    let is_changed = *tables.restrictions.get(&RestrictionsKey(id))?.unwrap_or_default() != restrictions;
    let is_restricted = restrictions != Restrictions::default();
    expect_row(tables.conversations.get_mut(&id)?, "conversation")?.is_restricted = is_restricted;
    if is_restricted {
        *tables.restrictions.get_mut_or(&RestrictionsKey(id), Restrictions::default)? = restrictions;
    } else {
        tables.restrictions.remove(&RestrictionsKey(id));
    }
    if is_changed {
        // Moderation is accepted even if the backlog is full.
        announce_change(tables, effects, id, Changed::State)?;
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
