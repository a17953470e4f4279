//! What a client says: one JSON object, as data.

use cell_types::{
    Audience, Body, ConversationId, Cseq, DeviceId, Eseq, GroupHistory, MemberRole, MessageId, PushRegistration,
    Reaction, Timestamp, Ttl, Useq, UserId,
};

/// One JSON object from a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientFrame {
    /// `"a"` on any frame, or the `u` of an `ack`: this device has everything up to here.
    pub ack: Option<Useq>,
    pub message: ClientMessage,
}

/// What the object asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientMessage {
    /// `{}`, or an object without `t`: traffic, nothing else.
    KeepAlive,
    /// `{"t":"ack"}`; its number is in [`ClientFrame::ack`].
    Ack,
    Hello(Hello),
    /// `{"t":"typing"}`: the user is writing there. Gets no answer.
    Typing {
        conversation: ConversationRef,
    },
    Command {
        id: u32,
        command: Command,
    },
}

/// The first frame of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hello {
    pub version: u32,
    pub device: DeviceId,
    /// A JWT or a resume token.
    pub token: String,
    pub resume: Option<Resume>,
}

/// The cursor as a client says it: `ep` is opaque text, which may be none of ours.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resume {
    pub ep: String,
    pub useq: Useq,
}

/// A command; gets exactly one answer with its `id`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    Send {
        to: Target,
        mid: MessageId,
        body: Body,
        after: Option<MessageId>,
        /// The message that this one answers.
        re: Option<Cseq>,
    },
    /// By the sender. The `mid` is the edit's own: it may be repeated and is done once.
    Edit {
        mid: MessageId,
        conversation: ConversationRef,
        cseq: Cseq,
        body: Body,
    },
    /// For everybody.
    Delete {
        conversation: ConversationRef,
        cseq: Cseq,
    },
    React {
        conversation: ConversationRef,
        cseq: Cseq,
        reaction: Reaction,
        on: bool,
    },
    History {
        conversation: ConversationRef,
        page: Page,
        limit: Option<u64>,
    },
    Conversations {
        cursor: Option<String>,
        limit: Option<u64>,
    },
    Read {
        conversation: ConversationRef,
        upto: Cseq,
    },
    /// A group of its maker and these users. Like every change with a `mid`, it may be repeated and is done once.
    MakeGroup {
        mid: MessageId,
        name: String,
        users: Vec<UserId>,
        history: GroupHistory,
    },
    AddMembers {
        mid: MessageId,
        conversation: ConversationRef,
        users: Vec<UserId>,
    },
    RemoveMembers {
        mid: MessageId,
        conversation: ConversationRef,
        users: Vec<UserId>,
    },
    /// Without a `mid`, one that is sent again undoes an `add` that came in between.
    Leave {
        mid: Option<MessageId>,
        conversation: ConversationRef,
    },
    /// Without a `mid`, one that is sent again undoes a `role` that came in between.
    ChangeRole {
        mid: Option<MessageId>,
        conversation: ConversationRef,
        user: UserId,
        role: MemberRole,
    },
    Members {
        conversation: ConversationRef,
        cursor: Option<String>,
    },
    /// How far the members of a group have got with one message.
    Receipts {
        conversation: ConversationRef,
        cseq: Cseq,
        cursor: Option<String>,
    },
    /// Replaces the set of users whose presence is wanted.
    Watch {
        users: Vec<UserId>,
    },
    Ping,
    /// This device wants to be told by push.
    RegisterPush(PushRegistration),
    UnregisterPush,
    /// `block` and `unblock`: whether a user may write in the direct conversation with this one.
    Block {
        user: UserId,
        on: bool,
    },
    /// Deletes a message for this user alone.
    Hide {
        conversation: ConversationRef,
        cseq: Cseq,
    },
    /// `set`: how the conversation is shown to this user. What is absent stays as it is.
    Arrange {
        conversation: ConversationRef,
        /// Zero ends it.
        mute_until: Option<Timestamp>,
        archived: Option<bool>,
    },
    /// Messages that are sent from now on end by themselves after this time; `None`: they stay.
    SetTimer {
        conversation: ConversationRef,
        ttl: Option<Ttl>,
    },
    /// `show`: who may see when this user is online.
    ShowPresence {
        to: Audience,
    },
}

/// A conversation as a client names it. Text that no server made names no conversation: `err 404`.
pub type ConversationRef = Result<ConversationId, NoSuchConversation>;

/// The text was well-formed but is no conversation's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NoSuchConversation;

/// Where a message goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    User(UserId),
    Conversation(ConversationRef),
}

/// Which page of history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Page {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    /// Messages that are new or changed after this event.
    Since(Eseq),
}
