//! The commands that levels 1 to 7 wrote and [`Command`] no longer has. This module only decodes and converts them.
//!
//! **Nothing here may change:** old logs and backups must replay to the same digest. The records are tuples, which postcard encodes
//! as it did their structs, and the conversions name their fields.

use cell_types::numbered::Numbered;
use cell_types::{
    Attributes, Audience, Body, ConversationId, ConversationKind, Cseq, DeviceId, Eseq, FileContent, FileId, FileName,
    GroupHistory, MemberChange, MemberRole, MessageId, Notify, PushChoice, PushRegistration, ReportReason, Tag,
    Timestamp, Ttl, UserId, numbered, tagged,
};
use serde::de::SeqAccess;
use serde::{Deserialize, Serialize};

use crate::messages::actions::{AmendKind, DataChange, Recipient};
use crate::messages::import_batch::ImportedMessage;
use crate::record::actor::Actor;
use crate::record::change::{Action, Change, Verdict};
use crate::record::{self as live, Command};
use crate::users::actions::account::AccountChange;
use crate::users::actions::administration::ErasedUpto;

pub(crate) type SendMessage = (UserId, Recipient, MessageId, Body, Option<MessageId>, Option<Cseq>);
pub(crate) type Amend = (UserId, ConversationId, Cseq, AmendKind);
pub(crate) type Pin = (UserId, ConversationId, Cseq, bool);
pub(crate) type SetTimer = (UserId, ConversationId, Option<Ttl>);
pub(crate) type Report = (UserId, ConversationId, Cseq, ReportReason);
pub(crate) type Block = (UserId, UserId, bool);
pub(crate) type Arrange = (UserId, ConversationId, Option<Timestamp>, Option<bool>);
pub(crate) type MakeGroup = (UserId, MessageId, String, GroupHistory, Vec<UserId>);
pub(crate) type CreateGroup =
    (MessageId, String, GroupHistory, Vec<UserId>, Option<UserId>, Option<String>, Option<Body>, Vec<UserId>);
pub(crate) type UpdateGroup = (ConversationId, MessageId, Option<String>, DataChange);
pub(crate) type ChangeMembers =
    (UserId, ConversationId, Option<MessageId>, MemberChange, Vec<UserId>, u32, Option<MemberRole>);
pub(crate) type Import = (ConversationId, Option<(UserId, UserId)>, Cseq, Vec<ImportedMessage>);
pub(crate) type EraseConversation = (UserId, ConversationId, Cseq);

numbered! {
    pub(crate) enum Frozen {
        Send(SendMessage) = 1,
        MarkRead((UserId, ConversationId, Cseq)) = 2,
        MakeGroup(MakeGroup) = 28,
        ChangeMembers(ChangeMembers) = 29,
        Amend(Amend) = 31,
        RegisterPush((UserId, DeviceId, Option<PushRegistration>)) = 32,
        ReplayPushes(UserId) = 34,
        Block(Block) = 35,
        Hide((UserId, ConversationId, Cseq)) = 36,
        Arrange(Arrange) = 37,
        RevokeTokens((UserId, Option<DeviceId>, u64)) = 38,
        EraseConversation(EraseConversation) = 39,
        ForgetConversation((UserId, ConversationId, ErasedUpto)) = 40,
        EraseUser(UserId) = 41,
        SetTimer(SetTimer) = 42,
        ShowPresence(UserId, Audience) = 44,
        Pin(Pin) = 45,
        Rename((UserId, ConversationId, MessageId, String)) = 46,
        Clear((UserId, ConversationId, Cseq)) = 47,
        MakeGroupWithout(MakeGroup, Vec<UserId>) = 49,
        AddWithout(ChangeMembers, Vec<UserId>) = 50,
        Import(Import) = 55,
        Account(UserId, AccountChange) = 57,
        Conversation(ConversationCommand) = 58,
        File(FileCommand) = 59,
        Erasure(ErasureCommand) = 60,
        Post(TaggedPost) = 61,
        Identified(Option<MessageId>, Write) = 62,
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ConversationCommand {
    /// The flag allows it to start a direct conversation.
    Moderated(Screened, Verdict, bool),
    Report(Report),
    Backend(BackendCommand),
    Commented(Report, String),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Screened {
    Send(SendMessage),
    Edit(Amend),
    MakeGroup(MakeGroup, Vec<UserId>),
    Add(ChangeMembers, Vec<UserId>),
    SendFiles(SendMessage, Vec<FileId>),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum BackendCommand {
    Send(SendMessage),
    SendSystem(SendMessage),
    OpenDirect(UserId, UserId),
    CreateGroup(CreateGroup),
    UpdateGroup(UpdateGroup),
    DeleteGroup(ConversationId, MessageId),
    ChangeMembers(ChangeMembers, Vec<UserId>),
    Amend(ConversationId, Cseq, Option<UserId>, AmendKind),
    Pin(ConversationId, Cseq, bool),
    Restrict(ConversationId, bool, Vec<UserId>),
    SendFiles(SendMessage, Vec<FileId>),
    SendSystemFiles(SendMessage, Vec<FileId>),
    CreateGroupWith(CreateGroup, Attributes),
    UpdateWith(UpdateGroup, Attributes),
    OpenDirectWith((UserId, UserId), Option<String>, Option<Body>, Attributes),
    Leave(ChangeMembers),
    Silence(ConversationId, UserId, Timestamp),
    Annotate(ConversationId, Cseq, Option<Body>, Option<u32>),
    EndStream(ConversationId, Cseq, Option<Body>),
    Resolve(ConversationId, Eseq, Option<String>),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum FileCommand {
    /// The last field is absent for the backend. For a client, it allows starting a direct conversation.
    Reserve(UserId, Recipient, MessageId, FileName, u64, Option<bool>),
    Complete(ConversationId, FileId, FileContent),
    Import(Import, Vec<Vec<FileId>>),
    Forget(Vec<(ConversationId, FileId)>),
    Release(UserId, ConversationId, FileId),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ErasureCommand {
    Fence(UserId, Timestamp),
    RepeatInConversation(EraseConversation, Timestamp),
    RepeatAtHome(UserId, Timestamp),
    Import(Import, Vec<Vec<FileId>>, Vec<usize>),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct TaggedPost(#[serde(with = "cell_types::tagged")] pub(crate) Post);

pub(crate) struct Post {
    pub(crate) message: SendMessage,
    pub(crate) author: Author,
    pub(crate) files: Vec<FileId>,
    pub(crate) verdict: Verdict,
    pub(crate) must_exist: bool,
    pub(crate) is_stream: bool,
    pub(crate) push: PushChoice,
}

tagged!(Post { message; 1 author, 2 files, 3 verdict, 4 must_exist, 5 is_stream, 6 push });

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) enum Author {
    #[default]
    Client,
    Backend,
    System,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Write {
    React(Amend),
    Pin(Pin),
    SetTimer(SetTimer),
    Block(Block),
    Arrange(Arrange, Option<bool>, Option<Notify>),
    ShowPresence(UserId, Audience),
    ReadAll(UserId, Option<Tag>),
    Join(UserId, ConversationId),
}

pub(crate) fn read<'de, A: SeqAccess<'de>>(number: u32, fields: &mut A) -> Result<Option<Command>, A::Error> {
    Ok(Frozen::read(number, fields)?.map(Command::from))
}

impl From<Frozen> for Command {
    fn from(frozen: Frozen) -> Self {
        Self::from(match frozen {
            Frozen::Send(message) => send(message, Author::Client, Vec::new()),
            Frozen::Post(TaggedPost(Post { message, author, files, verdict, must_exist, is_stream, push })) => {
                let mut change = Change { verdict, must_exist, ..send(message, author, files) };
                if let Action::Send(send) = &mut change.action {
                    (send.is_stream, send.push) = (is_stream, push);
                }
                change
            }
            Frozen::MarkRead((user, id, upto)) => client(user, crate::messages::actions::MarkRead::new(id, upto)),
            Frozen::MakeGroup(make) => make_group(make, Vec::new()),
            Frozen::MakeGroupWithout(make, left_out) => make_group(make, left_out),
            Frozen::ChangeMembers(change) => members(Actor::User, change, Vec::new()),
            Frozen::AddWithout(add, left_out) => members(Actor::User, add, left_out),
            Frozen::Amend(amend) => write(Write::React(amend)),
            Frozen::Pin(pin) => write(Write::Pin(pin)),
            Frozen::SetTimer(set) => write(Write::SetTimer(set)),
            Frozen::Block(block) => write(Write::Block(block)),
            Frozen::Arrange(arrange) => write(Write::Arrange(arrange, None, None)),
            Frozen::ShowPresence(user, to) => write(Write::ShowPresence(user, to)),
            Frozen::Identified(mid, identified) => Change { mid, ..write(identified) },
            Frozen::Hide((user, id, cseq)) => client(user, crate::users::actions::settings::Hide::new(id, cseq)),
            Frozen::Clear((user, id, upto)) => client(user, crate::users::actions::settings::Clear::new(id, upto)),
            Frozen::Rename((user, id, mid, name)) => {
                client(user, crate::messages::actions::Update { name: Some(name), ..live::Update::new(id, mid) })
            }
            Frozen::RegisterPush((user, device, new)) => {
                client(user, crate::users::actions::push::RegisterPush::new(device, new))
            }
            Frozen::ReplayPushes(user) => administrator(crate::users::actions::push::ReplayPushes::new(user)),
            Frozen::RevokeTokens((user, device, skew)) => {
                administrator(crate::users::actions::administration::RevokeTokens::new(user, device, skew))
            }
            Frozen::Account(user, change) => administrator(crate::users::actions::account::Account::new(user, change)),
            Frozen::EraseConversation(erase) => erase_conversation(erase, None),
            Frozen::ForgetConversation((user, id, upto)) => {
                administrator(crate::users::actions::administration::ForgetConversation::new(user, id, upto))
            }
            Frozen::EraseUser(user) => administrator(crate::users::actions::administration::EraseUser::new(user)),
            Frozen::Import(batch) => import(batch, Vec::new(), Vec::new()),
            Frozen::Conversation(command) => conversation(command),
            Frozen::Erasure(command) => erasure(command),
            Frozen::File(FileCommand::Reserve(user, to, request, name, size, may_start_direct)) => {
                let actor = if may_start_direct.is_some() { Actor::User(user) } else { Actor::Backend(Some(user)) };
                let reserve = Change::new(actor, crate::files::actions::ReserveFile::new(to, request, name, size));
                Change { must_exist: may_start_direct == Some(false), ..reserve }
            }
            Frozen::File(FileCommand::Release(user, id, file)) => {
                client(user, crate::files::actions::ReleaseFile::new(id, file))
            }
            Frozen::File(FileCommand::Import(batch, files)) => import(batch, files, Vec::new()),
            Frozen::File(FileCommand::Complete(conversation, file, content)) => {
                return Self::CompleteFile(Box::new(crate::files::actions::CompleteFile {
                    conversation,
                    file,
                    content,
                }));
            }
            Frozen::File(FileCommand::Forget(files)) => return Self::ForgetFiles(files),
        })
    }
}

fn write(write: Write) -> Change {
    match write {
        Write::React((user, id, cseq, change)) => client(user, crate::messages::actions::Amend::new(id, cseq, change)),
        Write::Pin((user, id, cseq, on)) => client(user, crate::messages::actions::Pin::new(id, cseq, on)),
        Write::SetTimer((user, id, ttl)) => client(user, crate::messages::actions::SetTimer::new(id, ttl)),
        Write::Block((user, other, on)) => client(user, crate::users::actions::settings::Block::new(other, on)),
        Write::Arrange((user, id, mute_until, archived), marked, notify) => {
            let mut arrange = crate::users::actions::settings::Arrange::new(id);
            (arrange.mute_until, arrange.archived, arrange.marked, arrange.notify) =
                (mute_until, archived, marked, notify);
            client(user, arrange)
        }
        Write::ShowPresence(user, to) => client(user, crate::users::actions::settings::ShowPresence::new(to)),
        Write::ReadAll(user, tag) => client(user, crate::users::actions::settings::ReadAll::new(tag)),
        Write::Join(user, id) => client(user, crate::groups::actions::Join::new(id)),
    }
}

fn conversation(command: ConversationCommand) -> Change {
    let report = |(user, id, cseq, reason): Report, comment| {
        let mut report = crate::messages::actions::Report::new(id, cseq, reason);
        report.comment = comment;
        client(user, report)
    };
    match command {
        ConversationCommand::Moderated(screened, verdict, may_start_direct) => {
            let change = match screened {
                Screened::Send(message) => send(message, Author::Client, Vec::new()),
                Screened::SendFiles(message, files) => send(message, Author::Client, files),
                Screened::Edit(edit) => write(Write::React(edit)),
                Screened::MakeGroup(make, left_out) => make_group(make, left_out),
                Screened::Add(add, left_out) => members(Actor::User, add, left_out),
            };
            Change { verdict, must_exist: !may_start_direct, ..change }
        }
        ConversationCommand::Report(plain) => report(plain, None),
        ConversationCommand::Commented(commented, comment) => report(commented, Some(comment)),
        ConversationCommand::Backend(command) => of_backend(command),
    }
}

fn of_backend(command: BackendCommand) -> Change {
    let as_user = |user| Actor::Backend(Some(user));
    match command {
        BackendCommand::Send(message) => send(message, Author::Backend, Vec::new()),
        BackendCommand::SendSystem(message) => send(message, Author::System, Vec::new()),
        BackendCommand::SendFiles(message, files) => send(message, Author::Backend, files),
        BackendCommand::SendSystemFiles(message, files) => send(message, Author::System, files),
        BackendCommand::OpenDirect(one, other) => backend(crate::messages::actions::OpenDirect::new((one, other))),
        BackendCommand::OpenDirectWith(users, key, data, attributes) => {
            let mut open = crate::messages::actions::OpenDirect::new(users);
            (open.key, open.data, open.attributes) = (key, data, attributes);
            backend(open)
        }
        BackendCommand::CreateGroup(create) => {
            of_backend(BackendCommand::CreateGroupWith(create, Attributes::default()))
        }
        BackendCommand::CreateGroupWith((mid, name, history, users, owner, key, data, left_out), attributes) => {
            let mut make = crate::groups::actions::MakeGroup::new(mid, name, history, users);
            (make.left_out, make.key, make.data, make.attributes) = (left_out, key, data, attributes);
            Change::new(Actor::Backend(owner), make)
        }
        BackendCommand::UpdateGroup((id, mid, name, data)) => {
            // A direct conversation refused this command, as it refuses a name.
            let name = name.or((id.kind() == ConversationKind::Direct).then(String::new));
            of_backend(BackendCommand::UpdateWith((id, mid, name, data), Attributes::default()))
        }
        BackendCommand::UpdateWith((id, mid, name, data), attributes) => {
            let mut update = crate::messages::actions::Update::new(id, mid);
            (update.name, update.data, update.attributes) = (name, data, attributes);
            backend(update)
        }
        BackendCommand::DeleteGroup(id, mid) => backend(crate::groups::actions::DeleteGroup::new(id, mid)),
        BackendCommand::ChangeMembers(change, left_out) => members(as_user, change, left_out),
        BackendCommand::Leave(change) => members(as_user, change, Vec::new()),
        BackendCommand::Amend(id, cseq, user, change) => {
            Change::new(Actor::Backend(user), crate::messages::actions::Amend::new(id, cseq, change))
        }
        BackendCommand::Pin(id, cseq, on) => backend(crate::messages::actions::Pin::new(id, cseq, on)),
        BackendCommand::Restrict(id, frozen, silenced) => {
            backend(crate::messages::actions::Restrict::new(id, frozen, silenced))
        }
        BackendCommand::Silence(id, user, until) => backend(crate::messages::actions::Silence::new(id, user, until)),
        BackendCommand::Annotate(id, cseq, meta, revision) => {
            backend(crate::messages::actions::Annotate::new(id, cseq, meta, revision))
        }
        BackendCommand::EndStream(id, cseq, body) => backend(crate::messages::actions::EndStream::new(id, cseq, body)),
        BackendCommand::Resolve(id, report, note) => backend(crate::messages::actions::Resolve::new(id, report, note)),
    }
}

fn erasure(command: ErasureCommand) -> Change {
    match command {
        ErasureCommand::Fence(user, before) => {
            administrator(crate::users::actions::administration::FenceUser::new(user, before))
        }
        ErasureCommand::RepeatInConversation(erase, before) => erase_conversation(erase, Some(before)),
        ErasureCommand::RepeatAtHome(user, before) => {
            let mut erase = crate::users::actions::administration::EraseUser::new(user);
            erase.before = Some(before);
            administrator(erase)
        }
        ErasureCommand::Import(batch, files, erased) => import(batch, files, erased),
    }
}

fn send((sender, to, mid, body, after, re): SendMessage, author: Author, files: Vec<FileId>) -> Change {
    let actor = if author == Author::Client { Actor::User(sender) } else { Actor::Backend(Some(sender)) };
    let is_system = author == Author::System;
    Change::new(
        actor,
        crate::messages::actions::SendMessage { after, re, files, is_system, ..live::SendMessage::new(to, mid, body) },
    )
}

fn make_group((creator, mid, name, history, users): MakeGroup, left_out: Vec<UserId>) -> Change {
    client(creator, crate::groups::actions::MakeGroup { left_out, ..live::MakeGroup::new(mid, name, history, users) })
}

fn members(
    actor: fn(UserId) -> Actor,
    (by, id, mid, change, users, part, role): ChangeMembers,
    left_out: Vec<UserId>,
) -> Change {
    let mut change = crate::groups::actions::ChangeMembers::new(id, mid, change, users);
    (change.part, change.role, change.left_out) = (part, role, left_out);
    Change::new(actor(by), change)
}

fn import((id, users, after, messages): Import, files: Vec<Vec<FileId>>, erased: Vec<usize>) -> Change {
    let mut import = crate::messages::import_batch::Import::new(id, users, after, messages);
    (import.files, import.erased) = (files, erased);
    backend(import)
}

fn erase_conversation((user, id, after): EraseConversation, before: Option<Timestamp>) -> Change {
    administrator(crate::users::actions::administration::EraseConversation {
        before,
        ..live::EraseConversation::new(user, id, after)
    })
}

fn client(user: UserId, action: impl Into<Action>) -> Change {
    Change::new(Actor::User(user), action)
}

fn backend(action: impl Into<Action>) -> Change {
    Change::new(Actor::Backend(None), action)
}

fn administrator(action: impl Into<Action>) -> Change {
    Change::new(Actor::Administrator, action)
}
