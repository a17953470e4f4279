//! Reads and writes requests as the replicas of release 0.3.0 do, until an upgrade from it is finalized. The next release deletes
//! this module.

use cell_core::record::{self, Action, Actor, AmendKind, Change, DataChange, ImportedMessage, Recipient};
use cell_types::numbered::Numbered;
use cell_types::tagged::next;
use cell_types::{
    Attributes, Body, ConversationId, Cseq, Eseq, FileId, FileName, GroupHistory, Level, MemberChange, MemberRole,
    MessageId, PushChoice, Reaction, Timestamp, UserId, numbered,
};
use serde::de::SeqAccess;
use serde::{Deserialize, Serialize, Serializer};

use super::{ConversationOp, FileOp, Request};

/// The numbers of the requests whose form has changed.
const CONVERSATION: u32 = 0;
const IMPORT: u32 = 1;
const FILE: u32 = 4;
const IMPORT_FILES: u32 = 5;

type NewMessage = (UserId, Option<UserId>, MessageId, Body, Option<Cseq>, bool);
type NewGroup = (MessageId, String, Vec<UserId>, Option<UserId>, Option<String>, Option<Body>, GroupHistory);
type Update = (MessageId, Option<String>, Option<Body>);
type Import = (ConversationId, Option<(UserId, UserId)>, Cseq, Vec<ImportedMessage>);

numbered! {
    enum Op {
        Send(NewMessage) = 0,
        OpenDirect(UserId, UserId) = 1,
        CreateGroup(NewGroup) = 2,
        Update(Update) = 4,
        Delete(MessageId) = 5,
        ChangeMembers((MessageId, MemberChange, Vec<UserId>, Option<MemberRole>)) = 7,
        Edit((Cseq, MessageId, Body)) = 10,
        DeleteMessage(Cseq) = 11,
        React((Cseq, UserId, Reaction, bool)) = 12,
        Pin(Cseq, bool) = 13,
        Read(UserId, Cseq) = 15,
        Restrict(bool, Vec<UserId>) = 16,
        CreateGroupWith(NewGroup, Attributes) = 19,
        UpdateWith(Update, Attributes) = 20,
        App(AppOp) = 23,
    }
}

#[derive(Serialize, Deserialize)]
enum AppOp {
    OpenDirect((UserId, UserId), Option<String>, Option<Body>, Attributes),
    Send(NewMessage, Vec<FileId>, bool, PushChoice),
    Delta(Cseq, usize, String),
    Signal(UserId, Body),
    Annotate(Cseq, Option<Body>, Option<u32>),
    Silence(UserId, Timestamp),
    Resolve(Eseq, Option<String>),
    Evidence(Eseq, FileId),
    Stored(Cseq),
}

numbered! {
    enum OnFile {
        Reserve((MessageId, UserId, Option<UserId>, FileName, u64)) = 0,
        Send(NewMessage, Vec<FileId>) = 1,
    }
}

/// A request without the number of its variant.
#[derive(Serialize)]
#[serde(untagged)]
enum Old {
    Conversation(ConversationId, Op),
    File(ConversationId, OnFile),
    Import(Import),
    ImportFiles(Import, Vec<Vec<FileId>>),
}

/// Serializes a request for the replicas of a cluster at this level.
pub struct AtLevel<'a>(pub &'a Request, pub Level);

impl Serialize for AtLevel<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(request, level) = *self;
        if level >= Level::ACTORS {
            return request.serialize(serializer);
        }
        match (old(request), request) {
            (Some(old @ Old::Conversation(..)), _) => (CONVERSATION, old).serialize(serializer),
            (Some(old @ Old::File(..)), _) => (FILE, old).serialize(serializer),
            (Some(old @ Old::Import(_)), _) => (IMPORT, old).serialize(serializer),
            (Some(old @ Old::ImportFiles(..)), _) => (IMPORT_FILES, old).serialize(serializer),
            (None, Request::Conversation(id, op)) => (CONVERSATION, id, op).serialize(serializer),
            (None, Request::File(id, op)) => (FILE, id, op).serialize(serializer),
            (None, request) => request.serialize(serializer),
        }
    }
}

/// A change that does not survive the old form waits for the upgrade.
pub(super) fn level(request: &Request) -> Level {
    let is_lost = match request {
        Request::Change(change) => {
            change.action.sets_later_rule() || old(request).map(current).as_ref() != Some(request)
        }
        request => matches!(request, Request::User(_, super::UserOp::BanState)),
    };
    if is_lost { Level::ACTORS } else { Level::OLDEST }
}

pub(super) fn read<'de, A: SeqAccess<'de>>(number: u32, fields: &mut A) -> Result<Option<Request>, A::Error> {
    Ok(match number {
        CONVERSATION => {
            let (id, number) = next(fields)?;
            match ConversationOp::read(number, fields)? {
                Some(op) => Some(Request::Conversation(id, op)),
                None => Op::read(number, fields)?.map(|op| current(Old::Conversation(id, op))),
            }
        }
        FILE => {
            let (id, number) = next(fields)?;
            match FileOp::read(number, fields)? {
                Some(op) => Some(Request::File(id, op)),
                None => OnFile::read(number, fields)?.map(|op| current(Old::File(id, op))),
            }
        }
        IMPORT => Some(current(Old::Import(next(fields)?))),
        IMPORT_FILES => Some(current(Old::ImportFiles(next(fields)?, next(fields)?))),
        _ => None,
    })
}

fn current(old: Old) -> Request {
    match old {
        Old::Conversation(id, op) => on_conversation(id, op),
        Old::File(id, OnFile::Send(message, files)) => {
            on_app(id, AppOp::Send(message, files, false, PushChoice::Usual))
        }
        Old::File(id, OnFile::Reserve((request, from, to, name, size))) => {
            change(Some(from), record::ReserveFile::new(recipient(id, to), request, name, size))
        }
        Old::Import(import) => current(Old::ImportFiles(import, Vec::new())),
        Old::ImportFiles((id, users, after, messages), files) => {
            change(None, record::Import { files, ..record::Import::new(id, users, after, messages) })
        }
    }
}

fn on_conversation(id: ConversationId, op: Op) -> Request {
    let amend = |user, cseq, kind| change(user, record::Amend::new(id, cseq, kind));
    match op {
        Op::Send(message) => on_app(id, AppOp::Send(message, Vec::new(), false, PushChoice::Usual)),
        Op::OpenDirect(one, other) => change(None, record::OpenDirect::new((one, other))),
        Op::CreateGroup(group) => on_conversation(id, Op::CreateGroupWith(group, Attributes::default())),
        Op::CreateGroupWith((mid, name, users, owner, key, data, history), attributes) => {
            let (make, data) = (record::MakeGroup::new(mid, name, history, users), data.filter(|data| !is_null(data)));
            change(owner, record::MakeGroup { key, data, attributes, ..make })
        }
        Op::Update(update) => on_conversation(id, Op::UpdateWith(update, Attributes::default())),
        Op::UpdateWith((mid, name, data), attributes) => {
            let data =
                data.map_or(DataChange::Keep, |it| if is_null(&it) { DataChange::Remove } else { DataChange::Set(it) });
            change(None, record::Update { name, data, attributes, ..record::Update::new(id, mid) })
        }
        Op::Delete(mid) => change(None, record::DeleteGroup::new(id, mid)),
        Op::ChangeMembers((mid, kind, users, role)) => {
            change(None, record::ChangeMembers { role, ..record::ChangeMembers::new(id, Some(mid), kind, users) })
        }
        Op::Edit((cseq, mid, body)) => amend(None, cseq, AmendKind::Edit { mid, body }),
        Op::DeleteMessage(cseq) => amend(None, cseq, AmendKind::Delete),
        Op::React((cseq, user, reaction, on)) => amend(Some(user), cseq, AmendKind::React { reaction, on }),
        Op::Pin(cseq, on) => change(None, record::Pin::new(id, cseq, on)),
        Op::Read(user, upto) => change(Some(user), record::MarkRead::new(id, upto)),
        Op::Restrict(frozen, silenced) => change(None, record::Restrict::new(id, frozen, silenced)),
        Op::App(op) => on_app(id, op),
    }
}

fn on_app(id: ConversationId, op: AppOp) -> Request {
    match op {
        AppOp::OpenDirect(users, key, data, attributes) => {
            let mut open = record::OpenDirect::new(users);
            (open.key, open.data, open.attributes) = (key, data.filter(|data| !is_null(data)), attributes);
            change(None, open)
        }
        AppOp::Send((from, to, mid, body, re, is_system), files, is_stream, push) => {
            let send = record::SendMessage::new(recipient(id, to), mid, body);
            change(Some(from), record::SendMessage { re, files, is_system, is_stream, push, ..send })
        }
        AppOp::Annotate(cseq, meta, revision) => change(None, record::Annotate::new(id, cseq, meta, revision)),
        AppOp::Silence(user, until) => change(None, record::Silence::new(id, user, until)),
        AppOp::Resolve(report, note) => change(None, record::Resolve::new(id, report, note)),
        AppOp::Delta(cseq, at, text) => Request::Conversation(id, ConversationOp::Delta { cseq, at, text }),
        AppOp::Signal(from, data) => Request::Conversation(id, ConversationOp::Signal { from, data }),
        AppOp::Evidence(report, file) => Request::Conversation(id, ConversationOp::Evidence { report, file }),
        AppOp::Stored(cseq) => Request::Conversation(id, ConversationOp::Stored(cseq)),
    }
}

fn old(request: &Request) -> Option<Old> {
    let (id, op) = match request.clone() {
        Request::Change(change) => return old_change(*change),
        Request::Conversation(id, ConversationOp::Delta { cseq, at, text }) => (id, AppOp::Delta(cseq, at, text)),
        Request::Conversation(id, ConversationOp::Signal { from, data }) => (id, AppOp::Signal(from, data)),
        Request::Conversation(id, ConversationOp::Evidence { report, file }) => (id, AppOp::Evidence(report, file)),
        Request::Conversation(id, ConversationOp::Stored(cseq)) => (id, AppOp::Stored(cseq)),
        _ => return None,
    };
    Some(Old::Conversation(id, Op::App(op)))
}

fn old_change(change: Change) -> Option<Old> {
    let (id, user) = (change.conversation()?, change.actor.user().cloned());
    let to_user = |to| if let Recipient::User(user) = to { Some(user) } else { None };
    let op = match change.action {
        Action::Send(it) => {
            let message = (user?, to_user(it.to), it.mid, it.body, it.re, it.is_system);
            Op::App(AppOp::Send(message, it.files, it.is_stream, it.push))
        }
        Action::Amend(it) => match it.change {
            AmendKind::Edit { mid, body } => Op::Edit((it.cseq, mid, body)),
            AmendKind::Delete => Op::DeleteMessage(it.cseq),
            AmendKind::React { reaction, on } => Op::React((it.cseq, user?, reaction, on)),
        },
        Action::Annotate(it) => Op::App(AppOp::Annotate(it.cseq, it.meta, it.revision)),
        Action::MarkRead(it) => Op::Read(user?, it.upto),
        Action::Pin(it) => Op::Pin(it.cseq, it.on),
        Action::Resolve(it) => Op::App(AppOp::Resolve(it.report, it.note)),
        Action::Restrict(it) => Op::Restrict(it.frozen, it.silenced),
        Action::Silence(it) => Op::App(AppOp::Silence(it.user, it.until)),
        Action::OpenDirect(it) => Op::App(AppOp::OpenDirect(it.users, it.key, it.data, it.attributes)),
        Action::Update(it) => {
            let data = match it.data {
                DataChange::Keep => None,
                DataChange::Remove => Some(Body::copy_checked(b"null")),
                DataChange::Set(data) => Some(data),
            };
            Op::UpdateWith((it.mid, it.name, data), it.attributes)
        }
        Action::MakeGroup(it) => {
            Op::CreateGroupWith((it.mid, it.name, it.users, user, it.key, it.data, it.history), it.attributes)
        }
        Action::ChangeMembers(it) => Op::ChangeMembers((it.mid?, it.change, it.users, it.role)),
        Action::DeleteGroup(it) => Op::Delete(it.mid),
        Action::ReserveFile(it) => {
            return Some(Old::File(id, OnFile::Reserve((it.request, user?, to_user(it.to), it.name, it.size))));
        }
        Action::Import(it) => {
            let import = (id, it.users, it.after, it.messages);
            return Some(if it.files.is_empty() { Old::Import(import) } else { Old::ImportFiles(import, it.files) });
        }
        _ => return None,
    };
    Some(Old::Conversation(id, op))
}

fn change(user: Option<UserId>, action: impl Into<Action>) -> Request {
    Change::new(Actor::Backend(user), action).into()
}

fn recipient(id: ConversationId, user: Option<UserId>) -> Recipient {
    user.map_or(Recipient::Conversation(id), Recipient::User)
}

fn is_null(data: &Body) -> bool {
    data.as_bytes() == b"null"
}
