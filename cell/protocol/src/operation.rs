//! Every operation of the client protocol, declared once.
//!
//! A declaration gives the variant of [`Command`], its `t`, how each field appears in JSON, and how a gateway treats it.
//! `docs/dev/add-a-command.md` describes the remaining steps for a new one.

mod declare;

use cell_types::{
    Audience, Body, ConversationId, Cseq, FileId, FileName, GroupHistory, Level, ListFilter, MemberRole, MessageId,
    Notify, PushRegistration, Reaction, ReportReason, Tag, Timestamp, Ttl, UserId,
};

use crate::client::{ConversationRef, NoSuchConversation, Page, Target};
use crate::fields::{self as json, Codec, Optional};
use crate::limits::{GROUP_USERS_MAX, PROFILES_MAX, WATCHED_USERS_MAX};
use crate::object::Field;
use crate::search::SearchFilter;
use declare::operations;

/// How a command is ordered among the others of its connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// Messages to one conversation are stored in the order in which they were sent.
    Message,
    /// Waits for the messages and changes before it, and those after it wait for it.
    Change,
    /// Has the same effect in any order.
    Unordered,
    /// Changes nothing, and its answer may be large.
    Query,
}

/// Where a command is executed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route<'a> {
    /// The gateway itself.
    Gateway,
    /// The home cell of the requesting user.
    User,
    /// The user's home cell, for a setting of this conversation.
    UserAbout(&'a ConversationRef),
    /// The home cell of this conversation.
    Conversation(&'a ConversationRef),
    /// The home cell of the direct conversation with this user.
    Direct(&'a UserId),
    /// The home cell of the group that this `mid` creates.
    NewGroup(MessageId),
}

/// At 20 commands a second, filling and emptying groups of 256 then makes 10,000 mailbox entries a second: twice what messages to them do.
const USERS_PER_WEIGHT: usize = 4;

/// Each added or removed user is an event for all members, like a message.
fn weight_of(users: &[UserId]) -> u64 {
    users.len().div_ceil(USERS_PER_WEIGHT).max(1) as u64
}

operations! {
    Send = "send" {
        to: Target = json::To,
        mid: MessageId = json::Id(Field::Mid),
        body: Body = json::Body,
        after: Option<MessageId> = Optional(json::Id(Field::After)),
        /// The message that this one replies to.
        re: Option<Cseq> = Optional(json::Number(Field::Re)),
        /// Uploaded files, which this binds to the message.
        files: Vec<FileId> = json::OrEmpty(json::Files),
    } => { order: Message, route: to.route(), weight: 1 }

    /// Edits one of the user's own messages. The `mid` identifies the edit itself, which makes retries idempotent.
    Edit = "edit" {
        mid: MessageId = json::Id(Field::Mid),
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
        body: Body = json::Body,
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Deletes a message for all members.
    Delete = "del" {
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    React = "react" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
        reaction: Reaction = json::Id(Field::Key),
        on: bool = json::Flag(Field::On),
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    History = "hist" {
        conversation: ConversationRef = json::Conv,
        page: Page = json::Page,
        limit: Option<u64> = Optional(json::Number(Field::Limit)),
    } => { order: Query, route: Route::Conversation(conversation), weight: 1 }

    Conversations = "convs" {
        cursor: Option<String> = Optional(json::Cursor),
        limit: Option<u64> = Optional(json::Number(Field::Limit)),
        filter: ListFilter = json::Selection,
    } => { order: Query, route: Route::User, weight: 1 }

    Read = "read" {
        conversation: ConversationRef = json::Conv,
        upto: Cseq = json::Number(Field::Upto),
    } => { order: Unordered, route: Route::Conversation(conversation), weight: 1 }

    /// Creates a group of the requesting user and these users. Like every change with a `mid`, it is idempotent.
    MakeGroup = "mk" {
        mid: MessageId = json::Id(Field::Mid),
        name: String = json::GroupName,
        users: Vec<UserId> = json::Users(GROUP_USERS_MAX),
        history: GroupHistory = json::History,
    } => { order: Change, route: Route::NewGroup(*mid), weight: weight_of(users) }

    AddMembers = "add" {
        mid: MessageId = json::Id(Field::Mid),
        conversation: ConversationRef = json::Conv,
        users: Vec<UserId> = json::Users(GROUP_USERS_MAX),
    } => { order: Change, route: Route::Conversation(conversation), weight: weight_of(users) }

    RemoveMembers = "remove" {
        mid: MessageId = json::Id(Field::Mid),
        conversation: ConversationRef = json::Conv,
        users: Vec<UserId> = json::Users(GROUP_USERS_MAX),
    } => { order: Change, route: Route::Conversation(conversation), weight: weight_of(users) }

    /// Without a `mid`, a retry undoes an `add` that came in between.
    Leave = "leave" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Without a `mid`, a retry undoes a `role` that came in between.
    ChangeRole = "role" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
        user: UserId = json::Id(Field::User),
        role: MemberRole = json::Choice(Field::Role, "`member`, `admin` or `owner`"),
    } => {
        order: Change,
        route: Route::Conversation(conversation),
        weight: 1
    }

    Members = "members" {
        conversation: ConversationRef = json::Conv,
        cursor: Option<String> = Optional(json::Cursor),
    } => { order: Query, route: Route::Conversation(conversation), weight: 1 }

    /// Lists the delivery and read receipts of a group's members for one message.
    Receipts = "receipts" {
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
        cursor: Option<String> = Optional(json::Cursor),
    } => { order: Query, route: Route::Conversation(conversation), weight: 1 }

    /// Replaces the set of users whose presence is watched.
    Watch = "watch" {
        users: Vec<UserId> = json::Users(WATCHED_USERS_MAX),
    } => { order: Change, route: Route::Gateway, weight: 1 }

    Ping = "ping" => { order: Unordered, route: Route::Gateway, weight: 1 }

    /// This connection wants the new messages of large groups along with their `head`.
    Inline = "inline" => { order: Unordered, route: Route::Gateway, weight: 1 }

    /// Registers this device for push notifications.
    RegisterPush = "push.reg" (registration: PushRegistration = json::Registration)
        => { order: Change, route: Route::User, weight: 1 }

    UnregisterPush = "push.unreg" => { order: Change, route: Route::User, weight: 1 }

    /// Blocks or unblocks a user in the direct conversation with the requesting user.
    Block = "block" or "unblock" if !*on, {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        user: UserId = json::Id(Field::User),
        on: bool = json::IsNamed("block"),
    } => { order: Change, route: Route::Direct(user), weight: 1 }

    /// Deletes a message for this user alone.
    Hide = "hide" {
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Changes this user's settings of a conversation. Absent fields stay unchanged.
    Arrange = "set" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
        /// Zero unmutes the conversation.
        mute_until: Option<Timestamp> = Optional(json::Number(Field::MuteUntil)),
        archived: Option<bool> = json::Archived,
        marked: Option<bool> = Optional(json::Flag(Field::Marked)),
        notify: Option<Notify> = Optional(json::Choice(Field::Notify, "`all`, `mentions` or `none`")),
    } => {
        order: Change,
        route: Route::UserAbout(conversation),
        weight: 1
    }

    /// Makes messages that are sent from now on expire after this time. `None` disables the timer.
    SetTimer = "timer" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
        ttl: Option<Ttl> = json::TtlMs,
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Sets who may see when this user is online.
    ShowPresence = "show" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        to: Audience = json::Choice(Field::Presence, "`everybody`, `contacts` or `nobody`"),
    } => { order: Change, route: Route::User, weight: 1 }

    /// Pins or unpins a message for all members.
    Pin = "pin" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
        on: bool = json::Flag(Field::On),
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    Pins = "pins" {
        conversation: ConversationRef = json::Conv,
    } => { order: Query, route: Route::Conversation(conversation), weight: 1 }

    Rename = "rename" {
        mid: MessageId = json::Id(Field::Mid),
        conversation: ConversationRef = json::Conv,
        name: String = json::GroupName,
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Hides all messages up to this one, for this user alone.
    Clear = "clear" {
        conversation: ConversationRef = json::Conv,
        upto: Cseq = json::Number(Field::Upto),
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Fetches profiles. The requesting user's home collects them from the homes of these users.
    Profiles = "profiles" {
        users: Vec<UserId> = json::Users(PROFILES_MAX),
    } => { order: Query, route: Route::User, weight: 1 }

    /// Reports a message to the application's backend.
    Report = "report" {
        conversation: ConversationRef = json::Conv,
        cseq: Cseq = json::Number(Field::Cseq),
        reason: ReportReason = json::Choice(Field::Reason, "`spam`, `abuse` or `other`"),
        comment: Option<String> = Optional(json::Comment),
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Reserves a file, and asks for the URL that takes its bytes.
    Upload = "upload" {
        to: Target = json::To,
        name: FileName = json::Id(Field::Name),
        size: u64 = json::FileSize,
    } => { order: Unordered, route: to.route(), weight: 1 }

    /// Asks for the URL that serves a file's bytes.
    Download = "download" {
        conversation: ConversationRef = json::Conv,
        file: FileId = json::File,
    } => { order: Query, route: Route::Conversation(conversation), weight: 1 }

    /// Without a conversation, the user's home asks the homes of all the user's conversations.
    Search = "search" {
        conversation: Option<ConversationRef> = Optional(json::Conv),
        filter: SearchFilter = json::Filter,
        cursor: Option<String> = Optional(json::Cursor),
        limit: Option<u64> = Optional(json::Number(Field::Limit)),
    } => { order: Query, route: conversation.as_ref().map_or(Route::User, Route::Conversation), weight: 1 }

    /// Reads all of this user's conversations, or those with a tag. Its frame is a `read` with `all`.
    ReadAll = "read.all" or "read" if true, {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        tag: Option<Tag> = json::All,
    } => { order: Change, route: Route::User, weight: 1 }

    /// Lists the users whom this user has blocked.
    Blocks = "blocks" {
        cursor: Option<String> = Optional(json::Cursor),
    } => { order: Query, route: Route::User, weight: 1 }

    /// Discards a file that this user has reserved and not attached.
    Release = "release" {
        conversation: ConversationRef = json::Conv,
        file: FileId = json::File,
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Makes this user a member of an open group.
    Join = "join" {
        mid: Option<MessageId> = Optional(json::Id(Field::Mid)),
        conversation: ConversationRef = json::Conv,
    } => { order: Change, route: Route::Conversation(conversation), weight: 1 }

    /// Begins or ends watching an open group on this connection, without membership.
    View = "view" {
        conversation: ConversationRef = json::Conv,
        on: bool = json::Flag(Field::On),
    } => { order: Query, route: Route::Conversation(conversation), weight: 1 }
}

/// The features that `welcome` lists, and the level from which each is available.
const FEATURES: [(&str, Level); 9] = [
    ("apps", Level::OLDEST),
    ("clear", Level::OLDEST),
    (FILES, Level::OLDEST),
    ("pins", Level::OLDEST),
    ("profiles", Level::OLDEST),
    ("rename", Level::OLDEST),
    ("reports", Level::OLDEST),
    ("search", Level::OLDEST),
    ("views", Level::OLDEST),
];

/// The feature that also needs a store.
const FILES: &str = "files";

/// The `features` of `welcome` in a cell at this level, in a cluster without a file store.
pub fn features(level: Level) -> Vec<String> {
    features_with_files(level).into_iter().filter(|name| name != FILES).collect()
}

/// The same in a cluster with a file store.
pub fn features_with_files(level: Level) -> Vec<String> {
    let level = level.max(Level::OLDEST);
    FEATURES.iter().filter(|(_, needed)| *needed <= level).map(|(name, _)| (*name).to_owned()).collect()
}

impl Command {
    /// A `send` without any optional field.
    pub const fn send(to: Target, mid: MessageId, body: Body) -> Self {
        Self::Send { to, mid, body, after: None, re: None, files: Vec::new() }
    }

    /// The `mid` of a command that may omit it.
    pub const fn optional_mid(&mut self) -> Option<&mut Option<MessageId>> {
        match self {
            Self::React { mid, .. }
            | Self::Leave { mid, .. }
            | Self::ChangeRole { mid, .. }
            | Self::Block { mid, .. }
            | Self::Arrange { mid, .. }
            | Self::SetTimer { mid, .. }
            | Self::ShowPresence { mid, .. }
            | Self::Pin { mid, .. }
            | Self::ReadAll { mid, .. }
            | Self::Join { mid, .. } => Some(mid),
            _ => None,
        }
    }

    pub const fn order(&self) -> Order {
        self.operation().order()
    }

    /// The conversation that the command names by its id, if that is valid.
    pub fn conversation(&self) -> Option<ConversationId> {
        match self.route() {
            Route::Conversation(named) | Route::UserAbout(named) => named.ok(),
            Route::Gateway | Route::User | Route::Direct(_) | Route::NewGroup(_) => None,
        }
    }

    /// The conversation whose home cell executes the command for this user, or `None` if there is none.
    pub fn decided_by(&self, user: &UserId) -> Result<Option<ConversationId>, NoSuchConversation> {
        Ok(match self.route() {
            Route::Gateway | Route::User => None,
            Route::UserAbout(named) => named.map(|_| None)?,
            Route::Conversation(named) => Some((*named)?),
            Route::Direct(other) => Some(ConversationId::direct(user, other)),
            Route::NewGroup(mid) => Some(ConversationId::group(user, mid)),
        })
    }
}

impl Target {
    const fn route(&self) -> Route<'_> {
        match self {
            Self::User(user) => Route::Direct(user),
            Self::Conversation(conversation) => Route::Conversation(conversation),
        }
    }
}
