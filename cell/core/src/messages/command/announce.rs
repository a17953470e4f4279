//! Shared by the commands that change a whole conversation: the permission check, and the notification of its members.

use std::sync::Arc;

use cell_store::Error;
use cell_types::policy::Deed;
use cell_types::{ConversationId, Notice, UserId};

use super::log::{append_event, deliver_newest};
use crate::mailboxes::command::fan_out::adds_to_backlog;
use crate::mailboxes::stored::MailboxKind;
use crate::messages::row::event::Event;
use crate::record::actor::Actor;
use crate::record::effect::Effect;
use crate::record::reply::Rejection;
use crate::state::policy::Seen;
use crate::state::tables::{Tables, expect_row};

/// The conversation as the actor sees it, if the actor may do that in it.
pub(crate) fn permitted(
    tables: &Tables,
    actor: &Actor,
    id: ConversationId,
    deed: Deed,
) -> Result<Result<Seen, Rejection>, Error> {
    let Some(user) = actor.client() else {
        return tables.with_existing(id, |known| Ok(Ok((Arc::clone(&known), known.floor.cseq))));
    };
    let Some(visible) = tables.visible(user, id)? else { return Ok(Err(Rejection::NoSuchConversation)) };
    Ok(tables.forbids(user, id, deed)?.map_or(Ok(visible), Err))
}

impl Tables {
    /// The user whom an event names as its cause: the client's user, or for the backend the group's owner.
    pub(crate) fn named(&self, actor: &Actor, id: ConversationId) -> Result<Option<UserId>, Error> {
        actor.client().map_or_else(|| self.owner_of(id), |user| Ok(Some(user.clone())))
    }
}

/// Why this user cannot add an event to the conversation now, if so.
pub(crate) fn write_rejection(tables: &Tables, user: &UserId, id: ConversationId) -> Result<Option<Rejection>, Error> {
    if tables.is_blocked(id, &*expect_row(tables.conversations.get(&id)?, "conversation")?, user)? {
        return Ok(Some(Rejection::Blocked));
    }
    full_backlog(tables, id)
}

/// Returns a rejection if an event of this conversation would exceed the backlog limit.
pub(crate) fn full_backlog(tables: &Tables, id: ConversationId) -> Result<Option<Rejection>, Error> {
    Ok((tables.backlog.is_full() && adds_to_backlog(tables, id)?).then_some(Rejection::Backlog))
}

/// Appends the notice to its conversation's events, and delivers it to the members.
pub(crate) fn announce(tables: &mut Tables, effects: &mut Vec<Effect>, notice: Notice) -> Result<(), Error> {
    let id = notice.conversation();
    append_event(tables, id, Event::Notice(Box::new(notice.clone())))?;
    deliver_newest(tables, effects, id, MailboxKind::Notice(notice))
}
