//! Frozen conversations and silenced users. Members learn of them with the conversation's details.

use cell_store::Error;
use cell_types::ConversationId;
use cell_types::{PlacementKey, Timestamp, UserKey};

use super::publish::announce_change;
use crate::cell::command::fork::fork;
use crate::messages::actions::{Restrict, Silence};
use crate::messages::row::details::Changed;
use crate::messages::row::restrictions::{Conduct, ConductKey};
use crate::messages::row::restrictions::{Restrictions, RestrictionsKey};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::removal::row::expiry::Deadline;
use crate::state::tables::{Tables, expect_row};

/// Every message of a restricted conversation is checked against all of them.
const SILENCED_MAX: usize = 256;

pub(crate) fn restrict(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    &Restrict { conversation: id, frozen, silenced: ref users, .. }: &Restrict,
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

/// Silences one user, or lifts that. The list of [`restrict`] is separate.
pub(crate) fn silence(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    &Silence { conversation: id, ref user, until, .. }: &Silence,
) -> Result<Reply, Error> {
    let (key, now) = (ConductKey { conversation: id, member: user.key() }, tables.position.log_time);
    let until = if now < until { until } else { Timestamp::default() };
    let before = tables.conduct.get(&key)?.unwrap_or_default().silenced_until;
    if before != until {
        expect_row(tables.conversations.get_mut(&id)?, "conversation")?.uses.silences = true;
        tables.conduct.get_mut_or(&key, Conduct::default)?.silenced_until = until;
        if now < until && until < Timestamp::MAX {
            tables.set_deadline(id, until, Deadline::Silence(key.member.placement))?;
        }
        announce_change(tables, effects, id, Changed::State)?;
    }
    Ok(Reply::Done)
}

/// Runs at a [`Deadline::Silence`], so that the user's devices learn that it has ended.
pub(crate) fn end_silences(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    near: PlacementKey,
) -> Result<(), Error> {
    let key = |low_bits, tag| ConductKey {
        conversation: id,
        member: UserKey { placement: PlacementKey::new(near.get() | low_bits), tag },
    };
    let rows = tables.conduct.range(key(0, 0), key(3, u128::MAX))?.collect::<Result<Vec<_>, _>>()?;
    for (key, conduct) in rows {
        if conduct.silenced_until != Timestamp::default() && conduct.silenced_until <= tables.position.log_time {
            tables.conduct.get_mut_or(&key, Conduct::default)?.silenced_until = Timestamp::default();
            if expect_row(tables.conversations.get(&id)?, "conversation")?.exists() {
                fork(tables, id)?;
                announce_change(tables, effects, id, Changed::State)?;
            }
        }
    }
    Ok(())
}
