//! The frames that a client sends, as data.

use cell_types::{ConversationId, Cseq, DeviceId, Eseq, Useq, UserId};

pub use crate::operation::Command;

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
    /// `{}`, or an object without `t`. It only counts as activity.
    KeepAlive,
    /// `{"t":"ack"}`; its number is in [`ClientFrame::ack`].
    Ack,
    Hello(Hello),
    /// `{"t":"typing"}`: the user is typing in this conversation. It gets no answer.
    Typing {
        conversation: ConversationRef,
    },
    /// `{"t":"signal"}`: JSON for the connected members and viewers. It gets no answer.
    Signal {
        conversation: ConversationRef,
        data: cell_types::Body,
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

/// The cursor as a client sends it. `ep` is opaque text, which this cluster may not have issued.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Resume {
    pub ep: String,
    pub useq: Useq,
}

/// A conversation as a client names it. Text that no server issued names no conversation: `err 404`.
pub type ConversationRef = Result<ConversationId, NoSuchConversation>;

/// The text is well-formed, but is not a conversation ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NoSuchConversation;

/// Where a message goes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    User(UserId),
    Conversation(ConversationRef),
}

/// Which page of history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Page {
    Newest,
    Before(Cseq),
    After(Cseq),
    Around(Cseq),
    /// Messages that are new or changed after this event.
    Since(Eseq),
}
