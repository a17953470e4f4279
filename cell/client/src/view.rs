//! Pages of messages and conversations. Later releases add fields to them.

use cell_protocol::{Conversation, Message, PageMore, PageNotice};
use cell_types::UserId;

/// A page of a conversation's messages.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MessageList {
    /// In ascending `cseq` order.
    pub messages: Vec<Message>,
    pub more: PageMore,
    /// The changes of members, name and timer among these messages, in ascending order.
    pub notices: Vec<PageNotice>,
}

/// A page of the user's conversations.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConversationList {
    pub conversations: Vec<Conversation>,
    /// The cursor of the next page; `None` on the last.
    pub next: Option<String>,
    /// The unread messages in all matching conversations that are not muted.
    pub unread: u64,
}

/// A page of blocked users. It may be short although `next` is set.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BlockList {
    pub users: Vec<UserId>,
    /// The cursor of the next page; `None` on the last.
    pub next: Option<String>,
}
