//! The actions on messages and on a whole conversation. They run at the conversation's home.

use cell_types::{
    Attributes, Body, ConversationId, Cseq, Eseq, FileId, MessageId, PushChoice, Reaction, ReportReason, Timestamp,
    Ttl, UserId,
};
use serde::{Deserialize, Serialize};

use crate::record::action::action;

/// The destination of a message. Both ways of addressing a direct conversation are equivalent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Recipient {
    User(UserId),
    Conversation(ConversationId),
}

impl Recipient {
    /// The conversation that a message of this sender goes into.
    pub fn conversation(&self, sender: &UserId) -> ConversationId {
        match self {
            Self::User(other) => ConversationId::direct(sender, other),
            Self::Conversation(id) => *id,
        }
    }
}

action! {
    /// Stores, numbers and delivers a message.
    pub struct SendMessage {
        to: Recipient,
        mid: MessageId,
        body: Body;
        /// The message is applied only if the sender's message with this ID is already in the conversation.
        1 after: Option<MessageId>,
        /// The message that this one answers.
        2 re: Option<Cseq>,
        /// The uploaded files that it attaches.
        3 files: Vec<FileId>,
        /// The backend's message from any ID, into a conversation that exists.
        4 is_system: bool,
        /// The backend will write its text piece by piece.
        5 is_stream: bool,
        6 push: PushChoice,
    }
}

action! {
    /// Edits a message, deletes it, or changes a reaction. An actor without a user acts as the message's sender.
    pub struct Amend {
        conversation: ConversationId,
        cseq: Cseq,
        change: AmendKind;
    }
}

/// The requested change of a message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AmendKind {
    /// Only the sender may edit. The `mid` identifies the edit, so a retry that arrives after a later edit does not
    /// undo that one.
    Edit {
        mid: MessageId,
        body: Body,
    },
    /// The sender or an admin of the group may delete.
    Delete,
    React {
        reaction: Reaction,
        on: bool,
    },
}

impl AmendKind {
    pub fn body(&self) -> Option<&Body> {
        if let Self::Edit { body, .. } = self { Some(body) } else { None }
    }
}

action! {
    /// Sets or removes a message's annotation.
    pub struct Annotate {
        conversation: ConversationId,
        cseq: Cseq,
        meta: Option<Body>,
        /// If set, the message must have this revision.
        revision: Option<u32>;
    }
}

action! {
    /// Ends a stream that is still open, with this body or else with its placeholder.
    pub struct EndStream {
        conversation: ConversationId,
        cseq: Cseq,
        body: Option<Body>;
    }
}

action! {
    /// Raises a member's read watermark, clamped to the head.
    pub struct MarkRead {
        conversation: ConversationId,
        upto: Cseq;
    }
}

action! {
    /// Pins or unpins a message.
    pub struct Pin {
        conversation: ConversationId,
        cseq: Cseq,
        on: bool;
    }
}

action! {
    /// Sets the time after which later messages expire. With `None`, they do not expire.
    pub struct SetTimer {
        conversation: ConversationId,
        ttl: Option<Ttl>;
    }
}

action! {
    /// Reports a message to the backend. No client is notified.
    pub struct Report {
        conversation: ConversationId,
        cseq: Cseq,
        reason: ReportReason;
        1 comment: Option<String>,
    }
}

action! {
    pub struct Resolve {
        conversation: ConversationId,
        report: Eseq,
        note: Option<String>;
    }
}

action! {
    /// Replaces the conversation's restrictions.
    pub struct Restrict {
        conversation: ConversationId,
        frozen: bool,
        silenced: Vec<UserId>;
    }
}

action! {
    /// A time in the past lifts the silence.
    pub struct Silence {
        conversation: ConversationId,
        user: UserId,
        until: Timestamp;
    }
}

action! {
    /// Opens a direct conversation, unless it exists.
    pub struct OpenDirect {
        users: (UserId, UserId);
        1 key: Option<String>,
        2 data: Option<Body>,
        3 attributes: Attributes,
    }
}

impl OpenDirect {
    pub fn conversation(&self) -> ConversationId {
        let (one, other) = &self.users;
        self.key
            .as_ref()
            .map_or_else(|| ConversationId::direct(one, other), |key| ConversationId::direct_with_key(one, other, key))
    }
}

action! {
    /// Changes a conversation's labels or a group's name, once for each `mid`. A client can only rename.
    pub struct Update {
        conversation: ConversationId,
        mid: MessageId;
        1 name: Option<String>,
        2 data: DataChange,
        3 attributes: Attributes,
    }
}

/// The change to a conversation's data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataChange {
    #[default]
    Keep,
    Remove,
    Set(Body),
}

impl DataChange {
    pub(crate) fn apply(&self, old: Option<&Body>) -> Option<Body> {
        match self {
            Self::Keep => old.cloned(),
            Self::Remove => None,
            Self::Set(data) => Some(data.clone()),
        }
    }
}
