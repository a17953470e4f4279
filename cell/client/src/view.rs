//! Pages of messages and conversations. Later releases add fields to them.

use cell_protocol::{Conversation, Message, PageMore};

/// A page of a conversation's messages.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MessageList {
    /// In ascending `cseq` order.
    pub messages: Vec<Message>,
    pub more: PageMore,
}

/// A page of the user's conversations.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConversationList {
    pub conversations: Vec<Conversation>,
    /// The cursor of the next page; `None` on the last.
    pub next: Option<String>,
}
