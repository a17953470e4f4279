//! Commands for a user's own settings: blocks, hidden messages, mute, archive and presence.

use cell_types::{Audience, ConversationId, Cseq, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::hidden::HiddenMessages;

/// Blocks or unblocks `user` in the direct conversation with `by`, which need not exist yet. Runs at that
/// conversation's home. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    pub by: UserId,
    pub user: UserId,
    pub on: bool,
}

/// Hides a message for one member. Runs at the conversation's home. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hide {
    pub by: UserId,
    pub conversation: ConversationId,
    pub cseq: Cseq,
}

/// Hides all messages up to `upto` for one member. Runs at the conversation's home. Idempotent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clear {
    pub by: UserId,
    pub conversation: ConversationId,
    pub upto: Cseq,
}

/// Mutes or archives a conversation for one member. Runs at the user's home. `None` leaves a setting unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrange {
    pub user: UserId,
    pub conversation: ConversationId,
    /// Zero unmutes the conversation.
    pub mute_until: Option<Timestamp>,
    pub archived: Option<bool>,
}

/// Sets who may see a user's presence. Runs at the user's home.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShowPresence {
    pub user: UserId,
    pub to: Audience,
}

/// One version of the settings that a conversation's home stores for one member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsUpdate {
    /// The version, which increases with each change.
    pub changed: Timestamp,
    /// The other user of a direct conversation. In a group, the member.
    pub with: UserId,
    /// Whether the member has blocked the other user.
    pub blocks: bool,
    pub hidden: HiddenMessages,
}

/// Asks which of these users block `user`. It changes nothing. Runs at the home of their direct conversations with that
/// user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindBlockers {
    pub user: UserId,
    pub among: Vec<UserId>,
}
