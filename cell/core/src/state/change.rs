//! Applies a [`Change`]: the checks that every action has, in one order, and then the action's own function.
//!
//! 1. This cell must own the change's key.
//! 2. The backend, which is no member, needs a conversation that exists.
//! 3. The leader's verdict and permissions must allow the change, unless it is a repeat.
//! 4. A change with a `mid` runs once.

use cell_store::Error;
use cell_types::ConversationKind;

use super::{once, screen};
use crate::files::command as file;
use crate::groups::command::{change_members, delete, join, make_group, update};
use crate::messages::command::{amend, import, labels, mark_read, pin, report, restrict, send, set_timer, stream};
use crate::record::actor::Actor;
use crate::record::change::{Action, Change, Verdict};
use crate::record::effect::Effect;
use crate::record::reply::{Rejection, Reply};
use crate::removal::command::{erase_conversation, erase_user};
use crate::state::tables::Tables;
use crate::users::command::{account, arrange, block, clear, hide, push, read_all, revoke_tokens, show_presence};

pub(crate) fn run(tables: &mut Tables, effects: &mut Vec<Effect>, change: &Change) -> Result<Reply, Error> {
    // Blocking oneself is refused by any cell.
    if matches!(&change.action, Action::Block(block) if change.mid.is_none() && change.actor.user() == Some(&block.user))
    {
        return Ok(Reply::Rejected(Rejection::Oneself));
    }
    if let Some(Err(rejection)) = change.home().map(|key| tables.check_owner(key)) {
        return Ok(Reply::Rejected(rejection));
    }
    if let Some(reply) = missing_conversation(tables, change)? {
        return Ok(reply);
    }
    if let Some(rejection) = screen::veto(tables, change)? {
        return Ok(Reply::Rejected(rejection));
    }
    once::for_mid(tables, change, |tables| dispatch(tables, effects, change))
}

/// The reply to an action of the backend that needs a conversation, or a group, and finds none.
fn missing_conversation(tables: &Tables, change: &Change) -> Result<Option<Reply>, Error> {
    let needs_group = match &change.action {
        _ if !matches!(change.actor, Actor::Backend(_)) => return Ok(None),
        Action::DeleteGroup(_) => true,
        Action::Update(update) => update.name.is_some(),
        Action::ChangeMembers(members) => members.change != cell_types::MemberChange::Leave,
        Action::Send(send) if change.actor.user().is_some_and(|user| send::may_start(user, send)) => return Ok(None),
        Action::Send(_)
        | Action::Amend(_)
        | Action::Annotate(_)
        | Action::Pin(_)
        | Action::Restrict(_)
        | Action::Silence(_) => false,
        _ => return Ok(None),
    };
    let Some(id) = change.conversation() else { return Ok(None) };
    Ok(if tables.conversations.get(&id)?.is_some_and(|conversation| conversation.exists()) {
        let direct = Rejection::Invalid("this is a direct conversation, and the request needs a group");
        (needs_group && id.kind() == ConversationKind::Direct).then_some(Reply::Rejected(direct))
    } else if let Action::DeleteGroup(request) = &change.action
        && delete::was_deleted_by(tables, id, request.mid)?
    {
        Some(Reply::Done)
    } else {
        Some(Reply::Rejected(Rejection::NoSuchConversation))
    })
}

fn dispatch(tables: &mut Tables, effects: &mut Vec<Effect>, change: &Change) -> Result<Reply, Error> {
    let Change { actor, action, verdict, must_exist, .. } = change;
    let replacement = if let Verdict::Replace(body) = verdict { Some(body) } else { None };
    match (action, actor.user()) {
        (Action::Send(request), Some(user)) => send::send(tables, effects, (actor, user), request, replacement),
        (Action::Amend(request), _) => amend::amend(tables, effects, actor, &amend::replaced(request, replacement)),
        (Action::Annotate(request), _) => amend::annotate(tables, effects, request),
        (Action::EndStream(request), _) => stream::end_stream(tables, effects, request),
        (Action::MarkRead(request), Some(user)) => mark_read::mark_read(tables, effects, user, request),
        (Action::Pin(request), _) => pin::pin(tables, effects, actor, request),
        (Action::SetTimer(request), Some(user)) => set_timer::set_timer(tables, effects, user, request),
        (Action::Report(request), Some(user)) => report::report(tables, effects, user, request),
        (Action::Resolve(request), _) => report::resolve(tables, request),
        (Action::Restrict(request), _) => restrict::restrict(tables, effects, request),
        (Action::Silence(request), _) => restrict::silence(tables, effects, request),
        (Action::OpenDirect(request), _) => labels::open_direct(tables, request),
        (Action::Update(request), _) => update::update(tables, effects, actor, request),
        (Action::Import(request), _) => import::import(tables, effects, request),
        (Action::MakeGroup(request), owner) => make_group::make_group(tables, effects, owner, request),
        (Action::ChangeMembers(request), _) => change_members::change_members(tables, effects, actor, request),
        (Action::Join(request), Some(user)) => join::join(tables, effects, user, request.conversation),
        (Action::DeleteGroup(request), _) => delete::delete_group(tables, effects, request),
        (Action::ReserveFile(request), Some(user)) => file::reserve(tables, (actor, user), request, *must_exist),
        (Action::ReleaseFile(request), Some(user)) => file::release(tables, user, request),
        (Action::Block(request), Some(user)) => block::block(tables, effects, user, request),
        (Action::Hide(request), Some(user)) => hide::hide(tables, effects, user, request),
        (Action::Clear(request), Some(user)) => clear::clear(tables, effects, user, request),
        (Action::Arrange(request), Some(user)) => arrange::arrange(tables, effects, user, request),
        (Action::ReadAll(request), Some(user)) => read_all::read_all(tables, effects, user, request),
        (Action::ShowPresence(request), Some(user)) => show_presence::show_presence(tables, effects, user, request),
        (Action::RegisterPush(request), Some(user)) => push::register(tables, user, request),
        (Action::ReplayPushes(request), _) => push::replay(tables, effects, request),
        (Action::Account(request), _) => account::change(tables, effects, request),
        (Action::RevokeTokens(request), _) => revoke_tokens::revoke_tokens(tables, effects, request),
        (Action::FenceUser(request), _) => Ok(erase_user::fence(tables, effects, request)),
        (Action::EraseConversation(request), _) => erase_conversation::erase_conversation(tables, effects, request),
        (Action::ForgetConversation(request), _) => erase_user::forget_conversation(tables, request),
        (Action::EraseUser(request), _) => erase_user::erase_user(tables, effects, request),
        (_, None) => Ok(Reply::Rejected(Rejection::Invalid("this action needs a user"))),
    }
}
