//! What a gateway of level 6 sends to a home.

use cell_gateway::home::{HomeCommand, Open, RequestId, SessionId, ToHome, TraceId, parse_cursor};
use cell_protocol::limits::{
    CONVERSATIONS_LIMIT_DEFAULT, CONVERSATIONS_LIMIT_MAX, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX, page_len,
};
use cell_protocol::{Command, Page, Target};
use cell_types::{
    Audience, Body, ConversationId as Id, Cseq, DeviceId, FileId, GroupHistory, ListFilter, MemberRole,
    MessageId as Mid, PushRegistration, Reaction, Timestamp, Ttl, Useq, UserId,
};
use serde::{Deserialize, Serialize};

use super::{Encoded, SAME, frozen};

frozen!(ToHome6 for ToHome {
    Open(Open),
    Acknowledge { session: SessionId, upto: Useq },
    Command(SessionId, TraceId, RequestId, UserId, Command6),
    Close { session: SessionId },
    Watch { session: SessionId, user: UserId, by: Option<UserId> },
    Typing { session: SessionId, user: UserId, conversation: Id },
    NotifyTyping { to: UserId, conversation: Id, from: UserId },
    Inline { session: SessionId },
});

// A leader of level 6 refuses an `Operation` that has a variant of its own here.
frozen!(Command6 for HomeCommand {
    Send(Target6, Mid, Body, Option<Mid>, Option<Cseq>),
    History(Id, Page, u32),
    Conversations(Option<u64>, u32),
    Read(Id, Cseq),
    MakeGroup(Mid, String, Vec<UserId>, GroupHistory),
    AddMembers(Id, Mid, Vec<UserId>),
    RemoveMembers(Id, Mid, Vec<UserId>),
    Leave(Id, Option<Mid>),
    ChangeRole(Id, Option<Mid>, UserId, MemberRole),
    Members(Id, Option<u64>),
    Receipts(Id, Cseq, Option<u64>),
    Edit(Id, Cseq, Mid, Body),
    Delete(Id, Cseq),
    React(Id, Cseq, Reaction, bool),
    Acknowledge { device: DeviceId, upto: Useq },
    RegisterPush { device: DeviceId, registration: Option<PushRegistration> },
    Block(UserId, bool),
    Hide(Id, Cseq),
    Arrange(Id, Option<Timestamp>, Option<bool>),
    Admit { device: DeviceId, issued_at: Timestamp },
    SetTimer(Id, Option<Ttl>),
    ShowPresence(Audience),
    WatchAs { device: DeviceId, users: Vec<UserId> },
    Operation(Json),
    SendFiles(Target6, Mid, Body, Option<Mid>, Option<Cseq>, Vec<FileId>),
});

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Json(#[serde(with = "cell_gateway::home::as_json")] Command);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Target6 {
    User(UserId),
    Conversation(Id),
}

impl Encoded for ToHome {
    type Level6 = ToHome6;

    fn downgrade(self) -> ToHome6 {
        ToHome6::from_same(self, |message| match message {
            Self::Open(open) => ToHome6::Open(open),
            Self::Command { session, trace, request, user, command, issued_at: _ } => {
                let command = Command6::from_same(command, |command| match command {
                    HomeCommand::Client(command) => downgrade(command),
                    _ => unreachable!("{SAME}"),
                });
                ToHome6::Command(session, trace, request, user, command)
            }
            _ => unreachable!("{SAME}"),
        })
    }

    fn upgrade(old: ToHome6) -> Self {
        old.into_same(|old| match old {
            ToHome6::Open(open) => Self::Open(open),
            ToHome6::Command(session, trace, request, user, command) => {
                let command = command.into_same(|command| HomeCommand::Client(upgrade(command)));
                Self::Command { session, trace, request, user, command, issued_at: None }
            }
            _ => unreachable!("{SAME}"),
        })
    }
}

fn downgrade(command: Command) -> Command6 {
    let position =
        |cursor: Option<String>| parse_cursor(cursor.as_deref()).expect("the gateway has checked the cursor");
    let send = |to, mid, body, after, re, files: Vec<FileId>| {
        if files.is_empty() {
            Command6::Send(to, mid, body, after, re)
        } else {
            Command6::SendFiles(to, mid, body, after, re, files)
        }
    };
    match command {
        Command::Send { to: Target::User(user), mid, body, after, re, files, .. } => {
            send(Target6::User(user), mid, body, after, re, files)
        }
        Command::Send { to: Target::Conversation(Ok(id)), mid, body, after, re, files, .. } => {
            send(Target6::Conversation(id), mid, body, after, re, files)
        }
        Command::History { conversation: Ok(id), page, limit } => {
            Command6::History(id, page, page_len(limit, HISTORY_LIMIT_DEFAULT, HISTORY_LIMIT_MAX))
        }
        Command::Conversations { cursor, limit, .. } => Command6::Conversations(
            position(cursor),
            page_len(limit, CONVERSATIONS_LIMIT_DEFAULT, CONVERSATIONS_LIMIT_MAX),
        ),
        Command::Read { conversation: Ok(id), upto } => Command6::Read(id, upto),
        Command::MakeGroup { mid, name, users, history } => Command6::MakeGroup(mid, name, users, history),
        Command::AddMembers { conversation: Ok(id), mid, users } => Command6::AddMembers(id, mid, users),
        Command::RemoveMembers { conversation: Ok(id), mid, users } => Command6::RemoveMembers(id, mid, users),
        Command::Leave { conversation: Ok(id), mid } => Command6::Leave(id, mid),
        Command::ChangeRole { conversation: Ok(id), mid, user, role } => Command6::ChangeRole(id, mid, user, role),
        Command::Members { conversation: Ok(id), cursor } => Command6::Members(id, position(cursor)),
        Command::Receipts { conversation: Ok(id), cseq, cursor } => Command6::Receipts(id, cseq, position(cursor)),
        Command::Edit { conversation: Ok(id), cseq, mid, body } => Command6::Edit(id, cseq, mid, body),
        Command::Delete { conversation: Ok(id), cseq } => Command6::Delete(id, cseq),
        Command::React { conversation: Ok(id), cseq, reaction, on, .. } => Command6::React(id, cseq, reaction, on),
        Command::Block { user, on, .. } => Command6::Block(user, on),
        Command::Hide { conversation: Ok(id), cseq } => Command6::Hide(id, cseq),
        Command::Arrange { conversation: Ok(id), mute_until, archived, .. } => {
            Command6::Arrange(id, mute_until, archived)
        }
        Command::SetTimer { conversation: Ok(id), ttl, .. } => Command6::SetTimer(id, ttl),
        Command::ShowPresence { to, .. } => Command6::ShowPresence(to),
        other => Command6::Operation(Json(other)),
    }
}

fn upgrade(command: Command6) -> Command {
    let cursor = |position: Option<u64>| position.map(|position| position.to_string());
    let target = |to| match to {
        Target6::User(user) => Target::User(user),
        Target6::Conversation(id) => Target::Conversation(Ok(id)),
    };
    match command {
        Command6::Send(to, mid, body, after, re) => upgrade(Command6::SendFiles(to, mid, body, after, re, Vec::new())),
        Command6::SendFiles(to, mid, body, after, re, files) => {
            Command::Send { to: target(to), mid, body, after, re, files }
        }
        Command6::History(id, page, limit) => {
            Command::History { conversation: Ok(id), page, limit: Some(limit.into()) }
        }
        Command6::Conversations(after, limit) => {
            Command::Conversations { cursor: cursor(after), limit: Some(limit.into()), filter: ListFilter::default() }
        }
        Command6::Read(id, upto) => Command::Read { conversation: Ok(id), upto },
        Command6::MakeGroup(mid, name, users, history) => Command::MakeGroup { mid, name, users, history },
        Command6::AddMembers(id, mid, users) => Command::AddMembers { conversation: Ok(id), mid, users },
        Command6::RemoveMembers(id, mid, users) => Command::RemoveMembers { conversation: Ok(id), mid, users },
        Command6::Leave(id, mid) => Command::Leave { conversation: Ok(id), mid },
        Command6::ChangeRole(id, mid, user, role) => Command::ChangeRole { conversation: Ok(id), mid, user, role },
        Command6::Members(id, after) => Command::Members { conversation: Ok(id), cursor: cursor(after) },
        Command6::Receipts(id, cseq, after) => Command::Receipts { conversation: Ok(id), cseq, cursor: cursor(after) },
        Command6::Edit(id, cseq, mid, body) => Command::Edit { conversation: Ok(id), cseq, mid, body },
        Command6::Delete(id, cseq) => Command::Delete { conversation: Ok(id), cseq },
        Command6::React(id, cseq, reaction, on) => {
            Command::React { conversation: Ok(id), cseq, reaction, on, mid: None }
        }
        Command6::Block(user, on) => Command::Block { user, on, mid: None },
        Command6::Hide(id, cseq) => Command::Hide { conversation: Ok(id), cseq },
        Command6::Arrange(id, mute_until, archived) => {
            Command::Arrange { conversation: Ok(id), mute_until, archived, mid: None, marked: None, notify: None }
        }
        Command6::SetTimer(id, ttl) => Command::SetTimer { conversation: Ok(id), ttl, mid: None },
        Command6::ShowPresence(to) => Command::ShowPresence { to, mid: None },
        Command6::Operation(Json(command)) => command,
        Command6::Acknowledge { .. }
        | Command6::RegisterPush { .. }
        | Command6::Admit { .. }
        | Command6::WatchAs { .. } => unreachable!("{SAME}"),
    }
}
