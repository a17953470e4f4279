//! Turns a session's command into a change by its user, or finds that it is none.

use cell_core::record::{
    Action, Actor, Amend, AmendKind, Arrange, Block, Change, ChangeMembers, Clear, Hide, Join, MakeGroup, MarkRead,
    Pin, ReadAll, Recipient, RegisterPush, ReleaseFile, Report, ReserveFile, SendMessage, SetTimer, ShowPresence,
    Update,
};
use cell_gateway::home::HomeCommand;
use cell_protocol::{Command, Failure, Order, Target};
use cell_types::backend::Permissions;
use cell_types::{ConversationKind, DeviceId, MemberChange, MessageId, Useq, UserId};

use super::query::{Query, misrouted};
use crate::chat::home::caller::Caller;

pub(super) enum Work {
    Change(Change),
    Query(Query),
    /// A device's ack or watched users, from outside its connection.
    Update(DeviceId, Option<Useq>, Option<Vec<UserId>>),
}

pub(super) fn work(caller: &Caller, command: HomeCommand, permissions: Permissions) -> Result<Work, Failure> {
    let (mid, action) = match command {
        HomeCommand::Client(command) if command.order() == Order::Query => {
            return Ok(Work::Query(Query::Member(command)));
        }
        HomeCommand::AsViewer(command) => return Ok(Work::Query(Query::Viewer(command))),
        HomeCommand::Admit { device, issued_at } => return Ok(Work::Query(Query::Admission(device, issued_at))),
        HomeCommand::Acknowledge { device, upto } => return Ok(Work::Update(device, Some(upto), None)),
        HomeCommand::WatchAs { device, users } => return Ok(Work::Update(device, None, Some(users))),
        HomeCommand::RegisterPush { device, registration } => (None, RegisterPush::new(device, registration).into()),
        HomeCommand::Client(command) => action(caller, command)?,
    };
    let change = Change { mid, ..Change::new(Actor::User(caller.user.clone()), action) };
    // A block or a reserved file creates the row of a direct conversation without starting it, so its ID needs the check too.
    let must_exist = !permissions.start_direct
        && matches!(change.action, Action::Send(_) | Action::ReserveFile(_))
        && change.conversation().is_some_and(|id| id.kind() == ConversationKind::Direct);
    Ok(Work::Change(Change { must_exist, ..change }))
}

/// The action, and the [`Change::mid`] if it has one. It has an arm for every operation, so that a new one cannot be forgotten.
fn action(caller: &Caller, command: Command) -> Result<(Option<MessageId>, Action), Failure> {
    // A change without a `mid` is identified by its request.
    let members = |conversation, mid: Option<_>, change, users, role| {
        let change = ChangeMembers::new(conversation, Some(mid.unwrap_or(caller.trace.as_mid())), change, users);
        (None, ChangeMembers { role, ..change }.into())
    };
    Ok(match command {
        Command::Send { to, mid, body, after, re, files } => {
            (None, SendMessage { after, re, files, ..SendMessage::new(recipient(to)?, mid, body) }.into())
        }
        Command::Edit { conversation, cseq, mid, body } => {
            (None, Amend::new(conversation?, cseq, AmendKind::Edit { mid, body }).into())
        }
        Command::Delete { conversation, cseq } => (None, Amend::new(conversation?, cseq, AmendKind::Delete).into()),
        Command::React { mid, conversation, cseq, reaction, on } => {
            (mid, Amend::new(conversation?, cseq, AmendKind::React { reaction, on }).into())
        }
        Command::Read { conversation, upto } => (None, MarkRead::new(conversation?, upto).into()),
        Command::MakeGroup { mid, name, users, history } => (None, MakeGroup::new(mid, name, history, users).into()),
        Command::AddMembers { conversation, mid, users } => {
            members(conversation?, Some(mid), MemberChange::Add, users, None)
        }
        Command::RemoveMembers { conversation, mid, users } => {
            members(conversation?, Some(mid), MemberChange::Remove, users, None)
        }
        Command::Leave { conversation, mid } => {
            members(conversation?, mid, MemberChange::Leave, vec![caller.user.clone()], None)
        }
        Command::ChangeRole { conversation, mid, user, role } => {
            members(conversation?, mid, MemberChange::Role, vec![user], Some(role))
        }
        Command::Block { mid, user, on } => (mid, Block::new(user, on).into()),
        Command::Hide { conversation, cseq } => (None, Hide::new(conversation?, cseq).into()),
        Command::Arrange { mid, conversation, mute_until, archived, marked, notify } => {
            (mid, Arrange { conversation: conversation?, mute_until, archived, marked, notify }.into())
        }
        Command::SetTimer { mid, conversation, ttl } => (mid, SetTimer::new(conversation?, ttl).into()),
        Command::ShowPresence { mid, to } => (mid, ShowPresence::new(to).into()),
        Command::Pin { mid, conversation, cseq, on } => (mid, Pin::new(conversation?, cseq, on).into()),
        Command::ReadAll { mid, tag } => (mid, ReadAll::new(tag).into()),
        Command::Release { conversation, file } => (None, ReleaseFile::new(conversation?, file).into()),
        Command::Rename { conversation, mid, name } => {
            (None, Update { name: Some(name), ..Update::new(conversation?, mid) }.into())
        }
        Command::Clear { conversation, upto } => (None, Clear::new(conversation?, upto).into()),
        Command::Report { conversation, cseq, reason, comment } => {
            (None, Report { comment, ..Report::new(conversation?, cseq, reason) }.into())
        }
        Command::Join { mid, conversation } => (mid, Join::new(conversation?).into()),
        Command::Upload { to, name, size } => {
            (None, ReserveFile::new(recipient(to)?, caller.trace.as_mid(), name, size).into())
        }
        Command::History { .. }
        | Command::Conversations { .. }
        | Command::Members { .. }
        | Command::Receipts { .. }
        | Command::Pins { .. }
        | Command::Blocks { .. }
        | Command::Profiles { .. }
        | Command::Download { .. }
        | Command::Search { .. }
        | Command::View { .. }
        | Command::Watch { .. }
        | Command::Ping
        | Command::Inline
        | Command::RegisterPush(_)
        | Command::UnregisterPush => return Err(misrouted(&command)),
    })
}

fn recipient(to: Target) -> Result<Recipient, Failure> {
    Ok(match to {
        Target::User(user) => Recipient::User(user),
        Target::Conversation(id) => Recipient::Conversation(id?),
    })
}
