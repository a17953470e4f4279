//! A user's standing in a group apart from their presence: who inherits it, and who is barred from a room.

use std::cmp::Reverse;

use cell_store::Error;
use cell_types::rules::Joining;
use cell_types::{ConversationId, Eseq, Level, MemberRole, Rules, UserId};

use crate::groups::row::group::GroupMember;
use crate::mailboxes::stored::MailboxKind;
use crate::mailboxes::summary::Labels;
use crate::messages::command::log::{append_event, deliver_newest};
use crate::messages::row::event::Event;
use crate::messages::row::restrictions::{Conduct, ConductKey};
use crate::record::effect::Effect;
use crate::state::tables::{Tables, expect_row};

/// Whether a user of this role may become the owner without a grant. A plain member may only in a group of friends, to which the backend
/// has attached nothing.
pub(super) fn may_inherit(tables: &Tables, id: ConversationId, user: &UserId, role: MemberRole) -> Result<bool, Error> {
    if tables.level() < Level::POLICY {
        return Ok(true);
    }
    let mut labels = tables.home_labels(id)?;
    labels.rules.history = Rules::default().history;
    let (_, is_silenced) =
        tables.restrictions_of(id, &*expect_row(tables.conversations.get(&id)?, "conversation")?, user)?;
    Ok(!is_silenced && (role >= MemberRole::Admin || labels == Labels::default()))
}

/// Admins come first, then the longest-standing member, then the lowest user ID.
pub(super) fn next_owner(tables: &Tables, id: ConversationId) -> Result<Option<UserId>, Error> {
    let group = expect_row(tables.group(id)?, "group")?;
    let since = |member: &GroupMember| member.joined_at().unwrap_or(Eseq::ZERO);
    let mut members = Vec::from_iter(group.present());
    members.sort_unstable_by_key(|member| (Reverse(member.role), since(member), &member.user));
    for member in members {
        if may_inherit(tables, id, &member.user, member.role)? {
            return Ok(Some(member.user.clone()));
        }
    }
    Ok(None)
}

/// Keeps a user who is no member out of an open room. The event ends a running view.
pub(super) fn bar(
    tables: &mut Tables,
    effects: &mut Vec<Effect>,
    id: ConversationId,
    user: &UserId,
) -> Result<(), Error> {
    let is_room = tables.level() >= Level::POLICY && tables.rules(id)?.join == Joining::Open;
    if is_room && !tables.is_barred(id, &*expect_row(tables.group(id)?, "group")?, user)? {
        tables.conduct.get_mut_or(&ConductKey { conversation: id, member: user.key() }, Conduct::default)?.is_barred =
            true;
        append_event(tables, id, Event::Barred(user.clone()))?;
        deliver_newest(tables, effects, id, MailboxKind::blank(id))?;
    }
    Ok(())
}

pub(super) fn lift_bar(tables: &mut Tables, id: ConversationId, user: &UserId) -> Result<(), Error> {
    let key = ConductKey { conversation: id, member: user.key() };
    if tables.conduct.get(&key)?.is_some_and(|conduct| conduct.is_barred) {
        tables.conduct.get_mut_or(&key, Conduct::default)?.is_barred = false;
    }
    Ok(())
}
