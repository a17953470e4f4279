//! Predicts what `apply` would do with a client's change, so that the before-send hook sees only those that would take effect.

use cell_store::Error;
use cell_types::{ConversationId, ConversationKind, UserId};

use super::once;
use crate::files::actions::ReserveFile;
use crate::files::command as file;
use crate::groups::command::change_members::{self, Decision};
use crate::groups::command::{join, make_group, update};
use crate::mailboxes::stored::Lineage;
use crate::mailboxes::summary::Labels;
use crate::messages::actions::{AmendKind, Recipient, SendMessage};
use crate::messages::command::{amend, send};
use crate::messages::row::conversation::Conversation;
use crate::record::change::{Action, Change, Verdict};
use crate::record::reply::{Rejection, Reply};
use crate::state::State;
use crate::state::tables::Tables;

/// What `apply` would do with a change now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Screening {
    /// It was accepted before, or changes nothing.
    Repeat,
    Refused(Rejection),
    Permitted {
        /// The members of a direct conversation, sorted.
        users: Option<Vec<UserId>>,
    },
}

impl State {
    /// What the backend has attached to a conversation, for the hook.
    pub fn labels(&self, id: ConversationId) -> Result<Labels, Error> {
        self.tables.conversations.get(&id)?.map_or_else(|| Ok(Labels::default()), |_| self.tables.home_labels(id))
    }

    /// It does not predict a full backlog, or a predecessor that has not arrived. An `add` is a repeat only if all its parts are.
    pub fn screen(&self, change: &Change) -> Result<Screening, Error> {
        let screening = screen(&self.tables, change)?;
        match &change.action {
            Action::ChangeMembers(add) if screening == Screening::Repeat => add
                .next_part()
                .map_or(Ok(screening), |next| self.screen(&Change { action: next.into(), ..change.clone() })),
            _ => Ok(screening),
        }
    }
}

/// Why a change that the leader has refused or restricted must not run. A repeat runs, and gets its first answer.
pub(crate) fn veto(tables: &Tables, change: &Change) -> Result<Option<Rejection>, Error> {
    let is_refused = change.verdict == Verdict::Refuse;
    if !is_refused && !change.must_exist {
        return Ok(None);
    }
    Ok(match screen(tables, change)? {
        // The change reaches this answer itself, and an `add` then abandons its later parts.
        Screening::Refused(Rejection::MidReuse) | Screening::Repeat => None,
        Screening::Refused(rejection) => Some(rejection),
        Screening::Permitted { .. } => is_refused.then_some(Rejection::Vetoed),
    })
}

fn screen(tables: &Tables, change: &Change) -> Result<Screening, Error> {
    let Some((id, user)) = change.conversation().zip(change.actor.user()) else {
        return Ok(Screening::Permitted { users: None });
    };
    if let Err(rejection) = tables.check_owner(id.home()) {
        return Ok(Screening::Refused(rejection));
    }
    match earlier_answer_or_refusal(tables, change, id, user)? {
        Some(Reply::Rejected(rejection)) => return Ok(Screening::Refused(rejection)),
        Some(_) => return Ok(Screening::Repeat),
        None if id.kind() == ConversationKind::Group => return Ok(Screening::Permitted { users: None }),
        None => {}
    }
    let known = tables.conversations.get(&id)?;
    if change.must_exist && known.as_ref().is_none_or(|known| !known.exists()) {
        return Ok(Screening::Refused(send::NO_NEW_DIRECT));
    }
    let users = match (known, &change.action) {
        (Some(known), _) => known.direct_users(id),
        (
            None,
            Action::Send(SendMessage { to: Recipient::User(other), .. })
            | Action::ReserveFile(ReserveFile { to: Recipient::User(other), .. }),
        ) => Conversation::direct(user, other, Lineage::FIRST).direct_users(id),
        (None, _) => None,
    };
    Ok(Screening::Permitted { users })
}

/// `None` if the change would take effect.
fn earlier_answer_or_refusal(
    tables: &Tables,
    Change { actor, action, mid, must_exist, .. }: &Change,
    id: ConversationId,
    user: &UserId,
) -> Result<Option<Reply>, Error> {
    if mid.map_or(Ok(false), |mid| once::is_answered(tables, id, user, mid))? {
        return Ok(Some(Reply::Done));
    }
    Ok(match action {
        Action::Send(request) => send::earlier_answer_or_refusal(tables, id, (actor, user), request)?,
        // A reaction that changes nothing now may change something after the commands before it, so it is no repeat.
        Action::Amend(request) => amend::decide(tables, actor, request)?
            .err()
            .filter(|reply| !matches!(request.change, AmendKind::React { .. }) || matches!(reply, Reply::Rejected(_))),
        Action::MakeGroup(request) => make_group::earlier_answer(tables, Some(user), request)?,
        Action::ChangeMembers(request) => match change_members::decide(tables, actor, request)? {
            Decision::Reply(reply) => Some(reply),
            Decision::Accepted => Some(Reply::Done),
            Decision::New => None,
        },
        Action::Join(_) => join::refusal(tables, user, id)?.map(Reply::Rejected),
        Action::Update(request) => update::earlier_answer_or_refusal(tables, actor, request)?,
        Action::ReserveFile(request) => file::earlier_answer_or_refusal(tables, (actor, user), request, *must_exist)?,
        _ => None,
    })
}
