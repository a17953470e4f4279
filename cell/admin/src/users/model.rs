//! The domain types of the calls about one user.
//!
//! They travel as JSON, so a new field needs a default.

use cell_types::{Audience, ConversationId, Cseq, DeviceId, Eseq, Notify, PlacementKey, Timestamp, UserId};
use serde::{Deserialize, Serialize};

/// What the home cell stores about a user: the devices, and a page of the conversations.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserDetails {
    /// Each device with the time at which it was last seen.
    pub devices: Vec<(DeviceId, Timestamp)>,
    /// Who may see when the user is online.
    pub shown_to: Audience,
    /// As JSON, as the server API shows it; `None` if it is empty.
    pub profile: Option<String>,
    /// [`Timestamp::MAX`] for a ban without an end.
    pub banned_until: Option<Timestamp>,
    pub conversations: Vec<UserConversation>,
    /// The next page begins after this one.
    pub next: Option<ConversationId>,
}

/// A current or former conversation of a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserConversation {
    pub conversation: ConversationId,
    pub with: Counterpart,
    pub head: Cseq,
    pub read: Cseq,
    /// This field and the following ones are the user's settings for the conversation. `mute_until` is zero if it is not
    /// muted.
    pub blocked: bool,
    pub mute_until: Timestamp,
    pub archived: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub marked: bool,
    #[serde(default, skip_serializing_if = "Notify::is_all")]
    pub notify: Notify,
}

/// The other side of a conversation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Counterpart {
    User(UserId),
    Group {
        name: String,
        members: u32,
    },
    /// A group that the user has left.
    Left,
}

/// Conversations in one range that a user's home cell may not know yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undelivered {
    pub conversations: Vec<ConversationId>,
    /// The key at which the next page starts.
    pub next: Option<PlacementKey>,
}

/// A user's conversations in part of one range, whether or not the home cell knows them. It includes groups from which
/// the user was erased.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SearchResults {
    pub conversations: Vec<UserConversation>,
    /// Where the next page starts. `None` at the end of the key space.
    pub next: Option<ConversationId>,
}

/// A page of a conversation's messages or members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// A `page` or `members` frame of the client protocol.
    pub frame: String,
    /// The cursor of the next page.
    pub next: Option<u64>,
}

/// What one call erased from a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasedPart {
    pub messages: u32,
    pub reactions: u32,
    pub rest: Remainder,
}

/// What remains to be erased from a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remainder {
    /// The next part begins after this message.
    After(Cseq),
    Nothing(ErasedConversation),
}

/// The position of a conversation when a user was erased from it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasedConversation {
    pub conversation: ConversationId,
    pub incarnation: u32,
    pub eseq: Eseq,
    pub cseq: Cseq,
}

/// A push notification that failed permanently.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadPush {
    pub device: DeviceId,
    pub conversation: ConversationId,
    /// When it was abandoned.
    pub at: Timestamp,
    /// The provider's last error.
    pub why: String,
}
