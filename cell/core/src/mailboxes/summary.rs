//! A member's view of a conversation, and the details from which the member's home builds it.

use cell_types::{Body, ConversationId, Cseq, Eseq, MemberRole, Notify, Tag, Timestamp, Ttl, UserId};
use serde::{Deserialize, Serialize};

use super::stored::Message;
use crate::mailboxes::row::uncounted::Uncounted;

/// A conversation as its member sees it. A mailbox stores it without `labels`, which are large and are added when it is read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConversationSummary {
    pub id: ConversationId,
    pub with: Counterpart,
    pub head: Cseq,
    pub read: Cseq,
    /// Messages after `read` that are neither deleted, expired nor hidden.
    pub unread: u64,
    /// Those of them that mention the member.
    pub mentions: u64,
    /// The other user's read and delivery watermarks in a direct conversation.
    pub peer: Option<(Cseq, Cseq)>,
    pub own: OwnSettings,
    /// The time to live of its messages.
    pub ttl: Option<Ttl>,
    pub standing: Standing,
    /// The mailbox's position in a conversation whose events arrive as heads.
    pub eseq: Option<Eseq>,
    #[serde(skip)]
    pub labels: Labels,
    /// The newest messages that the member's home holds, oldest first. Empty in a mailbox.
    #[serde(skip)]
    pub last: Vec<Message>,
}

/// A member's own settings in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct OwnSettings {
    /// Whether the member has blocked the other user of a direct conversation.
    pub blocked: bool,
    /// Zero if the conversation is not muted. The time may be in the past.
    pub mute_until: Timestamp,
    pub archived: bool,
    /// The member has marked the conversation as unread.
    pub marked: bool,
    pub notify: Notify,
}

/// The other side of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counterpart {
    /// The other user, or oneself in a chat with oneself.
    User(UserId),
    Group {
        name: String,
        members: u32,
    },
}

/// What a member may do in a conversation, and how its events arrive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standing {
    pub role: Option<MemberRole>,
    pub frozen: bool,
    pub silenced: bool,
    pub is_large: bool,
    /// Some members do not learn who joins and leaves, so the number of members is one of the details.
    pub hides_members: bool,
}

/// What the backend has attached to a conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Labels {
    pub key: Option<String>,
    pub data: Option<Body>,
    pub tags: Vec<Tag>,
    pub rules: cell_types::Rules,
}

impl Labels {
    /// An upper bound for their bytes in a frame, where a control character takes six.
    pub fn frame_len(&self) -> usize {
        let texts = self.key.iter().map(String::as_str).chain(self.tags.iter().map(Tag::as_str));
        texts.map(|text| 6 * text.len() + 3).sum::<usize>()
            + self.rules.shown().map_or(0, |_| 192)
            + self.data.as_ref().map_or(0, |data| data.as_bytes().len())
    }
}

/// What one member's home cannot derive from the events that it receives.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Details {
    /// The event with which they were last published. They may be newer than that.
    pub(crate) version: Eseq,
    pub(crate) standing: Standing,
    /// `None` if the member's home has them.
    pub(crate) labels: Option<Labels>,
    pub(crate) counts: Option<GroupCounts>,
    /// See [`Standing::hides_members`].
    pub(crate) members: Option<u32>,
}

/// What the member of a large group needs to count its messages, which the mailbox does not receive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GroupCounts {
    /// The mailbox has received the messages up to this one, while the group was small.
    pub(crate) after: Cseq,
    pub(crate) uncounted: Uncounted,
    /// As in [`crate::messages::row::details::Mentioned`].
    pub(crate) mentions: Vec<(Cseq, bool)>,
    /// The last stream that has ended, and the event that ended it.
    pub(crate) streamed: Option<(Cseq, Eseq)>,
}
